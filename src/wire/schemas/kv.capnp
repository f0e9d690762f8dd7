# Steps of the kv store, and its pages. src/machine/kv_types.hpp and src/wire/kv_requests.hpp say what the fields mean,
# and the numbers of enumerations. Spans are milliseconds.
@0xc7e25a9d41b8f306;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "codec.capnp";
using import "queue.capnp".QueueItem;

struct KvCondition {
  key @0 :Text $C.name;
  revision @1 :UInt64;
}

struct KvOp {
  what @0 :UInt8 $C.last("touch");
  key @1 :Text $C.name;
  value @2 :Data $C.omitEmpty;
  amount @3 :Int64;
  lasts @4 :Int64;
  ends @5 :Bool;
}

struct DeliveryGuard {
  queue @0 :Text $C.name;
  id @1 :UInt64;
  fence @2 :UInt64;
  completes @3 :Bool;
  result @4 :Data $C.omitEmpty;
}

struct TransactionEntry {
  queue @0 :Text $C.name;
  item @1 :QueueItem;
}

struct TransactionAppend {
  journal @0 :Text $C.name;
  type @1 :Text $C.omitEmpty;
  message @2 :Text $C.omitEmpty;
}

struct KvStep {
  conditions @0 :List(KvCondition) $C.omitEmpty;
  ops @1 :List(KvOp);
  guard :group $C.optional {  # null = none
    lock @2 :Text $C.name;
    fence @3 :UInt64;
  }
  entries @4 :List(TransactionEntry) $C.omitEmpty;
  appends @5 :List(TransactionAppend) $C.omitEmpty;
  delivery @6 :DeliveryGuard $C.optional;
}

struct KvStepped {
  done @0 :Bool;
  revision @1 :UInt64;
  gives @2 :Int64;
  more @3 :Bool;
  ids @4 :List(UInt64) $C.omitEmpty;
}

struct KvPage {
  prefix @0 :Text $C.name;
  view @1 :UInt64;
  after @2 :Text $C.name $C.member("part.after");
  most @3 :UInt32 $C.member("part.max");
}

struct KvText {  # V, key of the kv store: the bytes of a long value
  key @0 :Text;
  value @1 :Data;
  revision @2 :UInt64;
}
