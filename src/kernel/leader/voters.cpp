#include "kernel/leader/voters.hpp"

#include <algorithm>
#include <compare>
#include <functional>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

namespace coterie::engine {

namespace {

constexpr duration distance_step = 4ms;

/// How many votes are misplaced, with the most important kind first. A healthy voter loses its vote only if that lowers
/// this value, so votes cannot move in a cycle.
struct misplaced_votes {
  std::size_t missing_in_lead_zone = 0, in_crowded_zones = 0, passive = 0;
  // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
  friend auto operator<=>(const misplaced_votes&, const misplaced_votes&) = default;
};

class selection {
 public:
  selection(const raft::configuration& now, node_id self, const std::vector<voter_candidate>& members,
            const voter_rules& rules)
      : before_(now),
        self_(self),
        rules_(rules),
        voters_(now.voters),
        learners_(now.learners),
        all_zoned_(std::ranges::none_of(members, [](const auto& m) { return !m.non_voter && m.zone.empty(); })) {
    std::set<std::string_view> zones;
    for (const auto& m : members) {
      members_.emplace(m.id, &m);
      if (m.non_voter) continue;
      if (!m.zone.empty()) zones.insert(m.zone);
      if (m.lead_zone) ++in_lead_zone_;
    }
    spreads_ = zones.size() >= 3;
  }

  std::optional<raft::configuration> choose(bool may_spread) {
    follow_registry();
    const auto most = most_voters();
    const auto living = count_eligible([](const auto& m) { return m.living; });
    const auto wanted = std::clamp(wanted_voters(living, rules_), std::min(fewest_voters, most), most);
    if (voters_.size() > most)
      take_out(voters_.size() - most);
    else if (!pass_to_successor() && !replace() && !grow(wanted) && !drop_dead(wanted) && !make_odd(wanted))
      rebalance(may_spread);
    choose_standbys(wanted);
    // Everybody with a vote is gone from the registry: they keep it until a standby is there to take it.
    if (voters_.empty()) voters_ = before_.voters;
    std::sort(voters_.begin(), voters_.end());
    std::sort(learners_.begin(), learners_.end());
    if (voters_ == before_.voters && learners_ == before_.learners) return std::nullopt;
    return raft::configuration{voters_, {}, learners_};
  }

 private:
  const voter_candidate& of(node_id id) const { return *members_.at(id); }

  void follow_registry() {
    const auto gone = [&](node_id id) { return !members_.contains(id); };
    std::erase_if(voters_, gone);
    std::erase_if(learners_, gone);
  }

  /// Counts the members that may vote and meet the condition.
  std::size_t count_eligible(const std::function<bool(const voter_candidate&)>& meets) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(members_, [&](const auto& m) { return !m.second->non_voter && meets(*m.second); }));
  }

  std::size_t most_voters() const {
    const auto eligible = count_eligible([](const auto&) { return true; });
    if (eligible == 0) return std::max<std::size_t>(voters_.size(), 1);
    const auto most = wanted_voters(eligible, rules_);
    // A small preferred zone can hold the majority only if there are fewer voters.
    const bool limits =
        !spreads_ && in_lead_zone_ >= 2 && count_eligible([](const auto& m) { return m.lead_zone && m.living; }) > 0;
    return limits ? std::min(most, 2 * in_lead_zone_ - 1) : most;
  }

  bool declines(node_id id) const { return of(id).non_voter || of(id).offers_vote; }
  /// A member that is between two sessions does not count as passive.
  bool passive(node_id id) const { return of(id).follows && !of(id).active; }
  bool silent(node_id id) const { return !of(id).living && of(id).silent_for >= rules_.dead_grace; }
  bool stops_now(node_id id) const { return of(id).stopping && of(id).living; }
  bool dead(node_id id) const { return silent(id) || (of(id).stopping && !of(id).living); }
  bool behind(node_id id) const { return !of(id).caught_up && of(id).living && of(id).behind_for >= rules_.dead_grace; }

  bool waits_for_successor(node_id id) const { return id == self_ ? of(id).offers_vote : stops_now(id); }

  /// A voter that stops waits for its vote to be taken: then who is ready is taken as it is.
  bool in_a_hurry() const {
    return std::ranges::any_of(voters_, [this](node_id id) { return waits_for_successor(id); });
  }
  bool fit(node_id id, bool hurry) const {
    const auto& m = of(id);
    return m.living && !m.stopping && !m.non_voter && m.reached && m.caught_up &&
           (hurry || m.alive_for >= rules_.stable_after);
  }

  /// How many voters there are in each zone, but for `except`.
  std::map<std::string, std::size_t> crowds(node_id except = {}) const {
    std::map<std::string, std::size_t> r;
    for (const auto v : voters_)
      if (v != except) ++r[of(v).zone];
    return r;
  }

  /// Without zones the nearest might share a building. Less than a step is load rather than distance.
  duration::rep farness(node_id id) const { return all_zoned_ ? of(id).distance / distance_step : 0; }

  /// Returns how many votes the preferred zone lacks. It needs one, or the majority if there are fewer than three
  /// zones.
  std::size_t missing_in_lead_zone(const std::vector<node_id>& voters, node_id except = {}) const {
    auto missing = std::min(in_lead_zone_, spreads_ ? 1 : voters.size() / 2 + 1);
    for (const auto id : voters)
      if (missing > 0 && id != except && of(id).lead_zone && !passive(id)) --missing;
    return missing;
  }

  /// The best of the learners, given who votes besides; zero = none is fit.
  node_id best_learner(node_id instead_of = {}) const {
    auto crowd = crowds(instead_of);
    const bool seated = missing_in_lead_zone(voters_, instead_of) == 0;
    const auto rank = [&](node_id id) {
      const auto& m = of(id);
      return std::tuple(!m.active, seated || !m.lead_zone, crowd[m.zone], farness(id), -m.alive_for.count(), id);
    };
    for (const bool hurry : {false, true}) {
      node_id best;
      for (const auto id : learners_)
        if (fit(id, hurry) && (!best || rank(id) < rank(best))) best = id;
      if (best || !in_a_hurry()) return best;
    }
    return {};
  }

  /// `next`: who stops is still there to agree, but not afterwards.
  bool majority_lives(const std::vector<node_id>& voters, bool next) const {
    const auto living = std::ranges::count_if(voters, [&](node_id id) {
      const auto m = members_.find(id);
      return m != members_.end() && m->second->living && !(next && m->second->stopping);
    });
    return static_cast<std::size_t>(living) > voters.size() / 2;
  }

  bool change(const std::vector<node_id>& out, node_id in = {}) {
    auto voters = voters_;
    for (const auto id : out) std::erase(voters, id);
    if (in) voters.push_back(in);
    if (!majority_lives(before_.voters, false) || !majority_lives(voters, true)) return false;
    voters_ = std::move(voters);
    learners_.insert(learners_.end(), out.begin(), out.end());
    if (in) std::erase(learners_, in);
    return true;
  }

  /// Removes surplus voters: non-voters first, then dead ones, then those that stop or lag. The leader comes last.
  bool take_out(std::size_t count) {
    const auto crowd = crowds();
    auto order = voters_;
    std::ranges::sort(order, {}, [&](node_id id) {
      return std::tuple(!declines(id), of(id).living, id == self_, !of(id).stopping && of(id).caught_up,
                        !spreads_ && !passive(id), !spreads_ && of(id).lead_zone,
                        -static_cast<std::ptrdiff_t>(crowd.at(of(id).zone)), of(id).alive_for, id);
    });
    order.resize(count);
    return change(order);
  }

  bool pass_to_successor() {
    const auto in =
        std::ranges::find_if(learners_, [this](node_id id) { return of(id).is_successor && fit(id, true); });
    return in != learners_.end() && change({self_}, *in);
  }

  /// V3, V4 and V9: replaces one voter, or as many as it takes to give the majority to members that keep running.
  bool replace() {
    if (!majority_lives(before_.voters, false)) return false;
    const auto voters = voters_, learners = learners_;
    for (const auto leaves : {&selection::stops_now, &selection::dead, &selection::declines, &selection::behind})
      for (auto& id : voters_) {
        if ((id == self_ && !declines(id)) || !(this->*leaves)(id)) continue;
        const auto in = best_learner(id);
        if (!in) continue;
        std::swap(id, *std::ranges::find(learners_, in));
        if (majority_lives(voters_, true)) return true;
      }
    // Three voters that keep running are no majority of seven, but they are one of five.
    const auto staying =
        std::ranges::count_if(voters_, [this](node_id id) { return of(id).living && !of(id).stopping; });
    if (std::cmp_greater_equal(staying, fewest_voters) && !majority_lives(voters_, true) &&
        take_out(2 - (voters_.size() + 1) % 2))
      return true;
    voters_ = voters;
    learners_ = learners;
    return false;
  }

  /// By two, or by one where somebody left.
  bool grow(std::size_t wanted) {
    const auto before = voters_.size();
    while (voters_.size() < wanted) {
      const auto one = best_learner();
      if (!one) break;
      std::erase(learners_, one);
      voters_.push_back(one);
    }
    if (voters_.size() > before && voters_.size() % 2 == 0) {
      learners_.push_back(voters_.back());
      voters_.pop_back();
    }
    return voters_.size() > before;
  }

  /// Nobody can take their votes: two go, or one where the number is even. Three stay. The only one that is dead
  /// takes a living one along, who is a standby then: else it would keep its vote, and so its place, for ever.
  bool drop_dead(std::size_t wanted) {
    const std::size_t count = 2 - (voters_.size() + 1) % 2;
    std::vector<node_id> out;
    for (const auto id : voters_)
      if (id != self_ && silent(id) && out.size() < count) out.push_back(id);
    if (out.empty() || voters_.size() < fewest_voters + count) return false;
    if (out.size() == count) return change(out);
    const auto living = std::ranges::count_if(voters_, [this](node_id id) { return of(id).living; });
    return static_cast<std::size_t>(living) + 1 == voters_.size() && wanted < voters_.size() && take_out(count);
  }

  /// One left, and no living member is there to make up for it: another becomes a standby.
  bool make_odd(std::size_t wanted) {
    const bool all_live = std::ranges::all_of(voters_, [this](node_id id) { return of(id).living; });
    return voters_.size() % 2 == 0 && wanted < voters_.size() && all_live && take_out(1);
  }

  /// Zones with half of the voters, when there are three zones or more to choose from.
  std::set<std::string> crowded_zones() const {
    std::set<std::string> r;
    if (!spreads_) return r;
    for (const auto& [zone, count] : crowds())
      if (!zone.empty() && count >= 2 && 2 * count >= voters_.size()) r.insert(zone);
    return r;
  }

  misplaced_votes misplaced(const std::vector<node_id>& voters) const {
    const auto minority = std::max<std::size_t>((voters.size() - 1) / 2, 1);
    misplaced_votes r{missing_in_lead_zone(voters), 0, 0};
    std::map<std::string_view, std::size_t> crowd;
    std::size_t passives = 0;
    for (const auto id : voters) {
      if (spreads_ && !of(id).zone.empty() && ++crowd[of(id).zone] > minority) ++r.in_crowded_zones;
      if (passive(id) && ++passives > minority) ++r.passive;
    }
    return r;
  }

  struct vote_move {
    misplaced_votes after;
    node_id from, to;
  };

  /// Returns the move of a vote to that member that improves the placement most, or nullopt if none improves it.
  std::optional<vote_move> best_move(node_id to, bool may_spread) const {
    const auto now = misplaced(voters_);
    if (now == misplaced_votes{}) return std::nullopt;
    auto crowd = crowds();
    const auto rank = [&](const vote_move& m) {
      return std::tuple(m.after, of(m.from).living, -static_cast<std::ptrdiff_t>(crowd[of(m.from).zone]),
                        -farness(m.from), m.from);
    };
    std::optional<vote_move> best;
    for (const auto from : voters_) {
      auto voters = voters_;
      std::ranges::replace(voters, from, to);
      const vote_move m{misplaced(voters), from, to};
      const bool urgent = m.after.missing_in_lead_zone < now.missing_in_lead_zone || m.after.passive < now.passive;
      if (from != self_ && m.after < now && (urgent || may_spread) && (!best || rank(m) < rank(*best))) best = m;
    }
    return best;
  }

  /// V10 to V12.
  void rebalance(bool may_spread) {
    auto crowd = crowds();
    const auto rank = [&](const vote_move& m) {
      return std::tuple(m.after, passive(m.to), crowd[of(m.to).zone], farness(m.to), -of(m.to).alive_for.count(), m.to);
    };
    std::optional<vote_move> best;
    for (const auto id : learners_) {
      if (!fit(id, false) || !of(id).follows) continue;
      if (const auto m = best_move(id, may_spread); m && (!best || rank(*m) < rank(*best))) best = m;
    }
    if (best) change({best->from}, best->to);
  }

  /// Returns the candidates that would get a vote at once if they were standbys.
  std::set<node_id> awaited_among(const std::vector<node_id>& candidates) const {
    std::set<node_id> awaited;
    std::map<std::string_view, bool> helps;  // the answer is the same for all active members of a zone
    for (const auto id : candidates) {
      const auto& m = of(id);
      if (!m.living || !m.active) continue;
      if (!helps.contains(m.zone)) helps[m.zone] = best_move(id, false).has_value();
      if (helps[m.zone]) awaited.insert(id);
    }
    return awaited;
  }

  void choose_standbys(std::size_t wanted) {
    const auto keeps_vote = [this](node_id id) {
      return !dead(id) && !declines(id) && (id == self_ || !stops_now(id));
    };
    const auto voting = static_cast<std::size_t>(std::ranges::count_if(voters_, keeps_vote));
    const auto is_now = [&](node_id id) { return std::ranges::find(learners_, id) != learners_.end(); };
    const bool hurry = in_a_hurry() && (!best_learner() || !majority_lives(voters_, true));
    auto count = std::max(rules_.standbys, wanted - std::min(wanted, voting));
    std::vector<node_id> candidates, chosen;
    for (const auto& [id, m] : members_) {
      if (std::ranges::find(voters_, id) != voters_.end()) continue;
      const bool fresh =
          m->living && !m->stopping && m->follows && (hurry || m->is_successor || m->alive_for >= rules_.stable_after);
      // Who has just given its vote away is fed until it has ended.
      if (is_now(id) && stops_now(id))
        chosen.push_back(id);
      else if (!m->non_voter && (fresh || is_now(id)))
        candidates.push_back(id);
    }
    count += chosen.size();
    const auto crowded = crowded_zones();
    auto crowd = crowds();
    auto awaited = awaited_among(candidates);
    const auto rank = [&](node_id id) {
      const auto& m = of(id);
      return std::tuple(dead(id), hurry && !m.living, !m.is_successor, !awaited.contains(id), crowded.contains(m.zone),
                        !is_now(id), !m.active, crowd[m.zone], farness(id), -m.alive_for.count(), id);
    };
    if (!awaited.empty()) count = std::max(count, chosen.size() + 1);
    while (chosen.size() < count && !candidates.empty()) {
      const auto best = *std::ranges::min_element(candidates, {}, rank);
      ++crowd[of(best).zone];
      if (awaited.contains(best)) awaited.clear();  // votes move one at a time
      chosen.push_back(best);
      std::erase(candidates, best);
    }
    learners_ = std::move(chosen);
  }

  const raft::configuration& before_;
  const node_id self_;
  const voter_rules& rules_;
  std::map<node_id, const voter_candidate*> members_;
  std::vector<node_id> voters_, learners_;
  const bool all_zoned_;
  bool spreads_ = false;          // the members that may vote are in three zones or more
  std::size_t in_lead_zone_ = 0;  // members of the preferred zone that may vote
};

}  // namespace

std::size_t wanted_voters(std::size_t members, const voter_rules& rules) {
  return members < 3 ? 1 : std::min(rules.max_voters, members - (members + 1) % 2);
}

std::optional<raft::configuration> choose_voters(const raft::configuration& now, node_id self,
                                                 const std::vector<voter_candidate>& members, bool may_spread,
                                                 const voter_rules& rules) {
  return selection(now, self, members, rules).choose(may_spread);
}

}  // namespace coterie::engine
