# Values that several schemas share. Rules for changes: docs/internals/protocol.md, Versions.
@0x8949995628a13671;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "codec.capnp";

# 128 bits: a node, a cluster, or a hash. Zero = none. Where it stands alone it is a group of the same two fields.
struct Id {
  hi @0 :UInt64;
  lo @1 :UInt64;
}

# host: numeric, without brackets, or a name.
struct Address {
  host @0 :Text $C.name;
  port @1 :UInt16;
}

# An element of a map; keys strictly rise, compared as bytes.
struct Pair {
  key @0 :Text $C.member("first");
  value @1 :Text $C.member("second");
}

# An element of a map from names to counts; names strictly rise.
struct Count {
  name @0 :Text $C.member("first");
  value @1 :UInt64 $C.member("second");
}

# coterie::failure; code is the number of an errc.
struct Failure {
  code @0 :UInt16;
  message @1 :Text;
  first @2 :UInt64;
  second @3 :UInt64;
}

# Who uses a lock's grant, where it is kept.
struct LockUse {
  name @0 :Text $C.name;
  fence @1 :UInt64;
  used @2 :Bool;
  since @3 :Int64;
  label @4 :Text;
  waiters @5 :UInt32;
  nextLabels @6 :List(Text) $C.omitEmpty;
}

# A key and its value in the state.
struct Item $C.custom {
  key @0 :Data;
  value @1 :Data;
}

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
