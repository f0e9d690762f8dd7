# The commands and records of client sessions. src/machine/client_types.hpp explains the fields.
@0xd3a8f61c7b92e405;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "codec.capnp";
using import "common.capnp".Pair;

struct ClientHeader {
  session @0 :UInt64;
  key @1 :UInt64 $C.member("credential.key");
  token @2 :UInt64 $C.member("credential.token");
  seq @3 :UInt64;
  ack @4 :UInt64;
  abandoned @5 :UInt64;
  automaticKey @6 :Bool;
}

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
