// What a node answers its clients.
#include "wire/codec.hpp"
#include "wire/frame_building.hpp"
#include "wire/schemas/client.capnp.h"
#include "wire/structs.hpp"

namespace coterie::wire {
namespace schema {

void put(CacheInfo::Builder b, const cache_info& v) {
  b.setName(text(v.name));
  b.setInvalidationsIn(v.invalidations_in);
  b.setInvalidationsOut(v.invalidations_out);
  b.setGapsRepaired(v.gaps_repaired);
  b.setUnverified(v.unverified);
}
cache_info get(CacheInfo::Reader r) {
  return {get_name(r.getName()), r.getInvalidationsIn(), r.getInvalidationsOut(), r.getGapsRepaired(),
          r.getUnverified()};
}

void put(CacheCopy::Builder b, const cache_copy& v) {
  b.setTime(v.time);
  b.setSchema(v.schema);
  if (v.value) b.setValue(blob(*v.value));
}
cache_copy get(CacheCopy::Reader r) {
  cache_copy v{r.getTime(), r.getSchema()};
  if (r.hasValue()) v.value = get_string(r.getValue());
  return v;
}

namespace {

constexpr int response_nesting = 10;  // a list of jobs, each with lists of parameters that are lists

void put_status(Status::Builder b, const status_info& v) {
  b.setCluster(text(v.cluster));
  b.setNode(text(v.node));
  b.setState(text(std::string(to_string(v.state))));
  b.setLeader(text(v.leader));
  b.setVersion(text(v.version));
  put_id(b.initId(), v.id);
  put_id(b.initSelf(), v.self);
  b.setBoot(v.boot.value);
  b.setReady(v.ready);
  b.setQuorum(v.quorum);
  b.setView(v.view);
  b.setTerm(v.term);
  b.setCommit(v.commit);
  b.setApplied(v.applied);
  b.setQuorumAlive(v.quorum_alive);
  b.setQuorumSize(v.quorum_size);
  put_texts(b.initWarnings(count(v.warnings)), v.warnings);
  b.setRole(text(std::string(to_string(v.place.role))));
  b.setParent(text(v.place.parent));
  b.setDepth(v.place.depth);
  b.setChildren(v.place.children);
  b.setReadLease(v.read_lease_ms);
  b.setLeaderReason(text(v.leader_reason));
  b.setLeadZone(text(v.lead_zone));
  b.setLevel(v.level.now);
  b.setSupportedLevel(v.level.supported);
  put_texts(b.initLevelWaitsFor(count(v.level.waits_for)), v.level.waits_for);
  put_optional(b.getMayFail(), v.may_fail, [](std::uint32_t n) { return n; });
  b.setRawNs(v.clocks.raw_ns);
  b.setBootNs(v.clocks.boot_ns);
  put_texts(b.initPassive(count(v.passive)), v.passive);
  put_list(b.initCounters(count(v.counters)), v.counters, [](Count::Builder c, const auto& counter) {
    c.setName(text(counter.first));
    c.setValue(counter.second);
  });
  put_list(b.initOtherClusters(count(v.other_clusters)), v.other_clusters, [](OtherCluster::Builder o, const auto& c) {
    put_id(o.initId(), c.id);
    o.setNode(text(c.node));
    put_address(o.initAt(), c.at);
    o.setSince(put_time(c.since));
  });
}

status_info get_status_info(Status::Reader r) {
  status_info v;
  v.cluster = get_text(r.getCluster());
  v.node = get_text(r.getNode());
  v.state = parse_state<node_phase>(get_text(r.getState()));
  v.leader = get_text(r.getLeader());
  v.version = get_text(r.getVersion());
  v.id = get_id<cluster_id>(r.getId());
  v.self = get_id<node_id>(r.getSelf());
  v.boot = boot_epoch(r.getBoot());
  v.ready = r.getReady();
  v.quorum = r.getQuorum();
  v.view = r.getView();
  v.term = r.getTerm();
  v.commit = r.getCommit();
  v.applied = r.getApplied();
  v.quorum_alive = r.getQuorumAlive();
  v.quorum_size = r.getQuorumSize();
  v.place.role = parse_state<member_role>(get_text(r.getRole()));
  v.place.parent = get_text(r.getParent());
  v.place.depth = r.getDepth();
  v.place.children = r.getChildren();
  v.read_lease_ms = r.getReadLease();
  v.leader_reason = get_text(r.getLeaderReason());
  v.lead_zone = get_text(r.getLeadZone());
  v.level = {r.getLevel(), r.getSupportedLevel(), get_list(r.getLevelWaitsFor(), get_text)};
  v.may_fail = get_optional(r.getMayFail(), [](std::uint32_t n) { return n; });
  v.clocks = {r.getRawNs(), r.getBootNs()};
  v.passive = get_list(r.getPassive(), get_text);
  v.warnings = get_list(r.getWarnings(), get_text);
  v.counters = get_map<decltype(v.counters)>(
      r.getCounters(), [](Count::Reader c) { return std::pair(get_text(c.getName()), c.getValue()); });
  v.other_clusters = get_list(r.getOtherClusters(), [](OtherCluster::Reader o) {
    return other_cluster{get_id<cluster_id>(o.getId()), get_text(o.getNode()), get_address(o.getAt()),
                         get_time(o.getSince())};
  });
  return v;
}

constexpr auto same = [](double v) { return v; };

void put_member(Member::Builder b, const member_info& v) {
  b.setName(text(v.name));
  b.setState(text(std::string(to_string(v.state))));
  b.setRole(text(std::string(to_string(v.role))));
  b.setVersion(text(v.version));
  put_id(b.initId(), v.id);
  put_address(b.initAt(), v.at);
  b.setSince(put_time(v.since));
  put_optional(b.initRttMs(), v.rtt_ms, same);
  put_map(b.initTags(count(v.tags)), v.tags);
  b.setLog(v.log);
  b.setLeader(v.leader);
  b.setSelf(v.self);
  b.setParent(text(v.parent));
  b.setDepth(v.depth);
  b.setKeys(text(v.keys));
  b.setActivity(text(std::string(to_string(v.activity))));
}

member_info get_member(Member::Reader r) {
  member_info v;
  v.name = get_text(r.getName());
  v.state = parse_state<member_standing>(get_text(r.getState()));
  v.role = parse_state<member_role>(get_text(r.getRole()));
  v.version = get_text(r.getVersion());
  v.id = get_id<node_id>(r.getId());
  v.at = get_address(r.getAt());
  v.since = get_time(r.getSince());
  v.rtt_ms = get_optional(r.getRttMs(), same);
  v.tags = get_text_map(r.getTags());
  v.log = r.getLog();
  v.leader = r.getLeader();
  v.self = r.getSelf();
  v.parent = get_text(r.getParent());
  v.depth = r.getDepth();
  v.keys = get_text(r.getKeys());
  v.activity = parse_state<member_activity>(get_text(r.getActivity()));
  return v;
}

void put_transition(Transition::Builder b, const transition& v) {
  b.setWhen(put_time(v.when));
  b.setWhat(text(v.what));
  b.setEvidence(text(v.evidence));
}
transition get_transition(Transition::Reader r) {
  return {get_time(r.getWhen()), get_text(r.getWhat()), get_text(r.getEvidence())};
}

void put_lock(LockInfo::Builder b, const lock_info& v) {
  b.setName(text(v.name));
  b.setOwner(text(v.owner));
  b.setFence(v.fence);
  b.setAcquired(put_time(v.acquired));
  b.setWaiters(v.waiters);
  b.setLabel(text(v.label));
  b.setIdle(v.idle);
  b.setShared(v.shared);
  b.setPermits(v.permits);
  b.setOwners(v.owners);
  b.setDelayed(v.delayed);
  if (v.others.empty()) return;
  put_list(b.initOthers(count(v.others)), v.others, [](LockOwner::Builder to, const lock_owner& o) {
    to.setNode(text(o.node));
    to.setFence(o.fence);
    to.setAcquired(put_time(o.acquired));
    to.setLabel(text(o.label));
  });
}
lock_info get_lock(LockInfo::Reader r) {
  const auto get_owner = [](LockOwner::Reader o) {
    return lock_owner{get_text(o.getNode()), o.getFence(), get_time(o.getAcquired()), get_text(o.getLabel())};
  };
  return {get_text(r.getName()),
          get_text(r.getOwner()),
          r.getFence(),
          get_time(r.getAcquired()),
          r.getWaiters(),
          get_text(r.getLabel()),
          r.getIdle(),
          r.getShared(),
          r.getPermits(),
          std::max(r.getOwners(), 1u),
          get_list(r.getOthers(), get_owner),
          r.getDelayed()};
}

void put_kv_info(ValueInfo::Builder b, const kv_info& v) {
  b.setKey(text(v.key));
  b.setValue(blob(v.value));
  b.setSize(v.size);
  b.setRevision(v.revision);
  b.setNode(text(v.node));
  b.setLeft(v.left.count());
}
kv_info get_kv_info(ValueInfo::Reader r) {
  return {get_text(r.getKey()), get_string(r.getValue()), r.getSize(),
          r.getRevision(),      get_text(r.getNode()),    get_duration(r.getLeft())};
}

void put_job(JobInfo::Builder b, const job_info& v) {
  put(b.initJob(), v.job);
  b.setOwner(text(v.owner));
  b.setRunnable(v.runnable);
  b.setLocal(v.local);
  b.setWaiting(v.waiting);
}
job_info get_job(JobInfo::Reader r) {
  require(r.hasJob(), "a job without its record");
  return {get(r.getJob()), get_text(r.getOwner()), r.getRunnable(), r.getLocal(), r.getWaiting()};
}

void put_run(RunInfo::Builder b, const run_out& v) {
  put(b.initRun(), v.run);
  b.setNode(text(v.node));
}
run_out get_run(RunInfo::Reader r) {
  require(r.hasRun(), "a run without its record");
  return {get(r.getRun()), get_text(r.getNode())};
}

/// `B` builds a group or a struct: they have the same fields.
template <class B>
void put_event(B b, const event_out& v) {
  b.setIndex(v.index);
  b.setTime(put_time(v.time));
  b.setKind(text(v.kind));
  put_map(b.initFields(count(v.fields)), v.fields);
}
template <class R>
event_out get_event(R r) {
  return {r.getIndex(), get_time(r.getTime()), get_text(r.getKind()), get_text_map(r.getFields())};
}

void put_services(Services::Builder b, const services_info& v) {
  b.setNow(put_time(v.now));
  b.setJobs(v.jobs);
  b.setLocks(v.locks);
  b.setJournals(v.journals);
  b.setCaches(v.caches);
  put_list(b.initQueues(count(v.queues)), v.queues);
  put_list(b.initNextJobs(count(v.next_jobs)), v.next_jobs, put_job);
  put_list(b.initLastRuns(count(v.last_runs)), v.last_runs, put_run);
  put_list(b.initTopLocks(count(v.top_locks)), v.top_locks, put_lock);
  put_list(b.initFirstJournals(count(v.first_journals)), v.first_journals,
           [](JournalInfo::Builder j, const journal_info& one) {
             j.setName(text(one.name));
             j.setRetained(one.retained);
             j.setLast(one.last);
             put_list(j.initCursors(count(one.cursors)), one.cursors, [](NodeCursor::Builder c, const node_cursor& at) {
               c.setNode(text(at.node));
               c.setId(at.id);
               c.setBehind(at.behind);
             });
           });
  put_list(b.initFirstCaches(count(v.first_caches)), v.first_caches, [](NodeCache::Builder c, const node_cache& one) {
    c.setNode(text(one.node));
    put(c.initCache(), one.cache);
  });
  put_list(b.initHeard(count(v.heard)), v.heard, [](Count::Builder c, const auto& one) {
    c.setName(text(one.first));
    c.setValue(one.second);
  });
  put_list(b.initEvents(count(v.events)), v.events, put_event<Event::Builder>);
}

services_info get_services_info(Services::Reader r) {
  services_info v;
  v.now = get_time(r.getNow());
  v.jobs = r.getJobs();
  v.locks = r.getLocks();
  v.journals = r.getJournals();
  v.caches = r.getCaches();
  v.next_jobs = get_list(r.getNextJobs(), get_job);
  v.last_runs = get_list(r.getLastRuns(), get_run);
  v.top_locks = get_list(r.getTopLocks(), get_lock);
  v.first_journals = get_list(r.getFirstJournals(), [](JournalInfo::Reader j) {
    return journal_info{get_text(j.getName()), j.getRetained(), j.getLast(),
                        get_list(j.getCursors(), [](NodeCursor::Reader c) {
                          return node_cursor{get_text(c.getNode()), c.getId(), c.getBehind()};
                        })};
  });
  v.first_caches = get_list(r.getFirstCaches(), [](NodeCache::Reader c) {
    return node_cache{get_text(c.getNode()), get(c.getCache())};
  });
  v.heard = get_map<decltype(v.heard)>(r.getHeard(),
                                       [](Count::Reader c) { return std::pair(get_text(c.getName()), c.getValue()); });
  v.events = get_list(r.getEvents(), get_event<Event::Reader>);
  v.queues = get_list(r.getQueues());
  return v;
}

void put_plugins(Setup::Builder b, const plugins_info& v) {
  b.setSharedHome(text(v.shared_home));
  put_list(b.initSets(count(v.sets)), v.sets, [](ComponentSet::Builder s, const plugin_set& one) {
    put_map(s.initComponents(count(one.plugins)), one.plugins);
    put_texts(s.initNodes(count(one.nodes)), one.nodes);
    s.setKnown(one.known);
  });
  put_texts(b.initSilent(count(v.silent)), v.silent);
}

plugins_info get_plugins_info(Setup::Reader r) {
  return {get_text(r.getSharedHome()),
          get_list(r.getSets(),
                   [](ComponentSet::Reader s) {
                     return plugin_set{get_text_map(s.getComponents()), get_list(s.getNodes(), get_text), s.getKnown()};
                   }),
          get_list(r.getSilent(), get_text)};
}

struct put_response {
  Response::Builder b;
  void put_as_of(const std::optional<as_of>& v) {
    if (!v) return;
    auto s = b.initAsOf().initSome();
    s.setIndex(v->index.value);
    put_optional(s.initAge(), v->age);
  }
  void operator()(const failure& v) {
    auto f = b.initFailure();
    f.setCode(put_code(v.code));
    f.setMessage(text(v.message));
    f.setFirst(v.first);
    f.setSecond(v.second);
  }
  void operator()(const done&) { b.setDone(); }
  void operator()(const status_info& v) { put_status(b.initStatus(), v); }
  void operator()(const member_list& v) { put_list(b.initMembers(count(v.members)), v.members, put_member); }
  void operator()(const event_out& v) { put_event(b.initEvent(), v); }
  void operator()(const lock_granted& v) {
    auto g = b.initLockGranted();
    g.setFence(v.fence);
    g.setEpoch(v.epoch.value);
    g.setDeadlineRawNs(v.deadline_raw_ns);
    g.setDeadlineBootNs(v.deadline_boot_ns);
    g.setKeep(v.keep);
  }
  void operator()(const lock_renewed& v) {
    auto g = b.initLockRenewed();
    g.setDeadlineRawNs(v.deadline_raw_ns);
    g.setDeadlineBootNs(v.deadline_boot_ns);
  }
  void operator()(const lock_asked&) { b.setLockAsked(); }
  void operator()(const lock_wanted&) { b.setLockWanted(); }
  void operator()(const lock_list& v) {
    put_list(b.initLocks(count(v.locks)), v.locks, put_lock);
    b.setMore(v.more);
    put_as_of(v.as_of);
  }
  void operator()(const kv_set& v) {
    auto s = b.initValueSet();
    s.setRevision(v.revision);
    s.setChanged(v.changed);
  }
  void operator()(const kv_stepped& v) { put(b.initValuesStepped(), v); }
  void operator()(const token_list& v) {
    put_list(b.initTokens(count(v.tokens)), v.tokens, [](Token::Builder t, const auto& one) { put(t, one); });
  }
  void operator()(const job_successes& v) {
    put_list(b.initJobSuccesses(count(v.jobs)), v.jobs, [](JobSuccess::Builder j, const job_success& one) {
      j.setId(text(one.id));
      j.setLast(put_time(one.last));
      j.setAge(one.age.count());
    });
  }
  void operator()(const kv_list& v) {
    auto l = b.initValues();
    put_list(l.initList(count(v.values)), v.values, put_kv_info);
    l.setRevision(v.revision);
    l.setView(v.view);
    b.setMore(v.more);
    put_as_of(v.as_of);
  }
  void operator()(const kv_out& v) {
    auto c = b.initValueChanged();
    c.setKey(text(v.key));
    if (v.value) c.setValue(blob(*v.value));
    c.setRevision(v.revision);
    c.setEnded(v.ended);
    c.setMore(v.more);
  }
  void operator()(const job_added& v) {
    auto j = b.initJobAdded();
    j.setId(text(v.id));
    j.setVersion(v.version);
    j.setChanged(v.changed);
    put_optional(j.initNext(), v.next);
    put_optional(j.initThen(), v.then);
  }
  void operator()(const job_ordered& v) { b.setJobOrdered(v.count); }
  void operator()(const job_output_text& v) { b.setJobOutput(text(v.text)); }
  void operator()(const job_list& v) {
    put_list(b.initJobs(count(v.jobs)), v.jobs, put_job);
    b.setMore(v.more);
    put_as_of(v.as_of);
  }
  void operator()(const run_list& v) {
    put_list(b.initRuns(count(v.runs)), v.runs, put_run);
    put_as_of(v.as_of);
  }
  void operator()(const run_job& v) {
    auto j = b.initRunJob();
    put(j.initRun(), v.run);
    schema::put(j.initParams(count(v.params)), v.params);
    j.setDeadlineRawNs(v.deadline_raw_ns);
    j.setLocal(v.local);
  }
  void operator()(const stop_job& v) {
    auto j = b.initStopJob();
    j.setJob(text(v.job));
    j.setFence(v.fence);
  }
  void operator()(const appended& v) {
    auto ids = b.initAppended().initIds(count(v.ids));
    for (capnp::uint i = 0; i < count(v.ids); ++i) ids.set(i, v.ids[i]);
  }
  void operator()(const entries& v) {
    auto e = b.initEntries();
    put_list(e.initList(count(v.list)), v.list);
    e.setToken(v.token);
    e.setNext(v.next);
    e.setBehind(v.behind);
    e.setGap(v.gap);
    put_as_of(v.as_of);
  }
  void operator()(const journal_counts& v) {
    auto c = b.initJournalCounts();
    c.setCount(v.count);
    c.setRetained(v.retained);
    c.setCursor(v.cursor);
    put_as_of(v.as_of);
  }
  void operator()(const journal_ready&) { b.setJournalReady(); }
  void operator()(const invalidation_out& v) {
    auto i = b.initInvalidation();
    i.setCache(text(v.cache));
    if (v.key) i.setKey(blob(*v.key));
    i.setOrigin(text(v.origin));
    i.setRemote(v.remote);
    put_id(i.initNode(), v.node);
    if (v.copy) put(i.initCopy(), *v.copy);
    if (!v.mark.empty()) i.setMark(text(v.mark));
  }
  void operator()(const cache_verified& v) { b.setCacheVerified(v.is); }
  void operator()(const cache_list& v) { put_list(b.initCaches(count(v.caches)), v.caches); }
  void operator()(const message_out& v) {
    auto m = b.initMessage();
    m.setChannel(text(v.channel));
    m.setBody(blob(v.body));
    m.setSender(text(v.sender));
    m.setBoot(v.boot);
    m.setSeq(v.seq);
  }
  void operator()(const snapshot_page& v) {
    auto s = b.initSnapshot();
    s.setView(v.view);
    s.setCluster(text(v.cluster));
    put_id(s.initId(), v.id);
    s.setIndex(v.index.value);
    s.setTerm(v.term.value);
    s.setTaken(put_time(v.taken));
    put_list(s.initItems(count(v.items)), v.items);
    s.setMore(v.more);
  }
  void operator()(const services_info& v) { put_services(b.initServices(), v); }
  void operator()(const consumer_list& v) {
    put_list(b.initConsumers(count(v.consumers)), v.consumers, [](ConsumerInfo::Builder c, const consumer_info& one) {
      c.setName(text(one.name));
      c.setCursor(one.cursor);
      c.setCount(one.count);
    });
  }
  void operator()(const keys_changed& v) {
    put_list(b.initKeysChanged(count(v.nodes)), v.nodes, [](NodeKeys::Builder n, const node_keys& one) {
      n.setNode(text(one.node));
      n.setOutcome(static_cast<std::uint8_t>(one.outcome));
      n.setWhy(text(one.why));
    });
  }
  void operator()(const working& v) { b.setWorking(v.worker); }
  void operator()(const entry_given& v) { put(b.initEntryGiven(), v); }
  void operator()(const stop_entry& v) { b.setStopEntry(v.fence); }
  void operator()(const queue_list& v) { put_list(b.initQueues(count(v.queues)), v.queues); }
  void operator()(const entry_list& v) { put(b.initEntryList(), v); }
  void operator()(const queue_changed& v) { b.setQueueChanged(v.is); }
  void operator()(const node_answer& v) {
    auto a = b.initNodeAnswer();
    a.setNode(text(v.node));
    a.setKind(static_cast<std::uint8_t>(v.what));
    a.setBody(blob(v.body));
    a.setSent(v.sent);
  }
  void operator()(const question_out& v) {
    auto q = b.initQuestion();
    q.setId(v.question);
    q.setChannel(text(v.channel));
    q.setBody(blob(v.body));
    q.setSender(text(v.sender));
    q.setPatienceMs(v.patience.count());
  }
  void operator()(const replaceable_info& v) {
    auto i = b.initReplaceable();
    i.setIs(v.is);
    i.setMayFail(v.may_fail);
    i.setWhy(text(v.why));
  }
  void operator()(const plugins_info& v) { put_plugins(b.initSetup(), v); }
  void operator()(const explanation& v) {
    auto e = b.initExplanation();
    put_member(e.initWho(), v.who);
    e.setEpoch(v.epoch);
    e.setCounter(v.counter);
    e.setLocalHealth(v.local_health);
    put_list(e.initTransitions(count(v.transitions)), v.transitions, put_transition);
  }
  void operator()(const round_trip& v) {
    auto t = b.initRoundTrip();
    t.setFrom(text(v.from));
    t.setTo(text(v.to));
    put_optional(t.initEstimatedMs(), v.estimated_ms, same);
    put_optional(t.initMeasuredMs(), v.measured_ms, same);
    t.setError(v.error);
  }
};

run_job get_run_job(Response::RunJob::Reader r) {
  return {get(r.getRun()), schema::get(r.getParams()), r.getDeadlineRawNs(), r.getLocal()};
}

invalidation_out get_invalidation(Response::Invalidation::Reader r) {
  invalidation_out v{get_text(r.getCache()), std::nullopt, get_text(r.getOrigin()), r.getRemote()};
  if (r.hasKey()) v.key = get_string(r.getKey());
  v.node = get_id<node_id>(r.getNode());
  if (r.hasCopy()) v.copy = get(r.getCopy());
  v.mark = get_text(r.getMark());
  return v;
}

std::optional<as_of> get_as_of(Response::Reader r) {
  if (!r.getAsOf().isSome()) return std::nullopt;
  const auto s = r.getAsOf().getSome();
  return as_of{log_index(s.getIndex()), get_optional_duration(s.getAge())};
}

response get_response(Response::Reader r) {
  switch (r.which()) {
    case Response::FAILURE: {
      const auto f = r.getFailure();
      return failure{get_code(f.getCode()), get_text(f.getMessage()), f.getFirst(), f.getSecond()};
    }
    case Response::DONE:
      return done{};
    case Response::STATUS:
      return get_status_info(r.getStatus());
    case Response::MEMBERS:
      return member_list{get_list(r.getMembers(), get_member)};
    case Response::EVENT:
      return get_event(r.getEvent());
    case Response::LOCK_GRANTED: {
      const auto g = r.getLockGranted();
      return lock_granted{g.getFence(), session_epoch(g.getEpoch()), g.getDeadlineRawNs(), g.getDeadlineBootNs(),
                          g.getKeep()};
    }
    case Response::LOCK_RENEWED: {
      const auto g = r.getLockRenewed();
      return lock_renewed{g.getDeadlineRawNs(), g.getDeadlineBootNs()};
    }
    case Response::LOCK_ASKED:
      return lock_asked{};
    case Response::LOCK_WANTED:
      return lock_wanted{};
    case Response::LOCKS:
      return lock_list{get_list(r.getLocks(), get_lock), get_as_of(r), r.getMore()};
    case Response::VALUE_SET:
      return kv_set{r.getValueSet().getRevision(), r.getValueSet().getChanged()};
    case Response::VALUES:
      return kv_list{get_list(r.getValues().getList(), get_kv_info), r.getValues().getRevision(), get_as_of(r),
                     r.getMore(), r.getValues().getView()};
    case Response::VALUES_STEPPED:
      return get(r.getValuesStepped());
    case Response::TOKENS:
      return token_list{get_list(r.getTokens(), [](Token::Reader t) { return get(t); })};
    case Response::JOB_SUCCESSES:
      return job_successes{get_list(r.getJobSuccesses(), [](JobSuccess::Reader j) {
        return job_success{get_text(j.getId()), get_time(j.getLast()), get_duration(j.getAge())};
      })};
    case Response::VALUE_CHANGED: {
      const auto c = r.getValueChanged();
      return kv_out{get_text(c.getKey()), c.hasValue() ? std::optional(get_string(c.getValue())) : std::nullopt,
                    c.getRevision(), c.getEnded(), c.getMore()};
    }
    case Response::JOB_ADDED: {
      const auto j = r.getJobAdded();
      return job_added{get_text(j.getId()), j.getVersion(), j.getChanged(), get_optional_time(j.getNext()),
                       get_optional_time(j.getThen())};
    }
    case Response::JOB_ORDERED:
      return job_ordered{r.getJobOrdered()};
    case Response::JOB_OUTPUT:
      return job_output_text{get_text(r.getJobOutput())};
    case Response::JOBS:
      return job_list{get_list(r.getJobs(), get_job), get_as_of(r), r.getMore()};
    case Response::RUNS:
      return run_list{get_list(r.getRuns(), get_run), get_as_of(r)};
    case Response::RUN_JOB:
      return get_run_job(r.getRunJob());
    case Response::STOP_JOB: {
      const auto j = r.getStopJob();
      return stop_job{get_text(j.getJob()), j.getFence()};
    }
    case Response::APPENDED:
      return appended{get_list(r.getAppended().getIds(), [](std::uint64_t id) { return id; })};
    case Response::ENTRIES: {
      const auto e = r.getEntries();
      return entries{get_list(e.getList()), e.getToken(), get_as_of(r), e.getNext(), e.getBehind(), e.getGap()};
    }
    case Response::JOURNAL_COUNTS: {
      const auto c = r.getJournalCounts();
      return journal_counts{c.getCount(), c.getRetained(), c.getCursor(), get_as_of(r)};
    }
    case Response::JOURNAL_READY:
      return journal_ready{};
    case Response::INVALIDATION:
      return get_invalidation(r.getInvalidation());
    case Response::CACHE_VERIFIED:
      return cache_verified{r.getCacheVerified()};
    case Response::CACHES:
      return cache_list{get_list(r.getCaches())};
    case Response::MESSAGE: {
      const auto m = r.getMessage();
      return message_out{get_text(m.getChannel()), get_string(m.getBody()), get_text(m.getSender()), m.getBoot(),
                         m.getSeq()};
    }
    case Response::SNAPSHOT: {
      const auto s = r.getSnapshot();
      return snapshot_page{s.getView(),
                           get_name(s.getCluster()),
                           get_id<cluster_id>(s.getId()),
                           log_index(s.getIndex()),
                           term_number(s.getTerm()),
                           get_time(s.getTaken()),
                           get_list(s.getItems()),
                           s.getMore()};
    }
    case Response::SERVICES:
      return get_services_info(r.getServices());
    case Response::SETUP:
      return get_plugins_info(r.getSetup());
    case Response::CONSUMERS:
      return consumer_list{get_list(r.getConsumers(), [](ConsumerInfo::Reader c) {
        return consumer_info{get_text(c.getName()), c.getCursor(), c.getCount()};
      })};
    case Response::KEYS_CHANGED:
      return keys_changed{get_list(r.getKeysChanged(), [](NodeKeys::Reader n) {
        return node_keys{get_text(n.getNode()), get_enum(n.getOutcome(), key_outcome::refused), get_text(n.getWhy())};
      })};
    case Response::NODE_ANSWER: {
      const auto a = r.getNodeAnswer();
      return node_answer{get_text(a.getNode()), get_enum(a.getKind(), answer_kind::busy), get_string(a.getBody()),
                         a.getSent()};
    }
    case Response::QUESTION: {
      const auto q = r.getQuestion();
      return question_out{q.getId(), get_text(q.getChannel()), get_string(q.getBody()), get_text(q.getSender()),
                          get_duration(q.getPatienceMs())};
    }
    case Response::REPLACEABLE: {
      const auto i = r.getReplaceable();
      return replaceable_info{i.getIs(), i.getMayFail(), get_text(i.getWhy())};
    }
    case Response::EXPLANATION: {
      const auto e = r.getExplanation();
      return explanation{get_member(e.getWho()), e.getEpoch(), e.getCounter(), e.getLocalHealth(),
                         get_list(e.getTransitions(), get_transition)};
    }
    case Response::ROUND_TRIP: {
      const auto t = r.getRoundTrip();
      return round_trip{get_text(t.getFrom()), get_text(t.getTo()), get_optional(t.getEstimatedMs(), same),
                        get_optional(t.getMeasuredMs(), same), t.getError()};
    }
    case Response::WORKING:
      return working{r.getWorking()};
    case Response::ENTRY_GIVEN:
      return get(r.getEntryGiven());
    case Response::STOP_ENTRY:
      return stop_entry{r.getStopEntry()};
    case Response::QUEUES:
      return queue_list{get_list(r.getQueues())};
    case Response::ENTRY_LIST:
      return get(r.getEntryList());
    case Response::QUEUE_CHANGED:
      return queue_changed{r.getQueueChanged()};
  }
  refuse("unknown response");
}

/// About how many bytes it takes.
std::size_t hint_of(const response& v) {
  std::size_t n = 512;
  if (const auto* e = std::get_if<entries>(&v)) {
    n += size_of(e->list);
  } else if (const auto* m = std::get_if<message_out>(&v)) {
    n += m->body.size();
  } else if (const auto* a = std::get_if<node_answer>(&v)) {
    n += a->body.size();
  } else if (const auto* q = std::get_if<question_out>(&v)) {
    n += q->body.size();
  } else if (const auto* s = std::get_if<snapshot_page>(&v)) {
    n += size_of(s->items);
  } else if (const auto* l = std::get_if<kv_list>(&v)) {
    for (const auto& x : l->values) n += 96 + x.key.size() + x.value.size();
  } else if (const auto* c = std::get_if<kv_out>(&v)) {
    n += c->value ? c->value->size() : 0;
  } else if (const auto* g = std::get_if<entry_given>(&v)) {
    n += size_of(g->entry.item);
  }
  return n;
}

}  // namespace
}  // namespace schema

bytes encode(std::uint64_t call, const response& v, bool last) {
  return build_frame<schema::Response>(frame_kind::response, schema::hint_of(v), [&](schema::Response::Builder b) {
    b.setCall(call);
    b.setLast(last);
    std::visit(schema::put_response{b}, v);
  });
}

result<decoded_response> decode_response(byte_view body) {
  if (auto fits = check_length(body, frame_kind::response); !fits) return tl::unexpected(std::move(fits.error()));
  return decode<schema::Response>(
      body,
      [](schema::Response::Reader r) {
        return decoded_response{r.getCall(), r.getLast(), schema::get_response(r)};
      },
      schema::response_nesting);
}

}  // namespace coterie::wire
