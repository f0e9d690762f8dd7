# The requests and responses of client sessions. src/wire/client_requests.hpp explains the fields.
@0x9c41e7b25fa3d816;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "codec.capnp";
using import "common.capnp".Pair;
using import "command.capnp".Param;
using import "queue.capnp".QueueEntry;
using import "record.capnp".JobRun;
using import "session.capnp".InstanceId;

struct DeliveryId {
  entry @0 :UInt64;
  fence @1 :UInt64;
}

struct ClientPoll {
  after @0 :UInt64;
  known @1 :List(DeliveryId);
  wait @2 :Int64;
  maxBytes @3 :UInt32;
}

struct ClientAcquire {
  name @0 :Text $C.name;
  label @1 :Text;
  tryOnly @2 :Bool;
  shared @3 :Bool;
  permits @4 :UInt32;
  delay @5 :Int64;
}

struct ClientOpened {
  session @0 :UInt64;
  ttl @1 :Int64;
  valid @2 :Int64;
  window @3 :UInt32;
  active @4 :Bool;
}

struct ClientLock {
  request @0 :UInt64;
  fence @1 :UInt64;
}

struct DeliveredEntry {
  queue @0 :Text;
  entry @1 :QueueEntry;
}

struct DeliveredRun {
  runner @0 :Text;
  run @1 :JobRun;
  params @2 :List(Param);
}

struct ClientState {
  index @0 :UInt64;
  active @1 :Bool;
  locks @2 :List(ClientLock);
  stop @3 :List(DeliveryId);
  valid @4 :Int64;
  deliveries @5 :List(DeliveryId);
  entries @6 :List(DeliveredEntry);
  runs @7 :List(DeliveredRun);
}

struct ClientInfo {
  session @0 :UInt64;
  instance @1 :InstanceId;
  endpoint @2 :Text;
  node @3 :Text;
  tags @4 :List(Pair);
  ttl @5 :Int64;
  opened @6 :Int64;
  active @7 :Bool;
  revoked @8 :Bool;
  locks @9 :List(Text);
  queues @10 :List(Text);
  runners @11 :List(Text);
  entries @12 :UInt64;
  runs @13 :UInt64;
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
}

struct CacheChange {
  name @0 :Data;
  isTag @1 :Bool;
}

struct CacheLease {
  at @0 :CachePosition;
  valid @1 :Int64;  # milliseconds
  reset @2 :Bool;
  changes @3 :List(CacheChange);
}
