// What a leader should propose by the state and the time (docs/services/jobs.md, docs/services/journals.md): owners,
// fires, trims. Changes nothing; the entries decide again when they are applied.
#include <algorithm>
#include <map>
#include <queue>
#include <tuple>
#include <utility>

#include "machine/due.hpp"
#include "machine/machine.hpp"
#include "machine/placement.hpp"

namespace coterie::machine {
namespace {

constexpr std::size_t corrected_at_once = 500;   // jobs to look at after the time, or a zone's rules, changed
constexpr std::size_t max_waiting = 1'000;       // looked at in one turn in vain
constexpr std::size_t max_runs = 1'000;          // of a node, not finished: what is due beyond that waits
constexpr std::size_t max_ended_values = 4'000;  // in one turn
// After an outage of all nodes, time resumes from the last stamp in the log. The leader therefore writes one this often
// while a value or a queue entry waits for a time.
constexpr milliseconds longest_unstamped{10'000};

class duty_list {
 public:
  duty_list(const job_table& jobs, const registry& who, const outlook& o, const limits& l, std::size_t max)
      : jobs_(jobs), who_(who), look_(o), limits_(l), max_(max) {}

  bool full() const { return out_.size() >= max_; }
  std::size_t room() const { return max_ - std::min(max_, out_.size()); }
  void add(command_body b) { out_.push_back(std::move(b)); }
  /// Adds a retiming. More may be due among the jobs that wait for it.
  void first(retime_jobs j) {
    busy_ = true;
    add(std::move(j));
  }
  due_work take() {
    const bool all = !full() && !busy_;
    return {std::move(out_), all, std::move(waiting_)};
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
  std::vector<std::string> waiting_;
};

}  // namespace

due_work machine::duties(const outlook& look, std::size_t max) const {
  duty_list list(jobs_, registry_, look, max_, max);
  // The voters' clocks may say a moment before the log's last stamp, and what was made just now owes nothing of before.
  const auto now = std::max(look.now, globals_.last_stamp);
  auto zoned = jobs_.outdated(now, look.zones, corrected_at_once);
  const bool outdated = !zoned.jobs.empty();
  if (outdated) list.first(std::move(zoned));
  if (!unfreed_.empty()) list.add(expire_session{*unfreed_.begin(), {}});
  const auto lived_now = look.now - globals_.leapt - look.leapt;
  for (auto& end : locks_.ends_due(lived_now, list.room())) list.add(std::move(end));
  if (globals_.level >= level_with::job_places) {
    list.place();
  } else {
    list.reruns();
    list.fires();
    list.moves();
    list.assignments();
    list.unavailable();
  }
  for (auto& trim : journals_.trims_due(lived_now, list.room())) list.add(std::move(trim));
  if (const auto next = jobs_.next_forget(); globals_.level >= level_with::forgotten_jobs && next && *next <= lived_now)
    list.add(forget_jobs{});
  const bool stamps_for_queues = lived_now - lived() >= longest_unstamped && queues_.waits_for_time(lived(), max_);
  if (const auto next = queues_.next_forget(); stamps_for_queues || (next && *next <= lived_now))
    list.add(queue_forget_keys{});
  const auto over = kv_.count_over(lived_now, max_ended_values);
  for (std::size_t n = 0; n < over; n += kv_table::ended_at_once) list.add(end_kv{});
  if (over == 0 && lived_now - lived() >= longest_unstamped && kv_.end_after(lived_now)) list.add(end_kv{});
  // A leader that has just started may not have read its zones yet.
  const bool knows_zones = look.zones != nullptr || jobs_.zones().empty();
  if (!globals_.correct_from.empty() && !outdated && knows_zones) {
    auto late = jobs_.late_ones(globals_.correct_from, now, corrected_at_once, look.zones, zoned);
    if (!zoned.jobs.empty()) list.add(std::move(zoned));
    list.add(std::move(late));
  }
  return list.take();
}

std::optional<wall_time> machine::next_duty(wall_time now) const {
  // Values are removed whenever the leader looks anyway, unless there are many: for readers they are gone in time.
  if (!unfreed_.empty() || kv_.count_over(now - globals_.leapt, max_ended_values) == max_ended_values)
    return now + milliseconds(1);
  auto earliest = journals_.next_trim(now - globals_.leapt);
  if (const auto end = locks_.next_end(now - globals_.leapt); end && (!earliest || *end < *earliest)) earliest = end;
  if (const auto gone = jobs_.next_forget();
      globals_.level >= level_with::forgotten_jobs && gone && (!earliest || *gone < *earliest))
    earliest = std::max(*gone, now - globals_.leapt + milliseconds(1));
  if (const auto gone = queues_.next_forget(); gone && (!earliest || *gone < *earliest))
    earliest = std::max(*gone, now - globals_.leapt + milliseconds(1));
  if (earliest) *earliest += globals_.leapt;
  const auto& owed = jobs_.with_owed();
  for (auto it = owed.begin(); it != owed.end();) {
    const auto owner = std::get<session_epoch>(*it);
    it = owed.lower_bound({owner, now + milliseconds(1), {}});
    if (it == owed.end() || std::get<session_epoch>(*it) != owner) continue;
    earliest = std::min(earliest.value_or(wall_time::max()), std::get<wall_time>(*it));
    it = owed.lower_bound({session_epoch(owner.value + 1), wall_time::min(), {}});
  }
  const auto& all = jobs_.by_next();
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
