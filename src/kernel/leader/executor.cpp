#include "kernel/leader/executor.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr duration placement_period = 1s, relief_period = 1s;
constexpr duration min_request_backoff = 1s, max_request_backoff = 16s;
}  // namespace

void executor::on_role() {
  const auto& core = k_.replica->core();
  if (!core.leader() || (core.leader() == leader_ && core.leader_term() == term_)) return;
  leader_ = core.leader();
  term_ = core.leader_term();
  monitor_.on_new_leader();
  damper_.on_new_leader(k_.ctx.now.steady);
  failures_.erase(leader_);
  ranking_.clear();
  if (leader_ != k_.ctx.self) return;
  probe_expires_ = instant::min();
  succession_.on_lead();
  motive(core.motive()) == motive::asked ? hold() : place_leader();
}

// ---- who leads -----------------------------------------------------------------------------------------------------

// A failed transfer blocks writes for an election timeout, so the target must be responding. A voter whose disk hangs
// still responds, so it must also have stored everything that was committed before the previous attempt. An operator's
// repeated request also backs off, to cover all other causes.
bool executor::transfer(const member_row& target, motive why) {
  const auto now = k_.ctx.now.steady;
  auto& core = k_.replica->core();
  std::erase_if(failures_, [&](const auto& earlier) { return !core.conf().is_voter(earlier.first); });
  if (!target.responds || target.needs_snapshot) return false;
  auto& last = failures_[target.id];
  if (target.stored < last.commit || (why == motive::asked && now < last.retry_at)) return false;
  if (!core.transfer_leadership(target.id, now, static_cast<std::uint8_t>(why))) return false;
  last.commit = core.commit();
  if (why == motive::asked) {
    last.backoff = std::clamp(2 * last.backoff, min_request_backoff, max_request_backoff);
    last.retry_at = now + last.backoff;
  }
  return true;
}

void executor::chore() {
  if (!k_.replica) return;
  const auto& zone = k_.replica->machine().globals().lead_zone;
  if (std::exchange(lead_zone_, zone).value_or(zone) != zone) damper_.on_new_zone();
  if (k_.ctx.now.steady >= next_placement_) {
    next_placement_ = k_.ctx.now.steady + placement_period;
    if (k_.replica->core().leader() == k_.ctx.self) place_leader();
  }
  gossip_.publish_votes();
}

void executor::place_leader() {
  if (k_.opt.level < level_with::lead_by_distance) return;
  const auto now = k_.ctx.now.steady;
  monitor_.refresh_conditions();
  const auto table = monitor_.all_members();
  ranking_ = rank_leaders(table);
  if (table.is_congested) damper_.on_congestion();
  const auto move = damper_.look(ranking_, k_.ctx.self, now);
  gossip_.publish_reason(ranking_, move, damper_.holds(now));
  if (!move.is_due || !k_.replica->leading() || table.are_voters_changing || k_.ctx.end != end_wanted::none) return;
  if (!transfer(table[move.better], move.why)) return;
  damper_.on_attempt(now);
  k_.ctx.stats.add("leader.moves");
  const auto why = move.why == motive::unfit
                       ? "this node is passive, stopping, unable to store new data or cut off from a member"
                       : fmt::format("it {}", advantage_of_successor(move.why));
  k_.ctx.log(log_level::info, fmt::format("transferring leadership to {}, because {}", table[move.better].name, why));
}

void executor::on_disk_space(bool is_low) {
  if (std::exchange(k_.ctx.low_disk, is_low) == is_low) return;
  next_relief_ = k_.ctx.now.steady + relief_period;
  publish_full_disk(is_low, k_.members, k_.ctx.now);
}

void executor::relieve_disk() {
  if (k_.ctx.end != end_wanted::none || k_.ctx.now.steady < next_relief_) return;
  next_relief_ = k_.ctx.now.steady + relief_period;
  if (!k_.replica || !k_.replica->leading()) return;
  const auto table = monitor_.replicas();
  if (can_store(table[table.self]) || !fall_back(table, false)) return;
  k_.ctx.stats.add("disk.handed_over");
  k_.ctx.log(log_level::warn, fmt::format("the disk of this leader is {}: transferring leadership to another voter",
                                          k_.ctx.low_disk ? "nearly full" : "failing"));
}

bool executor::hand_over() {
  if (!k_.replica || k_.replica->leader() != k_.ctx.self || k_.replica->core().conf().voters.size() <= 1) return false;
  fall_back(monitor_.replicas(), true);
  return true;
}

bool executor::fall_back(const health_table& table, bool is_stopping) {
  return std::ranges::any_of(fallback_leaders(table, ranking_, is_stopping),
                             [&](node_id id) { return transfer(table[id], motive::unfit); });
}

void executor::on_request(node_id to) {
  if (to == k_.ctx.self) return hold();
  if (k_.replica->leading() && k_.replica->core().conf().is_voter(to)) transfer(monitor_.replicas()[to], motive::asked);
}

void executor::hold() {
  lead_zone_ = k_.replica->machine().globals().lead_zone;  // An earlier change of the zone must not end this hold.
  damper_.hold(k_.ctx.now.steady);
  place_leader();
}

// ---- who votes -----------------------------------------------------------------------------------------------------

void executor::offer_vote_until(instant until) {
  offers_vote_until_ = until;
  probe_expires_ = instant::min();
}

bool executor::offers_vote() const {
  if (!k_.opt.transfer_vote_on_stop || !k_.replica || k_.ctx.now.steady >= offers_vote_until_) return false;
  const auto& conf = k_.replica->core().conf();
  return !conf.joint() && conf.voters == std::vector{k_.ctx.self};
}

// The probe must begin after the stop, the request or the passivation that moves the only vote.
void executor::renew_readiness_probe() {
  const auto now = k_.ctx.now.steady;
  plans_.offers_vote = offers_vote();
  const auto successors = plans_.offers_vote ? std::vector<node_id>() : succession_.successors();
  const bool is_moving = plans_.offers_vote || !successors.empty();
  if (std::exchange(plans_.successors, successors) != successors || !is_moving) probe_expires_ = instant::min();
  if (!is_moving || now < probe_expires_) return;
  auto& core = k_.replica->core();
  plans_.readiness = {core.ask_voters(now), core.last_index()};
  probe_expires_ = now + 2 * core.longest_election_timeout();
}

void executor::reconcile_voters() {
  const auto now = k_.ctx.now.steady;
  auto& core = k_.replica->core();
  if (!core.conf_committed() || core.conf().joint()) return;
  monitor_.watch_followers();
  renew_readiness_probe();
  plans_.best_leader = ranking_.empty() ? k_.ctx.self : ranking_.front().id;
  plans_.may_spread = now >= next_spread_;
  const auto table = monitor_.all_members();
  const auto next = choose_voters(table, plans_, k_.opt.voters);
  if (!next) return;
  // A hung disk is reported only after a while, and a change that needs it could be neither committed nor withdrawn.
  const auto is_storing = [&](node_id id) { return table[id].stalled_for <= core.longest_election_timeout(); };
  const bool changes_voters = next->voters != table.conf.voters;
  if (changes_voters && !raft::is_quorum(*next, is_storing)) return;
  if (!core.propose_configuration(next->voters, next->learners, now)) return;
  if (changes_voters && next->voters.size() == table.conf.voters.size()) next_spread_ = now + k_.opt.voters.dead_grace;
  std::string voters;
  for (const auto id : next->voters) voters += (voters.empty() ? "" : ", ") + table[id].name;
  k_.ctx.log(log_level::info, fmt::format("the voting configuration changes to the voters {}, with {} standby{}",
                                          voters, next->learners.size(), next->learners.size() == 1 ? "" : "s"));
}

}  // namespace coterie::engine
