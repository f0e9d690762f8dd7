# What stands in log entries: the commands of the replicated services.
@0xb55d495b62535bfc;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";
using import "/clients.capnp".CloseClient;
using import "/clients.capnp".OpenClient;
using import "/clients.capnp".PassivateInstance;
using import "/clients.capnp".EditCursor;
using import "/clients.capnp".PruneInstances;
using import "/clients.capnp".UpdateClient;
using import "/clients.capnp".UseCursor;
using import "/common.capnp".ClientHeader;
using import "/common.capnp".Id;
using import "/jobs.capnp".FinishRun;
using import "/jobs.capnp".FireJob;
using import "/jobs.capnp".JobTime;
using import "/jobs.capnp".OrderJob;
using import "/jobs.capnp".RetimedJob;
using import "/jobs.capnp".ScheduleJob;
using import "/journals.capnp".JournalItem;
using import "/kv.capnp".SetKvQuotas;
using import "/queues.capnp".QueueAdd;
using import "/queues.capnp".QueueChange;
using import "/queues.capnp".QueueConfirmStop;
using import "/queues.capnp".QueueControl;
using import "/queues.capnp".QueueEnd;
using import "/queues.capnp".QueueLoad;
using import "/queues.capnp".QueueOrder;
using import "/queues.capnp".QueueProgress;
using import "/queues.capnp".QueueReleaseKey;
using import "/queues.capnp".QueueSet;
using import "/queues.capnp".QueueSetDelivery;
using import "/queues.capnp".QueueWork;
using import "/tokens.capnp".Token;
using import "/transactions.capnp".KvStep;

struct Command $C.variant("machine") {
  session @0 :UInt64;
  seq @1 :UInt64;
  ack @2 :UInt64;
  stamp @3 :Int64;
  client @102 :ClientHeader;  # null unless the node acts for a client session
  union {
    addMember :group {
      id :group {
        hi @4 :UInt64;
        lo @5 :UInt64;
      }
      name @6 :Text $C.name;
      at :group {
        host @7 :Text $C.name;
        port @8 :UInt16;
      }
      level @55 :UInt16 $C.via("get_level");  # the highest that it supports; 0 = 1
      key @66 :Data $C.omitEmpty;      # that it signs with; empty = not known yet
      grants @85 :UInt64;  # the highest number of one in a cluster that it comes from
    }
    removeMember :group {
      id :group {
        hi @9 :UInt64;
        lo @10 :UInt64;
      }
      byItself @11 :Bool;
      forgotten @84 :Bool;  # it was silent for long; from level 4 on
    }
    openSession :group {
      node :group {
        hi @12 :UInt64;
        lo @13 :UInt64;
      }
      boot @14 :UInt64;
      nonce @15 :UInt64;
      ttl @16 :Int64;
      active @17 :Bool;
    }
    expireSession :group {
      epoch @18 :UInt64;
      proposer @19 :UInt64;
    }
    closeSession :group $C.custom {
      epoch @20 :UInt64;
      tellsBegun @61 :Bool;
      begun @62 :List(UInt64);  # fences of its runs
    }
    setActivity :group {
      active @21 :Bool;
      stopping @22 :Bool;
    }
    registerRunner :group {
      runner @23 :Text $C.name;
      ownSlots @119 :UInt32 $C.member("slots.own") $C.since("runner_slots");
      hung @120 :UInt32 $C.member("slots.hung") $C.since("runner_slots");
    }
    unregisterRunner :group {
      runner @24 :Text $C.name;
    }
    lockAcquire :group {
      name @25 :Text $C.name;
      tryOnly @26 :Bool;
      label @27 :Text;
      shared @67 :Bool;
      permits @68 :UInt32;  # of a semaphore; 0 = a lock
      delay @69 :Int64;
      holderAsked @103 :Bool;
    }
    lockRelease :group {
      name @28 :Text $C.name;
      grant @29 :UInt64;
    }
    lockCancel :group {
      name @30 :Text $C.name;
      request @31 :UInt64;
    }
    scheduleJob @32 :ScheduleJob;
    unscheduleJob :group {
      id @33 :Text $C.name;
    }
    assignJob :group {
      id @34 :Text $C.name;
      version @35 :UInt64;
      owner @36 :UInt64;
    }
    fireJob @37 :FireJob;
    finishRun @38 :FinishRun;
    journalAppend :group {
      journal @39 :Text $C.name;
      key @40 :Text;
      items @41 :List(JournalItem);
      guard :group $C.optional {
        lock @70 :Text $C.name;  # empty = none
        fence @71 :UInt64;
      }
      resentAfter @115 :UInt64;
    }
    journalTrim :group {
      journal @42 :Text $C.name;
      upto @43 :UInt64;
    }
    journalRetention :group {
      journal @44 :Text $C.name;
      keep @45 :Int64;
    }
    changeView :group {
      failed @46 :List(Id);
      back @47 :List(Id);
    }
    setReadLease :group {
      lease @48 :Int64;
    }
    admitSession :group $C.custom {
      epoch @49 :UInt64;
      node :group {
        hi @50 :UInt64;
        lo @51 :UInt64;
      }
    }
    fenceSession :group $C.custom {
      epoch @52 :UInt64;
      node :group {
        hi @53 :UInt64;
        lo @54 :UInt64;
      }
    }
    raiseLevel :group {
      level @56 :UInt16;
      leap @64 :Int64;
    }
    setTime :group {
      now @57 :Int64;
      leap @58 :Int64;
      downtime @123 :Int64 $C.since("counted_downtime");
      maxLag @124 :Int64 $C.since("counted_downtime");
    }
    correctJobs :group {
      jobs @59 :List(JobTime);
      nextId @60 :Text;
    }
    retimeJobs :group {
      jobs @63 :List(RetimedJob);
    }
    orderJob @65 :OrderJob;
    lockEnd :group {
      name @72 :Text $C.name;
      fence @73 :UInt64;
      byHand @74 :Bool;
    }
    changeValue :group $C.type("change_kv") {
      key @75 :Text $C.name;
      value @76 :Data $C.optional;  # null (not the same as empty) = remove it
      ends @77 :Bool;  # with the session
      expected :union {  # the revision that it must have; 0 = it must not be there
        none @78 :Void;
        some @79 :UInt64;
      }
      guard :group $C.optional {  # as of journalAppend
        lock @80 :Text $C.name;
        fence @81 :UInt64;
      }
    }
    journalMessageLimit :group {
      journal @82 :Text $C.name;
      points @83 :UInt32;
    }
    setPlaces :group {
      places @86 :UInt32;
      apart @87 :List(Text) $C.omitEmpty;  # runners
      hung @121 :UInt32 $C.since("runner_slots");
    }
    forgetJobs @88 :Void;
    queueSet @89 :QueueSet;
    queueDrop @90 :Text $C.name $C.member("queue");
    queueAdd @91 :QueueAdd;
    queueWork @92 :QueueWork;
    queueEnd @93 :QueueEnd;
    queueLoad @94 :QueueLoad;
    queueOrder @95 :QueueOrder;
    queueForgetKeys @96 :Void;
    stepValues @97 :KvStep $C.type("step_kv");
    endValues @98 :Void $C.type("end_kv");
    addToken @99 :Token $C.type("token_add") $C.member("token");
    removeToken @100 :Text $C.name $C.type("token_remove") $C.member("id");  # its id
    setLeadZone @101 :Text $C.member("zone");
    openClient @104 :OpenClient;
    closeClient @105 :CloseClient;
    updateClient @106 :UpdateClient;
    revokeClient @107 :UInt64 $C.member("epoch");
    passivateInstance @108 :PassivateInstance;
    useCursor @109 :UseCursor;
    queueControl @110 :QueueControl;
    queueTick @111 :Text $C.name $C.member("queue");
    queueProgress @112 :QueueProgress;
    queueChange @113 :QueueChange;
    queueReleaseKey @114 :QueueReleaseKey;
    queueConfirmStop @116 :QueueConfirmStop;
    queueSetDelivery @117 :QueueSetDelivery;
    journalOwnRange @118 :UInt64 $C.member("start");
    pruneInstances @122 :PruneInstances $C.since("pruned_instances");
    editCursor @125 :EditCursor $C.since("edited_cursors");
    setKvQuotas @126 :SetKvQuotas $C.since("kv_quotas");
  }
}

# An entry's payload: commands that are applied one behind the other.
struct Commands $C.custom {
  list @0 :List(Command);
}
