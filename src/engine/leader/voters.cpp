#include "engine/leader/voters.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <tuple>

namespace coterie::engine {

namespace {

constexpr duration distance_step = 4ms;

class selection {
 public:
  selection(const raft::configuration& now, node_id self, const std::vector<voter_candidate>& members,
            const voter_rules& rules)
      : before_(now),
        self_(self),
        rules_(rules),
        voters_(now.voters),
        learners_(now.learners),
        all_zoned_(std::ranges::none_of(members, [](const auto& m) { return m.zone.empty(); })) {
    for (const auto& m : members) members_.emplace(m.id, &m);
  }

  std::optional<raft::configuration> choose(bool may_spread) {
    follow_registry();
    const auto most = wanted_voters(members_.size(), rules_);
    const auto wanted = std::clamp(wanted_voters(living_members(), rules_), std::min<std::size_t>(3, most), most);
    if (voters_.size() > most)
      take_out(voters_.size() - most);
    else if (!replace_one() && !grow(wanted) && !drop_dead(wanted) && !make_odd(wanted) && may_spread &&
             !seat_lead_zone())
      spread_zones();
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

  std::size_t living_members() const {
    return static_cast<std::size_t>(std::ranges::count_if(members_, [](const auto& m) { return m.second->living; }));
  }

  bool silent(node_id id) const { return !of(id).living && of(id).silent_for >= rules_.dead_grace; }
  bool stops_now(node_id id) const { return of(id).stopping && of(id).living; }
  bool dead(node_id id) const { return silent(id) || (of(id).stopping && !of(id).living); }
  bool behind(node_id id) const { return !of(id).caught_up && of(id).living && of(id).behind_for >= rules_.dead_grace; }

  /// A voter that stops waits for its vote to be taken: then who is ready is taken as it is.
  bool in_a_hurry() const {
    return std::ranges::any_of(voters_, [this](node_id id) { return id != self_ && stops_now(id); });
  }
  bool fit(node_id id, bool hurry) const {
    const auto& m = of(id);
    return m.living && !m.stopping && m.reached && m.caught_up && (hurry || m.alive_for >= rules_.stable_after);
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

  bool any_of_lead_zone(const std::vector<node_id>& list, node_id except = {}) const {
    return std::ranges::any_of(list, [&](node_id id) { return id != except && of(id).lead_zone; });
  }

  /// The best of the learners, given who votes besides; zero = none is fit.
  node_id best_learner(node_id instead_of = {}) const {
    auto crowd = crowds(instead_of);
    const bool seated = any_of_lead_zone(voters_, instead_of);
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

  /// More than there should be: the dead first, then who stops or is behind, the leader never.
  bool take_out(std::size_t count) {
    const auto crowd = crowds();
    auto order = voters_;
    std::ranges::sort(order, {}, [&](node_id id) {
      return std::tuple(of(id).living, id == self_, !of(id).stopping && of(id).caught_up,
                        -static_cast<std::ptrdiff_t>(crowd.at(of(id).zone)), of(id).alive_for, id);
    });
    order.resize(count);
    return change(order);
  }

  /// V3 and V4: who stops now waits for it.
  bool replace_one() {
    for (const auto leaves : {&selection::stops_now, &selection::dead, &selection::behind})
      for (const auto id : voters_) {
        if (id == self_ || !(this->*leaves)(id)) continue;
        if (const auto in = best_learner(id); in && change({id}, in)) return true;
      }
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
    if (out.empty() || voters_.size() < 3 + count) return false;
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
    std::set<std::string_view> zones;
    for (const auto& [id, m] : members_)
      if (!m->zone.empty()) zones.insert(m->zone);
    std::set<std::string> r;
    if (zones.size() < 3) return r;
    for (const auto& [zone, count] : crowds())
      if (!zone.empty() && count >= 2 && 2 * count >= voters_.size()) r.insert(zone);
    return r;
  }

  /// The zone that is to lead gets a vote, from the zone that has the most.
  bool seat_lead_zone() {
    const auto in = best_learner();
    if (!in || !of(in).lead_zone || !of(in).active || any_of_lead_zone(voters_)) return false;
    auto crowd = crowds();
    const auto out = *std::ranges::min_element(voters_, {}, [&](node_id id) {
      return std::tuple(id == self_, of(id).living, -static_cast<std::ptrdiff_t>(crowd[of(id).zone]), -farness(id), id);
    });
    return out != self_ && change({out}, in);
  }

  void spread_zones() {
    for (const auto& zone : crowded_zones())
      for (const auto id : voters_) {
        if (id == self_ || of(id).zone != zone) continue;
        const auto in = best_learner(id);
        if (in && of(in).zone != zone && change({id}, in)) return;
      }
  }

  void choose_standbys(std::size_t wanted) {
    const auto voting = static_cast<std::size_t>(std::ranges::count_if(voters_, [&](auto id) { return !dead(id); }));
    const auto is_now = [&](node_id id) { return std::ranges::find(learners_, id) != learners_.end(); };
    const bool hurry = in_a_hurry() && !best_learner();
    auto count = std::max(rules_.standbys, wanted - std::min(wanted, voting));
    std::vector<node_id> candidates, chosen;
    for (const auto& [id, m] : members_) {
      if (std::ranges::find(voters_, id) != voters_.end()) continue;
      const bool fresh = m->living && !m->stopping && m->follows && (hurry || m->alive_for >= rules_.stable_after);
      // Who has just given its vote away is fed until it has ended.
      if (is_now(id) && stops_now(id))
        chosen.push_back(id);
      else if (fresh || is_now(id))
        candidates.push_back(id);
    }
    count += chosen.size();
    const auto crowded = crowded_zones();
    auto crowd = crowds();
    const auto is_awaited = [&](node_id id) {
      const auto& m = of(id);
      return m.lead_zone && m.active && m.living && !any_of_lead_zone(voters_) && !any_of_lead_zone(chosen);
    };
    const auto rank = [&](node_id id) {
      const auto& m = of(id);
      return std::tuple(dead(id), !is_awaited(id), crowded.contains(m.zone), !is_now(id), !m.active, crowd[m.zone],
                        farness(id), -m.alive_for.count(), id);
    };
    if (std::ranges::any_of(candidates, is_awaited)) count = std::max(count, chosen.size() + 1);
    while (chosen.size() < count && !candidates.empty()) {
      const auto best = *std::ranges::min_element(candidates, {}, rank);
      ++crowd[of(best).zone];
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
