# The encodings of locks. The headers in this directory explain the fields, and define the values of enumerations that
# are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xabed7221c5024544;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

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

struct LockWaiter $C.custom {
  session @0 :UInt64;
  request @1 :UInt64;
  label @2 :Text;
  shared @3 :Bool;
  delay @4 :Int64;
}

struct LockHolder $C.custom {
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

struct LockRecord $C.custom {  # l, name
  name @0 :Text;
  holder @1 :LockHolder;  # null = nobody has it alone
  waiters @2 :List(LockWaiter);  # in order
  sharers @3 :List(LockHolder);
  permits @4 :UInt32;  # 0 = a lock
}

struct LockOwner {
  node @0 :Text;
  fence @1 :UInt64;
  acquired @2 :Int64;
  label @3 :Text;
}

struct WaiterInfo {
  node @0 :Text;
  instance @1 :Text;
  label @2 :Text;
  shared @3 :Bool;
}

struct LockInfo {
  name @0 :Text;
  owner @1 :Text;
  fence @2 :UInt64;
  acquired @3 :Int64;
  waiters @4 :UInt32;
  label @5 :Text;
  idle @6 :Bool;
  shared @7 :Bool;
  permits @8 :UInt32;  # of a semaphore; 0 = a lock
  owners @9 :UInt32 $C.via("at_least_one");  # how many share it; 0 = 1
  others @10 :List(LockOwner) $C.omitEmpty;  # the first of them behind `owner`
  delayed @11 :Bool;  # the owner is gone, and its delay not over
  waiting @12 :List(WaiterInfo) $C.omitEmpty;
  instances @13 :List(Text) $C.omitEmpty;
}

struct HeldGrant $C.custom {
  name @0 :Text;
  grant @1 :UInt64;
}
