# The values of the replicated state. The first letter of a key says which struct its value is: it stands at each one,
# with what follows it in the key. Records under lower-case letters are also in memory. Those of queues are in
# queue.capnp, long values in kv.capnp, and those of clients in session.capnp.
@0xa71b15daa0e18918;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using import "command.capnp".JobConfig;
using import "command.capnp".Outcome;
using import "common.capnp".Pair;

struct GlobalRecord {  # g: what there is once
  view @0 :UInt64;
  lastJournalId @1 :UInt64;
  lastStamp @2 :Int64;
  readLease @3 :Int64;
  lastAdmitted @4 :UInt64;
  level @5 :UInt16;  # 0 = 1
  leapt @6 :Int64;  # how much of lastStamp was leaps
  correctFrom @7 :Text;
  revision @8 :UInt64;  # the kv store's revision
  otherIds @9 :List(IdRange);  # of journals: given by clusters that this one was restored from
  grantsAhead @10 :UInt64;     # of the log
  lastEntryId @11 :UInt64;     # of all queues
  leadZone @12 :Text;
  keysTrackedSince @13 :UInt64;
  removedJournalId @14 :UInt64;
  removedKey @15 :UInt64;
}

struct IdRange {
  first @0 :UInt64;
  last @1 :UInt64;
}

struct MemberRecord {  # m, member id: also a removed one, for ids never return
  id :group {
    hi @0 :UInt64;
    lo @1 :UInt64;
  }
  name @2 :Text;
  at :group {
    host @3 :Text;
    port @4 :UInt16;
  }
  viewJoined @5 :UInt64;
  removed @6 :Bool;
  left @7 :Bool;
  stopped @8 :Bool;
  failed @9 :Bool;
  level @10 :UInt16;  # the highest that it supports; 0 = 1
  key @11 :Data;      # that it signs with, bound to its id for good; empty = none yet
  away @12 :Int64;    # since when it stopped or failed; 0 = it did not
  forgotten @13 :Bool;
}

# A request that was executed and not yet acknowledged, with its answer; seq strictly rises.
struct UsedRequest {
  seq @0 :UInt64;
  code @1 :UInt16;
  value @2 :UInt64;
  value2 @3 :UInt64;
  text @4 :Text;
  ids @5 :List(UInt64);
}

struct SessionRecord {  # s, epoch
  epoch @0 :UInt64;
  node :group {
    hi @1 :UInt64;
    lo @2 :UInt64;
  }
  boot @3 :UInt64;
  nonce @4 :UInt64;
  ttl @5 :Int64;
  active @6 :Bool;
  stopping @7 :Bool;
  runners @8 :List(Text);
  acked @9 :UInt64;
  used @10 :List(UsedRequest);
  places @11 :UInt32 = 16;  # for runs
  apart @12 :List(Text);  # runners whose runs take none of them
  isClient @13 :Bool;
  tags @14 :List(Pair);
}

struct LockWaiter {
  session @0 :UInt64;
  request @1 :UInt64;
  label @2 :Text;
  shared @3 :Bool;
  delay @4 :Int64;
}

struct LockHolder {
  session @0 :UInt64;
  request @1 :UInt64;
  grant @2 :UInt64;
  label @3 :Text;
  acquired @4 :Int64;
  place @5 :UInt32;  # among those who share it since the same entry
  delay @6 :Int64;
  until :union {  # its session has expired, and its place is free then
    none @7 :Void;
    some @8 :Int64;
  }
  guarded @9 :UInt64;  # the highest fence that an effect was guarded by
}

struct LockRecord {  # l, name
  name @0 :Text;
  holder @1 :LockHolder;  # null = nobody has it alone
  waiters @2 :List(LockWaiter);  # in order
  sharers @3 :List(LockHolder);
  permits @4 :UInt32;  # 0 = a lock
}

struct JobRun {  # H, job, run number: one line of a job's history
  job @0 :Text;
  number @1 :UInt64;
  version @2 :UInt64;
  scheduled @3 :Int64;
  attempt @4 :UInt32;
  coalesced @5 :UInt32;
  fence @6 :UInt64;
  session @7 :UInt64;
  node :group {
    hi @8 :UInt64;
    lo @9 :UInt64;
  }
  claimed @10 :Int64;
  started :union {
    none @11 :Void;
    some @12 :Int64;
  }
  took :union {
    none @13 :Void;
    some @14 :Int64;
  }
  outcome :union {
    none @15 :Void;
    some @16 :Outcome;
  }
  message @17 :Text;
  byHand @18 :Bool;
  cancelled @19 :Bool;
  retry @20 :UInt32;
  notBefore @21 :Int64;
  output @22 :UInt32;  # bytes of it that were kept
  apart @23 :Bool;  # it takes none of its node's places
  follows @24 :Bool;  # beside byHand: it comes after the success of another job
}

struct JobOutput {  # O, job, run number: what the newest runs printed
  job @0 :Text;
  number @1 :UInt64;
  text @2 :Text;
}

struct ValueRecord {  # v, key of the kv store
  key @0 :Text;
  value @1 :Data;
  revision @2 :UInt64;
  owner @3 :UInt64;  # the session that it ends with; 0 = none
  ends @4 :Int64;  # by the log's time without leaps; 0 = never
  apart @5 :UInt32;  # so many bytes are in a KvText, and none in `value`
}

struct TimeRange {
  first @0 :Int64;
  last @1 :Int64;
}

struct JobRecord {  # j, id
  id @0 :Text;
  config @1 :JobConfig;
  version @2 :UInt64;
  owner @3 :UInt64;
  next :union {
    none @4 :Void;
    some @5 :Int64;
  }
  last :union {
    none @6 :Void;
    some @7 :Int64;
  }
  lastOutcome :union {
    none @8 :Void;
    some @9 :Outcome;
  }
  running @10 :List(JobRun);
  owed @11 :List(JobRun);  # to begin yet, or again
  historyFirst @12 :UInt64;
  historyCount @13 :UInt64;
  created @14 :Int64;
  claimed @15 :List(TimeRange);  # scheduled times, lately
  offset @16 :Int16;  # minutes that local time is ahead of UTC at `next`
  rules @17 :UInt32;  # digest of the zone's rules; 0 = UTC
  paused @18 :Bool;
  byHand @19 :Int64;
  recorded @20 :Int64;  # when its history got a line, the last time
  succeeded @21 :Int64;  # 0 = never, or not known
}

struct JournalRecord {  # q, name
  name @0 :Text;
  first @1 :UInt64;
  last @2 :UInt64;
  count @3 :UInt64;
  trimmed @4 :UInt64;
  total @5 :UInt64;
  keep @6 :Int64;
  lastCreated @7 :Int64;
  messagePoints @8 :UInt32;  # characters that a message may have; 0 = 2047
  forgottenKey @9 :UInt64;
  origin @10 :UInt64;
}

struct JournalBucket {  # b, journal, first id: an age class, for retention
  journal @0 :Text;
  first @1 :UInt64;
  last @2 :UInt64;
  count @3 :UInt64;
  newest @4 :Int64;
}

struct JournalKey {  # k, journal, key: the ids that an idempotency key stands for
  journal @0 :Text;
  key @1 :Text;
  first @2 :UInt64;
  last @3 :UInt64;
  stored @4 :UInt64;
}

struct JournalBlock {  # E, journal, last entry id
  journal @0 :Text;
  entries @1 :List(JournalEntry);  # at least one, ids rising
}

struct JournalEntry {
  id @0 :UInt64;
  ordinal @1 :UInt64;
  created @2 :Int64;
  type @3 :Text;
  message @4 :Text;
}
