#include "services/jobs/job_calls.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "machine/machine.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_runners = 10'000;
constexpr duration trusted = 50ms;  // of this node's wall clock, against the log's time
}  // namespace

void job_calls::tell(machine::command_body body) { outbox_.submit_quietly(std::move(body)); }

/// Says that a runner is here, or is not any more, when that is news.
void job_calls::announce(const std::string& name) {
  const bool here = runners_.contains(name) && !runners_.at(name).local_only;
  if (!session_.epoch() || here == announced_.contains(name) || !busy_.insert(name).second) return;
  machine::command_body news = machine::unregister_runner{name};
  if (here) news = machine::register_runner{name};
  announcing_[outbox_.submit_in_any_case(this, std::move(news))] = name;
}

void job_calls::add_runner(call_id id, const wire::add_runner& r) {
  if (auto ok = machine::check_name("runner", r.runner); !ok) return ctx_.reply(id, ok.error());
  if (runners_.contains(r.runner))
    return ctx_.refuse(
        id, errc::exists,
        fmt::format("runner '{}' is already registered on this node: each runner can be registered only once per node",
                    r.runner));
  if (runners_.size() >= max_runners)
    return ctx_.refuse(id, errc::limit,
                       fmt::format("this node has reached its limit of {} runners: unregister some", max_runners));
  if (auto ok = outbox_.may_submit(); !ok) return ctx_.reply(id, ok.error());
  runners_[r.runner] = {id, r.apart, r.local_only, r.bounded};
  places_are_news_ = true;
  runner_of_.emplace(id, r.runner);
  ctx_.reply(id, wire::done{}, false);
  local_.on_runner(r.runner, id);
  announce(r.runner);
}

void job_calls::set_places(call_id id, const wire::set_places& p) {
  if (auto ok = machine::check(machine::set_places{p.places, {}}, ctx_.opt->limits); !ok)
    return ctx_.reply(id, ok.error());
  places_ = p.places;
  places_are_news_ = true;
  ctx_.reply(id, wire::done{});
}

/// The log has the usual number of each new session. One command at a time.
void job_calls::tell_places() {
  if (!places_are_news_) return;
  const auto* here = replica_ && session_.epoch() ? replica_->machine().session(session_.epoch()) : nullptr;
  if (here == nullptr || telling_places_) return;
  machine::set_places now{places_, {}, static_cast<std::uint32_t>(orphans_.size())};
  for (const auto& [name, r] : runners_)
    if (r.apart) now.apart.push_back(name);
  places_are_news_ = false;
  if (here->places == now.places && here->apart == now.apart && here->hung == now.hung) return;
  telling_places_ = outbox_.submit_in_any_case(this, std::move(now));
}

void job_calls::on_session() {
  seen_.clear();
  places_are_news_ = true;
  tell_places();  // The leader must know the slots before it knows the runners.
  for (const auto& [name, r] : runners_) announce(name);
}

// What its process was running ended with it. One that is alive says so itself, for its code goes on until it ends: as
// long the run stands in the way of the next one.
void job_calls::end_runner(const cancel_call& c) {
  if (const auto gone = runner_of_.extract(c.id)) {
    runners_.erase(gone.mapped());
    places_are_news_ = true;
    announce(gone.mapped());
    local_.on_runner_gone(gone.mapped(), c.ends_runs);
  }
  for (auto& [fence, r] : running_)
    if (r.by.stream == c.id) r.told_to_stop = true;
  if (c.ends_runs) return ctx_.reply(c.id, wire::done{});
  if (std::erase_if(orphans_, [&](const auto& r) { return r.second == c.id; }) != 0) places_are_news_ = true;
  for (auto it = running_.begin(); it != running_.end();) {
    if (it->second.by.stream != c.id) {
      ++it;
      continue;
    }
    const auto& [fence, r] = *it;
    const auto took = std::max(ctx_.now.wall - r.began, std::chrono::milliseconds(0));
    tell(machine::finish_run{r.job, fence, machine::outcome::aborted, "the runner went away", r.began, took, {}, true});
    it = running_.erase(it);
  }
}

// The leader counts all runs except those of earlier sessions.
bool job_calls::lacks_slot(const runner& r) const {
  if (r.apart || orphans_.empty()) return false;
  const auto active = std::ranges::count_if(running_, [](const auto& x) { return !x.second.by.apart; });
  return orphans_.size() + static_cast<std::size_t>(active) >= places_;
}

// Another node gets it.
void job_calls::hand_back(const machine::job_run_record& r, std::string why) {
  tell(machine::finish_run{r.job, r.fence, machine::outcome::unavailable, std::move(why), ctx_.now.wall, {}});
}

void job_calls::on_claimed(const machine::run_claimed& c) {
  if (!session_.epoch() || c.run.session != session_.epoch()) return;
  if (!seen_.emplace(c.run.fence, false).second) return;
  if (closed_) return hand_back(c.run, *closed_);
  const auto begins = begin_of(c);
  pending_.emplace(begins, c);
  if (begins <= ctx_.now.steady) start_pending();
}

// The claim came later than its stamp, nobody knows by how much. The wall clock says that well where it is right.
instant job_calls::begin_of(const machine::run_claimed& c) const {
  const auto now = ctx_.now.steady;
  if (c.begins <= c.run.claimed) return now;
  const auto latest = now + (c.begins - c.run.claimed);
  return std::clamp(now + (c.begins - ctx_.now.wall), latest - trusted, latest);
}

void job_calls::start_pending() {
  if (pending_.empty() || pending_.begin()->first > ctx_.now.steady) return;
  if (!session_.valid()) return session_.hurry();
  while (!pending_.empty() && pending_.begin()->first <= ctx_.now.steady) {
    const auto c = std::move(pending_.extract(pending_.begin()).mapped());
    const auto r = runners_.find(c.runner);
    if (r == runners_.end()) {
      hand_back(c.run, fmt::format("runner '{}' was unregistered on this node", c.runner));
      continue;
    }
    if (lacks_slot(r->second)) {
      tell_places();
      hand_back(c.run, "this node has no free slot, because runs that were asked to stop are still executing");
      continue;
    }
    running_[c.run.fence] = {c.run.job, r->second, ctx_.now.wall};
    seen_[c.run.fence] = true;
    ctx_.reply(r->second.stream, wire::run_job{c.run, c.params, session_.validity().steady.time_since_epoch().count()},
               false);
  }
}

// One that waits to begin never does: it is over when its node has said so.
void job_calls::on_cancelled(const machine::run_cancelled& c) {
  if (c.run.session != session_.epoch()) return;
  if (const auto r = running_.find(c.run.fence); r != running_.end()) {
    r->second.is_abandoned = c.run.what.has_value();
    return ctx_.reply(r->second.by.stream, wire::stop_job{c.run.job, c.run.fence, r->second.is_abandoned}, false);
  }
  if (std::erase_if(pending_, [&](const auto& p) { return p.second.run.fence == c.run.fence; }) != 0)
    hand_back(c.run, "it had not begun");
}

void job_calls::on_finished(const machine::run_finished& f) {
  if (f.run.session == session_.epoch()) seen_.erase(f.run.fence);
}

void job_calls::on_lapsed(session_epoch old) {
  pending_.clear();
  announced_.clear();
  busy_.clear();
  for (const auto& [id, name] : std::exchange(announcing_, {})) outbox_.abandon(id);
  if (const auto id = std::exchange(telling_places_, std::nullopt)) outbox_.abandon(*id);
  if (replica_->machine().session(old) != nullptr) {
    auto& begun = left_[old];
    for (const auto& [fence, begins] : seen_)
      if (begins) begun.push_back(fence);
  }
  for (const auto& [fence, r] : std::exchange(running_, {})) {
    if (!r.by.apart) orphans_[fence] = r.by.stream;
    places_are_news_ = true;
    ctx_.reply(r.by.stream, wire::stop_job{r.job, fence}, false);
  }
  seen_.clear();
}

// Nothing more begins in a session that was given up, and nothing began in one that was never used.
void job_calls::complete(machine::close_session& c) const {
  const auto it = left_.find(c.epoch);
  c.begun = it == left_.end() ? std::vector<std::uint64_t>() : it->second;
}

void job_calls::finish(call_id id, const wire::finish_job& f) {
  auto end = f.run;
  machine::fit_to_limits(end, ctx_.opt->limits);
  end.draining = closed_.has_value();
  if (local_.finish(id, end)) return;
  if (orphans_.erase(end.fence) != 0) places_are_news_ = true;
  const auto it = running_.find(f.run.fence);
  if (it == running_.end())
    return ctx_.refuse(
        id, errc::lock_lost,
        fmt::format(
            "run {} of {} no longer belongs to this node: its lease expired, or its outcome was already reported",
            f.run.fence, f.run.id));
  if (end.what == machine::outcome::unavailable) seen_[end.fence] = false;
  end.cut_off = end.cut_off || it->second.told_to_stop;
  const bool bounded = it->second.by.bounded;
  running_.erase(it);
  if (const auto t = outbox_.submit(this, end, never)) {
    finishing_[t->id] = {id, f.run.fence, bounded};
  } else {
    tell(std::move(end));  // it ends what was taken on: no limit may keep it out
    ctx_.reply(id, wire::done{});
  }
}

void job_calls::on_answer(const outbox::answered& a) {
  if (telling_places_ == a.id) {
    telling_places_.reset();
    places_are_news_ = places_are_news_ || a.what.ok();  // it may have changed meanwhile
    return;
  }
  if (const auto said = announcing_.extract(a.id)) {
    const auto& name = said.mapped();
    busy_.erase(name);
    if (!a.what.ok()) return;
    if (announced_.erase(name) == 0) announced_.insert(name);
    announce(name);
    return;
  }
  const auto it = finishing_.find(a.id);
  if (it == finishing_.end()) return;
  const auto [call, fence, bounded] = it->second;
  seen_.erase(fence);  // also when its job is gone
  if (a.what.ok())
    ctx_.reply(call, wire::done{});
  else
    ctx_.refuse(call, a.what.code, a.what.text);
  finishing_.erase(it);
}

void job_calls::on_installed(const machine::machine& m) {
  for (const auto* claimed : jobs_in(m).running_in(session_.epoch())) {
    const auto& r = *claimed;
    if (!r.removed && !r.cancelled) {
      const auto& j = *jobs_in(m).find(r.job);
      const bool is_first = !r.by_hand && r.attempt == 1 && r.version == j.version;
      on_claimed({r, j.config.runner, j.config.params, is_first ? r.scheduled + machine::delay_of(j) : r.claimed});
    } else if (!seen_.contains(r.fence) && !running_.contains(r.fence)) {
      hand_back(r, "it had not begun");
    }
    if (r.cancelled) on_cancelled({r});
  }
}

void job_calls::close(std::string why) {
  closed_ = std::move(why);
  for (const auto& [begins, c] : std::exchange(pending_, {})) hand_back(c.run, *closed_);
  local_.close();
}

void job_calls::ask_to_stop() {
  local_.ask_to_stop();
  for (auto& [fence, r] : running_) {
    r.told_to_stop = true;
    ctx_.reply(r.by.stream, wire::stop_job{r.job, fence}, false);
  }
}

bool job_calls::idle() const {
  return std::ranges::all_of(running_, [](const auto& r) { return r.second.is_abandoned; }) && local_.idle() &&
         has_told_all();
}

bool job_calls::has_bounded_run() const {
  return std::ranges::any_of(running_, [](const auto& r) { return r.second.by.bounded && !r.second.is_abandoned; }) ||
         std::ranges::any_of(finishing_, [](const auto& f) { return f.second.bounded; });
}

}  // namespace coterie::engine
