#include "services/jobs/codec.hpp"

namespace coterie::wire::schema {
namespace {

machine::outcome get_outcome(Outcome o) { return get_enum(o, machine::outcome::lost); }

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

}  // namespace

void put(Schedule::Builder b, const calendar::schedule& v) {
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

calendar::schedule get(Schedule::Reader r) {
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

void put(Param::Builder b, const machine::job_params::value_type& v) {
  b.setKey(text(v.first));
  if (const auto* one = std::get_if<machine::job_param>(&v.second)) return put_value(b.initOne(), *one);
  const auto& many = std::get<std::vector<machine::job_param>>(v.second);
  put_list(b.initMany(count(many)), many, put_value);
}

machine::job_params::value_type get(Param::Reader r) {
  switch (r.which()) {
    case Param::ONE:
      return {get_text(r.getKey()), get_value(r.getOne())};
    case Param::MANY:
      return {get_text(r.getKey()), get_list(r.getMany(), get_value)};
  }
  refuse("unknown parameter type");
}

void put(JobConfig::Builder b, const machine::job_config& v) {
  b.setRunner(text(v.runner));
  put(b.initSchedule(), v.when);
  put_list(b.initParams(count(v.params)), v.params);
  b.setOnMisfire(as_enum<Misfire>(v.on_misfire));
  b.setOnOverlap(as_enum<Overlap>(v.on_overlap));
  b.setRerunIfLost(v.rerun_if_lost);
  b.setCatchUp(v.catch_up.value_or(machine::default_catch_up).count());
  b.setExplicitHour(v.catch_up == machine::default_catch_up);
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
  v.when = get(r.getSchedule());
  v.params = get_map<machine::job_params>(r.getParams(), [](Param::Reader p) { return get(p); });
  get(r.getOnMisfire(), v.on_misfire);
  get(r.getOnOverlap(), v.on_overlap);
  v.rerun_if_lost = r.getRerunIfLost();
  v.catch_up = get_duration(r.getCatchUp());
  if (v.catch_up == machine::default_catch_up && !r.getExplicitHour()) v.catch_up.reset();
  v.jitter = get_duration(r.getJitter());
  v.retries = r.getRetries();
  v.retry_pause = get_duration(r.getRetryPause());
  v.tags = get_text_map(r.getTags());
  v.keep = get_duration(r.getKeep());
  v.after = get_name(r.getAfter());
  v.on_failure = get_name(r.getOnFailure());
  return v;
}

void put(JobOutput::Builder b, const machine::job_output_record& v) {
  b.setJob(text(v.job));
  b.setNumber(v.number);
  b.setText(text(v.text));
}

machine::job_output_record get(JobOutput::Reader r) {
  return {get_text(r.getJob()), r.getNumber(), get_text(r.getText())};
}

void put(JobRun::Builder b, const machine::job_run_record& v) {
  b.setJob(text(v.job));
  b.setNumber(v.number);
  b.setVersion(v.version);
  b.setScheduled(put_time(v.scheduled));
  b.setAttempt(v.attempt);
  b.setCoalesced(v.coalesced);
  b.setFence(v.fence);
  b.setSession(v.session.value);
  put_id(b.initNode(), v.node);
  b.setClaimed(put_time(v.claimed));
  put_optional(b.initStarted(), v.started);
  put_optional(b.initTook(), v.took);
  put_optional(b.initOutcome(), v.what, as_enum<Outcome, machine::outcome>);
  b.setMessage(text(v.message));
  b.setByHand(v.by_hand);
  b.setFollows(v.follows);
  b.setFollowsOnce(v.follows_once);
  b.setCancelled(v.cancelled);
  b.setCancelledExplicitly(v.cancelled_explicitly);
  b.setRemoved(v.removed);
  b.setDrained(v.drained);
  b.setInterruptedAt(put_time(v.interrupted_at));
  b.setRetry(v.retry);
  b.setNotBefore(put_time(v.not_before));
  b.setOutput(v.output);
  b.setApart(v.apart);
  if (!v.instance.empty()) b.setInstance(text(v.instance));
}

machine::job_run_record get(JobRun::Reader r) {
  machine::job_run_record v;
  v.job = get_text(r.getJob());
  v.number = r.getNumber();
  v.version = r.getVersion();
  v.scheduled = get_time(r.getScheduled());
  v.attempt = r.getAttempt();
  v.coalesced = r.getCoalesced();
  v.fence = r.getFence();
  v.session = session_epoch(r.getSession());
  v.node = get_id<node_id>(r.getNode());
  v.claimed = get_time(r.getClaimed());
  v.started = get_optional_time(r.getStarted());
  v.took = get_optional_duration(r.getTook());
  v.what = get_optional(r.getOutcome(), get_outcome);
  v.message = get_text(r.getMessage());
  v.by_hand = r.getByHand();
  v.follows = r.getFollows();
  v.follows_once = r.getFollowsOnce();
  v.cancelled = r.getCancelled();
  v.cancelled_explicitly = r.getCancelledExplicitly();
  v.removed = r.getRemoved();
  v.drained = r.getDrained();
  v.interrupted_at = get_time(r.getInterruptedAt());
  v.retry = r.getRetry();
  v.not_before = get_time(r.getNotBefore());
  v.output = r.getOutput();
  v.apart = r.getApart();
  v.instance = get_text(r.getInstance());
  return v;
}

void put(TimeRange::Builder b, const machine::time_range& v) {
  b.setFirst(put_time(v.first));
  b.setLast(put_time(v.last));
}

machine::time_range get(TimeRange::Reader r) { return {get_time(r.getFirst()), get_time(r.getLast())}; }

void put(JobRecord::Builder b, const machine::job_record& v) {
  b.setId(text(v.id));
  put(b.initConfig(), v.config);
  b.setVersion(v.version);
  b.setOwner(v.owner.value);
  put_optional(b.initNext(), v.next);
  put_optional(b.initLast(), v.last);
  put_optional(b.initLastOutcome(), v.last_outcome, as_enum<Outcome, machine::outcome>);
  put_list(b.initRunning(count(v.running)), v.running);
  put_list(b.initOwed(count(v.owed)), v.owed);
  if (!v.abandoned.empty()) put_list(b.initAbandoned(count(v.abandoned)), v.abandoned);
  b.setRemoved(v.removed);
  b.setHistoryFirst(v.history_first);
  b.setHistoryCount(v.history_count);
  b.setCreated(put_time(v.created));
  if (!v.claimed.empty()) put_list(b.initClaimed(count(v.claimed)), v.claimed);
  b.setOffset(put_offset(v.offset));
  b.setRules(v.rules);
  b.setPaused(v.paused);
  b.setByHand(put_time(v.by_hand));
  b.setSucceeded(put_time(v.succeeded));
  b.setRecorded(put_time(v.recorded));
  b.setOutputsFirst(v.outputs_first);
}

machine::job_record get(JobRecord::Reader r) {
  machine::job_record v;
  v.id = get_text(r.getId());
  get(r.getConfig(), v.config);
  v.version = r.getVersion();
  v.owner = session_epoch(r.getOwner());
  v.next = get_optional_time(r.getNext());
  v.last = get_optional_time(r.getLast());
  v.last_outcome = get_optional(r.getLastOutcome(), get_outcome);
  v.running = get_list(r.getRunning());
  v.owed = get_list(r.getOwed());
  v.abandoned = get_list(r.getAbandoned());
  v.removed = r.getRemoved();
  v.history_first = r.getHistoryFirst();
  v.history_count = r.getHistoryCount();
  v.created = get_time(r.getCreated());
  v.claimed = get_list(r.getClaimed());
  v.offset = std::chrono::minutes(r.getOffset());
  v.rules = r.getRules();
  v.paused = r.getPaused();
  v.by_hand = get_time(r.getByHand());
  v.succeeded = get_time(r.getSucceeded());
  v.recorded = get_time(r.getRecorded());
  v.outputs_first = r.getOutputsFirst();
  return v;
}

}  // namespace coterie::wire::schema
