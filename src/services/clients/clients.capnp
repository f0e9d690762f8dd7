# The encodings of client sessions. The headers in this directory explain the fields, and define the values of
# enumerations that are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xd3a8f61c7b92e405;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";
using import "/common.capnp".Pair;
using import "/jobs.capnp".JobRun;
using import "/jobs.capnp".Param;
using import "/queues.capnp".QueueEntry;

struct InstanceId {
  application @0 :Text $C.name;
  name @1 :Text $C.name;
}

struct OpenClient {
  key @0 :UInt64 $C.member("credential.key");
  token @1 :UInt64 $C.member("credential.token");
  instance @2 :InstanceId;
  named @3 :Bool;
  endpoint @4 :Text $C.name;
  tags @5 :List(Pair) $C.omitEmpty;
  ttl @6 :Int64;
  jobConcurrency @7 :UInt32;
  paused @8 :Bool;
  node :group {
    hi @9 :UInt64;
    lo @10 :UInt64;
  }
}

struct CloseClient {
  started @0 :List(UInt64);
  exited @1 :Bool;
  lapsed @2 :Bool $C.since("lapsed_closes");
}

struct UpdateClient {
  passive :union {
    none @0 :Void;
    some @1 :Bool;
  }
  paused :union {
    none @2 :Void;
    some @3 :Bool;
  }
}

struct PassivateInstance {
  instance @0 :InstanceId;
  passive @1 :Bool;
}

struct UseCursor {
  journal @0 :Text $C.name;
  consumer @1 :Text $C.name;
  position :union {
    none @2 :Void;
    some @3 :UInt64;
  }
  release @4 :Bool;
}

struct UnconfirmedKey {
  seq @0 :UInt64;
  queue @1 :Text $C.name;
  key @2 :Text $C.name;
}

struct ClientRecord {  # c, epoch
  epoch @0 :UInt64;
  key @1 :UInt64 $C.member("credential.key");
  token @2 :UInt64 $C.member("credential.token");
  instance @3 :InstanceId;
  endpoint @4 :Text $C.name;
  opened @5 :Int64;
  named @6 :Bool;
  passive @7 :Bool;
  paused @8 :Bool;
  revoked @9 :Bool;
  keys @10 :List(UnconfirmedKey) $C.omitEmpty;
}

struct InstanceCursor {
  journal @0 :Text $C.name;
  consumer @1 :Text $C.name;
  position @2 :UInt64;
  holder @3 :UInt64;
  used @4 :Int64;
}

struct InstanceRecord {  # i, application, name
  id @0 :InstanceId;
  passive @1 :Bool;
  cursors @2 :List(InstanceCursor);
}

struct DeliveryId {
  entry @0 :UInt64;
  fence @1 :UInt64;
}

struct ClientPoll {
  after @0 :UInt64;
  known @1 :List(DeliveryId);
  wait @2 :Int64;
  maxBytes @3 :UInt32;
  handlersStopped :group $C.custom {  # Unused.
    union {
      none @4 :Void;
      some @5 :Bool;
    }
  }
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
  level @5 :UInt16;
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

struct OverdueNotice $C.custom {  # Unused.
  id @0 :DeliveryId;
  name @1 :Text;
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
  overdue @8 :List(OverdueNotice) $C.custom;  # Unused.
  timedOut @9 :List(DeliveryId) $C.omitEmpty;
  level @10 :UInt16;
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

struct EditCursor {
  instance @0 :InstanceId $C.since("edited_cursors");
  journal @1 :Text $C.name $C.since("edited_cursors");
  consumer @2 :Text $C.name $C.since("edited_cursors");
  what @3 :UInt8 $C.last("skip_gap") $C.since("edited_cursors");
}

struct PruneInstances {
  application @0 :Text $C.name $C.since("pruned_instances");
  unusedFor @1 :Int64 $C.since("pruned_instances");
}
