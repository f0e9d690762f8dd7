# The encodings of queues. The headers in this directory explain the fields, and define the values of enumerations that
# are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xd3a1f6c28b7e4095;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

struct QueueOptions {
  attempts @0 :UInt32;
  pause @1 :Int64;
  longestPause @2 :Int64;
  keyWindow @3 :Int64;
  warnAge @4 :Int64;
  mostEntries @5 :UInt64;
  mostBytes @6 :UInt64;
  warnLength @7 :UInt64;
}

struct QueueControls {
  paused @0 :Bool;
  maxConcurrency @1 :UInt32;
  rateLimit @2 :UInt32;
  ratePeriod @3 :Int64 = 1000;
  handlerTimeout @4 :Int64;
  resultTtl @5 :Int64;
  onFailure @6 :Text $C.name $C.omitEmpty;
}

struct QueueItem {
  type @0 :Text $C.omitEmpty;
  message @1 :Text $C.omitEmpty;
  key @2 :Text $C.name $C.omitEmpty;
  group @3 :Text $C.name $C.omitEmpty;
  priority @4 :UInt8;
  delay @5 :Int64;
  expires @6 :Int64;
  handlerTimeout @7 :Int64;
  traceparent @8 :Text $C.name $C.omitEmpty;
  binary @9 :Bool;
  notBefore @10 :Int64;
  tracestate @11 :Text $C.omitEmpty;
  attempts @12 :UInt32;
}

struct EntryDetails {
  handlerTimeout @0 :Int64;
  started @1 :Int64;
  fate @2 :UInt8 $C.last("expired");
  decided @3 :Int64;
  failedBy @4 :List(UInt64) $C.omitEmpty;
  worker @5 :Text $C.omitEmpty;
  progress @6 :Text $C.omitEmpty;
  result @7 :Data $C.omitEmpty;
  startedStamp @8 :Int64;
  decidedStamp @9 :Int64;
  keepsTimeout @10 :Bool;
  attempts @11 :UInt32;
  postponements @12 :UInt32;
  failures @13 :UInt32;
  unconfirmedStop @14 :UInt64;
}

struct EntryCard {
  id @0 :UInt64;
  place @1 :UInt8 $C.last("scheduled");
  order @2 :UInt64;
  priority @3 :UInt8 $C.max("9");
  group @4 :Text $C.name $C.omitEmpty;
  size @5 :UInt32;
  attempt @6 :UInt32;
  losses @7 :UInt32;
  due @8 :Int64;
  ends @9 :Int64;
  error @10 :Text $C.omitEmpty;
  session @11 :UInt64;
  fence @12 :UInt64;
  details @13 :EntryDetails $C.omitEmpty;
  dueStamp @14 :Int64;
}

struct FailurePart {
  type @0 :Text $C.omitEmpty;
  message @1 :Text $C.omitEmpty;
  stack @2 :Text $C.omitEmpty;
}

struct EntryEnd {
  id @0 :UInt64;
  fence @1 :UInt64;
  outcome @2 :UInt8 $C.member("what") $C.last("postponed");
  message @3 :Text $C.omitEmpty;
  pause :union {
    none @4 :Void;
    some @5 :Int64;
  }
  failure @6 :List(FailurePart) $C.omitEmpty;
}

struct QueueSet {
  queue @0 :Text $C.name;
  options @1 :QueueOptions;
}

struct QueueAdd {
  queue @0 :Text $C.name;
  items @1 :List(QueueItem);
  resentAfter @2 :UInt64;
}

struct QueueWork {
  queue @0 :Text $C.name;
  places @1 :UInt32;
}

struct QueueEnd {
  queue @0 :Text $C.name;
  ends @1 :List(EntryEnd);
}

struct QueueLoad {
  queue @0 :Text $C.name;
  place @1 :UInt8 $C.member("lane.place") $C.last("scheduled");
  priority @2 :UInt8 $C.member("lane.priority");
  group @3 :Text $C.name $C.member("lane.group");
  seen @4 :UInt64;
  cards @5 :List(EntryCard);
  next @6 :UInt64;
}

struct QueueOrder {
  queue @0 :Text $C.name;
  id @1 :UInt64;
  order @2 :UInt8 $C.member("what") $C.last("remove");
  seen @3 :UInt64;
  card @4 :EntryCard $C.optional;  # null = none
}

struct QueueControl {
  queue @0 :Text $C.name;
  paused :union {
    none @1 :Void;
    some @2 :Bool;
  }
  maxConcurrency :union {
    none @3 :Void;
    some @4 :UInt32;
  }
  rateLimit :union {
    none @5 :Void;
    some @6 :UInt32;
  }
  ratePeriod :union {
    none @7 :Void;
    some @8 :Int64;
  }
  handlerTimeout :union {
    none @9 :Void;
    some @10 :Int64;
  }
  resultTtl :union {
    none @11 :Void;
    some @12 :Int64;
  }
  onFailure @13 :Text $C.name $C.optional;
}

struct QueueConfirmStop {
  queue @0 :Text $C.name;
  ids @1 :List(UInt64);
  seen @2 :UInt64;
}

struct QueueSetDelivery {
  queue @0 :Text $C.name;
  id @1 :UInt64;
  fence @2 :UInt64;
  handlerTimeout @3 :Int64;
  attempts @4 :UInt32;
}

struct EntryProgress {
  id @0 :UInt64;
  fence @1 :UInt64;
  text @2 :Text $C.omitEmpty;
}

struct QueueProgress {
  queue @0 :Text $C.name;
  reports @1 :List(EntryProgress);
}

struct EntryTarget {
  id @0 :UInt64;
  card @1 :EntryCard $C.optional;
  key @2 :Text $C.name $C.omitEmpty;
}

struct QueueChange {
  queue @0 :Text $C.name;
  action @1 :UInt8 $C.last("purge");
  states @2 :UInt8;
  seen @3 :UInt64;
  targets @4 :List(EntryTarget);
}

struct QueueReleaseKey {
  queue @0 :Text $C.name;
  key @1 :Text $C.name;
}

struct LaneRecord {
  count @0 :UInt64;
  from @1 :UInt64;
  shrunk @2 :UInt64;
  removed @3 :UInt64;
  loaded @4 :UInt64;
  blocked @5 :Bool;
  blockedDue @6 :Int64;
}

struct QueueWorker {
  session @0 :UInt64 $C.member("first");
  places @1 :UInt32 $C.member("second.places");
  served @2 :UInt64 $C.member("second.served");
  servedAt @3 :Int64 $C.member("second.served_at");
  name @4 :Text $C.member("second.name") $C.omitEmpty;
  succeededAt @5 :Int64 $C.member("second.succeeded_at");
}

struct DetachedDelivery {
  fence @0 :UInt64 $C.member("first");
  session @1 :UInt64 $C.member("second.session");
  id @2 :UInt64 $C.member("second.id");
  timedOut @3 :Bool $C.member("second.timed_out");
  since @4 :UInt64 $C.member("second.since");
}

struct RateBucket {
  last @0 :Int64;
  count @1 :UInt32;
}

struct QueueTotals {
  added @0 :UInt64;
  done @1 :UInt64;
  failed @2 :UInt64;
  expired @3 :UInt64;
  cancelled @4 :UInt64;
  timedOut @5 :UInt64;
}

struct QueueRecord {  # u, queue
  name @0 :Text $C.name;
  options @1 :QueueOptions;
  clock @2 :UInt64;
  entries @3 :UInt64;
  bytes @4 :UInt64;
  lines @5 :List(LaneRecord);  # by priority
  later @6 :LaneRecord;
  aside @7 :LaneRecord;
  laterGrown @8 :UInt64;
  laterLowest @9 :UInt64;
  workers @10 :List(QueueWorker);  # sessions rise
  totals @11 :QueueTotals;
  takings @12 :UInt64;
  period @13 :UInt64;
  doneNow @14 :UInt64;
  doneBefore @15 :UInt64;
  keyShift @16 :Int64;
  lastExpiry @17 :Int64;
  controls @18 :QueueControls;
  recent @19 :List(RateBucket) $C.omitEmpty;
  detached @20 :List(DetachedDelivery) $C.omitEmpty;  # in ascending order of fences
  finished @21 :LaneRecord;
  finishedBytes @22 :UInt64;
  lastFinished @23 :UInt64;
  scheduled @24 :LaneRecord;
  scheduledGrown @25 :UInt64;
  scheduledLowest @26 :UInt64 = 0xffffffffffffffff;
  forgottenRemoval @27 :UInt64;
  forgottenKey @28 :UInt64;
  keptAttempts @29 :UInt64;
  failureStreak @30 :UInt64;
}

struct QueueRemoval {  # r, queue, clock
  queue @0 :Text $C.name;
  clock @1 :UInt64;
  time @2 :Int64;
  ids @3 :List(UInt64);
}

struct QueueNotice {  # n, queue, clock
  queue @0 :Text $C.name;
  clock @1 :UInt64;
  message @2 :Text;
}

struct QueueGroup {  # p, queue, group
  queue @0 :Text $C.name;
  name @1 :Text $C.name;
  head @2 :UInt64;
  behind @3 :LaneRecord;
}

struct QueueKey {  # d, queue, key
  queue @0 :Text $C.name;
  key @1 :Text $C.name;
  id @2 :UInt64;
  until @3 :Int64;
  stored @4 :UInt64;
}

# In memory: t, queue, id. Else both L, queue, place (u8), priority of a line (u8), group of those behind, order, id;
# and P, queue, id.
struct FiledCard {
  queue @0 :Text $C.name;
  filing @1 :UInt8 $C.member("how") $C.last("by_id");
  card @2 :EntryCard;
}

struct EntryText {  # T, queue, id
  queue @0 :Text $C.name;
  id @1 :UInt64;
  created @2 :Int64;
  type @3 :Text $C.omitEmpty;
  message @4 :Text $C.omitEmpty;
  key @5 :Text $C.name $C.omitEmpty;
  delay @6 :Int64;
  expires @7 :Int64;
  traceparent @8 :Text $C.name $C.omitEmpty;
  binary @9 :Bool;
  tracestate @10 :Text $C.omitEmpty;
}

struct EntryAttempt {  # F, queue, id, number
  queue @0 :Text $C.name;
  id @1 :UInt64;
  number @2 :UInt32;
  attempt @3 :UInt32;
  outcome @4 :UInt8 $C.last("lost");
  started @5 :Int64;
  finished @6 :Int64;
  worker @7 :Text $C.omitEmpty;
  error @8 :Text $C.omitEmpty;
  failure @9 :List(FailurePart) $C.omitEmpty;
}

struct WorkQueue {
  queue @0 :Text $C.name;
  atATime @1 :UInt32;
}

struct OrderEntry {  # It has the layout of QueueOrder, whose last two fields a request does not use.
  queue @0 :Text $C.name;
  id @1 :UInt64;
  order @2 :UInt8 $C.member("what") $C.last("remove");
  seen @3 :UInt64 $C.custom;
  card @4 :EntryCard $C.custom;
}

struct EndEntry {
  queue @0 :Text $C.name;
  end @1 :EntryEnd;
}

struct TellProgress {
  queue @0 :Text $C.name;
  fence @1 :UInt64;
  text @2 :Text $C.omitEmpty;
}

struct ListAside {
  queue @0 :Text $C.name;
  after @1 :UInt64;
  max @2 :UInt32;
}

struct QueueEntry {
  item @0 :QueueItem;
  id @1 :UInt64;
  fence @2 :UInt64;
  attempt @3 :UInt32;
  created @4 :Int64;
  error @5 :Text $C.omitEmpty;
  postponements :union {
    none @6 :Void;
    some @7 :UInt32;
  }
}

struct EntryGiven {
  entry @0 :QueueEntry;
  epoch @1 :UInt64;
  deadlineRawNs @2 :Int64;
  deadlineBootNs @3 :Int64;
}

struct EntryList {
  entries @0 :List(QueueEntry);
  more @1 :Bool;
  next @2 :UInt64;
}

struct RunningEntry {
  id @0 :UInt64;
  attempt @1 :UInt32;
  began @2 :Int64;
  progress @3 :Text $C.omitEmpty;
}

struct WorkerInfo {
  name @0 :Text;
  concurrency @1 :UInt32;
  active @2 :UInt32;
  stopping @3 :UInt32;
}

struct QueueInfo {
  name @0 :Text $C.name;
  options @1 :QueueOptions;
  due @2 :UInt64;
  behind @3 :UInt64;
  later @4 :UInt64;
  taken @5 :UInt64;
  aside @6 :UInt64;
  bytes @7 :UInt64;
  places @8 :UInt64;
  oldest @9 :Int64;
  rate @10 :Float64;
  totals @11 :QueueTotals;
  warning @12 :Text $C.omitEmpty;
  here @13 :List(RunningEntry);
  controls @14 :QueueControls;
  finished @15 :UInt64;
  workers @16 :List(WorkerInfo) $C.omitEmpty;
  failureStreak @17 :UInt64;
}

struct EntryRange {
  after @0 :UInt64;
  before @1 :UInt64;
}

struct EntryFilter {
  range @0 :EntryRange;
  states @1 :UInt8;
  failed @2 :Bool;
  group @3 :Text $C.name $C.omitEmpty;
  type @4 :Text $C.omitEmpty;
  search @5 :Text $C.omitEmpty;
}

struct EntryStatus {
  entry @0 :QueueEntry;
  state @1 :UInt8 $C.last("expired");
  stopping @2 :Bool;
  losses @3 :UInt32;
  due @4 :Int64;
  started @5 :Int64;
  finished @6 :Int64;
  worker @7 :Text $C.omitEmpty;
  progress @8 :Text $C.omitEmpty;
  result @9 :Data $C.omitEmpty;
  hasHistory @10 :Bool;
}

struct EntryPage {
  entries @0 :List(EntryStatus);
  rest @1 :EntryRange;
}

struct EntriesChanged {
  ids @0 :List(UInt64);
  rest @1 :EntryRange;
}

struct ListEntries {
  queue @0 :Text $C.name;
  filter @1 :EntryFilter;
  max @2 :UInt32;
  newestFirst @3 :Bool;
}

struct WaitEntry {
  queue @0 :Text $C.name;
  id @1 :UInt64;
  wait @2 :Int64;
}

struct ChangeEntries {
  queue @0 :Text $C.name;
  action @1 :UInt8 $C.last("purge");
  filter @2 :EntryFilter;
  releaseKeys @3 :Bool;
}

struct SetProgress {
  queue @0 :Text $C.name;
  report @1 :EntryProgress;
}

struct DeliveryGuard {
  queue @0 :Text $C.name;
  id @1 :UInt64;
  fence @2 :UInt64;
  completes @3 :Bool;
  result @4 :Data $C.omitEmpty;
}
