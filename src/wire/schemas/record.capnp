# The kernel's records in the replicated state. Those of a service are in src/services/NAME/NAME.capnp. The first letter
# of a key says which struct its value is: it stands at each one, with what follows it in the key. Records under
# lower-case letters are also in memory.
@0xa71b15daa0e18918;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using import "/common.capnp".Pair;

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
  downtime @16 :Int64;  # how much of leapt the cluster was down
  maxLag @17 :Int64;  # how far the log's time may be behind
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
  viewRemoved @14 :UInt64;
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

struct RunnerSlots {
  runner @0 :Text;
  own @1 :UInt32;
  hung @2 :UInt32;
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
  hung @15 :UInt32;
  slots @16 :List(RunnerSlots);
  firstOffer @17 :Int64;
}
