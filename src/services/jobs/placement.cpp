#include "services/jobs/placement.hpp"

#include <algorithm>
#include <queue>
#include <utility>

#include "base/hash.hpp"

namespace coterie::machine {
namespace {

constexpr std::size_t most_runs = 1'000;  // of a node, not finished, whatever places it has

bool is_one_by_one(const job_config& c) { return c.on_overlap != overlap_policy::allow; }

/// Missed times that all run, one behind the other: those that come meanwhile join them.
bool makes_up(const job_record& job, const outlook& look) {
  return job.config.on_misfire == misfire_policy::fire_all && is_one_by_one(job.config) && job.next &&
         *job.next + delay_of(job) + misfire_tolerance < look.now;
}

}  // namespace

fire_job next_attempt(const job_run_record& run, session_epoch node) {
  return {.id = run.job,
          .version = run.version,
          .scheduled = run.scheduled,
          .attempt = run.attempt + 1,
          .coalesced = run.coalesced,
          .owner = node,
          .what = node ? std::nullopt : std::optional(outcome::skipped),
          .next = {},
          .by_hand = run.by_hand};
}

// ---- places --------------------------------------------------------------------------------------------------------

std::size_t node_places::free(session_epoch epoch, std::string_view runner) const {
  const auto* s = who_.session(epoch);
  if (s == nullptr) return 0;
  auto n = jobs_.runs_of(epoch);
  if (const auto t = taken_.find(epoch); t != taken_.end())
    n = {n.all + t->second.all, n.in_places + t->second.in_places};
  const auto left = most_runs - std::min(most_runs, n.all);
  if (is_apart(*s, runner)) return left;
  const auto [own, hung] = slots_of(*s, runner);
  // Runs may queue up in a busy runner, but not behind a handler that should have returned.
  if (has_full_own_slots(epoch, runner) &&
      (hung != 0 || std::ranges::any_of(occupants(epoch, runner), [](auto* r) { return should_have_returned(*r); })))
    return 0;
  const auto occupied = n.in_places + (own != 0 ? 0 : hung);
  return std::min<std::size_t>(left, s->places - std::min<std::size_t>(s->places, occupied));
}

bool node_places::has_full_own_slots(session_epoch epoch, std::string_view runner) const {
  const auto [own, hung] = slots_of(*who_.session(epoch), runner);
  return own != 0 && hung + own_runs(epoch, runner) >= own;
}

bool node_places::is_blocked(session_epoch epoch, std::string_view runner) const {
  const auto* s = who_.session(epoch);
  return s != nullptr && slots_of(*s, runner).hung != 0 && free(epoch, runner) == 0;
}

std::vector<const job_run_record*> node_places::occupants(session_epoch epoch, std::string_view runner) const {
  const bool has_own_slots = slots_of(*who_.session(epoch), runner).own != 0;
  auto runs = jobs_.running_in(epoch);
  std::erase_if(runs, [&](const job_run_record* run) {
    return has_own_slots ? jobs_.find_with_runs(run->job)->config.runner != runner : run->apart;
  });
  return runs;
}

std::size_t& node_places::own_runs(session_epoch epoch, std::string_view runner) const {
  const auto [it, is_new] = own_runs_.try_emplace({epoch, runner});
  if (is_new) it->second = occupants(epoch, runner).size();
  return it->second;
}

void node_places::take(session_epoch epoch, std::string_view runner) {
  auto& n = taken_[epoch];
  ++n.all;
  const auto& s = *who_.session(epoch);
  if (!is_apart(s, runner)) ++n.in_places;
  if (slots_of(s, runner).own != 0) ++own_runs(epoch, runner);
}

// Ties go by hashes, so that an idle cluster has each job on the same node again, and its jobs spread.
session_epoch node_places::best(std::string_view job, std::string_view runner,
                                const std::vector<std::pair<session_epoch, node_id>>& nodes, node_id before) const {
  session_epoch best;
  std::tuple<bool, bool, std::size_t> best_rank;
  std::uint64_t best_weight = 0;
  for (const auto& [epoch, node] : nodes) {
    const auto left = free(epoch, runner);
    const std::tuple rank(!has_full_own_slots(epoch, runner), node != before, left);
    if (left == 0 || (best && rank < best_rank)) continue;
    const auto weight = rendezvous_weight(job, node);
    if (best && rank == best_rank && weight <= best_weight) continue;
    best = epoch;
    best_rank = rank;
    best_weight = weight;
  }
  return best;
}

session_epoch node_places::next_in_turn(std::string_view job, std::string_view runner,
                                        const std::vector<std::pair<session_epoch, node_id>>& nodes,
                                        node_id before) const {
  const auto from = rendezvous_weight(job, before) - 1;
  session_epoch next;
  std::uint64_t nearest = 0;
  for (const auto& [epoch, node] : nodes) {
    const auto distance = from - rendezvous_weight(job, node);  // it wraps around: `before` comes last
    if (free(epoch, runner) == 0 || (next && distance >= nearest)) continue;
    next = epoch;
    nearest = distance;
  }
  return next;
}

// ---- what is due ---------------------------------------------------------------------------------------------------

bool has_tags(const session_record& s, const std::map<std::string, std::string>* of_node, const job_config& c) {
  return std::all_of(c.tags.begin(), c.tags.end(), [&](const auto& t) {
    if (const auto own = s.tags.find(t.first); own != s.tags.end()) return own->second == t.second;
    if (of_node == nullptr) return false;
    const auto it = of_node->find(t.first);
    return it != of_node->end() && it->second == t.second;
  });
}

bool placement::fits(const session_record& s, const job_config& c) const {
  if (c.tags.empty() || look_.tags == nullptr) return true;
  const auto node = look_.tags->find(s.node);
  return has_tags(s, node != look_.tags->end() ? &node->second : nullptr, c);
}

// Returns the time after which due runs have found no free slot here, or the maximum if one is free. It follows from
// the state, so a new leader does not take the times that waited under its predecessor for missed.
wall_time placement::full_since(session_epoch epoch, std::string_view runner) const {
  const node_places before(jobs_, who_);  // It omits the runs that this round has assigned.
  if (before.free(epoch, runner) != 0) return wall_time::max();
  const auto& s = *who_.session(epoch);
  // Hung handlers may have outlasted an outage, but their session has not.
  auto since = slots_of(s, runner).hung != 0 ? s.first_offer : wall_time();
  for (const auto* run : before.occupants(epoch, runner)) {
    // Unless a run was repeated or missed, only the lack of a slot can have delayed it.
    const bool was_on_time = run->attempt == 1 && run->coalesced == 0 &&
                             jobs_.find_with_runs(run->job)->config.on_misfire != misfire_policy::fire_all;
    since = std::max(since, was_on_time ? run->scheduled - milliseconds(1) : run->claimed);
  }
  return since != wall_time() ? since : wall_time::max();  // Otherwise, only other runners' runs are in the way.
}

// One that stops in order comes back, and one that is silent may.
placement::group placement::group_of(std::string_view line, const job_config& c) const {
  group g{{}, false, look_};
  if (const auto since = waiting_.find(line); since != waiting_.end())
    g.look.settled = std::min(g.look.settled, since->second);
  const auto with = who_.with_runner().find(c.runner);
  if (with == who_.with_runner().end()) return g;
  wall_time all_full_since{};
  for (const auto epoch : with->second) {
    const auto* s = who_.session(epoch);
    if (look_.avoids(placement_id(*s)) || !fits(*s, c)) continue;
    const bool may = who_.may_own(epoch, c.runner);
    g.offered |= may || s->stopping;
    if (may && look_.hears(epoch)) g.heard.emplace_back(epoch, placement_id(*s));
    if (may && all_full_since < g.look.settled) all_full_since = std::max(all_full_since, full_since(epoch, c.runner));
  }
  // A silent session may be left over from before an outage.
  if (!g.heard.empty()) g.look.settled = std::min(g.look.settled, all_full_since);
  return g;
}

void placement::add_to(std::vector<command_body>& out, std::size_t max) {
  out_ = &out;
  max_ = max;
  const auto until = look_.now + look_.ahead;
  struct next {
    job_lines::line::const_iterator at;
    const job_lines::line* in;
    std::string_view name;
    std::optional<group> common{};
  };
  const auto later = [](const next* a, const next* b) { return *a->at > *b->at; };
  std::vector<next> lines;
  for (const auto& [from, name] : jobs_.lines().heads()) {
    if (from > until) break;
    if (!name.empty() && !who_.with_runner().contains(job_table::runner_of(name))) continue;
    const auto& line = jobs_.lines().of(name);
    lines.push_back({line.begin(), &line, name});
    if (look_.waiting != nullptr)
      if (const auto since = look_.waiting->find(name); since != look_.waiting->end()) waiting_.insert(*since);
  }
  std::priority_queue<next*, std::vector<next*>, decltype(later)> oldest(later);
  for (auto& l : lines) oldest.push(&l);
  while (!oldest.empty() && !full()) {
    auto& x = *oldest.top();
    oldest.pop();
    const auto& job = *jobs_.find(x.at->second);
    if (x.name.empty()) {
      go_on(job);
    } else {
      if (!x.common) x.common = group_of(x.name, job.config);
      if (!serve(job, *x.common)) continue;
    }
    if (++x.at != x.in->end() && x.at->first <= until)
      oldest.push(&x);
    else
      waiting_.erase(std::string(x.name));
  }
  give_up_expired();
}

// Its run before goes on, and it has one at a time: what that means for this time needs no node.
void placement::go_on(const job_record& job) {
  if (is_unsure(job, look_) || makes_up(job, look_)) return;
  if (defers_on_overlap(job.config)) return;
  for (auto& f : fires_due(job, {}, look_, std::min(max_ - out_->size(), due_limit(limits_)), limits_))
    add(std::move(f));
}

bool placement::serve(const job_record& job, const group& g) {
  // Without a runner, the times that were waiting for a slot count as missed.
  if (!g.offered) waiting_.erase(job_table::line_of(job));
  if (g.heard.empty()) return false;  // The line waits for a runner, or for a silent one to renew its session.
  const auto before = out_->size();
  bool served = begin_again(job, g);
  if (served && (!is_one_by_one(job.config) || out_->size() == before)) served = begin_due(job, g);
  if (!served && !full()) waiting_[job_table::line_of(job)] = g.look.settled;
  return served;
}

// Nodes that can't do the work have the most free places. They would hand a run to and fro between them.
session_epoch placement::node_for(const job_record& job, const job_run_record& owed, const group& g) const {
  const bool was_unable = owed.node && (owed.what == outcome::unavailable || owed.what == outcome::failed);
  const auto* former = who_.session(owed.session);
  const auto before = former != nullptr ? placement_id(*former) : owed.node;
  return was_unable ? places_.next_in_turn(job.id, job.config.runner, g.heard, before)
                    : places_.best(job.id, job.config.runner, g.heard, before);
}

bool placement::begin_again(const job_record& job, const group& g) {
  for (const auto& run : job.owed) {
    if (full()) return true;
    if (!jobs_.may_begin(job, run) || run.not_before > look_.now) continue;
    const bool newer_is_due = job.next && !job.paused && *job.next + delay_of(job) <= look_.now;
    if (run.what == outcome::failed && newer_is_due && is_one_by_one(job.config)) continue;
    const bool over = is_over(job, run, std::min(look_.now, g.look.settled));
    const auto node = over ? session_epoch() : node_for(job, run, g);
    if (!over && !node) return false;
    add(next_attempt(run, node));
    if (over) continue;
    places_.take(node, job.config.runner);
    if (is_one_by_one(job.config)) return true;
  }
  return true;
}

bool placement::begin_due(const job_record& job, const group& g) {
  if (!job.next || job.paused || full()) return true;
  const auto due = *job.next + delay_of(job);
  if (due > look_.now + look_.ahead) return true;
  if (due > look_.now) {
    auto f = fire_ahead(job, session_epoch(1), look_);
    if (!f) return true;
    f->owner = places_.best(job.id, job.config.runner, g.heard, {});
    if (!f->owner) return true;                          // there is time yet
    if (who_.session(f->owner)->is_client) return true;  // a client starts a run as soon as it gets it
    places_.take(f->owner, job.config.runner);
    add(std::move(*f));
    return true;
  }
  const auto most = makes_up(job, look_) ? 1 : std::min(max_ - out_->size(), due_limit(limits_));
  // All go to one node: where only the first was refused, as its node became passive, the next would leave it out.
  session_epoch node;
  for (auto& f : fires_due(job, session_epoch(1), g.look, most, limits_)) {
    if (!f.what && node && is_one_by_one(job.config)) {
      f.owner = {};  // the one before it is under way then
    } else if (!f.what) {
      if (!node) node = places_.best(job.id, job.config.runner, g.heard, {});
      if (!node || places_.free(node, job.config.runner) == 0) return false;
      f.owner = node;
      places_.take(node, job.config.runner);
    }
    add(std::move(f));
  }
  return true;
}

// Records the runs that have waited for a missing runner for as long as their jobs allow.
void placement::give_up_expired() {
  for (const auto& [first, name] : jobs_.deadlines().heads()) {
    if (first >= look_.now || full()) return;
    const auto& line = jobs_.deadlines().of(name);
    if (name.empty() || group_of(name, jobs_.find(line.begin()->second)->config).offered) continue;
    for (auto it = line.begin(); it != line.end() && it->first < look_.now && !full(); ++it) {
      const auto& job = *jobs_.find(it->second);
      for (const auto& run : job.owed)
        if (const auto deadline = runner_deadline(job, run);
            deadline && *deadline < look_.now && jobs_.may_begin(job, run) && !full())
          add(next_attempt(run, {}));
      if (auto f = fire_expired(job, look_); f && !full()) add(std::move(*f));
    }
  }
}

}  // namespace coterie::machine
