# Values that several schemas share. Rules for changes: docs/internals/protocol.md, Versions.
@0x8949995628a13671;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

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

# A key and its value in the state.
struct Item $C.custom {
  key @0 :Data;
  value @1 :Data;
}

struct ClientHeader {
  session @0 :UInt64;
  key @1 :UInt64 $C.member("credential.key");
  token @2 :UInt64 $C.member("credential.token");
  seq @3 :UInt64;
  ack @4 :UInt64;
  abandoned @5 :UInt64;
  automaticKey @6 :Bool;
}
