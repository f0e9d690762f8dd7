#include "kernel/leader/voters.hpp"

#include <algorithm>
#include <compare>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "kernel/leader/vote_order.hpp"

namespace coterie::engine {

namespace {

// In each of these ranks, the lowest value wins, so `false` comes first.
// NOLINTBEGIN(modernize-use-nullptr): clang-tidy 14 misreads the generated comparisons.
struct standby_rank {
  bool is_dead, is_down_in_a_hurry, is_no_successor, is_not_awaited, is_zone_crowded, is_observer;
  member_rank member;
  friend auto operator<=>(const standby_rank&, const standby_rank&) = default;
};
// NOLINTEND(modernize-use-nullptr)

class selection {
 public:
  selection(const health_table& table, const vote_plans& plans, const voter_rules& rules)
      : table_(table),
        plans_(plans),
        rules_(rules),
        order_(table, plans, rules),
        voters_(table.conf.voters),
        standbys_(table.conf.learners) {
    std::set<std::string_view> zones;
    for (const auto& [id, m] : table.members) {
      if (!m.is_registered || m.is_non_voter) continue;
      electable_.push_back(id);
      zones.insert(m.zone);
      if (is_in_lead_zone(id)) ++in_lead_zone_;
    }
    are_all_zoned_ = zones.erase("") == 0;
    has_three_zones_ = zones.size() >= 3;
  }

  std::optional<raft::configuration> choose() {
    for (auto* role : {&voters_, &standbys_}) std::erase_if(*role, [&](node_id id) { return !of(id).is_registered; });
    const auto max = max_voters();
    const auto living = static_cast<std::size_t>(count(electable_, &selection::is_up));
    const auto wanted = std::clamp(wanted_voters(living, rules_), std::min(fewest_voters, max), max);
    if (voters_.size() > max)
      demote(voters_.size() - max);
    else if (!pass_to_successor() && !replace() && !grow(wanted) && !demote_lost(wanted) && !make_odd(wanted))
      rebalance();
    choose_standbys(wanted);
    // If all voters have been removed, they keep their votes until a standby is ready.
    if (voters_.empty()) voters_ = table_.conf.voters;
    std::ranges::sort(voters_);
    std::ranges::sort(standbys_);
    if (voters_ == table_.conf.voters && standbys_ == table_.conf.learners) return std::nullopt;
    return raft::configuration{voters_, {}, standbys_};
  }

 private:
  using zone_counts = std::map<std::string_view, std::ptrdiff_t>;

  // ---- single members ----

  const member_row& of(node_id id) const { return table_[id]; }
  std::ptrdiff_t count(const std::vector<node_id>& ids, bool (selection::*meets)(node_id) const) const {
    return std::ranges::count_if(ids, std::bind_front(meets, this));
  }

  /// A member without a vote counts as dead at once if the leader cannot reach its address, or its disk is failing.
  bool is_useless(node_id id) const {
    return !table_.conf.is_voter(id) && (of(id).address == address_state::unreachable || of(id).is_disk_failing);
  }
  /// Either source is enough, because gossip needs UDP and Raft needs TCP.
  bool is_up(node_id id) const { return of(id).is_registered && (lives(of(id)) || of(id).responds) && !is_useless(id); }
  bool stays_up(node_id id) const { return is_up(id) && !stops_or_has_stopped(of(id)); }
  bool stops_now(node_id id) const { return is_up(id) && stops_or_has_stopped(of(id)); }
  /// It has been down for the whole grace period. A *dead* member is lost, or has completed a graceful stop.
  bool is_lost(node_id id) const { return is_useless(id) || (!is_up(id) && of(id).silent_for >= rules_.dead_grace); }
  bool is_dead(node_id id) const { return is_lost(id) || (!is_up(id) && stops_or_has_stopped(of(id))); }
  bool is_far_behind(node_id id) const {
    return is_up(id) && !is_caught_up(of(id)) && of(id).behind_for >= rules_.dead_grace;
  }
  bool declines(node_id id) const { return of(id).is_non_voter || (id == table_.self && plans_.offers_vote); }
  /// A member that is between two sessions does not count as passive, but a stopping one does.
  bool is_passive(node_id id) const { return of(id).has_session && !of(id).is_active; }
  bool is_in_lead_zone(node_id id) const { return !table_.lead_zone.empty() && of(id).zone == table_.lead_zone; }
  bool is_successor(node_id id) const { return std::ranges::count(plans_.successors, id) != 0; }
  bool is_stable(node_id id) const { return of(id).alive_for >= rules_.stable_after; }
  bool is_ready(node_id id) const {
    return plans_.offers_vote || is_successor(id) ? may_take_sole_vote(of(id), plans_.readiness) : may_vote(of(id));
  }

  // ---- sets of voters ----

  std::size_t max_voters() const {
    if (electable_.empty()) return std::max<std::size_t>(voters_.size(), 1);
    const auto max = wanted_voters(electable_.size(), rules_);
    // A small preferred zone can hold the majority only if there are fewer voters.
    const bool is_limited = !has_three_zones_ && in_lead_zone_ >= 2 && std::ranges::any_of(electable_, [&](node_id id) {
      return is_in_lead_zone(id) && is_up(id);
    });
    return is_limited ? std::min(max, 2 * in_lead_zone_ - 1) : max;
  }

  /// A stopping voter waits for its vote to be taken, so its replacement need not be stable.
  bool is_urgent() const {
    return std::ranges::any_of(voters_,
                               [&](node_id id) { return id == table_.self ? plans_.offers_vote : stops_now(id); });
  }

  /// A stopping voter can still agree to a change, but does not count afterwards.
  bool can_agree() const { return count(table_.conf.voters, &selection::is_up) > std::ssize(table_.conf.voters) / 2; }
  bool keeps_majority(const std::vector<node_id>& voters) const {
    return count(voters, &selection::stays_up) > std::ssize(voters) / 2;
  }

  std::vector<node_id> voters_with(node_id in, const std::vector<node_id>& out) const {
    auto voters = voters_;
    for (const auto id : out) std::erase(voters, id);
    if (in) voters.push_back(in);
    return voters;
  }

  zone_counts voters_by_zone(node_id except = {}) const {
    zone_counts counts;
    for (const auto id : voters_)
      if (id != except) ++counts[of(id).zone];
    return counts;
  }

  /// The preferred zone needs one vote, or the majority if there are fewer than three zones.
  std::size_t missing_in_lead_zone(const std::vector<node_id>& voters, node_id except = {}) const {
    auto missing = std::min(in_lead_zone_, has_three_zones_ ? 1 : voters.size() / 2 + 1);
    for (const auto id : voters)
      if (missing > 0 && id != except && is_in_lead_zone(id) && !is_passive(id)) --missing;
    return missing;
  }

  /// Rates the voters as they would be after that change. Either id may be zero.
  misplaced_votes misplaced_with(node_id in = {}, node_id out = {}) const {
    const auto voters = voters_with(in, {out});
    const auto minority = std::max<std::ptrdiff_t>((std::ssize(voters) - 1) / 2, 1);
    misplaced_votes found{missing_in_lead_zone(voters), 0, 0};
    zone_counts in_zone;
    std::ptrdiff_t passives = 0;
    for (const auto id : voters) {
      if (has_three_zones_ && !of(id).zone.empty() && ++in_zone[of(id).zone] > minority) ++found.in_crowded_zones;
      if (is_passive(id) && ++passives > minority) ++found.passive;
    }
    return found;
  }

  /// Returns the standby that should get the next vote, or zero if none may.
  node_id best_standby(node_id instead_of = {}) const {
    auto ready = standbys_;
    std::erase_if(ready, [&](node_id id) { return !is_ready(id) || !(is_stable(id) || is_urgent()); });
    return ready.empty() ? node_id() : order_.elect(voters_with({}, {instead_of}), ready, 1).back();
  }

  // ---- the rules. Each returns true if it has changed the voters. ----

  bool change(const std::vector<node_id>& out, node_id in = {}) {
    auto voters = voters_with(in, out);
    if (!can_agree() || !keeps_majority(voters)) return false;
    voters_ = std::move(voters);
    standbys_.insert(standbys_.end(), out.begin(), out.end());
    std::erase(standbys_, in);
    return true;
  }

  bool demote(std::size_t number) {
    auto out = voters_;
    for (const auto id : order_.elect({}, voters_, voters_.size() - number)) std::erase(out, id);
    return change(out);
  }

  /// Returns how many voters must go to reach the next lower odd number.
  std::size_t surplus_to_odd() const { return voters_.size() % 2 == 0 ? 1 : 2; }

  bool pass_to_successor() {
    const auto in = std::ranges::find_if(standbys_, [&](node_id id) { return is_successor(id) && is_ready(id); });
    return in != standbys_.end() && change({table_.self}, *in);
  }

  /// Replaces one voter, or as many as it takes to give the majority to members that keep running.
  bool replace() {
    if (!can_agree()) return false;
    const auto voters = voters_, standbys = standbys_;
    for (const auto goes :
         {&selection::stops_now, &selection::is_dead, &selection::declines, &selection::is_far_behind})
      for (auto& id : voters_) {
        if ((id == table_.self && !declines(id)) || !(this->*goes)(id)) continue;
        const auto in = best_standby(id);
        if (!in) continue;
        std::swap(id, *std::ranges::find(standbys_, in));
        if (keeps_majority(voters_)) return true;
      }
    // Three voters that keep running are no majority of seven, but they are one of five.
    if (std::cmp_greater_equal(count(voters_, &selection::stays_up), fewest_voters) && !keeps_majority(voters_) &&
        demote(surplus_to_odd()))
      return true;
    voters_ = voters;
    standbys_ = standbys;
    return false;
  }

  bool grow(std::size_t wanted) {
    const auto before = voters_.size();
    for (node_id in; voters_.size() < wanted && (in = best_standby());) {
      std::erase(standbys_, in);
      voters_.push_back(in);
    }
    if (voters_.size() > before && voters_.size() % 2 == 0) {
      standbys_.push_back(voters_.back());
      voters_.pop_back();
    }
    return voters_.size() > before;
  }

  /// A single lost voter goes with a living one, which keeps the number odd. As a voter, it would never be reaped.
  bool demote_lost(std::size_t wanted) {
    const auto number = surplus_to_odd();
    std::vector<node_id> out;
    for (const auto id : voters_)
      if (is_lost(id) && out.size() < number) out.push_back(id);
    if (out.empty() || voters_.size() < fewest_voters + number) return false;
    if (out.size() == number) return change(out);
    return count(voters_, &selection::is_up) + 1 == std::ssize(voters_) && wanted < voters_.size() && demote(number);
  }

  bool make_odd(std::size_t wanted) {
    const bool are_all_up = count(voters_, &selection::is_up) == std::ssize(voters_);
    return voters_.size() % 2 == 0 && wanted < voters_.size() && are_all_up && demote(1);
  }

  node_ids donors_for(node_id recipient, bool may_spread) const {
    const auto now = misplaced_with();
    node_ids donors;
    for (const auto id : voters_) {
      const auto after = misplaced_with(recipient, id);
      const bool is_due =
          may_spread || after.missing_in_lead_zone < now.missing_in_lead_zone || after.passive < now.passive;
      if (id != table_.self && after < now && is_due) donors.push_back(id);
    }
    return donors;
  }

  void rebalance() {
    std::map<vote_rank, std::pair<node_ids, node_id>> moves;
    for (const auto id : standbys_) {
      if (!is_ready(id) || !is_stable(id) || !of(id).has_session) continue;
      auto out = donors_for(id, plans_.may_spread);
      if (out.empty()) continue;
      for (const auto stays : order_.elect(voters_with(id, out), out, out.size() - 1)) std::erase(out, stays);
      moves[order_.rank(id, voters_with({}, out))] = {out, id};
    }
    if (!moves.empty()) change(moves.begin()->second.first, moves.begin()->second.second);
  }

  // ---- standbys ----

  /// Returns the candidates that would get a vote at once if they were standbys.
  std::set<node_id> awaited_among(const std::vector<node_id>& candidates) const {
    std::set<node_id> awaited;
    std::map<std::string_view, bool> helps;  // The answer is the same for all active members of a zone.
    for (const auto id : candidates) {
      const auto& m = of(id);
      if (!is_up(id) || !m.is_active) continue;
      if (!helps.contains(m.zone)) helps[m.zone] = !donors_for(id, false).empty();
      if (helps[m.zone]) awaited.insert(id);
    }
    return awaited;
  }

  /// Keeps the configured number of standbys, or more while more votes are missing.
  void choose_standbys(std::size_t wanted) {
    const auto is_standby = [&](node_id id) { return std::ranges::count(standbys_, id) != 0; };
    const bool hurries = is_urgent() && (!best_standby() || !keeps_majority(voters_));
    std::vector<node_id> candidates, chosen;
    // A member that has just given up its vote receives the log until it has stopped.
    std::ranges::copy_if(standbys_, std::back_inserter(chosen), [&](node_id id) { return stops_now(id); });
    for (const auto id : electable_) {
      const bool may_join = stays_up(id) && of(id).has_session && (hurries || is_successor(id) || is_stable(id));
      if (is_standby(id) ? !stops_now(id) : may_join && std::ranges::count(voters_, id) == 0) candidates.push_back(id);
    }
    const auto lasting_votes = static_cast<std::size_t>(std::ranges::count_if(
        voters_, [&](node_id id) { return !is_dead(id) && !declines(id) && (id == table_.self || !stops_now(id)); }));
    auto awaited = awaited_among(candidates);
    const auto missing_votes = std::max<std::size_t>(wanted - std::min(wanted, lasting_votes), awaited.empty() ? 0 : 1);
    const auto number = chosen.size() + std::max(rules_.standbys, missing_votes);
    auto votes_in_zone = voters_by_zone(), replicas_in_zone = votes_in_zone;
    const auto rank = [&](node_id id) {
      const auto& m = of(id);
      const auto votes = votes_in_zone[m.zone];
      const bool is_zone_crowded =
          has_three_zones_ && !m.zone.empty() && votes >= 2 && 2 * votes >= std::ssize(voters_);
      return standby_rank{is_dead(id),
                          hurries && !is_up(id),
                          !is_successor(id),
                          !awaited.contains(id),
                          is_zone_crowded,
                          !is_standby(id),
                          order_.rank_member(id, replicas_in_zone[m.zone])};
    };
    while (chosen.size() < number && !candidates.empty()) {
      const auto best = *std::ranges::min_element(candidates, {}, rank);
      ++replicas_in_zone[of(best).zone];
      if (awaited.contains(best)) awaited.clear();  // Votes move one at a time.
      chosen.push_back(best);
      std::erase(candidates, best);
    }
    standbys_ = std::move(chosen);
  }

  const health_table& table_;
  const vote_plans& plans_;
  const voter_rules& rules_;
  const vote_order order_;
  std::vector<node_id> voters_, standbys_;
  std::vector<node_id> electable_;  // The registered members, except non-voters. The fields below describe them.
  std::size_t in_lead_zone_ = 0;
  bool are_all_zoned_ = false, has_three_zones_ = false;
};

}  // namespace

std::size_t wanted_voters(std::size_t members, const voter_rules& rules) {
  return members < 3 ? 1 : std::min(rules.max_voters, members - (members + 1) % 2);
}

std::vector<node_id> active_partners(const health_table& table) {
  // A machine is passive if its node is, or if it has instances and all of them are.
  const auto is_active = [](const member_row& m) {
    return m.is_active && (m.active_instances > 0 || m.passive_instances == 0);
  };
  std::vector<node_id> partners;
  if (const auto& own = table[table.self]; !own.has_session || own.is_stopping || is_active(own)) return partners;
  for (const auto& [id, m] : table.members)
    if (m.is_registered && m.wants_sole_vote && is_active(m)) partners.push_back(id);
  return partners;
}

std::optional<raft::configuration> choose_voters(const health_table& table, const vote_plans& plans,
                                                 const voter_rules& rules) {
  return selection(table, plans, rules).choose();
}

}  // namespace coterie::engine
