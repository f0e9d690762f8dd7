#include "kernel/leader/voters.hpp"

#include <algorithm>
#include <compare>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "kernel/leader/leaders.hpp"
#include "kernel/leader/vote_order.hpp"

namespace coterie::engine {

namespace {

/// A member's claim to be a standby. It is compared like the ranks of vote_order.hpp.
struct standby_rank {
  bool is_dead;
  bool is_down_in_a_hurry;  ///< A stopping voter waits for a standby that is up.
  bool is_no_successor;
  bool is_not_awaited;   ///< An awaited member would get a vote at once.
  bool is_zone_crowded;  ///< Its zone, of three or more, has at least two votes, and half of them.
  bool is_observer;      ///< The last field never displaces a standby.
  member_rank member;    ///< The others in its zone are the voters and the standbys that are already chosen.
  friend auto operator<=>(const standby_rank&, const standby_rank&) = default;
};

bool is_among(const node_ids& ids, node_id id) { return std::ranges::find(ids, id) != ids.end(); }

node_ids those_of(node_ids ids, const std::function<bool(node_id)>& meets) {
  std::erase_if(ids, std::not_fn(meets));
  return ids;
}

node_ids without(node_ids ids, const node_ids& omitted) {
  std::erase_if(ids, [&](node_id id) { return is_among(omitted, id); });
  return ids;
}

node_ids joined(node_ids ids, const node_ids& more) {
  ids.insert(ids.end(), more.begin(), more.end());
  return ids;
}

class selection {
 public:
  selection(const health_table& table, const vote_plans& plans, const voter_rules& rules)
      : table_(table),
        plans_(plans),
        rules_(rules),
        order_(table, plans, rules),
        voters_(table.conf.voters),
        standbys_(table.conf.learners) {}

  std::optional<raft::configuration> choose() {
    for (auto* role : {&voters_, &standbys_}) std::erase_if(*role, [&](node_id id) { return !of(id).is_registered; });
    const auto max = max_voters();
    const auto living = static_cast<std::size_t>(count(order_.electable(), &selection::is_up));
    const auto wanted = std::clamp(wanted_voters(living, rules_), std::min(fewest_voters, max), max);
    if (voters_.size() > max)
      change_to(order_.elect({}, voters_, max));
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
  // ---- single members ----

  const member_row& of(node_id id) const { return table_[id]; }
  std::ptrdiff_t count(const node_ids& ids, bool (selection::*meets)(node_id) const) const {
    return std::ranges::count_if(ids, std::bind_front(meets, this));
  }

  bool is_up(node_id id) const { return order_.is_up(id); }
  bool declines(node_id id) const { return order_.declines(id); }
  bool stays_up(node_id id) const { return is_up(id) && !stops_or_has_stopped(of(id)); }
  bool stops_now(node_id id) const { return is_up(id) && stops_or_has_stopped(of(id)); }
  /// It has been down for the grace period of 30 s. A *dead* member is lost, or has completed a graceful stop.
  bool is_lost(node_id id) const {
    return order_.is_useless(id) || (!is_up(id) && of(id).silent_for >= rules_.dead_grace);
  }
  bool is_dead(node_id id) const { return is_lost(id) || (!is_up(id) && stops_or_has_stopped(of(id))); }
  bool is_far_behind(node_id id) const {
    return is_up(id) && !is_caught_up(of(id)) && of(id).behind_for >= rules_.dead_grace;
  }
  bool is_successor(node_id id) const { return is_among(plans_.successors, id); }
  bool is_ready(node_id id) const {
    if (lacks_links_for_vote(table_, id)) return false;
    return plans_.offers_vote || is_successor(id) ? may_take_sole_vote(of(id), plans_.readiness) : may_vote(of(id));
  }

  // ---- sets of members ----

  std::size_t max_voters() const {
    const auto& electable = order_.electable();
    if (electable.empty()) return std::max<std::size_t>(voters_.size(), 1);
    const auto max = wanted_voters(electable.size(), rules_), in_lead_zone = order_.members_in_lead_zone();
    // A small preferred zone can hold the majority only if there are fewer voters.
    const bool is_limited =
        !order_.has_three_zones() && in_lead_zone >= 2 &&
        std::ranges::any_of(electable, [&](node_id id) { return order_.is_in_lead_zone(id) && is_up(id); });
    return is_limited ? std::min(max, 2 * in_lead_zone - 1) : max;
  }

  /// A stopping voter waits for its vote to be taken, so its replacement need not be stable.
  bool is_urgent() const {
    return std::ranges::any_of(voters_,
                               [&](node_id id) { return id == table_.self ? plans_.offers_vote : stops_now(id); });
  }

  node_ids ready_standbys() const {
    return those_of(standbys_, [&](node_id id) { return is_ready(id) && (order_.is_stable(id) || is_urgent()); });
  }

  /// A stopping voter can still agree to a change, but does not count afterwards.
  bool can_agree() const { return count(table_.conf.voters, &selection::is_up) > std::ssize(table_.conf.voters) / 2; }
  bool keeps_majority(const node_ids& voters) const {
    return count(voters, &selection::stays_up) > std::ssize(voters) / 2;
  }

  /// Returns the next lower odd number.
  static std::size_t fewer_than(const node_ids& voters) { return voters.size() - 1 - voters.size() % 2; }

  /// Returns the followers whose vote would be better placed on that member. Unless `may_spread` is set, the move must
  /// do more than balance the zones.
  node_ids donors_for(node_id recipient) const {
    const auto now = order_.misplaced(voters_);
    if (now == misplaced_votes{} || !of(recipient).has_session) return {};
    return those_of(voters_, [&](node_id id) {
      const auto after = order_.misplaced(joined(without(voters_, {id}), {recipient}));
      const bool is_due =
          plans_.may_spread || after.missing_in_lead_zone < now.missing_in_lead_zone || after.passive < now.passive;
      return id != table_.self && after < now && is_due;
    });
  }

  /// Returns the one of the donors that has the worst rank among those members.
  node_id worst_of(const node_ids& donors, const node_ids& members) const {
    return without(donors, order_.elect(without(members, donors), donors, donors.size() - 1)).front();
  }

  // ---- the rules. Each returns true if it has changed the voters. ----

  void set_voters(node_ids voters) {
    standbys_ = without(joined(standbys_, voters_), voters);
    voters_ = std::move(voters);
  }

  bool change_to(node_ids voters) {
    if (!can_agree() || !keeps_majority(voters)) return false;
    set_voters(std::move(voters));
    return true;
  }

  bool pass_to_successor() {
    const auto ready = those_of(standbys_, [&](node_id id) { return is_successor(id) && is_ready(id); });
    return !ready.empty() && change_to(order_.elect({}, ready, 1));
  }

  /// Replaces one voter, or as many as it takes to give the majority to members that keep running.
  bool replace() {
    const auto ready = ready_standbys();
    auto kept = voters_, next = voters_;
    for (const auto goes :
         {&selection::stops_now, &selection::is_dead, &selection::declines, &selection::is_far_behind}) {
      const auto may_go = [&](node_id id) { return (id != table_.self || declines(id)) && (this->*goes)(id); };
      while (std::ranges::any_of(kept, may_go) && voters_.size() - kept.size() < ready.size()) {
        std::erase(kept, worst_of(those_of(kept, may_go), joined(kept, ready)));
        next = order_.elect(kept, ready, voters_.size() - kept.size());
        if (change_to(next)) return true;
      }
    }
    // Three voters that keep running are no majority of seven, but they are one of five.
    return std::cmp_greater_equal(count(next, &selection::stays_up), fewest_voters) && !keeps_majority(next) &&
           change_to(order_.elect({}, next, fewer_than(next)));
  }

  bool grow(std::size_t wanted) {
    const auto ready = ready_standbys();
    auto number = std::min(wanted, voters_.size() + ready.size());
    if (number > 0 && number % 2 == 0) --number;
    if (number <= voters_.size()) return false;
    set_voters(order_.elect(voters_, ready, number - voters_.size()));
    return true;
  }

  /// A single lost voter goes with a living one, which keeps the number odd. As a voter, it would never be reaped.
  bool demote_lost(std::size_t wanted) {
    if (voters_.size() <= fewest_voters) return false;
    const auto lost = those_of(voters_, [&](node_id id) { return is_lost(id); }), rest = without(voters_, lost);
    const auto number = fewer_than(voters_);
    if (rest.size() <= number) return change_to(order_.elect(rest, lost, number - rest.size()));
    return !lost.empty() && count(rest, &selection::is_up) == std::ssize(rest) && wanted < voters_.size() &&
           change_to(order_.elect({}, rest, number));
  }

  bool make_odd(std::size_t wanted) {
    const bool are_all_up = count(voters_, &selection::is_up) == std::ssize(voters_);
    return voters_.size() % 2 == 0 && wanted < voters_.size() && are_all_up &&
           change_to(order_.elect({}, voters_, fewer_than(voters_)));
  }

  /// Each standby would take the vote of its worst donor. The standby that then has the best rank gets it.
  void rebalance() {
    std::map<vote_rank, node_ids> outcomes;
    for (const auto id : standbys_) {
      const auto donors = donors_for(id);
      if (donors.empty() || !is_ready(id) || !order_.is_stable(id)) continue;
      const auto others = without(voters_, {worst_of(donors, joined(voters_, {id}))});
      outcomes[order_.rank(id, others)] = joined(others, {id});
    }
    if (!outcomes.empty()) change_to(outcomes.begin()->second);
  }

  // ---- standbys ----

  /// Returns the candidates that would get a vote at once if they were standbys.
  std::set<node_id> awaited_among(const node_ids& candidates) const {
    std::set<node_id> awaited;
    std::map<std::pair<std::string_view, bool>, bool> helps;  // The answer depends only on the zone and the activity.
    for (const auto id : candidates) {
      const auto& m = of(id);
      if (!is_up(id) || !m.has_session) continue;
      const auto [answer, is_new] = helps.try_emplace({m.zone, m.is_active});
      if (is_new) answer->second = !donors_for(id).empty();
      if (answer->second) awaited.insert(id);
    }
    return awaited;
  }

  /// Keeps the configured number of standbys, or more while more votes are missing. Standbys with faulty links or far
  /// behind do not count, which can double that number.
  void choose_standbys(std::size_t wanted) {
    const bool hurries = is_urgent() && (ready_standbys().empty() || !keeps_majority(voters_));
    // A member that has just given up its vote receives the log until it has stopped.
    auto chosen = those_of(standbys_, [&](node_id id) { return stops_now(id); });
    auto candidates = those_of(order_.electable(), [&](node_id id) {
      if (is_among(standbys_, id)) return !stops_now(id);
      return !is_among(voters_, id) && stays_up(id) && of(id).has_session &&
             (hurries || is_successor(id) || order_.is_stable(id));
    });
    const auto lasting_votes = static_cast<std::size_t>(std::ranges::count_if(
        voters_, [&](node_id id) { return !is_dead(id) && !declines(id) && (id == table_.self || !stops_now(id)); }));
    auto awaited = awaited_among(candidates);
    const auto missing_votes = std::max<std::size_t>(wanted - std::min(wanted, lasting_votes), awaited.empty() ? 0 : 1);
    const auto usual = std::max(rules_.standbys, missing_votes);
    // Such a standby stays, because as an observer it would look fit and be chosen again.
    const auto unfit = static_cast<std::size_t>(std::ranges::count_if(standbys_, [&](node_id id) {
      return stays_up(id) && (lacks_links_for_vote(table_, id) || is_far_behind(id));
    }));
    const auto number = chosen.size() + usual + std::min(unfit, usual);
    std::map<std::string_view, std::ptrdiff_t> votes_in_zone;
    for (const auto id : voters_) ++votes_in_zone[of(id).zone];
    auto replicas_in_zone = votes_in_zone;
    const auto rank = [&](node_id id) {
      const auto& zone = of(id).zone;
      const auto votes = votes_in_zone[zone];
      return standby_rank{.is_dead = is_dead(id),
                          .is_down_in_a_hurry = hurries && !is_up(id),
                          .is_no_successor = !is_successor(id),
                          .is_not_awaited = !awaited.contains(id),
                          .is_zone_crowded = order_.has_three_zones() && !zone.empty() && votes >= 2 &&
                                             2 * votes >= std::ssize(voters_),
                          .is_observer = !is_among(standbys_, id),
                          .member = order_.rank_member(id, replicas_in_zone[zone])};
    };
    while (chosen.size() < number && !candidates.empty()) {
      const auto best = *std::ranges::min_element(candidates, {}, rank);
      if (awaited.contains(best)) awaited.clear();  // Votes move one at a time.
      chosen.push_back(best);
      ++replicas_in_zone[of(best).zone];
      std::erase(candidates, best);
    }
    standbys_ = std::move(chosen);
  }

  const health_table& table_;
  const vote_plans& plans_;
  const voter_rules& rules_;
  const vote_order order_;
  node_ids voters_, standbys_;
};

}  // namespace

std::size_t wanted_voters(std::size_t members, const voter_rules& rules) {
  return members < 3 ? 1 : std::min(rules.max_voters, members - (members + 1) % 2);
}

bool lacks_links_for_vote(const health_table& table, node_id standby) {
  return !can_carry_log(table, standby) && can_carry_log(table, table.self);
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
