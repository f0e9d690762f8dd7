#include "kernel/leader/vote_order.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

namespace coterie::engine {

namespace {
constexpr duration distance_step = 4ms;  // Smaller differences show load rather than distance.
constexpr duration unknown_distance = 1s;
}  // namespace

vote_order::vote_order(const health_table& table, const vote_plans& plans, const voter_rules& rules)
    : table_(table), plans_(plans), rules_(rules) {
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

vote_rank vote_order::rank(node_id id, const node_ids& other_voters) const {
  auto voters = other_voters;
  voters.push_back(id);
  const auto shares_zone = [&](node_id other) { return table_[other].zone == table_[id].zone; };
  return {.declines = declines(id),
          .is_down = !is_up(id),
          .is_follower = id != table_.self,
          .is_stopping = stops_or_has_stopped(table_[id]),
          .is_behind = !is_caught_up(table_[id]),
          .misplaced = misplaced(voters),
          .member = rank_member(id, std::ranges::count_if(other_voters, shares_zone))};
}

member_rank vote_order::rank_member(node_id id, std::ptrdiff_t others_in_zone) const {
  const auto& m = table_[id];
  return {.is_impaired = is_impaired(m),
          .is_new = !is_stable(id),
          .is_inactive = !m.is_active,
          .others_in_zone = others_in_zone,
          .distance = distance(id),
          .alive_since = -m.alive_for,
          .id = id};
}

misplaced_votes vote_order::misplaced(const node_ids& voters) const {
  const auto minority = std::max<std::ptrdiff_t>((std::ssize(voters) - 1) / 2, 1);
  misplaced_votes found{.missing_in_lead_zone = std::min(in_lead_zone_, has_three_zones_ ? 1 : voters.size() / 2 + 1)};
  std::map<std::string_view, std::ptrdiff_t> in_zone;
  std::ptrdiff_t passives = 0;
  for (const auto id : voters) {
    const auto& m = table_[id];
    // A member that is between two sessions does not count as passive, but a stopping one does.
    const bool is_passive = m.has_session && !m.is_active;
    if (found.missing_in_lead_zone > 0 && is_in_lead_zone(id) && !is_passive) --found.missing_in_lead_zone;
    if (has_three_zones_ && !m.zone.empty() && ++in_zone[m.zone] > minority) ++found.in_crowded_zones;
    if (is_passive && ++passives > minority) ++found.passive;
  }
  return found;
}

// This starts with any candidates, and offers each of their votes to the rest until none changes hands. That comes to
// an end, because each exchange improves one field for the set as a whole, and leaves the fields before it equal.
node_ids vote_order::elect(node_ids kept, node_ids candidates, std::size_t number) const {
  auto voters = std::move(kept);
  const auto first_open = voters.size();
  const auto rest = candidates.begin() + static_cast<std::ptrdiff_t>(number);
  voters.insert(voters.end(), candidates.begin(), rest);
  candidates.erase(candidates.begin(), rest);
  for (bool has_changed = true; std::exchange(has_changed, false);)
    for (auto i = first_open; i < voters.size(); ++i) {
      auto others = voters;
      std::erase(others, voters[i]);
      for (auto& rival : candidates)
        if (rank(rival, others) < rank(voters[i], others)) {
          std::swap(rival, voters[i]);
          has_changed = true;
        }
    }
  return voters;
}

bool vote_order::declines(node_id id) const {
  return table_[id].is_non_voter || (id == table_.self && plans_.offers_vote);
}

bool vote_order::is_useless(node_id id) const {
  return !table_.conf.is_voter(id) && (table_[id].address == address_state::unreachable || table_[id].is_disk_failing);
}

bool vote_order::is_up(node_id id) const {
  const auto& m = table_[id];
  return m.is_registered && (lives(m) || m.responds) && !is_useless(id);
}

// Without zones, the nearest members might share a building.
duration::rep vote_order::distance(node_id id) const {
  const auto origin = table_.members.find(plans_.best_leader);
  if (!are_all_zoned_ || id == plans_.best_leader || origin == table_.members.end()) return 0;
  const auto measured = plans_.best_leader == table_.self ? table_[id].gossip_round_trip : std::nullopt;
  return measured.value_or(estimate(origin->second.place, table_[id].place).value_or(unknown_distance)) / distance_step;
}

}  // namespace coterie::engine
