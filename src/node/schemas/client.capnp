# What clients of a node ask and are told: the bodies of request, response and cancel frames.
@0xde7cd7fb05f2b09b;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";
using import "/clients.capnp".ClientAcquire;
using import "/clients.capnp".ClientInfo;
using import "/clients.capnp".ClientLock;
using import "/clients.capnp".ClientOpened;
using import "/clients.capnp".ClientPoll;
using import "/clients.capnp".ClientState;
using import "/clients.capnp".CloseClient;
using import "/clients.capnp".InstanceId;
using import "/clients.capnp".OpenClient;
using import "/clients.capnp".PassivateInstance;
using import "/clients.capnp".EditCursor;
using import "/clients.capnp".PruneInstances;
using import "/clients.capnp".UpdateClient;
using import "/clients.capnp".UseCursor;
using import "/common.capnp".Address;
using import "/common.capnp".Count;
using import "/common.capnp".Failure;
using import "/common.capnp".Id;
using import "/common.capnp".Item;
using import "/common.capnp".Pair;
using import "/jobs.capnp".FinishRun;
using import "/jobs.capnp".JobInfo;
using import "/jobs.capnp".JobOrderKind;
using import "/jobs.capnp".JobRun;
using import "/jobs.capnp".JobSuccess;
using import "/jobs.capnp".Param;
using import "/jobs.capnp".RunInfo;
using import "/jobs.capnp".Schedule;
using import "/jobs.capnp".ScheduleJob;
using import "/journals.capnp".ConsumerInfo;
using import "/journals.capnp".JournalEntry;
using import "/journals.capnp".JournalItem;
using import "/kv.capnp".KvPage;
using import "/kv.capnp".SetKvQuotas;
using import "/kv.capnp".ValueInfo;
using import "/locks.capnp".LockInfo;
using import "/locks.capnp".LockUse;
using import "/messages.capnp".CacheCopy;
using import "/messages.capnp".CacheInfo;
using import "/messages.capnp".CacheLease;
using import "/messages.capnp".PollCache;
using import "/queues.capnp".ChangeEntries;
using import "/queues.capnp".EndEntry;
using import "/queues.capnp".EntriesChanged;
using import "/queues.capnp".EntryAttempt;
using import "/queues.capnp".EntryGiven;
using import "/queues.capnp".EntryList;
using import "/queues.capnp".EntryPage;
using import "/queues.capnp".ListAside;
using import "/queues.capnp".ListEntries;
using import "/queues.capnp".OrderEntry;
using import "/queues.capnp".QueueAdd;
using import "/queues.capnp".QueueControl;
using import "/queues.capnp".QueueEnd;
using import "/queues.capnp".QueueInfo;
using import "/queues.capnp".QueueReleaseKey;
using import "/queues.capnp".QueueSet;
using import "/queues.capnp".QueueSetDelivery;
using import "/queues.capnp".QueueWork;
using import "/queues.capnp".SetProgress;
using import "/queues.capnp".TellProgress;
using import "/queues.capnp".WaitEntry;
using import "/queues.capnp".WorkQueue;
using import "/tokens.capnp".Token;
using import "/tokens.capnp".TokenExpiry;
using import "/transactions.capnp".KvStep;
using import "/transactions.capnp".KvStepped;

struct Request $C.variant("wire") {
  call @0 :UInt64;  # chosen by the client, unique on its connection while answers may come
  timeoutMs @49 :Int64 = -1;  # how long the node may take; negative = the node's default
  local @82 :Bool;  # addJob: a job of this node alone
  stale @66 :Bool;  # listLocks, listJobs, jobHistory, jobOutput, getValues: the node's own state, without a quorum
  maxAge :union {  # of that, and of peekJournal and countJournal
    none @67 :Void;  # however old
    some @68 :Int64;  # milliseconds
  }
  window @162 :UInt32;  # workQueue: unacknowledged bytes at which deliveries pause; 0 = no limit
  consumer @117 :Text;  # of a journal: whose cursor is meant; empty = the node's own
  union {
    getStatus @1 :Void;
    getMembers @2 :Void $C.custom;
    waitMembers :group {
      count @3 :UInt32;
    }
    followEvents :group {
      since @4 :UInt64;
      follow @5 :Bool;
      lock @159 :Text $C.name $C.omitEmpty;
    }
    leaveCluster @6 :Void;
    stopNode @7 :Void;
    acquireLock :group {
      name @8 :Text $C.name;
      label @9 :Text;
      wait :union {
        none @10 :Void;  # for ever
        some @11 :Int64;  # milliseconds, 0 = try
      }
      keeps @63 :Bool;  # the client can keep the grant for its next owner
      shared @92 :Bool;
      permits @93 :UInt32;  # of a semaphore, which is shared; 0 = a lock
      delayMs @94 :Int64 $C.member("delay");  # nobody gets it for so long after the node's session has expired
    }
    releaseLock :group {
      name @12 :Text $C.name;
      fence @13 :UInt64;
      byOperator @230 :Bool;
      afterDisconnect @231 :Bool;
    }
    listLocks :group {
      name @14 :Text $C.name;  # empty = all
      after @70 :Text $C.name $C.member("part.after");  # a part of them: only names behind that one ...
      most @71 :UInt32 $C.member("part.max");  # ... and so many; 0 = all
    }
    addJob @15 :ScheduleJob $C.member("job");  # an empty id = generated; next and due are not read
    removeJob :group {
      id @16 :Text $C.name;
    }
    listJobs :group {
      id @17 :Text $C.name;  # empty = all
      runner @18 :Text $C.name;
      after @72 :Text $C.name $C.member("part.after");  # as of listLocks
      most @73 :UInt32 $C.member("part.max");
    }
    jobHistory :group {
      id @19 :Text $C.name;
      max @20 :UInt32;
    }
    addRunner :group {
      runner @21 :Text $C.name;
      apart @136 :Bool;  # its runs take none of the node's places
      localOnly @165 :Bool;
      bounded @225 :Bool;
    }
    finishJob @22 :FinishRun $C.member("run");
    appendJournal :group {
      journal @23 :Text $C.name;
      key @24 :Text;
      items @25 :List(JournalItem);
      guard :group $C.optional {  # only while a lock is held by that fence
        lock @95 :Text $C.name;  # empty = whoever holds what
        fence @96 :UInt64;
      }
      resentAfter @203 :UInt64;
    }
    peekJournal :group {
      journal @26 :Text $C.name;
      max @27 :UInt32;
    }
    countJournal :group {
      journal @28 :Text $C.name;
    }
    resetJournal :group {
      journal @29 :Text $C.name;
    }
    beginProcess :group {
      journal @30 :Text $C.name;
      max @31 :UInt32;
      onGap @235 :UInt8 $C.last("deliver");
      handledGap @236 :UInt64;
    }
    endProcess :group {
      journal @32 :Text $C.name;
      token @33 :UInt64;
      cursor @34 :UInt64;  # 0 = nothing moves
    }
    waitVisible @35 :Void;
    watchJournal :group {
      journal @36 :Text $C.name;
      clientId @166 :Text $C.name $C.omitEmpty;
      forConfig @237 :Bool;
    }
    keepJournal :group {
      journal @37 :Text $C.name;
      keep @38 :Int64;
    }
    registerCache :group {
      cache @39 :Text $C.name;
      remove @40 :Bool;
      maxStaleness @87 :Int64;  # milliseconds; 0 = the client is not told whether it is up to date
      settings @88 :UInt64;  # a digest, to be compared with other nodes'; 0 = none
      unbounded @89 :Bool;  # neither expiry nor limit
      local @90 :Bool;  # it is of the client alone: nothing is streamed
    }
    invalidateCache :group {
      cache @41 :Text $C.name;
      key @42 :Data $C.optional;  # null (not the same as empty) = the whole cache
      wait @43 :Bool;
      except @44 :UInt64;  # the registerCache call that need not be told; 0 = none
      copy @91 :CacheCopy $C.optional;
      mark @151 :Text $C.name $C.omitEmpty;  # without a key: only entries with this mark
      guard :group $C.optional {  # as of appendJournal
        lock @97 :Text $C.name;
        fence @98 :UInt64;
      }
      requireQuorum @204 :Bool $C.custom;  # It is not used.
    }
    listCaches @45 :Void;
    publish :group {
      channel @46 :Text $C.name;
      body @47 :Data;
      clientId @167 :Text $C.name $C.omitEmpty;
      instance @212 :Text $C.omitEmpty;
    }
    listen :group {
      channel @48 :Text $C.name;
      own @152 :Bool;
      gaps @233 :Bool;
    }
    transferLeadership :group {
      node @50 :Text $C.name;
    }
    readSnapshot :group {
      view @51 :UInt64;  # 0 = a new one
      from @52 :Data;
      stale @53 :Bool;
    }
    explainMember :group {
      node @54 :Text $C.name;
    }
    getRoundTrip :group {
      from @55 :Text $C.name;
      to @56 :Text $C.name;
    }
    removeNode :group {
      node @57 :Text $C.name;
    }
    initWithout :group {
      seeds @58 :List(Address);
    }
    discardRecord :group $C.member("record") {
      hi @59 :UInt64;
      lo @60 :UInt64;
    }
    setTags :group {
      set @61 :List(Pair);
      remove @62 :List(Text);
    }
    tellLock @64 :LockUse $C.member("use");
    setReadLease :group {
      lease @65 :Int64;  # milliseconds, 0 = none
    }
    holdLevel @69 :Bool $C.member("hold");
    activateNode @74 :Void;
    passivateNode :group {
      drainMs @75 :Int64 $C.member("drain");
      untilRestart @134 :Bool;
    }
    getServices @76 :Void;
    getSetup @77 :Void $C.type("get_plugins");
    orderJob :group {
      id @78 :Text $C.name;
      order @79 :JobOrderKind $C.member("what");
    }
    jobOutput :group {
      id @80 :Text $C.name;
      number @81 :UInt64;  # of a run
    }
    changeKeys :group {  # of all members that are there
      change @83 :UInt8 $C.member("step.what") $C.last("remove");
      keys @84 :Data $C.member("step.keys");  # to install: lines of a key file
      name @85 :Text $C.name $C.member("step.name");  # of the key to use or remove
      force @86 :Bool;
    }
    breakLock :group {  # ends a hold, whoever has it
      name @99 :Text $C.name;
      fence @100 :UInt64;
    }
    changeValue :group $C.type("set_kv") $C.member("change") {  # a change in the kv store
      key @101 :Text $C.name;
      value @102 :Data $C.optional;  # null (not the same as empty) = remove it
      ends @103 :Bool;  # with the node's session
      expected :union {  # the revision that it must have; 0 = it must not be there
        none @104 :Void;
        some @105 :UInt64;
      }
      guard :group $C.optional {  # as of appendJournal
        lock @106 :Text $C.name;
        fence @107 :UInt64;
      }
    }
    getValues :group $C.type("get_kv") {
      key @108 :Text $C.name;
      prefix @109 :Bool;  # all whose keys begin like that
      keysOnly @110 :Bool;
      after @111 :Text $C.name $C.member("part.after");  # as of listLocks
      most @112 :UInt32 $C.member("part.max");
      maxBytes @160 :UInt32;  # a larger response is refused; 0 = no limit
    }
    watchValues :group $C.type("watch_kv") {
      key @113 :Text $C.name;
      prefix @114 :Bool;
      after :union {
        none @115 :Void;  # from now on
        some @116 :UInt64;  # what has a later revision
      }
    }
    limitMessages :group {
      journal @118 :Text $C.name;
      points @119 :UInt32;  # characters that a message may have
    }
    readJournal :group {
      journal @120 :Text $C.name;
      after @121 :UInt64;  # 0 = from the oldest entry; all bits = what comes from now on
      max @122 :UInt32;
      wait @123 :Bool;  # until there is one
      maxBytes @161 :UInt32;  # as for getValues
      forIndex @223 :Bool;
      replaying @224 :Bool;
    }
    listConsumers :group {
      journal @124 :Text $C.name;
    }
    removeConsumer :group {
      journal @125 :Text $C.name;
    }
    askNodes :group {
      node @126 :Text $C.name;  # empty = all that are alive
      channel @127 :Text $C.name;
      body @128 :Data;
      eachInstance @189 :Bool;
      instance @213 :Text $C.omitEmpty;
    }
    takeQuestions :group {  # this client answers what is asked on the channel
      channel @129 :Text $C.name;
      clientId @190 :Text $C.name $C.omitEmpty;
      instance @191 :Text $C.name $C.omitEmpty;
    }
    answerQuestion :group {
      question @130 :UInt64;
      failed @131 :Bool;
      body @132 :Data;  # or why there is none
    }
    getReplaceable @133 :Void;
    setPlaces @135 :UInt32 $C.member("places");  # runs that this node begins at once
    setQueue @137 :QueueSet;
    dropQueue @138 :Text $C.name $C.member("queue");
    addEntries @139 :QueueAdd;
    workQueue @140 :WorkQueue;
    endWork @141 :UInt64 $C.member("worker");  # the worker
    endEntry @142 :EndEntry;
    tellProgress @143 :TellProgress;
    listQueues @144 :Text $C.name $C.member("queue");  # empty = all
    listAside @145 :ListAside;
    orderEntry @146 :OrderEntry;
    stepValues @147 :KvStep $C.type("step_kv") $C.member("step");
    pageValues @148 :KvPage $C.type("page_kv");
    closePages @149 :UInt64 $C.member("view");  # the view
    getSuccesses @150 :Void;
    addToken @153 :Token $C.member("token");
    removeToken @154 :Text $C.name $C.member("id");  # its id
    listTokens @155 :Void;
    followTokens @156 :Void;
    setLeadZone @157 :Text $C.member("zone");
    getMembersWithoutPlaces @158 :Void $C.custom;
    addCredit :group {
      worker @163 :UInt64;
      messageBytes @164 :UInt64;
    }
    clientOpen @168 :OpenClient $C.member("open");
    clientRenew @169 :Void;
    clientPoll @170 :ClientPoll;
    clientClose @171 :CloseClient $C.member("close");
    clientUpdate @172 :UpdateClient $C.member("update");
    clientAcquire @173 :ClientAcquire;
    clientRelease :group {
      name @174 :Text $C.name;
      request @175 :UInt64;
    }
    clientWork @176 :QueueWork $C.member("work");
    clientResults @177 :QueueEnd $C.member("results");
    clientRunner :group {
      runner @178 :Text $C.name;
      registers @179 :Bool;
      ownSlots @228 :UInt32 $C.member("slots.own");
      hung @229 :UInt32 $C.member("slots.hung");
    }
    clientFinish @180 :FinishRun $C.member("run");
    clientUseCursor :group {
      use @181 :UseCursor;
      rewind @217 :Bool;
      pid @218 :UInt32;
    }
    clientGetCursor :group {
      journal @182 :Text $C.name;
      rewind @219 :Bool;
    }
    listClients :group {
      application @183 :Text $C.name;
      after @184 :UInt64;
      max @185 :UInt32;
    }
    watchClients @186 :Text $C.name $C.member("application");
    setInstanceState @187 :PassivateInstance $C.member("change");
    revokeSession @188 :UInt64 $C.member("session");
    pollCache @192 :PollCache;
    getDirectories @193 :Void;
    getScheduleTimes :group {
      when @194 :Schedule;
      from @195 :Int64;
      max @196 :UInt32;
    }
    controlQueue @197 :QueueControl $C.member("change");
    listEntries @198 :ListEntries;
    waitEntry @199 :WaitEntry;
    changeEntries @200 :ChangeEntries;
    releaseQueueKey @201 :QueueReleaseKey;
    setProgress @202 :SetProgress;
    followQuorum @205 :Void;
    watchMembers @206 :Void;
    pollCaches :group {
      polls @207 :List(PollCache);
      group @243 :UInt64;
      resumes @244 :Bool;
    }
    getEntryHistory :group {
      queue @208 :Text $C.name;
      id @209 :UInt64;
    }
    getInstanceCursor :group {
      instance @210 :InstanceId;
      journal @211 :Text $C.name;
      rewind @220 :Bool;
    }
    announceStop :group {
      isStopping @214 :Bool;
      keepsServing @221 :Bool;
    }
    clientExited @215 :Void;
    getInstanceState @216 :InstanceId $C.member("instance");
    setDelivery @222 :QueueSetDelivery $C.member("change");
    startComparison @226 :Void;
    getComparison @227 :Void;
    pruneInstances @232 :PruneInstances $C.member("selection");
    getBriefStatus @234 :Void;
    skipGap @238 :Text $C.name $C.member("journal");
    editInstanceCursor @239 :EditCursor $C.member("edit");
    getCursors @240 :Text $C.name $C.member("journal");
    resumeCluster @241 :Text $C.name $C.member("id");
    setKvQuotas @242 :SetKvQuotas $C.member("change");
  }
}

struct Cancel $C.custom {
  call @0 :UInt64;
}

struct BrokenLink {
  to @0 :Text;
  tcp @1 :Bool;
  udp @2 :Bool;
  oneWay @3 :Bool;
  text @4 :Text;
}

struct Member {
  name @0 :Text;
  state @1 :Text;
  role @2 :Text;
  version @3 :Text;
  id :group {
    hi @4 :UInt64;
    lo @5 :UInt64;
  }
  at :group {
    host @6 :Text $C.name;
    port @7 :UInt16;
  }
  since @8 :Int64;
  rttMs :union {
    none @9 :Void;
    some @10 :Float64;
  }
  tags @11 :List(Pair);
  log @12 :UInt64;
  leader @13 :Bool;
  self @14 :Bool;
  parent @15 :Text;
  depth @16 :UInt32;
  keys @17 :Text;
  activity @18 :Text;
  lag :union {
    none @19 :Void;
    some @20 :UInt64;
  }
  brokenLinks @21 :List(BrokenLink) $C.omitEmpty;
  conditions @22 :List(Text) $C.omitEmpty;
  stopped @23 :Bool;
}

struct HealthCondition {
  code @0 :Text;
  level @1 :UInt8 $C.last("critical");
  subjectType @2 :Text;
  subjects @3 :List(Text);
  count @4 :UInt64;
  summary @5 :Text;
  remedy @6 :Text;
}

struct Status {
  cluster @0 :Text;
  node @1 :Text;
  state @2 :Text;
  leader @3 :Text;
  version @4 :Text;
  id :group {
    hi @5 :UInt64;
    lo @6 :UInt64;
  }
  self :group {
    hi @7 :UInt64;
    lo @8 :UInt64;
  }
  boot @9 :UInt64;
  ready @10 :Bool;
  quorum @11 :Bool;
  view @12 :UInt64;
  term @13 :UInt64;
  commit @14 :UInt64;
  applied @15 :UInt64;
  quorumAlive @16 :UInt32;
  quorumSize @17 :UInt32;
  warnings @18 :List(Text);
  role @20 :Text $C.member("place.role");
  parent @21 :Text $C.member("place.parent");
  depth @22 :UInt32 $C.member("place.depth");
  children @23 :UInt32 $C.member("place.children");
  readLease @24 :UInt32 $C.member("read_lease_ms");  # milliseconds, 0 = none
  leaderReason @34 :Text;
  leadZone @35 :Text;
  level @25 :UInt32 $C.member("level.now");
  supportedLevel @26 :UInt32 $C.member("level.supported");
  levelWaitsFor @27 :List(Text) $C.member("level.waits_for");
  mayFail :union {  # voters that may go now
    none @28 :Void;
    some @29 :UInt32;
  }
  rawNs @30 :Int64 $C.member("clocks.raw_ns");
  bootNs @31 :Int64 $C.member("clocks.boot_ns");
  passive @32 :List(Text);
  counters @19 :List(Count);
  otherClusters @33 :List(OtherCluster);
  hasRecovered @36 :Bool;
  withoutQuorumMs @37 :UInt64;
  conditions @38 :List(HealthCondition) $C.omitEmpty;
  isRestored @39 :Bool;
  onlyCopySince @40 :Int64;
  quotas @41 :List(Quota) $C.omitEmpty;
}

struct Quota {
  name @0 :Text;
  description @1 :Text;
  used @2 :UInt64;
  max @3 :UInt64;
}

struct OtherCluster {
  id :group {
    hi @0 :UInt64;
    lo @1 :UInt64;
  }
  node @2 :Text;
  at :group {
    host @3 :Text $C.name;
    port @4 :UInt16;
  }
  since @5 :Int64;
}

struct Transition {
  when @0 :Int64;
  what @1 :Text;
  evidence @2 :Text;
}

struct JournalInfo {
  name @0 :Text;
  retained @1 :UInt64;
  last @2 :UInt64;
  cursors @3 :List(NodeCursor);
  consumers @4 :List(NodeCursor);
}

struct NodeCursor {
  node @0 :Text;
  id @1 :UInt64;
  behind @2 :UInt64;
  instance @3 :Text $C.omitEmpty;
  consumer @4 :Text $C.omitEmpty;
  waited @5 :Int64;
  hasGap @6 :Bool;
  isEstimate @7 :Bool;
}

struct NodeCache {
  node @0 :Text;
  cache @1 :CacheInfo;
}

struct Event {
  index @0 :UInt64;
  time @1 :Int64;
  kind @2 :Text;
  fields @3 :List(Pair);
}

# Lists are parts of as many as the numbers say.
struct Services {
  now @0 :Int64;
  jobs @1 :UInt64;
  locks @2 :UInt64;
  journals @3 :UInt64;
  caches @4 :UInt64;
  queues @12 :List(QueueInfo);
  nextJobs @5 :List(JobInfo);
  lastRuns @6 :List(RunInfo);
  topLocks @7 :List(LockInfo);
  firstJournals @8 :List(JournalInfo);
  firstCaches @9 :List(NodeCache);  # in the order of their names
  heard @10 :List(Count);  # milliseconds, by node
  events @11 :List(Event);
  clients @13 :UInt64;
  oldestClients @14 :List(ClientInfo);
  tokens @15 :List(TokenExpiry);
}

struct ComponentSet {
  components @0 :List(Pair) $C.member("plugins");  # versions by name
  nodes @1 :List(Text);
  known @2 :Bool;
}

struct Setup {
  sharedHome @0 :Text;
  sets @1 :List(ComponentSet);
  silent @2 :List(Text);
}

struct ComparedMember {
  id :group {
    hi @0 :UInt64;
    lo @1 :UInt64;
  }
  name @2 :Text;
  verdict @3 :UInt8 $C.last("different");
  reason @4 :Text;
  differsIn @5 :List(Text);
  hash @6 :Text;
  snapshotSource @7 :Text;
  records @8 :UInt64;
}

struct ComparisonInfo {
  index @0 :UInt64;
  isRunning @1 :Bool;
  members @2 :List(ComparedMember);
}

struct NodeKeys {
  node @0 :Text;
  outcome @1 :UInt8 $C.last("refused");
  why @2 :Text;
}

# Each alternative names the requests that it answers. `done` answers those that no other one names; it also comes
# first, without `last`, for addRunner, registerCache, listen and takeQuestions.
struct Response $C.variant("wire") {
  call @0 :UInt64;
  last @1 :Bool;  # of this call
  more @76 :Bool;  # of locks, jobs and values: this was a part, and there are names behind its last one
  asOf :union {  # of a read of the node's own state
    none @72 :Void;
    some :group {
      index @73 :UInt64;
      age :union {
        none @74 :Void;  # unknown
        some @75 :Int64;  # milliseconds
      }
    }
  }
  union {
    failure @2 :Failure $C.type("coterie::failure");  # any
    done @3 :Void;
    status @4 :Status $C.type("status_info");  # getStatus, getBriefStatus
    members @5 :List(Member) $C.type("member_list") $C.member("members");  # getMembers, waitMembers
    event :group $C.type("event_out") {  # followEvents, each
      index @6 :UInt64;
      time @7 :Int64;
      kind @8 :Text;
      fields @9 :List(Pair);
    }
    lockGranted :group {  # acquireLock
      fence @10 :UInt64;
      epoch @11 :UInt64;
      deadlineRawNs @12 :Int64;   # on CLOCK_MONOTONIC_RAW
      deadlineBootNs @13 :Int64;  # on CLOCK_BOOTTIME
      keep @69 :Bool;  # the client may keep the grant when its owner is done
    }
    lockRenewed :group {  # acquireLock, again and again until releaseLock
      deadlineRawNs @14 :Int64;
      deadlineBootNs @15 :Int64;
    }
    locks @16 :List(LockInfo) $C.type("lock_list") $C.member("locks");  # listLocks
    jobAdded :group {  # addJob
      id @17 :Text;
      version @18 :UInt64;
      changed @19 :Bool;
      next :union {
        none @20 :Void;
        some @21 :Int64;
      }
      then :union {
        none @22 :Void;
        some @23 :Int64;
      }
    }
    jobs @24 :List(JobInfo) $C.type("job_list") $C.member("jobs");  # listJobs
    runs @25 :List(RunInfo) $C.type("run_list") $C.member("runs");  # jobHistory
    runJob :group {  # addRunner, each; finishJob ends the run
      run @26 :JobRun;
      params @27 :List(Param);
      deadlineRawNs @28 :Int64;
      local @79 :Bool;  # of this node's own jobs: no lease ends it
    }
    stopJob :group {  # addRunner: that run is asked to stop
      job @29 :Text;
      fence @30 :UInt64;
      abandoned @154 :Bool;
    }
    appended :group {  # appendJournal, addEntries
      ids @31 :List(UInt64);
      duplicates @150 :List(UInt64) $C.omitEmpty;
    }
    entries :group {  # peekJournal, beginProcess, readJournal
      list @32 :List(JournalEntry);
      token @33 :UInt64;  # for endProcess
      next @95 :UInt64;  # readJournal: where to go on
      behind @96 :UInt64;  # entries after that
      gap @97 :Bool;  # entries before these are gone
      trimmed @148 :UInt64;
      replaying @151 :Bool;
      history @152 :UInt64;
    }
    journalCounts :group {  # countJournal
      count @34 :UInt64;
      retained @35 :UInt64;
      cursor @36 :UInt64;
      last @146 :UInt64;
      history @153 :UInt64;
    }
    journalReady @37 :Void;  # watchJournal, each time there is more
    invalidation :group $C.type("invalidation_out") {  # registerCache, each
      cache @38 :Text;
      key @39 :Data $C.optional;  # null (not the same as empty) = the whole cache
      origin @40 :Text;
      remote @41 :Bool;
      node :group {  # the same as origin
        hi @83 :UInt64;
        lo @84 :UInt64;
      }
      copy @85 :CacheCopy $C.optional;
      mark @121 :Text $C.omitEmpty;  # as of invalidateCache
    }
    cacheVerified @86 :Bool $C.member("is");  # registerCache with maxStaleness, when it changes; true at first
    caches @42 :List(CacheInfo) $C.type("cache_list") $C.member("caches");  # listCaches
    message :group $C.type("message_out") {  # listen, each
      channel @43 :Text;
      body @44 :Data;
      sender @45 :Text;
      boot @46 :UInt64;
      seq @47 :UInt64;
      clientId @123 :Text $C.omitEmpty;
      instance @144 :Text $C.omitEmpty;
    }
    snapshot :group $C.type("snapshot_page") {  # readSnapshot
      view @48 :UInt64;
      cluster @49 :Text $C.name;
      id :group {
        hi @50 :UInt64;
        lo @51 :UInt64;
      }
      index @52 :UInt64;
      term @53 :UInt64;
      taken @54 :Int64;
      items @55 :List(Item);
      more @56 :Bool;
      voters @161 :List(Id) $C.omitEmpty;
    }
    explanation :group {  # explainMember
      who @57 :Member;
      epoch @58 :UInt64;
      counter @59 :UInt64;
      localHealth @60 :UInt32;
      transitions @61 :List(Transition);
    }
    roundTrip :group {  # getRoundTrip
      from @62 :Text;
      to @63 :Text;
      estimatedMs :union {
        none @64 :Void;
        some @65 :Float64;
      }
      measuredMs :union {
        none @66 :Void;
        some @67 :Float64;
      }
      error @68 :Float64;
    }
    lockAsked @70 :Void;  # acquireLock, of a kept grant: is it in use? Answered by tellLock
    lockWanted @71 :Void;  # acquireLock, of a kept grant: release it when its owner is done
    services @77 :Services $C.type("services_info");  # getServices
    setup @78 :Setup $C.type("plugins_info");  # getSetup
    jobOrdered @80 :UInt64 $C.member("count");  # orderJob: the runs that it concerns, or whether something changed
    jobOutput @81 :Text $C.type("job_output_text") $C.member("text");  # jobOutput
    keysChanged @82 :List(NodeKeys) $C.member("nodes");  # changeKeys
    valueSet :group $C.type("kv_set") {  # changeValue
      revision @87 :UInt64;
      changed @88 :Bool;
    }
    values :group $C.type("kv_list") {  # getValues; and watchValues, first and without values
      list @89 :List(ValueInfo) $C.member("values");
      revision @90 :UInt64;  # the kv store's revision
      view @117 :UInt64;  # of pageValues
    }
    valueChanged :group $C.type("kv_out") {  # watchValues, each
      key @91 :Text;
      value @92 :Data $C.optional;  # null (not the same as empty) = it was removed
      revision @93 :UInt64;
      ended @94 :Bool;  # with its session, or at its time
      more @118 :Bool;  # changes of the same revision follow
    }
    consumers @98 :List(ConsumerInfo) $C.type("consumer_list") $C.member("consumers");  # listConsumers
    nodeAnswer :group {  # askNodes, one of each node; `done` follows
      node @99 :Text;
      kind @100 :UInt8 $C.member("what") $C.last("busy");
      body @101 :Data;  # or why there is none
      sent @110 :Bool;  # the question was
      instance @133 :Text $C.omitEmpty;
    }
    question :group $C.type("question_out") {  # takeQuestions, each; answerQuestion ends it
      id @102 :UInt64 $C.member("question");
      channel @103 :Text;
      body @104 :Data;
      sender @105 :Text;
      patienceMs @106 :Int64 $C.member("patience");  # so long the sender waits
      instance @145 :Text $C.omitEmpty;
    }
    replaceable :group $C.type("replaceable_info") {  # getReplaceable
      is @107 :Bool;
      mayFail @108 :UInt32;
      why @109 :Text;
    }
    working @111 :UInt64 $C.member("worker");  # workQueue, first: the worker
    entryGiven @112 :EntryGiven;
    stopEntry @113 :UInt64 $C.member("fence");  # its fence
    queues @114 :List(QueueInfo) $C.type("queue_list") $C.member("queues");  # listQueues
    entryList @115 :EntryList;  # listAside
    queueChanged @116 :Bool $C.member("is");  # dropQueue, orderEntry
    valuesStepped @119 :KvStepped $C.type("kv_stepped");
    jobSuccesses @120 :List(JobSuccess) $C.member("jobs");  # getSuccesses
    tokens @122 :List(Token) $C.type("token_list") $C.member("tokens");  # listTokens, followTokens
    clientCommitted @124 :UInt64 $C.member("index");
    instancesPruned @156 :UInt64 $C.member("count");
    clientGone @125 :Void;
    clientOpened @126 :ClientOpened;
    clientLock @127 :ClientLock;
    clientState @128 :ClientState;
    cursorPosition :group {
      position @129 :UInt64;
      trimmed @130 :UInt64;
      rewinding @149 :Bool;
    }
    clientList :group {
      clients @131 :List(ClientInfo);
      hasMore @132 :Bool;
    }
    cacheLease @134 :CacheLease;
    directories :group {
      data @135 :Data;
      shared @136 :Data;
    }
    scheduleTimes @137 :List(Int64) $C.member("times");
    entryPage @138 :EntryPage;
    entriesChanged @139 :EntriesChanged;
    membershipEvent :group {  # watchMembers, each after the first
      change @140 :UInt8 $C.last("leader_lost");
      members @141 :List(Member);
    }
    cacheLeaseList :group {
      leases @142 :List(CacheLease);
      keepsOthers @162 :Bool;
    }
    entryHistory @143 :List(EntryAttempt) $C.member("attempts");
    instanceState @147 :Bool $C.member("passive");
    comparisonInfo @155 :ComparisonInfo;
    messageGap @157 :Void;  # listen with gaps
    journalGap :group {  # beginProcess
      token @158 :UInt64;
      firstLost @159 :UInt64;
      firstAvailable @160 :UInt64;
    }
  }
}
