# Steps of the kv store, and its pages. src/machine/kv_types.hpp and src/wire/kv_requests.hpp say what the fields mean,
# and the numbers of enumerations. Spans are milliseconds.
@0xc7e25a9d41b8f306;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");

struct KvCondition {
  key @0 :Text;
  revision @1 :UInt64;
}

struct KvOp {
  what @0 :UInt8;
  key @1 :Text;
  value @2 :Data;
  amount @3 :Int64;
  lasts @4 :Int64;
  ends @5 :Bool;
}

struct KvStep {
  conditions @0 :List(KvCondition);
  ops @1 :List(KvOp);
  guard :group {  # null = none
    lock @2 :Text;
    fence @3 :UInt64;
  }
}

struct KvStepped {
  done @0 :Bool;
  revision @1 :UInt64;
  gives @2 :Int64;
  more @3 :Bool;
}

struct KvPage {
  prefix @0 :Text;
  view @1 :UInt64;
  after @2 :Text;
  most @3 :UInt32;
}

struct KvText {  # V, key of the kv store: the bytes of a long value
  key @0 :Text;
  value @1 :Data;
  revision @2 :UInt64;
}
