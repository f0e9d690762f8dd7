#include "kernel/leader/executor.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "kernel/leader/leader_gossip.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr duration placement_period = 1s, vote_report_period = 1s;
constexpr duration first_answers = 250ms;  // The followers need a moment to answer and report to a new leader.
constexpr duration min_request_backoff = 1s, max_request_backoff = 16s;
constexpr duration request_lifetime = 1500ms;  // A request is repeated three times as often.
// In this time, a new sole voter learns whether an operator has chosen it, and whether its partner has announced a
// stop.
constexpr duration min_tenure = 1s;
}  // namespace

void executor::on_role() {
  const auto now = k_.ctx.now.steady;
  const auto& core = k_.replica->core();
  if (!core.leader() || std::exchange(term_, core.leader_term()) == core.leader_term()) return;
  monitor_.on_new_leader();
  damper_.on_new_leader(now);
  attempts_.erase(core.leader());
  if (core.leader() != k_.ctx.self) return;
  lead_zone_ = k_.replica->machine().globals().lead_zone;
  leads_since_ = now;
  damper_.on_leading(motive(core.motive()), now);
  if (motive(core.motive()) == motive::asked) damper_.hold(now);
  place_leader(monitor_.all_members());
  probe_expires_ = requested_until_ = chosen_until_ = next_vote_report_ = next_placement_ = instant::min();
}

void executor::reconcile() {
  const auto now = k_.ctx.now.steady;
  const auto table = monitor_.watch();
  if (now >= leads_since_ + first_answers) {
    if (publish_votes(table, now < next_vote_report_, k_)) next_vote_report_ = now + vote_report_period;
    if (now >= next_placement_) place_leader(table);
    relieve(table);
  }
  if (!table.are_voters_changing) change_voters(table);
}

void executor::on_request(node_id to) {
  if (!k_.replica || k_.replica->leader() != k_.ctx.self) return;
  const auto now = k_.ctx.now.steady;
  if (has_movable_vote(k_.replica->core().conf(), k_.members)) {
    requested_ = to;
    requested_until_ = to == k_.ctx.self ? instant::min() : now + request_lifetime;
    if (to == k_.ctx.self) chosen_until_ = now + operator_hold;
  } else if (to == k_.ctx.self) {
    lead_zone_ = k_.replica->machine().globals().lead_zone;  // An earlier change of the zone must not end this hold.
    damper_.hold(now);
    place_leader(monitor_.all_members());
  } else if (k_.replica->leading() && k_.replica->core().conf().is_voter(to)) {
    transfer(monitor_.replicas()[to], motive::asked);
  }
}

// ---- who leads -----------------------------------------------------------------------------------------------------

// A failed transfer blocks writes for an election timeout, so the target must be responding. A voter whose disk hangs
// still responds, so it must also have stored everything that was committed before the previous attempt. An operator's
// repeated request also backs off, to cover all other causes.
bool executor::transfer(const member_row& target, motive why) {
  const auto now = k_.ctx.now.steady;
  auto& core = k_.replica->core();
  std::erase_if(attempts_, [&](const auto& earlier) { return !core.conf().is_voter(earlier.first); });
  if (!target.responds || target.needs_snapshot) return false;
  auto& last = attempts_[target.id];
  if (target.stored < last.commit || (why == motive::asked && now < last.retry_at)) return false;
  if (!core.transfer_leadership(target.id, now, static_cast<std::uint8_t>(why))) return false;
  last.commit = core.commit();
  if (why == motive::asked) {
    last.backoff = std::clamp(2 * last.backoff, min_request_backoff, max_request_backoff);
    last.retry_at = now + last.backoff;
  }
  return true;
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

void executor::relieve(const health_table& table) {
  const auto now = k_.ctx.now.steady;
  const auto own = handicap_of(table, table.self);
  const bool must_go = own != handicap::none && k_.ctx.end == end_wanted::none;
  if (!damper_.is_relief_due(must_go, now) || !fall_back(table, false)) return;
  damper_.on_relief(now);
  std::string why = "this leader loses large packets, or has no TCP, on its links to a quorum";
  if (own == handicap::disk) {
    k_.ctx.stats.add("disk.handed_over");
    why = fmt::format("the disk of this leader is {}", table[table.self].is_disk_full ? "nearly full" : "failing");
  } else {
    k_.ctx.stats.add("leader.moves");
  }
  k_.ctx.log(log_level::warn, why + ": transferring leadership to another voter");
}

void executor::place_leader(const health_table& table) {
  const auto now = k_.ctx.now.steady;
  next_placement_ = now + placement_period;
  ranking_ = rank_leaders(table);
  if (std::exchange(lead_zone_, table.lead_zone) != table.lead_zone) damper_.on_new_zone();
  if (table.is_congested) damper_.on_congestion();
  const auto move = damper_.look(ranking_, table.self, now);
  publish_reason(table, ranking_, move, damper_.holds(now), k_);
  if (!move.is_due || !k_.replica->leading() || table.are_voters_changing || k_.ctx.end != end_wanted::none) return;
  if (handicap_of(table, table.self) != handicap::none) return;  // That is left to relieve().
  if (!transfer(table[move.better], move.why)) return;
  damper_.on_attempt(now);
  k_.ctx.stats.add("leader.moves");
  const auto why = move.why == motive::unfit ? "this node is passive, stopping or cut off from a member"
                                             : fmt::format("it {}", advantage_of_successor(move.why));
  k_.ctx.log(log_level::info, fmt::format("transferring leadership to {}, because {}", table[move.better].name, why));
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

// A node that stops has its own deadline for the transfer, and must not begin another one later.
std::vector<node_id> executor::successors(const health_table& table) {
  const auto now = k_.ctx.now.steady;
  if (!table.transfers_sole_vote || offers_vote() || k_.ctx.end != end_wanted::none) return {};
  if (now < requested_until_) return {requested_};
  const auto partners = active_partners(table);
  // An operator's choice applies only to the roles that the machines had at that time.
  if (partners.empty()) chosen_until_ = instant::min();
  return now < leads_since_ + min_tenure || now < chosen_until_ ? std::vector<node_id>() : partners;
}

// The probe must begin after the stop, the request or the passivation that moves the only vote.
void executor::plan_sole_vote(const health_table& table) {
  const auto now = k_.ctx.now.steady;
  const auto earlier = std::exchange(plans_.successors, successors(table));
  plans_.offers_vote = offers_vote();
  if (!plans_.offers_vote && plans_.successors.empty()) return;
  if (now < probe_expires_ && earlier == plans_.successors) return;
  auto& core = k_.replica->core();
  plans_.readiness = {core.ask_voters(now), core.last_index()};
  probe_expires_ = now + 2 * core.longest_election_timeout();
}

void executor::change_voters(const health_table& table) {
  const auto now = k_.ctx.now.steady;
  auto& core = k_.replica->core();
  plan_sole_vote(table);
  plans_.best_leader = ranking_.empty() ? table.self : ranking_.front().id;
  plans_.may_spread = now >= next_spread_;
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
