# The encodings of jobs. The headers in this directory explain the fields, and define the values of enumerations that
# are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xdc55c6ef30b19600;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";
using import "/common.capnp".Pair;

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
  abandon @4 $C.since("lingering_runs");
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

struct JobConfig $C.custom {
  runner @0 :Text;
  schedule @1 :Schedule;
  params @2 :List(Param);
  onMisfire @3 :Misfire;
  onOverlap @4 :Overlap;
  rerunIfLost @5 :Bool;
  catchUp @6 :Int64;  # One hour stands for the default, unless explicitHour is set.
  jitter @7 :Int64;
  retries @8 :UInt32;
  retryPause @9 :Int64 = 30000;
  tags @10 :List(Pair);  # that a node needs
  keep @11 :Int64 = 604800000;
  after @12 :Text;  # the job whose success it follows
  onFailure @13 :Text;  # a runner
  explicitHour @14 :Bool $C.since("late_jobs");  # Below that level, every node ignores this when it applies a command.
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
  noRerun @9 :Bool $C.since("updated_jobs");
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
  draining @8 :Bool $C.since("drained_runs");
}

struct JobRun $C.custom {  # H, job, run number: one line of a job's history
  job @0 :Text;
  number @1 :UInt64;
  version @2 :UInt64;
  scheduled @3 :Int64;
  attempt @4 :UInt32;
  coalesced @5 :UInt32;
  fence @6 :UInt64;
  session @7 :UInt64;
  node :group {
    hi @8 :UInt64;
    lo @9 :UInt64;
  }
  claimed @10 :Int64;
  started :union {
    none @11 :Void;
    some @12 :Int64;
  }
  took :union {
    none @13 :Void;
    some @14 :Int64;
  }
  outcome :union {
    none @15 :Void;
    some @16 :Outcome;
  }
  message @17 :Text;
  byHand @18 :Bool;
  cancelled @19 :Bool;
  retry @20 :UInt32;
  notBefore @21 :Int64;
  output @22 :UInt32;  # bytes of it that were kept
  apart @23 :Bool;  # it takes none of its node's places
  follows @24 :Bool;  # beside byHand: it comes after the success of another job
  instance @25 :Text;
  cancelledExplicitly @26 :Bool;
  removed @27 :Bool;
  drained @28 :Bool;
  interruptedAt @29 :Int64;
  followsOnce @30 :Bool;
}

struct JobOutput $C.custom {  # O, job, run number: what the newest runs printed
  job @0 :Text;
  number @1 :UInt64;
  text @2 :Text;
}

struct TimeRange $C.custom {
  first @0 :Int64;
  last @1 :Int64;
}

struct JobRecord $C.custom {  # j, id
  id @0 :Text;
  config @1 :JobConfig;
  version @2 :UInt64;
  owner @3 :UInt64;
  next :union {
    none @4 :Void;
    some @5 :Int64;
  }
  last :union {
    none @6 :Void;
    some @7 :Int64;
  }
  lastOutcome :union {
    none @8 :Void;
    some @9 :Outcome;
  }
  running @10 :List(JobRun);
  owed @11 :List(JobRun);  # to begin yet, or again
  historyFirst @12 :UInt64;
  historyCount @13 :UInt64;
  created @14 :Int64;
  claimed @15 :List(TimeRange);  # scheduled times, lately
  offset @16 :Int16;  # minutes that local time is ahead of UTC at `next`
  rules @17 :UInt32;  # digest of the zone's rules; 0 = UTC
  paused @18 :Bool;
  byHand @19 :Int64;
  recorded @20 :Int64;  # when its history got a line, the last time
  succeeded @21 :Int64;  # 0 = never, or not known
  outputsFirst @22 :UInt64;  # No run with a lower number has stored output.
  abandoned @23 :List(JobRun);
  removed @24 :Bool;
}

struct JobSuccess {
  id @0 :Text;
  last @1 :Int64;  # 0 = it had none
  age @2 :Int64;  # of that, or else of the job
}

struct JobInfo {
  job @0 :JobRecord $C.required;
  owner @1 :Text;
  runnable @2 :Bool;
  local @3 :Bool;
  waiting @4 :Bool;  # for a place on a node
}

struct RunInfo {
  run @0 :JobRun $C.required;
  node @1 :Text;
}
