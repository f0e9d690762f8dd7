# The encodings of the key-value store. The headers in this directory explain the fields, and define the values of
# enumerations that are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xc7e25a9d41b8f306;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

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

struct KvPage {
  prefix @0 :Text $C.name;
  view @1 :UInt64;
  after @2 :Text $C.name $C.member("part.after");
  most @3 :UInt32 $C.member("part.max");
}

struct SetKvQuotas {
  maxKeys :union $C.since("kv_quotas") {
    none @0 :Void;
    some @1 :UInt64;
  }
  maxBytes :union $C.since("kv_quotas") {
    none @2 :Void;
    some @3 :UInt64;
  }
}

struct KvQuotas {  # w
  maxKeys @0 :UInt64;
  maxBytes @1 :UInt64;
}

struct KvText {  # V, key of the kv store: the bytes of a long value
  key @0 :Text;
  value @1 :Data;
  revision @2 :UInt64;
}

struct ValueRecord $C.custom {  # v, key of the kv store
  key @0 :Text;
  value @1 :Data;
  revision @2 :UInt64;
  owner @3 :UInt64;  # the session that it ends with; 0 = none
  ends @4 :Int64;  # by the log's time without leaps, but with downtime; 0 = never
  apart @5 :UInt32;  # so many bytes are in a KvText, and none in `value`
}

struct ValueInfo {
  key @0 :Text;
  value @1 :Data;
  size @2 :UInt32;  # of the value, which is left out of a list of keys
  revision @3 :UInt64;
  node @4 :Text;  # with whose session it ends; empty = with none
  left @5 :Int64;  # milliseconds until it ends; 0 = it has no end
}
