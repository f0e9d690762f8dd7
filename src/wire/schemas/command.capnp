# What stands in log entries: the commands of the replicated services.
@0xb55d495b62535bfc;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "codec.capnp";
using import "common.capnp".Id;
using import "common.capnp".Pair;
using Queues = import "queue.capnp";
using Kv = import "kv.capnp";
using Sessions = import "session.capnp";

enum Outcome {
  success @0;
  failed @1;
  aborted @2;
  unavailable @3;
  skipped @4;
  lost @5;
}

enum Misfire {
  fireOnce @0;
  skip @1;
  fireAll @2;
}

enum Overlap {
  skip @0;
  allow @1;
  queueOne @2;
  cancelRunning @3;
}

enum JobOrderKind {
  pause @0;
  resume @1;
  run @2;
  cancel @3;
}

enum DstGap {
  shift @0;
  skip @1;
  atTransition @2;
}

enum DstOverlap {
  automatic @0;
  first @1;
  both @2;
}

# Times are milliseconds since 1970 UTC, durations milliseconds.
struct Bounds $C.custom {
  begin :union {
    none @0 :Void;
    some @1 :Int64;
  }
  end :union {
    none @2 :Void;
    some @3 :Int64;
  }
  except @4 :List(UInt32);  # days: year << 16 | month << 8 | day; the year 0 is each year
}

struct Schedule $C.custom {
  within @9 :Bounds;  # null = no bounds
  union {
    cron :group {
      expression @0 :Text;
      zone @1 :Text;
      gap @2 :DstGap;
      overlap @3 :DstOverlap;
    }
    interval :group {
      every @4 :Int64;
      first :union {
        none @5 :Void;
        some @6 :Int64;
      }
    }
    once :group {
      at :union {
        none @7 :Void;
        some @8 :Int64;
      }
    }
  }
}

struct ParamValue $C.custom {
  union {
    integer @0 :Int64;
    real @1 :Float64;
    flag @2 :Bool;
    text @3 :Text;
  }
}

# An element of a map; keys strictly rise.
struct Param $C.custom {
  key @0 :Text;
  union {
    one @1 :ParamValue;
    many @2 :List(ParamValue);
  }
}

struct JobConfig {
  runner @0 :Text $C.name;
  schedule @1 :Schedule $C.member("when");
  params @2 :List(Param);
  onMisfire @3 :Misfire;
  onOverlap @4 :Overlap;
  rerunIfLost @5 :Bool;
  catchUp @6 :Int64;
  jitter @7 :Int64;
  retries @8 :UInt32;
  retryPause @9 :Int64 = 30000;
  tags @10 :List(Pair) $C.omitEmpty;  # that a node needs
  keep @11 :Int64 = 604800000;
  after @12 :Text $C.name $C.omitEmpty;  # the job whose success it follows
  onFailure @13 :Text $C.name $C.omitEmpty;  # a runner
}

struct FireJob {
  id @0 :Text $C.name;
  version @1 :UInt64;
  scheduled @2 :Int64;
  attempt @3 :UInt32;
  coalesced @4 :UInt32;
  owner @5 :UInt64;
  outcome :union $C.member("what") {
    none @6 :Void;
    some @7 :Outcome;
  }
  next :union {
    none @8 :Void;
    some @9 :Int64;
  }
  offset @10 :Int16;  # minutes that local time is ahead of UTC at `next`
  byHand @11 :Bool;
  paused @12 :Bool;  # of a job that is: its times are only recorded
  follows @13 :Bool;
}

struct OrderJob {
  id @0 :Text $C.name;
  order @1 :JobOrderKind $C.member("what");
  paused @2 :List(FireJob);  # of resume: the times that came meanwhile
  before :union {  # the job's next time when the leader looked for them
    none @3 :Void;
    some @4 :Int64;
  }
}

struct ScheduleJob {
  id @0 :Text $C.name;
  config @1 :JobConfig;
  replace @2 :Bool;
  next :union {
    none @3 :Void;
    some @4 :Int64;
  }
  due @5 :List(FireJob);  # of the version that is replaced
  offset @6 :Int16;
  rules @7 :UInt32;  # digest of the zone's rules
  retimed @8 :RetimedJob $C.optional;  # of the version that is replaced; null = its next time stays
}

struct RetimedJob {
  id @0 :Text;
  version @1 :UInt64;
  before :union {
    none @2 :Void;
    some @3 :Int64;
  }
  next :union {
    none @4 :Void;
    some @5 :Int64;
  }
  offset @6 :Int16;
  rules @7 :UInt32;
}

struct JobTime {
  id @0 :Text;
  version @1 :UInt64;
  before @2 :Int64;
  next @3 :Int64;
}

struct FinishRun {
  id @0 :Text $C.name;
  fence @1 :UInt64;
  outcome @2 :Outcome $C.member("what");
  message @3 :Text;
  started @4 :Int64;
  took @5 :Int64;
  output @6 :Text $C.omitEmpty;
  cutOff @7 :Bool;
}

struct JournalItem {
  type @0 :Text;
  message @1 :Text;
}

struct Command $C.variant("machine") {
  session @0 :UInt64;
  seq @1 :UInt64;
  ack @2 :UInt64;
  stamp @3 :Int64;
  client @102 :Sessions.ClientHeader;  # null unless the node acts for a client session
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
    }
    forgetJobs @88 :Void;
    queueSet @89 :Queues.QueueSet;
    queueDrop @90 :Text $C.name $C.member("queue");
    queueAdd @91 :Queues.QueueAdd;
    queueWork @92 :Queues.QueueWork;
    queueEnd @93 :Queues.QueueEnd;
    queueLoad @94 :Queues.QueueLoad;
    queueOrder @95 :Queues.QueueOrder;
    queueForgetKeys @96 :Void;
    stepValues @97 :Kv.KvStep $C.type("step_kv");
    endValues @98 :Void $C.type("end_kv");
    addToken @99 :Token $C.type("token_add") $C.member("token");
    removeToken @100 :Text $C.name $C.type("token_remove") $C.member("id");  # its id
    setLeadZone @101 :Text $C.member("zone");
    openClient @104 :Sessions.OpenClient;
    closeClient @105 :Sessions.CloseClient;
    updateClient @106 :Sessions.UpdateClient;
    revokeClient @107 :UInt64 $C.member("epoch");
    passivateInstance @108 :Sessions.PassivateInstance;
    useCursor @109 :Sessions.UseCursor;
    queueControl @110 :Queues.QueueControl;
    queueTick @111 :Text $C.name $C.member("queue");
    queueProgress @112 :Queues.QueueProgress;
    queueChange @113 :Queues.QueueChange;
    queueReleaseKey @114 :Queues.QueueReleaseKey;
  }
}

# Also its record: o, id. src/machine/token_types.hpp says what the fields mean.
struct Token {
  id @0 :Text $C.name;
  hash @1 :Text $C.name;
  role @2 :UInt8 $C.member("may") $C.last("operate");
  names @3 :List(Text) $C.name;
  ends @4 :Int64;
}

# An entry's payload: commands that are applied one behind the other.
struct Commands $C.custom {
  list @0 :List(Command);
}
