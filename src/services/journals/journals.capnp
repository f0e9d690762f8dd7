# The encodings of journals. The headers in this directory explain the fields, and define the values of enumerations
# that are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0x82448c0e6a541291;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

struct JournalItem {
  type @0 :Text;
  message @1 :Text;
}

struct JournalRecord $C.custom {  # q, name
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

struct JournalBucket $C.custom {  # b, journal, first id: an age class, for retention
  journal @0 :Text;
  first @1 :UInt64;
  last @2 :UInt64;
  count @3 :UInt64;
  newest @4 :Int64;
}

struct JournalKey $C.custom {  # k, journal, key: the ids that an idempotency key stands for
  journal @0 :Text;
  key @1 :Text;
  first @2 :UInt64;
  last @3 :UInt64;
  stored @4 :UInt64;
  automatic @5 :Bool;
}

struct JournalBlock $C.custom {  # E, journal, last entry id
  journal @0 :Text;
  entries @1 :List(JournalEntry);  # at least one, ids rising
}

struct JournalEntry $C.custom {
  id @0 :UInt64;
  ordinal @1 :UInt64;
  created @2 :Int64;
  type @3 :Text;
  message @4 :Text;
}

struct ConsumerInfo {
  name @0 :Text;
  cursor @1 :UInt64;
  count @2 :UInt64;  # entries that it has still to process
}

struct JournalCursor $C.custom {
  journal @0 :Text;
  id @1 :UInt64;
  ordinal @2 :UInt64;
  consumer @3 :Text;
}
