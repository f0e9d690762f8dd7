// What clients ask a node for.
#include "wire/codec.hpp"
#include "wire/frame_building.hpp"
#include "wire/schemas/client.capnp.h"
#include "wire/structs.hpp"

namespace coterie::wire {
namespace schema {

void put(LockUse::Builder b, const lock_use& v) {
  b.setName(text(v.name));
  b.setFence(v.fence);
  b.setUsed(v.used);
  b.setSince(put_time(v.since));
  b.setLabel(text(v.label));
  b.setWaiters(v.waiters);
}
lock_use get(LockUse::Reader r) {
  return {get_name(r.getName()),  r.getFence(),           r.getUsed(),
          get_time(r.getSince()), get_text(r.getLabel()), r.getWaiters()};
}

namespace {

struct put_request {
  Request::Builder b;
  void put_staleness(const staleness& v) { put_optional(b.initMaxAge(), v.max_age); }
  void put_staleness(const std::optional<staleness>& v) {
    if (!v) return;
    b.setStale(true);
    put_staleness(*v);
  }
  void put_consumer(const std::string& name) {
    if (!name.empty()) b.setConsumer(text(name));
  }
  void operator()(const get_status&) { b.setGetStatus(); }
  void operator()(const get_members& v) { v.places ? b.setGetMembers() : b.setGetMembersWithoutPlaces(); }
  void operator()(const wait_members& v) { b.initWaitMembers().setCount(v.count); }
  void operator()(const follow_events& v) {
    auto q = b.initFollowEvents();
    q.setSince(v.since);
    q.setFollow(v.follow);
    if (!v.lock.empty()) q.setLock(text(v.lock));
  }
  void operator()(const explain_member& v) { b.initExplainMember().setNode(text(v.node)); }
  void operator()(const get_round_trip& v) {
    auto q = b.initGetRoundTrip();
    q.setFrom(text(v.from));
    q.setTo(text(v.to));
  }
  void operator()(const init_without& v) {
    put_list(b.initInitWithout().initSeeds(count(v.seeds)), v.seeds,
             [](auto s, const address& seed) { put_address(s, seed); });
  }
  void operator()(const discard_record& v) { put_id(b.initDiscardRecord(), v.record); }
  void operator()(const set_tags& v) {
    auto q = b.initSetTags();
    put_map(q.initSet(count(v.set)), v.set);
    put_texts(q.initRemove(count(v.remove)), v.remove);
  }
  void operator()(const leave_cluster&) { b.setLeaveCluster(); }
  void operator()(const remove_node& v) { b.initRemoveNode().setNode(text(v.node)); }
  void operator()(const transfer_leadership& v) { b.initTransferLeadership().setNode(text(v.node)); }
  void operator()(const hold_level& v) { b.setHoldLevel(v.hold); }
  void operator()(const activate_node&) { b.setActivateNode(); }
  void operator()(const passivate_node& v) {
    auto p = b.initPassivateNode();
    p.setDrainMs(v.drain.count());
    p.setUntilRestart(v.until_restart);
  }
  void operator()(const get_services&) { b.setGetServices(); }
  void operator()(const get_plugins&) { b.setGetSetup(); }
  void operator()(const set_read_lease& v) { b.initSetReadLease().setLease(v.lease.count()); }
  void operator()(const read_snapshot& v) {
    auto q = b.initReadSnapshot();
    q.setView(v.view);
    q.setFrom(blob(byte_view(v.from)));
    q.setStale(v.stale);
  }
  void operator()(const stop_node&) { b.setStopNode(); }
  void operator()(const acquire_lock& v) {
    auto q = b.initAcquireLock();
    q.setName(text(v.name));
    q.setLabel(text(v.label));
    put_optional(q.initWait(), v.wait);
    q.setKeeps(v.keeps);
    q.setShared(v.shared);
    q.setPermits(v.permits);
    q.setDelayMs(v.delay.count());
  }
  void operator()(const break_lock& v) {
    auto q = b.initBreakLock();
    q.setName(text(v.name));
    q.setFence(v.fence);
  }
  void operator()(const release_lock& v) {
    auto q = b.initReleaseLock();
    q.setName(text(v.name));
    q.setFence(v.fence);
  }
  void operator()(const tell_lock& v) { put(b.initTellLock(), v.use); }
  void operator()(const set_kv& v) { put_change(b.initChangeValue(), v.change); }
  void operator()(const step_kv& v) { put(b.initStepValues(), v.step); }
  void operator()(const page_kv& v) { put(b.initPageValues(), v); }
  void operator()(const close_pages& v) { b.setClosePages(v.view); }
  void operator()(const get_successes&) { b.setGetSuccesses(); }
  void operator()(const get_kv& v) {
    auto q = b.initGetValues();
    q.setKey(text(v.key));
    q.setPrefix(v.prefix);
    q.setKeysOnly(v.keys_only);
    q.setMaxBytes(v.max_bytes);
    q.setAfter(text(v.part.after));
    q.setMost(v.part.max);
    put_staleness(v.stale);
  }
  void operator()(const watch_kv& v) {
    auto q = b.initWatchValues();
    q.setKey(text(v.key));
    q.setPrefix(v.prefix);
    put_optional(q.initAfter(), v.after, [](std::uint64_t revision) { return revision; });
  }
  void operator()(const list_locks& v) {
    auto q = b.initListLocks();
    q.setName(text(v.name));
    q.setAfter(text(v.part.after));
    q.setMost(v.part.max);
    put_staleness(v.stale);
  }
  void operator()(const add_job& v) {
    put(b.initAddJob(), v.job);
    b.setLocal(v.local);
  }
  void operator()(const remove_job& v) { b.initRemoveJob().setId(text(v.id)); }
  void operator()(const order_job& v) {
    auto q = b.initOrderJob();
    q.setId(text(v.id));
    q.setOrder(as_enum<JobOrderKind>(v.what));
  }
  void operator()(const job_output& v) {
    auto q = b.initJobOutput();
    q.setId(text(v.id));
    q.setNumber(v.number);
    put_staleness(v.stale);
  }
  void operator()(const list_jobs& v) {
    auto q = b.initListJobs();
    q.setId(text(v.id));
    q.setRunner(text(v.runner));
    q.setAfter(text(v.part.after));
    q.setMost(v.part.max);
    put_staleness(v.stale);
  }
  void operator()(const job_history& v) {
    auto q = b.initJobHistory();
    q.setId(text(v.id));
    q.setMax(v.max);
    put_staleness(v.stale);
  }
  void operator()(const add_runner& v) {
    auto q = b.initAddRunner();
    q.setRunner(text(v.runner));
    q.setApart(v.apart);
  }
  void operator()(const set_places& v) { b.setSetPlaces(v.places); }
  void operator()(const finish_job& v) { put(b.initFinishJob(), v.run); }
  void operator()(const append_journal& v) {
    auto q = b.initAppendJournal();
    q.setJournal(text(v.journal));
    q.setKey(text(v.key));
    put_list(q.initItems(count(v.items)), v.items);
    put_guard(q.initGuard(), v.guard);
  }
  void operator()(const peek_journal& v) {
    auto q = b.initPeekJournal();
    q.setJournal(text(v.journal));
    q.setMax(v.max);
    put_staleness(v.stale);
    put_consumer(v.consumer);
  }
  void operator()(const count_journal& v) {
    b.initCountJournal().setJournal(text(v.journal));
    put_staleness(v.stale);
    put_consumer(v.consumer);
  }
  void operator()(const reset_journal& v) {
    b.initResetJournal().setJournal(text(v.journal));
    put_consumer(v.consumer);
  }
  void operator()(const read_journal& v) {
    auto q = b.initReadJournal();
    q.setJournal(text(v.journal));
    q.setAfter(v.after);
    q.setMax(v.max);
    q.setWait(v.wait);
    q.setMaxBytes(v.max_bytes);
  }
  void operator()(const list_consumers& v) { b.initListConsumers().setJournal(text(v.journal)); }
  void operator()(const remove_consumer& v) {
    b.initRemoveConsumer().setJournal(text(v.journal));
    put_consumer(v.consumer);
  }
  void operator()(const begin_process& v) {
    auto q = b.initBeginProcess();
    q.setJournal(text(v.journal));
    q.setMax(v.max);
    put_consumer(v.consumer);
  }
  void operator()(const end_process& v) {
    auto q = b.initEndProcess();
    q.setJournal(text(v.journal));
    q.setToken(v.token);
    q.setCursor(v.cursor);
    put_consumer(v.consumer);
  }
  void operator()(const wait_visible&) { b.setWaitVisible(); }
  void operator()(const watch_journal& v) {
    b.initWatchJournal().setJournal(text(v.journal));
    put_consumer(v.consumer);
  }
  void operator()(const keep_journal& v) {
    auto q = b.initKeepJournal();
    q.setJournal(text(v.journal));
    q.setKeep(v.keep.count());
  }
  void operator()(const limit_messages& v) {
    auto q = b.initLimitMessages();
    q.setJournal(text(v.journal));
    q.setPoints(v.points);
  }
  void operator()(const register_cache& v) {
    auto q = b.initRegisterCache();
    q.setCache(text(v.cache));
    q.setRemove(v.remove);
    q.setMaxStaleness(v.max_staleness.count());
    q.setSettings(v.settings);
    q.setUnbounded(v.unbounded);
    q.setLocal(v.local);
  }
  void operator()(const invalidate_cache& v) {
    auto q = b.initInvalidateCache();
    q.setCache(text(v.cache));
    if (v.key) q.setKey(blob(*v.key));
    q.setWait(v.wait);
    q.setExcept(v.except);
    if (v.copy) put(q.initCopy(), *v.copy);
    if (!v.mark.empty()) q.setMark(text(v.mark));
    put_guard(q.initGuard(), v.guard);
  }
  void operator()(const list_caches&) { b.setListCaches(); }
  void operator()(const publish& v) {
    auto q = b.initPublish();
    q.setChannel(text(v.channel));
    q.setBody(blob(v.body));
  }
  void operator()(const change_keys& v) {
    auto q = b.initChangeKeys();
    put_step(q, v.step);
    q.setForce(v.force);
  }
  void operator()(const listen& v) {
    auto l = b.initListen();
    l.setChannel(text(v.channel));
    l.setOwn(v.own);
  }
  void operator()(const add_token& v) { put(b.initAddToken(), v.token); }
  void operator()(const remove_token& v) { b.setRemoveToken(text(v.id)); }
  void operator()(const set_lead_zone& v) { b.setSetLeadZone(text(v.zone)); }
  void operator()(const list_tokens&) { b.setListTokens(); }
  void operator()(const follow_tokens&) { b.setFollowTokens(); }
  void operator()(const ask_nodes& v) {
    auto q = b.initAskNodes();
    q.setNode(text(v.node));
    q.setChannel(text(v.channel));
    q.setBody(blob(v.body));
  }
  void operator()(const take_questions& v) { b.initTakeQuestions().setChannel(text(v.channel)); }
  void operator()(const answer_question& v) {
    auto q = b.initAnswerQuestion();
    q.setQuestion(v.question);
    q.setFailed(v.failed);
    q.setBody(blob(v.body));
  }
  void operator()(const get_replaceable&) { b.setGetReplaceable(); }
  void operator()(const set_queue& v) { put(b.initSetQueue(), {v.queue, v.options}); }
  void operator()(const drop_queue& v) { b.setDropQueue(text(v.queue)); }
  void operator()(const add_entries& v) {
    auto q = b.initAddEntries();
    q.setQueue(text(v.queue));
    put_list(q.initItems(count(v.items)), v.items);
  }
  void operator()(const work_queue& v) {
    put(b.initWorkQueue(), {v.queue, v.at_a_time});
    b.setWindow(v.window);
  }
  void operator()(const add_credit& v) {
    auto q = b.initAddCredit();
    q.setWorker(v.worker);
    q.setMessageBytes(v.message_bytes);
  }
  void operator()(const end_work& v) { b.setEndWork(v.worker); }
  void operator()(const end_entry& v) { put(b.initEndEntry(), v); }
  void operator()(const tell_progress& v) { put(b.initTellProgress(), v); }
  void operator()(const list_queues& v) { b.setListQueues(text(v.queue)); }
  void operator()(const list_aside& v) { put(b.initListAside(), v); }
  void operator()(const order_entry& v) { put(b.initOrderEntry(), {v.queue, v.id, v.what}); }
};

invalidate_cache get_invalidate(Request::InvalidateCache::Reader r) {
  invalidate_cache v{get_name(r.getCache()), std::nullopt, r.getWait(), r.getExcept()};
  if (r.hasKey()) v.key = get_string(r.getKey());
  if (r.hasCopy()) v.copy = get(r.getCopy());
  v.mark = get_name(r.getMark());
  v.guard = get_guard(r.getGuard());
  return v;
}

staleness get_max_age(Request::Reader r) { return {get_optional_duration(r.getMaxAge())}; }
std::optional<staleness> get_staleness(Request::Reader r) {
  return r.getStale() ? std::optional(get_max_age(r)) : std::nullopt;
}

request get_request(Request::Reader r) {
  switch (r.which()) {
    case Request::GET_STATUS:
      return get_status{};
    case Request::GET_MEMBERS:
      return get_members{};
    case Request::GET_MEMBERS_WITHOUT_PLACES:
      return get_members{false};
    case Request::WAIT_MEMBERS:
      return wait_members{r.getWaitMembers().getCount()};
    case Request::FOLLOW_EVENTS: {
      const auto q = r.getFollowEvents();
      return follow_events{q.getSince(), q.getFollow(), get_name(q.getLock())};
    }
    case Request::EXPLAIN_MEMBER:
      return explain_member{get_name(r.getExplainMember().getNode())};
    case Request::GET_ROUND_TRIP:
      return get_round_trip{get_name(r.getGetRoundTrip().getFrom()), get_name(r.getGetRoundTrip().getTo())};
    case Request::INIT_WITHOUT:
      return init_without{
          get_list(r.getInitWithout().getSeeds(), [](Address::Reader seed) { return get_address(seed); })};
    case Request::DISCARD_RECORD:
      return discard_record{get_id<cluster_id>(r.getDiscardRecord())};
    case Request::SET_TAGS: {
      const auto q = r.getSetTags();
      return set_tags{get_text_map(q.getSet()), get_list(q.getRemove(), get_text)};
    }
    case Request::LEAVE_CLUSTER:
      return leave_cluster{};
    case Request::REMOVE_NODE:
      return remove_node{get_name(r.getRemoveNode().getNode())};
    case Request::TRANSFER_LEADERSHIP:
      return transfer_leadership{get_name(r.getTransferLeadership().getNode())};
    case Request::SET_READ_LEASE:
      return set_read_lease{get_duration(r.getSetReadLease().getLease())};
    case Request::HOLD_LEVEL:
      return hold_level{r.getHoldLevel()};
    case Request::ACTIVATE_NODE:
      return activate_node{};
    case Request::PASSIVATE_NODE:
      return passivate_node{get_duration(r.getPassivateNode().getDrainMs()), r.getPassivateNode().getUntilRestart()};
    case Request::GET_SERVICES:
      return get_services{};
    case Request::GET_SETUP:
      return get_plugins{};
    case Request::READ_SNAPSHOT: {
      const auto q = r.getReadSnapshot();
      return read_snapshot{q.getView(), get_bytes(q.getFrom()), q.getStale()};
    }
    case Request::STOP_NODE:
      return stop_node{};
    case Request::ACQUIRE_LOCK: {
      const auto q = r.getAcquireLock();
      return acquire_lock{
          get_name(q.getName()), get_text(q.getLabel()), get_optional_duration(q.getWait()), q.getKeeps(),
          q.getShared(),         q.getPermits(),         get_duration(q.getDelayMs())};
    }
    case Request::BREAK_LOCK:
      return break_lock{get_name(r.getBreakLock().getName()), r.getBreakLock().getFence()};
    case Request::RELEASE_LOCK: {
      const auto q = r.getReleaseLock();
      return release_lock{get_name(q.getName()), q.getFence()};
    }
    case Request::TELL_LOCK:
      return tell_lock{get(r.getTellLock())};
    case Request::LIST_LOCKS: {
      const auto q = r.getListLocks();
      return list_locks{get_name(q.getName()), get_staleness(r), {get_name(q.getAfter()), q.getMost()}};
    }
    case Request::ADD_JOB:
      return add_job{get(r.getAddJob()), r.getLocal()};
    case Request::ORDER_JOB:
      return order_job{get_name(r.getOrderJob().getId()), get_order(r.getOrderJob().getOrder())};
    case Request::JOB_OUTPUT:
      return job_output{get_name(r.getJobOutput().getId()), r.getJobOutput().getNumber(), get_staleness(r)};
    case Request::REMOVE_JOB:
      return remove_job{get_name(r.getRemoveJob().getId())};
    case Request::LIST_JOBS: {
      const auto q = r.getListJobs();
      return list_jobs{
          get_name(q.getId()), get_name(q.getRunner()), get_staleness(r), {get_name(q.getAfter()), q.getMost()}};
    }
    case Request::JOB_HISTORY: {
      const auto q = r.getJobHistory();
      return job_history{get_name(q.getId()), q.getMax(), get_staleness(r)};
    }
    case Request::ADD_RUNNER:
      return add_runner{get_name(r.getAddRunner().getRunner()), r.getAddRunner().getApart()};
    case Request::SET_PLACES:
      return set_places{r.getSetPlaces()};
    case Request::FINISH_JOB:
      return finish_job{get(r.getFinishJob())};
    case Request::APPEND_JOURNAL: {
      const auto q = r.getAppendJournal();
      return append_journal{get_name(q.getJournal()), get_text(q.getKey()), get_list(q.getItems()),
                            get_guard(q.getGuard())};
    }
    case Request::PEEK_JOURNAL: {
      const auto q = r.getPeekJournal();
      return peek_journal{get_name(q.getJournal()), q.getMax(), get_max_age(r), get_name(r.getConsumer())};
    }
    case Request::COUNT_JOURNAL:
      return count_journal{get_name(r.getCountJournal().getJournal()), get_max_age(r), get_name(r.getConsumer())};
    case Request::RESET_JOURNAL:
      return reset_journal{get_name(r.getResetJournal().getJournal()), get_name(r.getConsumer())};
    case Request::READ_JOURNAL: {
      const auto q = r.getReadJournal();
      return read_journal{get_name(q.getJournal()), q.getAfter(), q.getMax(), q.getWait(), q.getMaxBytes()};
    }
    case Request::LIST_CONSUMERS:
      return list_consumers{get_name(r.getListConsumers().getJournal())};
    case Request::REMOVE_CONSUMER:
      return remove_consumer{get_name(r.getRemoveConsumer().getJournal()), get_name(r.getConsumer())};
    case Request::BEGIN_PROCESS: {
      const auto q = r.getBeginProcess();
      return begin_process{get_name(q.getJournal()), q.getMax(), get_name(r.getConsumer())};
    }
    case Request::END_PROCESS: {
      const auto q = r.getEndProcess();
      return end_process{get_name(q.getJournal()), q.getToken(), q.getCursor(), get_name(r.getConsumer())};
    }
    case Request::WAIT_VISIBLE:
      return wait_visible{};
    case Request::WATCH_JOURNAL:
      return watch_journal{get_name(r.getWatchJournal().getJournal()), get_name(r.getConsumer())};
    case Request::KEEP_JOURNAL: {
      const auto q = r.getKeepJournal();
      return keep_journal{get_name(q.getJournal()), get_duration(q.getKeep())};
    }
    case Request::LIMIT_MESSAGES:
      return limit_messages{get_name(r.getLimitMessages().getJournal()), r.getLimitMessages().getPoints()};
    case Request::REGISTER_CACHE: {
      const auto q = r.getRegisterCache();
      return register_cache{get_name(q.getCache()), q.getRemove(),    get_duration(q.getMaxStaleness()),
                            q.getSettings(),        q.getUnbounded(), q.getLocal()};
    }
    case Request::INVALIDATE_CACHE:
      return get_invalidate(r.getInvalidateCache());
    case Request::LIST_CACHES:
      return list_caches{};
    case Request::PUBLISH: {
      const auto q = r.getPublish();
      return publish{get_name(q.getChannel()), get_string(q.getBody())};
    }
    case Request::LISTEN:
      return listen{get_name(r.getListen().getChannel()), r.getListen().getOwn()};
    case Request::ADD_TOKEN:
      return add_token{get(r.getAddToken())};
    case Request::SET_LEAD_ZONE:
      return set_lead_zone{get_text(r.getSetLeadZone())};
    case Request::REMOVE_TOKEN:
      return remove_token{get_name(r.getRemoveToken())};
    case Request::LIST_TOKENS:
      return list_tokens{};
    case Request::FOLLOW_TOKENS:
      return follow_tokens{};
    case Request::CHANGE_VALUE:
      return set_kv{get_change(r.getChangeValue())};
    case Request::STEP_VALUES:
      return step_kv{get(r.getStepValues())};
    case Request::PAGE_VALUES:
      return get(r.getPageValues());
    case Request::CLOSE_PAGES:
      return close_pages{r.getClosePages()};
    case Request::GET_SUCCESSES:
      return get_successes{};
    case Request::GET_VALUES: {
      const auto q = r.getGetValues();
      return get_kv{
          get_name(q.getKey()), q.getPrefix(), q.getKeysOnly(), get_staleness(r), {get_name(q.getAfter()), q.getMost()},
          q.getMaxBytes()};
    }
    case Request::WATCH_VALUES: {
      const auto q = r.getWatchValues();
      return watch_kv{get_name(q.getKey()), q.getPrefix(),
                      get_optional(q.getAfter(), [](std::uint64_t revision) { return revision; })};
    }
    case Request::ASK_NODES: {
      const auto q = r.getAskNodes();
      return ask_nodes{get_name(q.getNode()), get_name(q.getChannel()), get_string(q.getBody())};
    }
    case Request::TAKE_QUESTIONS:
      return take_questions{get_name(r.getTakeQuestions().getChannel())};
    case Request::ANSWER_QUESTION: {
      const auto q = r.getAnswerQuestion();
      return answer_question{q.getQuestion(), q.getFailed(), get_string(q.getBody())};
    }
    case Request::GET_REPLACEABLE:
      return get_replaceable{};
    case Request::CHANGE_KEYS:
      return change_keys{get_step(r.getChangeKeys()), r.getChangeKeys().getForce()};
    case Request::SET_QUEUE: {
      auto q = get(r.getSetQueue());
      return set_queue{std::move(q.queue), q.options};
    }
    case Request::DROP_QUEUE:
      return drop_queue{get_name(r.getDropQueue())};
    case Request::ADD_ENTRIES: {
      auto q = get(r.getAddEntries());
      return add_entries{std::move(q.queue), std::move(q.items)};
    }
    case Request::WORK_QUEUE: {
      auto q = get(r.getWorkQueue());
      return work_queue{std::move(q.queue), q.places, r.getWindow()};
    }
    case Request::ADD_CREDIT:
      return add_credit{r.getAddCredit().getWorker(), r.getAddCredit().getMessageBytes()};
    case Request::END_WORK:
      return end_work{r.getEndWork()};
    case Request::END_ENTRY:
      return get(r.getEndEntry());
    case Request::TELL_PROGRESS:
      return get(r.getTellProgress());
    case Request::LIST_QUEUES:
      return list_queues{get_name(r.getListQueues())};
    case Request::LIST_ASIDE:
      return get(r.getListAside());
    case Request::ORDER_ENTRY: {
      auto q = get(r.getOrderEntry());
      return order_entry{std::move(q.queue), q.id, q.what};
    }
  }
  refuse("unknown request");
}

/// About how many bytes it takes.
std::size_t hint_of(const request& v) {
  std::size_t n = 512;
  if (const auto* append = std::get_if<append_journal>(&v)) {
    for (const auto& item : append->items) n += 32 + item.type.size() + item.message.size();
  } else if (const auto* p = std::get_if<publish>(&v)) {
    n += p->body.size();
  } else if (const auto* s = std::get_if<set_kv>(&v)) {
    n += s->change.value ? s->change.value->size() : 0;
  } else if (const auto* step = std::get_if<step_kv>(&v)) {
    n += size_of(step->step);
  } else if (const auto* q = std::get_if<ask_nodes>(&v)) {
    n += q->body.size();
  } else if (const auto* a = std::get_if<answer_question>(&v)) {
    n += a->body.size();
  } else if (const auto* e = std::get_if<add_entries>(&v)) {
    n += size_of(e->items);
  }
  return n;
}

}  // namespace
}  // namespace schema

namespace {
constexpr std::int64_t longest_timeout_ms = 365ll * 24 * 3'600'000;
}

bytes encode(std::uint64_t call, const request& v, std::optional<milliseconds> timeout) {
  return build_frame<schema::Request>(frame_kind::request, schema::hint_of(v), [&](schema::Request::Builder b) {
    b.setCall(call);
    if (timeout) b.setTimeoutMs(std::max<std::int64_t>(timeout->count(), 0));
    std::visit(schema::put_request{b}, v);
  });
}

result<decoded_request> decode_request(byte_view body) {
  if (auto fits = check_length(body, frame_kind::request); !fits) return tl::unexpected(std::move(fits.error()));
  std::uint64_t call = 0;
  auto decoded = decode<schema::Request>(body, [&call](schema::Request::Reader r) {
    call = r.getCall();
    decoded_request d{call, schema::get_request(r), {}};
    if (const auto t = r.getTimeoutMs(); t >= 0)
      d.timeout = milliseconds(std::min<std::int64_t>(t, longest_timeout_ms));
    return d;
  });
  if (!decoded && decoded.error().code == errc::bad_name) decoded.error().first = call;
  return decoded;
}

bytes encode_cancel(std::uint64_t call) {
  return build_frame<schema::Cancel>(frame_kind::cancel, 0, [&](schema::Cancel::Builder b) { b.setCall(call); });
}

result<std::uint64_t> decode_cancel(byte_view body) {
  if (auto fits = check_length(body, frame_kind::cancel); !fits) return tl::unexpected(std::move(fits.error()));
  return decode<schema::Cancel>(body, [](schema::Cancel::Reader r) { return r.getCall(); });
}

}  // namespace coterie::wire
