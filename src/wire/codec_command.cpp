// The commands of the replicated services, as they stand in log entries.
#include "wire/codec.hpp"
#include "wire/structs.hpp"

namespace coterie::wire {

namespace schema {
namespace {

void put_bounds(Bounds::Builder b, const calendar::bounds& v) {
  put_optional(b.initBegin(), v.begin);
  put_optional(b.initEnd(), v.end);
  auto days = b.initExcept(count(v.except));
  for (unsigned i = 0; i < days.size(); ++i) days.set(i, calendar::number_of(v.except[i]));
}

calendar::bounds get_bounds(Bounds::Reader r) {
  calendar::bounds v{get_optional_time(r.getBegin()), get_optional_time(r.getEnd()), {}};
  for (const auto n : r.getExcept()) {
    const auto day = calendar::day_of(n);
    require(day.has_value(), "there is no such day");
    v.except.push_back(*day);
  }
  return v;
}

void put_schedule(Schedule::Builder b, const calendar::schedule& v) {
  if (const auto& within = calendar::bounds_of(v); !within.empty()) put_bounds(b.initWithin(), within);
  if (const auto* c = std::get_if<calendar::cron_schedule>(&v)) {
    auto s = b.initCron();
    s.setExpression(text(c->expression));
    s.setZone(text(c->zone));
    s.setGap(as_enum<DstGap>(c->dst.gap));
    s.setOverlap(as_enum<DstOverlap>(c->dst.overlap));
  } else if (const auto* i = std::get_if<calendar::interval_schedule>(&v)) {
    auto s = b.initInterval();
    s.setEvery(i->every.count());
    put_optional(s.initFirst(), i->first);
  } else {
    put_optional(b.initOnce().initAt(), std::get<calendar::once_schedule>(v).at);
  }
}

calendar::schedule get_schedule(Schedule::Reader r) {
  auto within = r.hasWithin() ? get_bounds(r.getWithin()) : calendar::bounds();
  switch (r.which()) {
    case Schedule::CRON: {
      const auto s = r.getCron();
      return calendar::cron_schedule{get_text(s.getExpression()),
                                     get_name(s.getZone()),
                                     {get_enum(s.getGap(), calendar::dst_gap::at_transition),
                                      get_enum(s.getOverlap(), calendar::dst_overlap::both)},
                                     std::move(within)};
    }
    case Schedule::INTERVAL: {
      const auto s = r.getInterval();
      return calendar::interval_schedule{get_duration(s.getEvery()), get_optional_time(s.getFirst()),
                                         std::move(within)};
    }
    case Schedule::ONCE:
      return calendar::once_schedule{get_optional_time(r.getOnce().getAt())};
  }
  refuse("unknown schedule");
}

void put_value(ParamValue::Builder b, const machine::job_param& v) {
  if (const auto* i = std::get_if<std::int64_t>(&v)) {
    b.setInteger(*i);
  } else if (const auto* d = std::get_if<double>(&v)) {
    b.setReal(*d);
  } else if (const auto* f = std::get_if<bool>(&v)) {
    b.setFlag(*f);
  } else {
    b.setText(text(std::get<std::string>(v)));
  }
}

machine::job_param get_value(ParamValue::Reader r) {
  switch (r.which()) {
    case ParamValue::INTEGER:
      return r.getInteger();
    case ParamValue::REAL:
      return r.getReal();
    case ParamValue::FLAG:
      return r.getFlag();
    case ParamValue::TEXT:
      return get_text(r.getText());
  }
  refuse("unknown parameter type");
}

machine::job_params::value_type get_param(Param::Reader r) {
  switch (r.which()) {
    case Param::ONE:
      return {get_text(r.getKey()), get_value(r.getOne())};
    case Param::MANY:
      return {get_text(r.getKey()), get_list(r.getMany(), get_value)};
  }
  refuse("unknown parameter type");
}

struct put_command {
  Command::Builder b;
  void operator()(const machine::add_member& v) {
    auto c = b.initAddMember();
    put_id(c.initId(), v.id);
    c.setName(text(v.name));
    put_address(c.initAt(), v.at);
    c.setLevel(v.level);
    if (is_set(v.key)) c.setKey(proof(v.key));
    c.setGrants(v.grants.value);
  }
  void operator()(const machine::remove_member& v) {
    auto c = b.initRemoveMember();
    put_id(c.initId(), v.id);
    c.setByItself(v.by_itself);
    c.setForgotten(v.forgotten);
  }
  void operator()(const machine::change_view& v) {
    auto c = b.initChangeView();
    put_ids(c.initFailed(count(v.failed)), v.failed);
    put_ids(c.initBack(count(v.back)), v.back);
  }
  void operator()(const machine::set_read_lease& v) { b.initSetReadLease().setLease(v.lease.count()); }
  void operator()(const machine::raise_level& v) {
    auto c = b.initRaiseLevel();
    c.setLevel(v.level);
    c.setLeap(v.leap.count());
  }
  void operator()(const machine::set_time& v) {
    auto c = b.initSetTime();
    c.setNow(put_time(v.now));
    c.setLeap(v.leap.count());
  }
  void operator()(const machine::correct_jobs& v) {
    auto c = b.initCorrectJobs();
    put_list(c.initJobs(count(v.jobs)), v.jobs);
    c.setNextId(text(v.next_id));
  }
  void operator()(const machine::retime_jobs& v) { put_list(b.initRetimeJobs().initJobs(count(v.jobs)), v.jobs); }
  void operator()(const machine::open_session& v) {
    auto c = b.initOpenSession();
    put_id(c.initNode(), v.node);
    c.setBoot(v.boot.value);
    c.setNonce(v.nonce);
    c.setTtl(v.ttl.count());
    c.setActive(v.active);
  }
  void operator()(const machine::expire_session& v) {
    auto c = b.initExpireSession();
    c.setEpoch(v.epoch.value);
    c.setProposer(v.proposer.value);
  }
  void operator()(const machine::close_session& v) {
    auto c = b.initCloseSession();
    c.setEpoch(v.epoch.value);
    c.setTellsBegun(v.begun.has_value());
    if (!v.begun || v.begun->empty()) return;
    auto begun = c.initBegun(count(*v.begun));
    for (unsigned i = 0; i < begun.size(); ++i) begun.set(i, (*v.begun)[i]);
  }
  void operator()(const machine::set_activity& v) {
    auto c = b.initSetActivity();
    c.setActive(v.active);
    c.setStopping(v.stopping);
  }
  void operator()(const machine::register_runner& v) { b.initRegisterRunner().setRunner(text(v.runner)); }
  void operator()(const machine::unregister_runner& v) { b.initUnregisterRunner().setRunner(text(v.runner)); }
  void operator()(const machine::set_places& v) {
    auto c = b.initSetPlaces();
    c.setPlaces(v.places);
    if (!v.apart.empty()) put_texts(c.initApart(count(v.apart)), v.apart);
  }
  void operator()(const machine::forget_jobs&) { b.setForgetJobs(); }
  void operator()(const machine::lock_acquire& v) {
    auto c = b.initLockAcquire();
    c.setName(text(v.name));
    c.setTryOnly(v.try_only);
    c.setLabel(text(v.label));
    c.setShared(v.shared);
    c.setPermits(v.permits);
    c.setDelay(v.delay.count());
  }
  void operator()(const machine::lock_release& v) {
    auto c = b.initLockRelease();
    c.setName(text(v.name));
    c.setGrant(v.grant.value);
  }
  void operator()(const machine::lock_cancel& v) {
    auto c = b.initLockCancel();
    c.setName(text(v.name));
    c.setRequest(v.request.value);
  }
  void operator()(const machine::lock_end& v) {
    auto c = b.initLockEnd();
    c.setName(text(v.name));
    c.setFence(v.fence);
    c.setByHand(v.by_hand);
  }
  void operator()(const machine::schedule_job& v) { put(b.initScheduleJob(), v); }
  void operator()(const machine::order_job& v) {
    auto c = b.initOrderJob();
    c.setId(text(v.id));
    c.setOrder(as_enum<JobOrderKind>(v.what));
    put_list(c.initPaused(count(v.paused)), v.paused);
    put_optional(c.initBefore(), v.before);
  }
  void operator()(const machine::unschedule_job& v) { b.initUnscheduleJob().setId(text(v.id)); }
  void operator()(const machine::assign_job& v) {
    auto c = b.initAssignJob();
    c.setId(text(v.id));
    c.setVersion(v.version);
    c.setOwner(v.owner.value);
  }
  void operator()(const machine::fire_job& v) { put(b.initFireJob(), v); }
  void operator()(const machine::finish_run& v) { put(b.initFinishRun(), v); }
  void operator()(const machine::journal_append& v) {
    auto c = b.initJournalAppend();
    c.setJournal(text(v.journal));
    c.setKey(text(v.key));
    put_list(c.initItems(count(v.items)), v.items);
    put_guard(c.initGuard(), v.guard);
  }
  void operator()(const machine::change_kv& v) { put_change(b.initChangeValue(), v); }
  void operator()(const machine::journal_trim& v) {
    auto c = b.initJournalTrim();
    c.setJournal(text(v.journal));
    c.setUpto(v.upto);
  }
  void operator()(const machine::journal_retention& v) {
    auto c = b.initJournalRetention();
    c.setJournal(text(v.journal));
    c.setKeep(v.keep.count());
  }
  void operator()(const machine::journal_message_limit& v) {
    auto c = b.initJournalMessageLimit();
    c.setJournal(text(v.journal));
    c.setPoints(v.points);
  }
  void operator()(const machine::queue_set& v) { put(b.initQueueSet(), v); }
  void operator()(const machine::queue_drop& v) { b.setQueueDrop(text(v.queue)); }
  void operator()(const machine::queue_add& v) { put(b.initQueueAdd(), v); }
  void operator()(const machine::queue_work& v) { put(b.initQueueWork(), v); }
  void operator()(const machine::queue_end& v) { put(b.initQueueEnd(), v); }
  void operator()(const machine::queue_load& v) { put(b.initQueueLoad(), v); }
  void operator()(const machine::queue_order& v) { put(b.initQueueOrder(), v); }
  void operator()(const machine::queue_forget_keys&) { b.setQueueForgetKeys(); }
  void operator()(const machine::step_kv& v) { put(b.initStepValues(), v); }
  void operator()(const machine::end_kv&) { b.setEndValues(); }
  void operator()(const machine::token_add& v) { put(b.initAddToken(), v.token); }
  void operator()(const machine::token_remove& v) { b.setRemoveToken(text(v.id)); }
  void operator()(const machine::set_lead_zone& v) { b.setSetLeadZone(text(v.zone)); }
};

machine::close_session get_close(Command::CloseSession::Reader r) {
  machine::close_session c{session_epoch(r.getEpoch())};
  if (!r.getTellsBegun()) return c;
  c.begun.emplace();
  for (const auto fence : r.getBegun()) c.begun->push_back(fence);
  return c;
}

machine::command_body get_command_body(Command::Reader r) {
  switch (r.which()) {
    case Command::ADD_MEMBER: {
      const auto c = r.getAddMember();
      machine::add_member v{get_id<node_id>(c.getId()), get_name(c.getName()), get_address(c.getAt()),
                            get_level(c.getLevel())};
      get_proof(c.getKey(), v.key);
      v.grants = log_index(c.getGrants());
      return v;
    }
    case Command::REMOVE_MEMBER: {
      const auto c = r.getRemoveMember();
      return machine::remove_member{get_id<node_id>(c.getId()), c.getByItself(), c.getForgotten()};
    }
    case Command::CHANGE_VIEW:
      return machine::change_view{get_ids(r.getChangeView().getFailed()), get_ids(r.getChangeView().getBack())};
    case Command::SET_READ_LEASE:
      return machine::set_read_lease{get_duration(r.getSetReadLease().getLease())};
    case Command::RAISE_LEVEL:
      return machine::raise_level{r.getRaiseLevel().getLevel(), get_duration(r.getRaiseLevel().getLeap())};
    case Command::SET_TIME:
      return machine::set_time{get_time(r.getSetTime().getNow()), get_duration(r.getSetTime().getLeap())};
    case Command::CORRECT_JOBS:
      return machine::correct_jobs{get_list(r.getCorrectJobs().getJobs()), get_text(r.getCorrectJobs().getNextId())};
    case Command::RETIME_JOBS:
      return machine::retime_jobs{get_list(r.getRetimeJobs().getJobs())};
    case Command::OPEN_SESSION: {
      const auto c = r.getOpenSession();
      return machine::open_session{get_id<node_id>(c.getNode()), boot_epoch(c.getBoot()), c.getNonce(),
                                   get_duration(c.getTtl()), c.getActive()};
    }
    case Command::EXPIRE_SESSION: {
      const auto c = r.getExpireSession();
      return machine::expire_session{session_epoch(c.getEpoch()), term_number(c.getProposer())};
    }
    case Command::CLOSE_SESSION:
      return get_close(r.getCloseSession());
    case Command::ADMIT_SESSION:
    case Command::FENCE_SESSION:  // of other logs
      break;
    case Command::SET_ACTIVITY: {
      const auto c = r.getSetActivity();
      return machine::set_activity{c.getActive(), c.getStopping()};
    }
    case Command::REGISTER_RUNNER:
      return machine::register_runner{get_name(r.getRegisterRunner().getRunner())};
    case Command::UNREGISTER_RUNNER:
      return machine::unregister_runner{get_name(r.getUnregisterRunner().getRunner())};
    case Command::SET_PLACES:
      return machine::set_places{r.getSetPlaces().getPlaces(), get_list(r.getSetPlaces().getApart(), get_text)};
    case Command::FORGET_JOBS:
      return machine::forget_jobs{};
    case Command::LOCK_ACQUIRE: {
      const auto c = r.getLockAcquire();
      return machine::lock_acquire{get_name(c.getName()), c.getTryOnly(), get_text(c.getLabel()),
                                   c.getShared(),         c.getPermits(), get_duration(c.getDelay())};
    }
    case Command::LOCK_RELEASE: {
      const auto c = r.getLockRelease();
      return machine::lock_release{get_name(c.getName()), grant_id(c.getGrant())};
    }
    case Command::LOCK_CANCEL: {
      const auto c = r.getLockCancel();
      return machine::lock_cancel{get_name(c.getName()), request_seq(c.getRequest())};
    }
    case Command::LOCK_END: {
      const auto c = r.getLockEnd();
      return machine::lock_end{get_name(c.getName()), c.getFence(), c.getByHand()};
    }
    case Command::SCHEDULE_JOB:
      return get(r.getScheduleJob());
    case Command::ORDER_JOB: {
      const auto c = r.getOrderJob();
      return machine::order_job{get_name(c.getId()), get_order(c.getOrder()), get_list(c.getPaused()),
                                get_optional_time(c.getBefore())};
    }
    case Command::UNSCHEDULE_JOB:
      return machine::unschedule_job{get_name(r.getUnscheduleJob().getId())};
    case Command::ASSIGN_JOB: {
      const auto c = r.getAssignJob();
      return machine::assign_job{get_name(c.getId()), c.getVersion(), session_epoch(c.getOwner())};
    }
    case Command::FIRE_JOB:
      return get(r.getFireJob());
    case Command::FINISH_RUN:
      return get(r.getFinishRun());
    case Command::JOURNAL_APPEND: {
      const auto c = r.getJournalAppend();
      return machine::journal_append{get_name(c.getJournal()), get_text(c.getKey()), get_list(c.getItems()),
                                     get_guard(c.getGuard())};
    }
    case Command::CHANGE_VALUE:
      return get_change(r.getChangeValue());
    case Command::JOURNAL_TRIM: {
      const auto c = r.getJournalTrim();
      return machine::journal_trim{get_name(c.getJournal()), c.getUpto()};
    }
    case Command::JOURNAL_RETENTION: {
      const auto c = r.getJournalRetention();
      return machine::journal_retention{get_name(c.getJournal()), get_duration(c.getKeep())};
    }
    case Command::JOURNAL_MESSAGE_LIMIT: {
      const auto c = r.getJournalMessageLimit();
      return machine::journal_message_limit{get_name(c.getJournal()), c.getPoints()};
    }
    case Command::QUEUE_SET:
      return get(r.getQueueSet());
    case Command::QUEUE_DROP:
      return machine::queue_drop{get_name(r.getQueueDrop())};
    case Command::QUEUE_ADD:
      return get(r.getQueueAdd());
    case Command::QUEUE_WORK:
      return get(r.getQueueWork());
    case Command::QUEUE_END:
      return get(r.getQueueEnd());
    case Command::QUEUE_LOAD:
      return get(r.getQueueLoad());
    case Command::QUEUE_ORDER:
      return get(r.getQueueOrder());
    case Command::QUEUE_FORGET_KEYS:
      return machine::queue_forget_keys{};
    case Command::STEP_VALUES:
      return get(r.getStepValues());
    case Command::END_VALUES:
      return machine::end_kv{};
    case Command::ADD_TOKEN:
      return machine::token_add{get(r.getAddToken())};
    case Command::SET_LEAD_ZONE:
      return machine::set_lead_zone{get_text(r.getSetLeadZone())};
    case Command::REMOVE_TOKEN:
      return machine::token_remove{get_name(r.getRemoveToken())};
  }
  refuse("unknown command");
}

/// About how many bytes it takes; rather too many.
std::size_t hint_of(const machine::command& v) {
  if (const auto* f = std::get_if<machine::finish_run>(&v.body)) return 512 + f->output.size();
  if (const auto* c = std::get_if<machine::change_kv>(&v.body)) return 512 + (c->value ? c->value->size() : 0);
  if (const auto* s = std::get_if<machine::step_kv>(&v.body)) return 512 + size_of(*s);
  if (const auto* a = std::get_if<machine::queue_add>(&v.body)) return 192 + a->queue.size() + size_of(a->items);
  if (const auto* e = std::get_if<machine::queue_end>(&v.body)) return 512 + 48 * e->ends.size();
  if (const auto* l = std::get_if<machine::queue_load>(&v.body)) return 512 + 112 * l->cards.size();
  const auto* append = std::get_if<machine::journal_append>(&v.body);
  if (!append) return 512;
  std::size_t n = 192 + append->journal.size() + append->key.size();
  for (const auto& item : append->items) n += 32 + item.type.size() + item.message.size();
  return n;
}

}  // namespace

machine::job_order get_order(JobOrderKind k) { return get_enum(k, machine::job_order::cancel); }
machine::outcome get_outcome(Outcome o) { return get_enum(o, machine::outcome::lost); }

void put(capnp::List<Param>::Builder list, const machine::job_params& params) {
  put_list(list, params, [](Param::Builder b, const machine::job_params::value_type& v) {
    b.setKey(text(v.first));
    if (const auto* one = std::get_if<machine::job_param>(&v.second)) {
      put_value(b.initOne(), *one);
    } else {
      const auto& many = std::get<std::vector<machine::job_param>>(v.second);
      put_list(b.initMany(count(many)), many, put_value);
    }
  });
}

machine::job_params get(capnp::List<Param>::Reader list) { return get_map<machine::job_params>(list, get_param); }

void put(JobConfig::Builder b, const machine::job_config& v) {
  b.setRunner(text(v.runner));
  put_schedule(b.initSchedule(), v.when);
  put(b.initParams(count(v.params)), v.params);
  b.setOnMisfire(as_enum<Misfire>(v.on_misfire));
  b.setOnOverlap(as_enum<Overlap>(v.on_overlap));
  b.setRerunIfLost(v.rerun_if_lost);
  b.setCatchUp(v.catch_up.count());
  b.setJitter(v.jitter.count());
  b.setRetries(v.retries);
  b.setRetryPause(v.retry_pause.count());
  if (!v.tags.empty()) put_map(b.initTags(count(v.tags)), v.tags);
  b.setKeep(v.keep.count());
  if (!v.after.empty()) b.setAfter(text(v.after));
  if (!v.on_failure.empty()) b.setOnFailure(text(v.on_failure));
}

machine::job_config get(JobConfig::Reader r) {
  machine::job_config v;
  v.runner = get_name(r.getRunner());
  v.when = get_schedule(r.getSchedule());
  v.params = get(r.getParams());
  v.on_misfire = get_enum(r.getOnMisfire(), machine::misfire_policy::fire_all);
  v.catch_up = get_duration(r.getCatchUp());
  v.on_overlap = get_enum(r.getOnOverlap(), machine::overlap_policy::cancel_running);
  v.rerun_if_lost = r.getRerunIfLost();
  v.jitter = get_duration(r.getJitter());
  v.retries = r.getRetries();
  v.retry_pause = get_duration(r.getRetryPause());
  v.tags = get_text_map(r.getTags());
  v.keep = get_duration(r.getKeep());
  v.after = get_name(r.getAfter());
  v.on_failure = get_name(r.getOnFailure());
  return v;
}

void put(JobTime::Builder b, const machine::job_time& v) {
  b.setId(text(v.id));
  b.setVersion(v.version);
  b.setBefore(put_time(v.before));
  b.setNext(put_time(v.next));
}
machine::job_time get(JobTime::Reader r) {
  return {get_text(r.getId()), r.getVersion(), get_time(r.getBefore()), get_time(r.getNext())};
}

void put(RetimedJob::Builder b, const machine::retimed_job& v) {
  b.setId(text(v.id));
  b.setVersion(v.version);
  put_optional(b.initBefore(), v.before);
  put_optional(b.initNext(), v.next);
  b.setOffset(put_offset(v.offset));
  b.setRules(v.rules);
}
machine::retimed_job get(RetimedJob::Reader r) {
  return {get_text(r.getId()),
          r.getVersion(),
          get_optional_time(r.getBefore()),
          get_optional_time(r.getNext()),
          std::chrono::minutes(r.getOffset()),
          r.getRules()};
}

void put(FireJob::Builder b, const machine::fire_job& v) {
  b.setId(text(v.id));
  b.setVersion(v.version);
  b.setScheduled(put_time(v.scheduled));
  b.setAttempt(v.attempt);
  b.setCoalesced(v.coalesced);
  b.setOwner(v.owner.value);
  put_optional(b.initOutcome(), v.what, as_enum<Outcome, machine::outcome>);
  put_optional(b.initNext(), v.next);
  b.setOffset(put_offset(v.offset));
  b.setByHand(v.by_hand);
  b.setFollows(v.follows);
  b.setPaused(v.paused);
}

machine::fire_job get(FireJob::Reader r) {
  machine::fire_job v;
  v.id = get_name(r.getId());
  v.version = r.getVersion();
  v.scheduled = get_time(r.getScheduled());
  v.attempt = r.getAttempt();
  v.coalesced = r.getCoalesced();
  v.owner = session_epoch(r.getOwner());
  v.what = get_optional(r.getOutcome(), get_outcome);
  v.next = get_optional_time(r.getNext());
  v.offset = std::chrono::minutes(r.getOffset());
  v.by_hand = r.getByHand();
  v.follows = r.getFollows();
  v.paused = r.getPaused();
  return v;
}

void put(ScheduleJob::Builder b, const machine::schedule_job& v) {
  b.setId(text(v.id));
  put(b.initConfig(), v.config);
  b.setReplace(v.replace);
  put_optional(b.initNext(), v.next);
  put_list(b.initDue(count(v.due)), v.due);
  b.setOffset(put_offset(v.offset));
  b.setRules(v.rules);
  if (v.retimed) put(b.initRetimed(), *v.retimed);
}

machine::schedule_job get(ScheduleJob::Reader r) {
  return {get_name(r.getId()),  get(r.getConfig()),
          r.getReplace(),       get_optional_time(r.getNext()),
          get_list(r.getDue()), std::chrono::minutes(r.getOffset()),
          r.getRules(),         r.hasRetimed() ? std::optional(get(r.getRetimed())) : std::nullopt};
}

void put(FinishRun::Builder b, const machine::finish_run& v) {
  b.setId(text(v.id));
  b.setFence(v.fence);
  b.setOutcome(as_enum<Outcome>(v.what));
  b.setMessage(text(v.message));
  b.setStarted(put_time(v.started));
  b.setTook(v.took.count());
  if (!v.output.empty()) b.setOutput(text(v.output));
  b.setCutOff(v.cut_off);
}

machine::finish_run get(FinishRun::Reader r) {
  return {get_name(r.getId()),         r.getFence(),
          get_outcome(r.getOutcome()), get_text(r.getMessage()),
          get_time(r.getStarted()),    get_duration(r.getTook()),
          get_text(r.getOutput()),     r.getCutOff()};
}

void put(JournalItem::Builder b, const machine::journal_item& v) {
  b.setType(text(v.type));
  b.setMessage(text(v.message));
}

machine::journal_item get(JournalItem::Reader r) { return {get_text(r.getType()), get_text(r.getMessage())}; }

void put(Command::Builder b, const machine::command& v) {
  b.setSession(v.session.value);
  b.setSeq(v.seq.value);
  b.setAck(v.ack.value);
  b.setStamp(put_time(v.stamp));
  std::visit(put_command{b}, v.body);
}

machine::command get(Command::Reader r) {
  return {session_epoch(r.getSession()), request_seq(r.getSeq()), request_seq(r.getAck()), get_time(r.getStamp()),
          get_command_body(r)};
}

}  // namespace schema

shared_bytes encode(const machine::command& v) {
  return build<schema::Command>(0, schema::hint_of(v), [&](schema::Command::Builder b) { schema::put(b, v); });
}

result<machine::command> decode_command(byte_view b) {
  return decode<schema::Command>(b, [](schema::Command::Reader r) { return schema::get(r); });
}

shared_bytes encode(std::span<const machine::command> list) {
  std::size_t size = 0;
  for (const auto& v : list) size += schema::hint_of(v);
  return build<schema::Commands>(0, size, [&](schema::Commands::Builder b) {
    put_list(b.initList(count(list)), list, [](auto to, const auto& v) { schema::put(to, v); });
  });
}

result<std::vector<machine::command>> decode_commands(byte_view b) {
  return decode<schema::Commands>(
      b, [](schema::Commands::Reader r) { return get_list(r.getList(), [](auto c) { return schema::get(c); }); },
      default_nesting + 1);
}

}  // namespace coterie::wire
