// The commands that a leader proposes for jobs (docs/services/jobs.md). This changes nothing, and applying each entry
// checks it again.
#include <algorithm>
#include <map>
#include <queue>
#include <tuple>
#include <utility>

#include "services/jobs/due.hpp"
#include "services/jobs/placement.hpp"

namespace coterie::machine {
namespace {

constexpr std::size_t corrected_at_once = 500;  // jobs to look at after the time, or a zone's rules, changed
constexpr std::size_t max_waiting = 1'000;      // looked at in one turn in vain
constexpr std::size_t max_runs = 1'000;         // of a node, not finished: what is due beyond that waits

class duty_list {
 public:
  duty_list(const job_table& jobs, const registry& who, const outlook& o, const limits& l, std::size_t max)
      : jobs_(jobs), who_(who), look_(o), limits_(l), max_(max) {}

  bool full() const { return out_.size() >= max_; }
  std::size_t room() const { return max_ - std::min(max_, out_.size()); }
  void add(command_body b) { out_.push_back(std::move(b)); }
  void move_to(duty_plan& plan) {
    for (auto& c : out_) plan.add(duty_stage::work, std::move(c));
    plan.leaves_work |= busy_;
    plan.waiting = std::move(waiting_);
  }

  /// From level 4 on, in place of the next five.
  void place() {
    placement p(jobs_, who_, look_, limits_);
    p.add_to(out_, max_);
    waiting_ = p.take_waiting();
  }

  void reruns() {
    const auto& all = jobs_.with_owed();
    for (auto it = all.lower_bound({session_epoch(1), wall_time::min(), {}}); it != all.end() && !full();) {
      const auto owner = std::get<session_epoch>(*it);
      const auto is_next = [&] {
        return it != all.end() && std::get<session_epoch>(*it) == owner && std::get<wall_time>(*it) <= look_.now;
      };
      if (takes_runs(owner))
        for (; is_next() && places(owner) != 0 && !full(); ++it)
          if (const auto& job = *jobs_.find(std::get<std::string_view>(*it)); who_.may_own(owner, job.config.runner))
            rerun(job, owner);
      it = all.lower_bound({session_epoch(owner.value + 1), wall_time::min(), {}});
    }
  }

  /// Fires the jobs that have an owner, the oldest time first, whoever the owner is.
  void fires() {
    const auto& all = jobs_.by_next();
    using place = job_table::time_set::const_iterator;
    const auto later = [](place a, place b) { return std::get<wall_time>(*a) > std::get<wall_time>(*b); };
    std::priority_queue<place, std::vector<place>, decltype(later)> oldest(later);
    const auto enter = [&](place it, session_epoch owner) {
      if (it != all.end() && std::get<session_epoch>(*it) == owner &&
          std::get<wall_time>(*it) <= look_.now + look_.ahead)
        oldest.push(it);
    };
    for (auto it = all.lower_bound({session_epoch(1), wall_time::min(), {}}); it != all.end();) {
      const auto owner = std::get<session_epoch>(*it);
      if (takes_runs(owner)) enter(it, owner);
      it = all.lower_bound({session_epoch(owner.value + 1), wall_time::min(), {}});
    }
    for (std::size_t lost = 0; !oldest.empty() && !full() && lost < max_waiting;) {
      const auto it = oldest.top();
      oldest.pop();
      const auto owner = std::get<session_epoch>(*it);
      if (places(owner) == 0) continue;
      const auto& job = *jobs_.find(std::get<std::string_view>(*it));
      if (who_.may_own(owner, job.config.runner))
        std::get<wall_time>(*it) <= look_.now ? fire(job, owner) : fire_early(job, owner);
      else
        ++lost;  // it gets another owner
      enter(std::next(it), owner);
    }
  }

  /// Other owners, or none, for jobs whose owner may not have them any more.
  void moves() {
    const auto& all = jobs_.by_owner();
    for (const auto node : look_.avoided)
      for (const auto owner : who_.sessions_of(node))
        for (auto it = all.lower_bound({owner, {}, {}}); it != all.end() && std::get<0>(*it) == owner && !full(); ++it)
          assign(*jobs_.find(std::get<2>(*it)), {});
    for (const auto& [owner, runner] : jobs_.disowned()) {
      if (full()) return;
      const auto others = heard(runner);
      if (who_.may_own(owner, runner) || (others.empty() && !owners(runner).empty())) continue;
      for (auto it = all.lower_bound({owner, runner, {}}); it != all.end() && !full(); ++it) {
        const auto& [from, of, id] = *it;
        if (from != owner || of != runner) break;
        assign(*jobs_.find(id), others);
      }
    }
  }

  /// Owners for jobs that have none, with what these owe already.
  void assignments() {
    const auto& jobs = jobs_.unowned();
    const auto& runners = who_.with_runner();
    if (jobs.size() < runners.size()) {
      for (const auto& [runner, ids] : jobs) assign(runner, ids);
    } else {
      for (const auto& [runner, sessions] : runners)
        if (const auto ids = jobs.find(runner); ids != jobs.end()) assign(runner, ids->second);
    }
  }

  /// Times at which no node has the runner, and for which it was waited long enough.
  void unavailable() {
    const auto& all = jobs_.by_next();
    auto past = look_;  // later times wait
    std::size_t waiting = 0;
    for (auto it = all.begin(); it != all.end() && !full() && waiting < max_waiting; ++it) {
      const auto& [owner, next, id] = *it;
      if (owner || next > std::min(look_.now, look_.given_up)) return;
      const auto& job = *jobs_.find(id);
      past.now = std::min(look_.now, look_.given_up_for(job.config.runner));
      if (next <= past.now && owners(job.config.runner).empty())
        fire(job, {}, past);
      else
        ++waiting;  // it gets an owner soon, or its runner is silent or restarting
    }
  }

 private:
  bool takes_runs(session_epoch owner) const {
    return look_.hears(owner) && who_.takes_work(owner) && !look_.avoids(who_.session(owner)->node);
  }

  /// Runs that the node can be given now.
  std::size_t places(session_epoch owner) {
    const auto taken = jobs_.runs_of(owner).all + given_[owner];
    if (taken >= max_runs) busy_ = true;
    return max_runs - std::min(max_runs, taken);
  }

  void rerun(const job_record& job, session_epoch owner) {
    if (is_unsure(job, look_)) return;
    for (const auto& run : job.owed) {
      if (full() || places(owner) == 0) return;
      if (!jobs_.may_begin(job, run) || run.not_before > look_.now) continue;
      const bool newer_is_due = job.next && *job.next + delay_of(job) <= look_.now;
      if (run.what == outcome::failed && newer_is_due && job.config.on_overlap != overlap_policy::allow) continue;
      const bool over = is_over(job, run, look_.now);
      add(next_attempt(run, over ? session_epoch{} : owner));
      if (over) continue;
      ++given_[owner];
      if (job_table::waits_for_end(job)) return;
    }
  }

  const std::vector<std::pair<session_epoch, node_id>>& owners(std::string_view runner) {
    const auto [it, first] = owners_.try_emplace(runner);
    if (!first) return it->second;
    it->second = who_.owners(runner);
    std::erase_if(it->second, [&](const auto& o) { return look_.avoids(o.second); });
    return it->second;
  }

  void fire(const job_record& job, session_epoch owner) { fire(job, owner, look_); }
  void fire(const job_record& job, session_epoch owner, const outlook& look) {
    if (job.paused || is_unsure(job, look_)) return;
    const auto max = std::min({room(), due_limit(limits_), owner ? places(owner) : room()});
    for (auto& f : fires_due(job, owner, look, max, limits_)) {
      if (!f.what) ++given_[owner];
      add(std::move(f));
    }
  }

  void fire_early(const job_record& job, session_epoch owner) {
    auto f = fire_ahead(job, owner, look_);
    if (!f) return;
    ++given_[owner];
    add(std::move(*f));
  }

  std::vector<std::pair<session_epoch, node_id>> heard(std::string_view runner) {
    auto all = owners(runner);
    std::erase_if(all, [&](const auto& o) { return !look_.hears(o.first); });
    return all;
  }

  void assign(std::string_view runner, const job_table::id_set& ids) {
    if (full()) return;
    const auto all = heard(runner);
    if (all.empty()) return;
    for (auto id = ids.begin(); id != ids.end() && !full(); ++id) assign(*jobs_.find(*id), all);
  }

  void assign(const job_record& job, const std::vector<std::pair<session_epoch, node_id>>& owners) {
    const auto owner = first_for(job.id, owners);
    add(assign_job{job.id, job.version, owner});
    if (!owner) return;
    rerun(job, owner);
    if (!full()) fire(job, owner);
  }

  const job_table& jobs_;
  const registry& who_;
  const outlook& look_;
  const limits& limits_;
  const std::size_t max_;
  std::map<std::string_view, std::vector<std::pair<session_epoch, node_id>>> owners_;  // by runner, as asked
  std::map<session_epoch, std::size_t> given_;                                         // runs, by this list
  bool busy_ = false;  // a node has as many runs as it may have
  std::vector<command_body> out_;
  waiting_lines waiting_;
};

}  // namespace

void job_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  const auto& globals = m.globals();
  // The voters' clocks may say a moment before the log's last stamp, and what was made just now owes nothing of before.
  const auto now = std::max(look.now, globals.last_stamp);
  auto retiming = outdated(now, look.zones, corrected_at_once);
  const bool is_retiming = !retiming.jobs.empty();
  if (is_retiming) {
    plan.add(duty_stage::preparation, std::move(retiming));
    plan.leaves_work = true;  // more may be due among the jobs that wait for it
  }
  duty_list list(*this, m.who(), look, m.max(), plan.room());
  if (globals.level >= level_with::job_places) {
    list.place();
  } else {
    list.reruns();
    list.fires();
    list.moves();
    list.assignments();
    list.unavailable();
  }
  list.move_to(plan);
  if (const auto next = next_forget();
      globals.level >= level_with::forgotten_jobs && next && *next <= look.lived(globals))
    plan.add(duty_stage::retention, forget_jobs{});
  // A leader that has just started may not have read its zones yet.
  if (globals.correct_from.empty() || is_retiming || (look.zones == nullptr && !time_zones().empty())) return;
  retime_jobs zoned;
  auto late = late_ones(globals.correct_from, now, corrected_at_once, look.zones, zoned);
  if (!zoned.jobs.empty()) plan.add(duty_stage::correction, std::move(zoned));
  plan.add(duty_stage::correction, std::move(late));
}

std::optional<wall_time> job_table::next_duty(const machine& m, wall_time now) const {
  std::optional<wall_time> earliest;
  if (const auto gone = next_forget(); gone && m.globals().level >= level_with::forgotten_jobs)
    earliest = std::max(*gone + m.globals().leapt, now + milliseconds(1));
  const auto& owed = with_owed();
  for (auto it = owed.begin(); it != owed.end();) {
    const auto owner = std::get<session_epoch>(*it);
    it = owed.lower_bound({owner, now + milliseconds(1), {}});
    if (it == owed.end() || std::get<session_epoch>(*it) != owner) continue;
    earliest = std::min(earliest.value_or(wall_time::max()), std::get<wall_time>(*it));
    it = owed.lower_bound({session_epoch(owner.value + 1), wall_time::min(), {}});
  }
  const auto& all = by_next();
  for (auto it = all.begin(); it != all.end();) {
    const auto owner = std::get<session_epoch>(*it);
    it = all.lower_bound({owner, now + milliseconds(1), {}});
    if (it == all.end()) break;
    if (const auto& [who, next, id] = *it; who == owner) {
      if (!earliest || next < *earliest) earliest = next;
      it = all.lower_bound({session_epoch(owner.value + 1), wall_time::min(), {}});
    }
  }
  return earliest;
}

}  // namespace coterie::machine
