#include "sim/job_checker.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "node/services.hpp"
#include "services/clients/types.hpp"
#include "services/jobs/jobs.hpp"
#include "sim/zone_versions.hpp"

namespace coterie::sim {

namespace {
using std::chrono::milliseconds;
constexpr milliseconds tolerance{1'000};    // of a fire that is on time (docs/services/jobs.md)
constexpr milliseconds least_wait{60'000};  // for a missing runner
constexpr milliseconds ever{1'000'000'000'000};
constexpr milliseconds most_ahead{110};      // that a run is claimed before its time
constexpr milliseconds clocks_apart{55};     // by which a node may begin too early
constexpr std::size_t most_at_once = 1'000;  // missed times made up for by fire_all; also runs of one job
constexpr std::uint32_t most_attempts = 100;

/// Scheduled times from `due` on and before `end`; `due` is one.
calendar::due_times times_between(const calendar::schedule& when, wall_time due, wall_time end,
                                  const calendar::zone_rules& zone) {
  if (end <= due) return {};
  return calendar::times_due(when, {.next = due, .now = end - milliseconds(1), .catch_up = ever}, due, zone);
}

bool is_paused(const machine::job_run_record& r) {
  return r.what == machine::outcome::skipped && r.message == "paused";
}

/// A single time is the job's next one, whatever was asked for.
const calendar::schedule& times_of(const machine::job_config& c) {
  static const calendar::schedule next = calendar::once_schedule{};
  return std::holds_alternative<calendar::once_schedule>(c.when) ? next : c.when;
}

/// Returns how late a missed time of the job may run.
milliseconds catch_up(const machine::job_config& c) {
  return c.catch_up.value_or(std::holds_alternative<calendar::once_schedule>(c.when) ? ever : milliseconds(1h));
}

bool is_never_dropped(const machine::job_config& c) {
  return catch_up(c) == ever && c.on_misfire != machine::misfire_policy::skip;
}

bool is_one_by_one(const machine::job_config& c) { return c.on_overlap != machine::overlap_policy::allow; }
bool waits_for_end(const machine::job_config& c) {
  return c.on_overlap == machine::overlap_policy::queue_one || c.on_overlap == machine::overlap_policy::cancel_running;
}

std::string text_of(std::optional<wall_time> t) {
  return t ? fmt::format("{}", t->time_since_epoch().count()) : "never";
}

/// The entry replaces the job, and with it settles what the old version owes.
bool replaces(const committed_log::item& item, const std::string& job) {
  return std::ranges::any_of(item.came.happened, [&](const auto& h) {
    const auto* x = get_if<machine::job_changed>(&h);
    return x != nullptr && x->id == job && !x->removed;
  });
}
}  // namespace

job_checker::job_checker(world& w, committed_log& l) : world_(w), log_(l) {
  l.told.emplace_back([this](const committed_log::item& x) { agreed(x); });
  l.jumped.emplace_back([this] { read_anew(); });
}

void job_checker::fail(const std::string& job, wall_time scheduled, const std::string& what) const {
  world_.watch.violation(fmt::format("{} at {}: {}", job, scheduled.time_since_epoch().count(), what));
}

// ---- the clients' side

void job_checker::started(std::size_t node, const machine::job_run_record& r) {
  const start present{world_.name(node), r.claimed, r.fence};
  const auto [it, fresh] = starts_.try_emplace(key_of(r), present);
  // Other rules of its zone, or a time that was set back, may give a job a time that one of its name had, which was
  // removed before it was made.
  const auto made = accounts_.find(r.job);
  const bool anew = !fresh && made != accounts_.end() && (made->second.rules != 0 || was_set_back_) &&
                    it->second.fence < made->second.since && made->second.since <= r.fence;
  if (anew) it->second = present;
  const auto& first = it->second;
  if (!fresh && !anew)
    fail(r.job, r.scheduled,
         fmt::format("attempt {} started on {} and again on {}", r.attempt, first.node, world_.name(node)));
  if (const auto from = ahead_.extract(r.fence); from && world_.now() < from.mapped())
    fail(r.job, r.scheduled, "begins before its time");
  // As its node has it, which may know more than is agreed yet, and as it is agreed: the node may be behind.
  const auto& jobs = jobs_in(*world_.node(node).look().machine).all();
  const auto here = jobs.find(r.job);
  const auto job = accounts_.find(r.job);
  const bool alone = exclusion_ && job != accounts_.end() && here != jobs.end() && here->second.version == r.version &&
                     here->second.created < r.claimed && r.fence >= job->second.since &&
                     is_one_by_one(here->second.config) && is_one_by_one(job->second.config);
  // judge_claim() also covers other versions of the job, and removed jobs with its id.
  for (const auto& [fence, other] : executing_)
    if (alone && fence >= job->second.since && other.job == r.job && other.version == r.version &&
        !is_released(fence) && holds(other))
      fail(r.job, r.scheduled,
           fmt::format("starts on {} while run {} goes on on {}", world_.name(node), fence, host_of(other)));
  executing_[r.fence] = {node, r.job, r.version, r.session};
}

void job_checker::started_by_client(const machine::job_run_record& r) {
  if (!client_starts_.insert(r.fence).second) fail(r.job, r.scheduled, "is started twice by a client");
  if (const auto from = ahead_.extract(r.fence); from && world_.now() < from.mapped())
    fail(r.job, r.scheduled, "is started early by a client");
  executing_[r.fence] = {std::nullopt, r.job, r.version, r.session};
}

// Beyond its session's validity a run is not the cluster's any more.
bool job_checker::holds(const execution& e) const {
  if (!e.node) return log_.state().session(e.session) != nullptr;
  if (!world_.up(*e.node)) return false;
  const auto lease = world_.node(*e.node).look().validity;
  return lease.epoch == e.session && world_.when(*e.node, lease.steady.time_since_epoch().count(),
                                                 lease.boot.time_since_epoch().count()) > world_.now();
}

std::string job_checker::host_of(const execution& e) const { return e.node ? world_.name(*e.node) : "a client"; }

void job_checker::process_ended(std::size_t node) {
  std::erase_if(executing_, [&](const auto& x) { return x.second.node == node; });
  for (auto& [epoch, p] : sessions_)
    if (p.node == node && !p.ended) p.ended = world_.now();
}

// ---- the log's side

void job_checker::after_step(std::size_t i) {
  const auto seen = world_.node(i).look();
  const auto* r = seen.raft;
  if (r == nullptr || r->current_role() != raft::role::leader) return;
  leads_since_.try_emplace(r->current_term().value, world_.now());
}

bool job_checker::offered(const std::string& runner) const {
  const auto& sessions = log_.state().sessions();
  return std::ranges::any_of(sessions, [&](const auto& x) {
    const auto& s = x.second;
    const auto* m = log_.state().member(s.node);
    return s.active && !s.stopping && std::ranges::binary_search(s.runners, runner) && m != nullptr && !m->removed &&
           std::none_of(sessions.upper_bound(x.first), sessions.end(),
                        [&](const auto& newer) { return newer.second.node == s.node; });
  });
}

void job_checker::read_anew() {
  accounts_.clear();
  // Any of the unknown commands may have abandoned a run, even one that has yet to start.
  released_before_ = machine::fence_of(grant_id(log_.last().next().value));
  for (const auto& [id, job] : jobs_in(log_.state()).all()) {
    account a{.version = job.version, .config = job.config, .due = job.next, .rules = job.rules, .last = job.last};
    for (const auto& r : job.running) a.running.insert(r.fence);
    for (const auto& r : job.owed) {
      if (r.by_hand) continue;
      if (r.what == machine::outcome::failed)
        a.failed.emplace(owed_key_of(r, r.attempt), world_.now());
      else
        a.lost.emplace(owed_key_of(r, r.attempt), r.what != machine::outcome::lost);
    }
    accounts_.emplace(id, std::move(a));
  }
}

void job_checker::trace(const committed_log::item& item) const {
  const auto say = [&](const machine::job_run_record& r, const std::string& what) {
    world_.trace(
        0, fmt::format("entry {}: {} v{} at {}, attempt {}, run {} of session {}: {}", item.index, r.job, r.version,
                       r.scheduled.time_since_epoch().count(), r.attempt, r.fence, r.session, what));
  };
  for (const auto& h : item.came.happened) {
    if (const auto* x = get_if<machine::run_claimed>(&h))
      say(x->run, fmt::format("claimed, to begin {} ms later", (x->begins - x->run.claimed).count()));
    if (const auto* x = get_if<machine::run_finished>(&h))
      say(x->run, fmt::format("{}: {}", machine::to_string(*x->run.what), x->run.message));
    if (const auto* x = get_if<machine::job_changed>(&h); x != nullptr && !x->removed)
      for (const auto& r : jobs_in(log_.state()).all().at(x->id).owed) say(r, fmt::format("owed, for {}", r.coalesced));
    if (const auto* x = get_if<machine::job_changed>(&h))
      world_.trace(0, fmt::format("entry {}: {} {}", item.index, x->id,
                                  x->removed ? "removed"
                                             : "changed, next " + text_of(jobs_in(log_.state()).all().at(x->id).next)));
  }
}

void job_checker::agreed(const committed_log::item& item) {
  const auto stamp = log_.state().globals().last_stamp;
  if (world_.tracing()) trace(item);
  if (stamp < std::exchange(stamp_, stamp)) {
    was_set_back_ = true;
    for (auto& [id, a] : accounts_) a.set_back = true;
  }
  for (const auto& [id, a] : accounts_)
    if (!offered(a.config.runner)) not_offered_[a.config.runner] = world_.now();
  if (const auto* order = get_if<machine::order_job>(&item.body); order && order->what == machine::job_order::abandon)
    for (const auto& h : item.came.happened)
      if (const auto* x = get_if<machine::run_finished>(&h)) released_.insert(x->run.fence);
  std::set<session_epoch> over;
  for (const auto& h : item.came.happened)
    visit_in(
        engine::all_happenings(), h,
        overloaded{
            [&](const machine::session_opened& x) {
              auto& p = sessions_[x.session.epoch];
              p = {world_.size(), world_.now()};
              for (std::size_t i = 0; i < world_.size(); ++i) {
                const auto* m = world_.up(i) ? world_.node(i).look().members : nullptr;
                if (m != nullptr && m->self().id == x.session.node && m->self_incarnation().epoch == x.session.boot)
                  p = {i, {}};
              }
            },
            [&](const machine::session_ended& x) { over.insert(x.epoch); },
            [&](const machine::client_changed& x) {
              if (x.has_ended()) over.insert(x.epoch);
            },
            [&](const machine::run_waits& x) { waits(x.run); },
            [&](const machine::run_claimed& x) {
              if (const auto early = x.begins - x.run.claimed; early > clocks_apart)
                ahead_[x.run.fence] = world_.now() + early - clocks_apart;
              fired(x.run, item);
            },
            [&](const machine::run_finished& x) { x.run.fence ? finished(x.run, over) : fired(x.run, item); },
            [&](const machine::job_changed& x) {
              if (x.removed)
                accounts_.erase(x.id);
              else
                changed(x.id, item.index, stamp);
            },
            [&](const machine::job_retimed& x) { retimed(x.job, stamp); },
            [](const auto&) {},
        });
  if (const auto a = accounts_.find(item.cancelled); a != accounts_.end())
    a->second.lost.clear(), a->second.failed.clear();
}

std::chrono::milliseconds job_checker::delay(const std::string& job, const account& a) {
  machine::job_record r;
  r.id = job;
  r.config = a.config;
  return machine::delay_of(r);
}

// It begins later, or a newer one in its place.
void job_checker::waits(const machine::job_run_record& r) {
  const auto a = accounts_.find(r.job);
  if (a == accounts_.end() || r.by_hand) return;
  accounted(a->second, r, log_.state().globals().last_stamp);
  a->second.lost.emplace(owed_key_of(r, 0), true);
  if (!waits_for_end(a->second.config)) fail(r.job, r.scheduled, "waits, and its job does not want that");
}

// A replaced job owes nothing of its old schedule any more (docs/services/jobs.md, "Replacing").
void job_checker::changed(const std::string& id, log_index index, wall_time stamp) {
  const auto& job = jobs_in(log_.state()).all().at(id);
  const auto [it, fresh] = accounts_.try_emplace(id);
  auto& a = it->second;
  if (fresh) a.since = machine::fence_of(grant_id(index.value));
  for (const auto& r : job.running)
    if (fresh && r.removed) a.running.insert(r.fence);
  // What the old version owes waits for a node that can run it.
  for (const auto& r : job.owed)
    if (r.attempt == 0 && !r.by_hand && a.lost.try_emplace(owed_key_of(r, 0), true).second) accounted(a, r, stamp);
  // Of a zone that the leader does not have it knows one time only.
  const bool known = a.rules == 0 || !world_.zones_were_missing();
  if (a.due && *a.due <= stamp && !a.set_back && known) fail(id, *a.due, "is missed when the job is replaced");
  if (job.next && *job.next <= stamp) fail(id, *job.next, "is scheduled in the past");
  a.version = job.version;
  a.config = job.config;
  a.due = job.next;
  a.rules = job.rules;
  a.last.reset();
  a.set_back = false;
  if (!job.config.rerun_if_lost) std::erase_if(a.lost, [](const auto& x) { return !x.second; });
  a.failed.clear();  // which of them go on the machine knows
}

// Other rules of a zone make no time come twice, and leave none out. All versions differ by some seconds.
void job_checker::retimed(const machine::retimed_job& x, wall_time stamp) {
  const auto found = accounts_.find(x.id);
  if (found == accounts_.end()) return fail(x.id, x.next.value_or(stamp), "has a new time, and there is no such job");
  auto& a = found->second;
  const auto& zone = rules_of(x.rules);
  const auto& when = a.config.when;
  const auto* cron = std::get_if<calendar::cron_schedule>(&when);
  a.rules = x.rules;
  a.due = x.next;
  if (a.set_back) return;
  if (!x.next || calendar::next_after(when, *x.next - milliseconds(1), *x.next, zone) != x.next)
    return fail(x.id, x.next.value_or(stamp), "is no time of its schedule by the new rules");
  if (a.last && *x.next <= *a.last) fail(x.id, *x.next, "comes again by the new rules");
  auto known = std::min(stamp, x.before.value_or(stamp));
  if (a.last) known = std::max(known, *a.last);
  const auto apart = cron->expression.find('/') == std::string::npos ? zones_differ_by : 0s;
  const auto latest = calendar::next_after(when, known + apart, known, zone);
  if (latest && *x.next > *latest) fail(x.id, *latest, "is left out by the new rules");
}

void job_checker::fired(const machine::job_run_record& r, const committed_log::item& item) {
  const auto found = accounts_.find(r.job);
  if (found == accounts_.end()) return fail(r.job, r.scheduled, "fires, and there is no such job");
  auto& a = found->second;
  const auto before = owed_key_of(r, r.attempt - 1);
  const bool owed = r.by_hand || a.lost.erase(before) != 0 || a.failed.erase(before) != 0;
  if (!owed && r.attempt == 1)
    accounted(a, r, log_.state().globals().last_stamp, r.what && replaces(item, r.job));
  else if (!owed && a.config.retries == 0)
    fail(r.job, r.scheduled, fmt::format("attempt {} follows no lost one", r.attempt));
  if (!owed && is_one_by_one(a.config)) {  // a newer time, whether it runs or not
    a.failed.clear();
    drop_refused(r.job, a);
  }
  if (r.what) return judge_record(a, r, item);
  judge_claim(a, r, item);
  a.claimed = world_.now();
  // A time that is still ahead was due before the log's time was set back, so it is older than all that are due now.
  a.claimed_time = r.scheduled > r.claimed + log_.state().max().claim_ahead ? time::min() : r.scheduled;
  a.running.insert(r.fence);
}

// A newer time takes the place of a run that several nodes were not able to begin, and that waits for another try.
void job_checker::drop_refused(const std::string& job, account& a) const {
  const auto now = jobs_in(log_.state()).all().find(job);
  if (now == jobs_in(log_.state()).all().end() || a.config.on_misfire == machine::misfire_policy::fire_all) return;
  std::erase_if(a.lost, [&](const auto& x) {
    const auto is_it = [&](const auto& r) { return owed_key_of(r, r.attempt) == x.first; };
    return x.second && std::get<std::uint32_t>(x.first) > 1 && std::ranges::none_of(now->second.owed, is_it);
  });
}

void job_checker::accounted(account& a, const machine::job_run_record& r, wall_time now, bool replaced) {
  const auto& when = times_of(a.config);
  const auto stamp = now - delay(r.job, a);
  if (a.set_back) return;
  if (r.version != a.version || !a.due || r.scheduled < *a.due)
    return fail(r.job, r.scheduled, "fires again, or is of another version");
  // Of a job that is replaced, what only waited for its share of the jitter is owed, too: the newest for all. It is
  // skipped when the job owes as much as it may.
  const bool waited = (r.attempt == 0 || replaced) && r.scheduled > stamp;
  const auto latest = waited ? now : r.what ? stamp : stamp + most_ahead;
  if (r.scheduled > latest) fail(r.job, r.scheduled, "fires early");
  const auto due = *a.due;
  const auto& zone = rules_of(a.rules);
  a.last = r.scheduled;
  if (calendar::next_after(when, r.scheduled - milliseconds(1), due, zone) != r.scheduled)
    fail(r.job, r.scheduled, "fires, and is no time of its schedule");
  const auto passed = times_between(when, due, r.scheduled, zone);
  const auto too_old = stamp - catch_up(a.config);
  a.due = calendar::next_after(when, r.scheduled, due, zone);
  // Of times that are all too old the first is recorded, for all of them.
  if (r.what && passed.count == 0 && r.scheduled <= too_old)
    for (auto more = r.coalesced; more > 1 && a.due; --more) a.due = calendar::next_after(when, *a.due, due, zone);
  if (waited && passed.count > 0 && r.coalesced == passed.count + 1) return;
  if (is_paused(r)) {
    if (r.coalesced != passed.count + 1)
      fail(r.job, r.scheduled, fmt::format("{} times came in a pause, and {} are told", passed.count + 1, r.coalesced));
    return;
  }
  if (passed.count > 0 && r.scheduled > stamp - tolerance)
    fail(r.job, r.scheduled,
         fmt::format("fires on time, {} ms later, and {} times before it are forgotten", (now - r.scheduled).count(),
                     passed.count));
  if (passed.count > 0 && a.config.on_misfire == machine::misfire_policy::fire_all && *passed.newest > too_old &&
      times_between(when, due, stamp, zone).count <= most_at_once)
    fail(r.job, r.scheduled, fmt::format("is made up for before {} older times", passed.count));
}

bool job_checker::is_out_of_room(const account& a, const std::string& id, const committed_log::item& item) const {
  if (a.running.size() >= most_at_once || a.lost.size() >= most_at_once) return true;
  // Retries took places when the leader looked, and may have gone with this entry.
  const auto* job = jobs_in(log_.state()).find(id);
  return replaces(item, id) && job != nullptr && job->owed.size() + a.most_failed >= most_at_once;
}

// Why a scheduled time does not end in a run.
void job_checker::judge_record(const account& a, const machine::job_run_record& r, const committed_log::item& item) {
  const auto stamp = log_.state().globals().last_stamp - (r.version == a.version ? delay(r.job, a) : milliseconds(0));
  if (is_paused(r) || r.by_hand || r.message == "cancelled" || r.message == "a newer time took its place") return;
  if (r.what == machine::outcome::skipped && is_out_of_room(a, r.job, item)) return;
  const bool overlaps = a.config.on_overlap == machine::overlap_policy::skip && !a.running.empty();
  if (r.version == a.version && is_never_dropped(a.config))
    return fail(r.job, r.scheduled, fmt::format("is a one-time job, and is dropped: {}", r.message));
  const bool missed = r.scheduled < stamp - tolerance;
  if (r.what == machine::outcome::unavailable) {
    // A leader has not heard yet of one that came just now, and gives nothing to nodes with a wrong clock.
    bool all_right = world_.now() - not_offered_[a.config.runner] > 2s &&
                     world_.right_walls().second - world_.slowest_wall() < milliseconds(400);
    for (std::size_t i = 0; i < world_.size(); ++i) all_right = all_right && world_.wall_is_right(i);
    if (all_right && offered(a.config.runner))
      return fail(r.job, r.scheduled, "is unavailable, and a node has its runner");
    const auto limit = a.config.on_misfire == machine::misfire_policy::skip ? milliseconds(0) : catch_up(a.config);
    if (stamp - r.scheduled < std::max(limit, least_wait) - tolerance)
      fail(r.job, r.scheduled, "is unavailable, and could still wait for its runner");
  } else if (r.what == machine::outcome::skipped) {
    if (overlaps) return;
    // By the policy of the moment when the leader looked: the job may have been replaced since.
    if (missed && (r.version != a.version || a.config.on_misfire == machine::misfire_policy::skip ||
                   r.scheduled <= stamp - catch_up(a.config)))
      return;
    fail(r.job, r.scheduled,
         fmt::format("is skipped for no reason, {} ms late: {}", (stamp - r.scheduled).count(), r.message));
  } else {
    fail(r.job, r.scheduled, fmt::format("is recorded as {}", machine::to_string(*r.what)));
  }
}

// Who gets a run has been heard of by the leader that gives it.
void job_checker::judge_claim(const account& a, const machine::job_run_record& r, const committed_log::item& item) {
  if (is_one_by_one(a.config) && !a.running.empty())
    fail(r.job, r.scheduled, "is to run while a run before it is not finished");
  for (const auto& [fence, other] : executing_)
    if (exclusion_ && is_one_by_one(a.config) && other.job == r.job && fence < r.fence && !is_released(fence) &&
        holds(other))
      fail(r.job, r.scheduled, fmt::format("is to run while the code of run {} executes on {}", fence, host_of(other)));
  if (const auto job = jobs_in(log_.state()).all().find(r.job);
      job != jobs_in(log_.state()).all().end() && job->second.paused && !r.by_hand)
    fail(r.job, r.scheduled, "begins in a pause");
  const auto p = sessions_.find(r.session);
  const auto leads = leads_since_.find(item.term.value);
  if (p != sessions_.end() && leads != leads_since_.end() && p->second.ended && *p->second.ended < leads->second)
    fail(r.job, r.scheduled, "is given to a process that had ended before the leader led");
}

/// A job owes so many runs at most, those that failed among them.
bool job_checker::may_owe(const machine::job_run_record& r, const account& a) const {
  const auto job = jobs_in(log_.state()).all().find(r.job);
  if (job == jobs_in(log_.state()).all().end()) return a.lost.size() < most_at_once;
  const auto& owed = job->second.owed;
  const auto same = [&](const auto& x) { return x.scheduled == r.scheduled && x.attempt == r.attempt; };
  return owed.size() < most_at_once || std::ranges::any_of(owed, same);
}

void job_checker::finished(const machine::job_run_record& r, const std::set<session_epoch>& over) {
  const auto found = accounts_.find(r.job);
  if (found == accounts_.end()) return;
  auto& a = found->second;
  a.running.erase(r.fence);
  if (r.removed) return;
  const auto began = starts_.contains(key_of(r)) || client_starts_.contains(r.fence);
  // Its node gives back what it never began: that runs again elsewhere, whatever the job says.
  const bool given_back = r.what == machine::outcome::unavailable, ended = over.contains(r.session);
  if (given_back && began) fail(r.job, r.scheduled, "is given back, and had begun");
  // A node also reports a run as lost if it cuts that run off.
  if (!r.cancelled &&
      (ended ? r.what != machine::outcome::lost && !given_back : r.what == machine::outcome::lost && !began))
    fail(r.job, r.scheduled,
         fmt::format("is {}, and its session {}", machine::to_string(*r.what), ended ? "has ended" : "goes on"));
  if (r.what == machine::outcome::aborted && !began && !r.cancelled)
    fail(r.job, r.scheduled, "is aborted, and never began");
  const bool wanted = given_back || (r.what == machine::outcome::lost && a.config.rerun_if_lost);
  const bool has_attempts = r.attempt < most_attempts || (given_back && is_never_dropped(a.config));
  if (r.by_hand || r.cancelled || !has_attempts || !may_owe(r, a)) return;
  if (wanted) a.lost.emplace(owed_key_of(r, r.attempt), given_back);
  const bool newer_waits =
      std::ranges::any_of(a.lost, [](const auto& x) { return std::get<std::uint32_t>(x.first) == 0; });
  if (r.what == machine::outcome::failed && r.retry < a.config.retries && !(waits_for_end(a.config) && newer_waits))
    a.failed.emplace(owed_key_of(r, r.attempt), world_.now());
  a.most_failed = std::max(a.most_failed, a.failed.size());
}

bool job_checker::makes_up(wall_time until) const {
  return std::ranges::any_of(
      accounts_, [&](const auto& x) { return world_.now() - x.second.claimed < 5s && x.second.claimed_time <= until; });
}

// Pauses between retries are 12 s at most here.
std::string job_checker::unrepeated() const {
  for (const auto& [id, a] : accounts_) {
    const auto job = jobs_in(log_.state()).all().find(id);
    if (job != jobs_in(log_.state()).all().end() && job->second.paused) continue;
    // What it owes it may only run one by one, and that goes on.
    if (is_one_by_one(a.config) && world_.now() - a.claimed < 5s) continue;
    for (const auto& [run, when] : a.failed)
      if (world_.now() - when > 25s)
        return fmt::format("{} at {} failed and is not started again", id,
                           std::get<time>(run).time_since_epoch().count());
    if (!a.lost.empty() && !makes_up(std::get<time>(a.lost.begin()->first)))
      return fmt::format("{} at {} was lost and is not started again", id,
                         std::get<time>(a.lost.begin()->first).time_since_epoch().count());
  }
  return {};
}

}  // namespace coterie::sim
