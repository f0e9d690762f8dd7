# The encodings of transactions. The headers in this directory explain the fields, and define the values of enumerations
# that are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xcef8278726a6e58d;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";
using import "/kv.capnp".KvCondition;
using import "/kv.capnp".KvOp;
using import "/queues.capnp".DeliveryGuard;
using import "/queues.capnp".QueueItem;

struct TransactionEntry {
  queue @0 :Text $C.name;
  item @1 :QueueItem;
  failsIfDuplicate @2 :Bool $C.since("failing_duplicates");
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
