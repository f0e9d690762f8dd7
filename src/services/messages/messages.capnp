# The encodings of caches. The headers in this directory explain the fields, and define the values of enumerations that
# are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xf6535b7d69b0f993;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

struct CacheInfo {
  name @0 :Text $C.name;
  invalidationsIn @1 :UInt64;
  invalidationsOut @2 :UInt64;
  gapsRepaired @3 :UInt64;
  unverified @4 :Bool;
}

# A cache whose values travel sends what the key has now. Between two copies the one with the later time stays, then
# the one with the larger node id.
struct CacheCopy {
  time @0 :UInt64;  # hybrid: microseconds since 1970, and later than all that its node had heard of
  schema @1 :UInt32;  # of the value's bytes
  value @2 :Data $C.optional;  # null (not the same as empty) = none
}

struct CachePosition {
  lease @0 :UInt64;
  position @1 :UInt64;
}

struct PollCache {
  cache @0 :Text $C.name;
  leases @1 :List(CachePosition);
  maxStaleness @2 :Int64;  # milliseconds
  release @3 :Bool;
  settings @4 :UInt64;
  prefix @5 :Data $C.optional;
}

struct CacheChange {
  name @0 :Data;
  isTag @1 :Bool;
  copy @2 :CacheCopy $C.optional;
}

struct CacheLease {
  at @0 :CachePosition;
  valid @1 :Int64;  # milliseconds
  reset @2 :Bool;
  changes @3 :List(CacheChange);
  refusal @4 :Text $C.omitEmpty;
  cache @5 :Text $C.omitEmpty;
}

# key null (not the same as empty) = the whole cache.
struct Invalidation $C.custom {
  cache @0 :Text;
  seq @1 :UInt64;
  key @2 :Data;
  wantAck @3 :Bool;
  copy @4 :CacheCopy;
  mark @5 :Text;  # without a key: only entries with this mark
}
