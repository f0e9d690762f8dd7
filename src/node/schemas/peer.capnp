# What nodes say to each other on streams: the body of a peer frame.
@0xf30edf838bf9ddb7;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using import "/common.capnp".Id;
using import "/common.capnp".Item;
using import "/common.capnp".Pair;
using import "/genesis.capnp".Genesis;
using import "/genesis.capnp".Hello;
using import "/gossip.capnp".PushPull;
using import "/journals.capnp".JournalCursor;
using import "/locks.capnp".HeldGrant;
using import "/locks.capnp".LockUse;
using import "/messages.capnp".CacheInfo;
using import "/messages.capnp".Invalidation;
using import "/raft.capnp".Entry;
using import "/raft.capnp".RaftMessage;
using import "/raft.capnp".SnapshotMeta;

struct RefusedRequest {
  session @0 :UInt64;
  seq @1 :UInt64;
}

struct Keepalive {
  epoch @0 :UInt64;
  id @1 :UInt64;
  unanswered @2 :List(Id);
  leaderTerm @3 :UInt64;
}

struct KeepaliveAck {
  epoch @0 :UInt64;
  id @1 :UInt64;
  ended @2 :Bool;
  commit @3 :UInt64;  # of the leader, when it confirmed that it leads; 0 = unknown
}

struct Way {
  to :group {
    hi @0 :UInt64;
    lo @1 :UInt64;
  }
  takesUs @2 :UInt32;  # there and back
}

# One message from a turn of a node that leads several groups, or follows in them: see raftMessages.
struct GroupMessage {
  group @0 :UInt32;
  message @1 :RaftMessage;
}

struct Peer {
  cluster :group {  # zero before genesis
    hi @0 :UInt64;
    lo @1 :UInt64;
  }
  group @2 :UInt32;  # the Raft group
  union {
    hello @3 :Hello;  # the first frame in both directions
    genesis @4 :Genesis;
    pushPull @5 :PushPull;
    streamPing :group {  # a probe over TCP, answered by streamAck
      probe @6 :UInt64;
      target :group {
        hi @7 :UInt64;
        lo @8 :UInt64;
      }
    }
    streamAck :group {
      probe @9 :UInt64;
      from :group {
        hi @10 :UInt64;
        lo @11 :UInt64;
      }
    }
    raft @12 :RaftMessage;
    joinRequest :group {  # asks the leader for a place in the registry
      id :group {
        hi @13 :UInt64;
        lo @14 :UInt64;
      }
      name @15 :Text;
      at :group {
        host @16 :Text;
        port @17 :UInt16;
      }
      boot @18 :UInt64;
      grants @101 :UInt64;
    }
    joinAnswer :group {  # not ok: there is a reason, or the node tries again
      verdict @19 :UInt8;
      reason @20 :Text;
      asOf @75 :UInt64;
    }
    forward :group {  # for the leader, by way of relays
      commands @21 :List(Data);  # each a Command
    }
    forwardRefused :group {  # nothing of them was appended; with `limit` the sender gives up
      requests @22 :List(RefusedRequest);
      code @23 :UInt16;
    }
    keepalives :group {  # renew sessions; relays pass those of several nodes on together
      list @24 :List(Keepalive);
      forLeader @69 :Bool;
    }
    keepaliveAcks @25 :List(KeepaliveAck);
    snapshotChunk :group {  # of the state
      transfer @26 :UInt64;
      number @27 :UInt64;  # from 0
      term @28 :UInt64;
      meta @29 :SnapshotMeta;
      chain :group {  # running hash of the log at meta.index
        hi @30 :UInt64;
        lo @31 :UInt64;
      }
      items @32 :List(Item);
      last @33 :Bool;
      erased @102 :List(Item);  # by a further pass: from a key up to a key. From level 4 on
    }
    snapshotAck :group {  # that chunk is written
      transfer @34 :UInt64;
      number @35 :UInt64;
      ok @36 :Bool;
      installed @37 :Bool;
    }
    invalidations :group {  # numbered by origin, boot epoch and cache
      boot @38 :UInt64;
      list @39 :List(Invalidation);
    }
    invalidationAck :group {
      boot @40 :UInt64;
      cache @41 :Text;
      seq @42 :UInt64;
    }
    invalidationPull :group {  # asks for those that are missing
      cache @43 :Text;
      boot @44 :UInt64;
      after @45 :UInt64;
    }
    invalidationGone :group {  # they are not kept any more: the whole cache is to be cleared
      cache @46 :Text;
      boot @47 :UInt64;
      last @48 :UInt64;
    }
    userMessage :group {  # of an application, numbered by its sender
      channel @49 :Text;
      body @50 :Data;
      boot @51 :UInt64;
      seq @52 :UInt64;
      clientId @107 :Text;
      instance @116 :Text;
    }
    handOver :group {  # asks the leader to let that node lead
      to :group {
        hi @53 :UInt64;
        lo @54 :UInt64;
      }
    }
    fetch :group {  # asks a relay parent for committed entries (docs/internals/consensus.md 1.3)
      id @55 :UInt64;
      next @56 :UInt64;
      chain :group {  # running hash of the log before next
        hi @57 :UInt64;
        lo @58 :UInt64;
      }
      depth @59 :UInt32;
      ahead @106 :Bool;  # further entries may follow the answer, before the next question
    }
    fetched :group {
      id @60 :UInt64;
      verdict @61 :UInt8;
      entries @62 :List(Entry);
      commit @63 :UInt64;
      leader :group {
        hi @64 :UInt64;
        lo @65 :UInt64;
      }
      term @66 :UInt64;
      depth @67 :UInt32;
      age @68 :Int64;
    }
    lockQuestion :group {  # whether grants are used, to the node that keeps them
      id @70 :UInt64;
      grants @71 :List(HeldGrant);
      last @95 :Bool;  # from now on they go to no further owner
    }
    lockReply :group {
      id @72 :UInt64;
      uses @73 :List(LockUse);
    }
    servicesQuestion @76 :Void;  # once a second while somebody looks at the cluster; from level 2 on
    servicesReport :group {
      cursors @77 :List(JournalCursor);
      caches @78 :List(CacheInfo);
      consumers @118 :List(JournalCursor);  # The named consumers. `cursors` has only the default ones.
    }
    raftMessages @74 :List(GroupMessage);  # not used
    componentsQuestion @79 :Void;  # of a node whose gossip has another digest of its plugins
    componentsReport @80 :List(Pair);  # versions by name
    keyOrder :group {  # a change of the receiver's key file, over encrypted streams alone; from level 2 on
      id @81 :UInt64;
      change @82 :UInt8;
      keys @83 :Data;  # to install: lines of a key file
      name @84 :Text;  # of the key to use or remove
    }
    keyReport :group {
      id @85 :UInt64;
      outcome @86 :UInt8;
      why @87 :Text;
    }
    userQuestion :group {  # of an application, to the function that a host has for its channel; from level 3 on
      id @88 :UInt64;
      channel @89 :Text;
      body @90 :Data;
      patienceMs @91 :Int64;  # so long the sender waits for the answer
      eachInstance @108 :Bool;
      instance @117 :Text;
    }
    userAnswer :group {
      id @92 :UInt64;
      kind @93 :UInt8;
      body @94 :Data;  # or why there is none
      instance @109 :Text;  # If it is null, the answer applies to the whole node.
      roster @110 :List(Text);  # If it is not empty, the message only lists the instances whose answers follow.
    }
    gateQuestion @96 :UInt64;  # to the leader: whether any one machine may go now. Newer than level 3
    gateReport :group {
      id @97 :UInt64;
      is @98 :Bool;
      mayFail @99 :UInt32;
      why @100 :Text;
    }
    siteReport :group {  # of a voter or standby to its leader, each second; from level 4 on
      ways @103 :List(Way);  # to the others of them that answer
      usualSyncUs @104 :UInt32;
      slowSyncUs @105 :UInt32;
    }
    gateProbe :group {  # from level 6 on
      round @111 :UInt64;
      one @112 :Id;
      other @113 :Id;
      route @114 :List(Id);
    }
    linkCheck @115 :Data;  # padding; from level 6 on
  }
}
