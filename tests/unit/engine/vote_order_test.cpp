// The order of kernel/leader/vote_order.hpp, as choose_voters applies it to every small cluster.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "catch.hpp"

#include "kernel/leader/voters.hpp"

using namespace coterie;
using namespace coterie::engine;

namespace {

/// A settled member. Its zone is a, b or c.
struct kind {
  char zone = 'a';
  bool votes = false, is_passive = false, is_impaired = false, is_lost = false, observes = false;
};

std::vector<kind> all_kinds() {
  std::vector<kind> kinds;
  for (const char zone : {'a', 'b', 'c'}) {
    kinds.push_back({.zone = zone, .votes = true, .is_lost = true});
    for (const bool is_passive : {false, true})
      kinds.push_back({.zone = zone, .is_passive = is_passive, .observes = true});
    for (int bits = 0; bits < 8; ++bits) kinds.push_back({zone, (bits & 1) != 0, (bits & 2) != 0, (bits & 4) != 0});
  }
  return kinds;
}

/// The first member leads.
health_table table_of(const std::vector<kind>& members, const std::string& lead_zone) {
  health_table table{.self = {1, 1}, .lead_zone = lead_zone};
  for (const auto& k : members) {
    const node_id id{1, table.members.size() + 1};
    auto& row = table.members[id] = {.id = id, .zone = std::string(1, k.zone), .is_registered = true};
    if (!k.observes) (k.votes ? table.conf.voters : table.conf.learners).push_back(id);
    row.silent_for = k.is_lost ? 1h : 0s;
    if (k.is_lost) continue;
    row.state = swim::member_state::alive;
    row.alive_for = 1h;
    row.has_session = row.responds = true;
    row.is_active = !k.is_passive;
    row.backlog = 0;
    row.address = address_state::reached;
    if (k.is_impaired) row.impairment = "its disk is nearly full";
  }
  return table;
}

/// Counts the votes that miss each goal of "How voters are placed" in docs/how-to/multi-region.md.
std::array<int, 3> missed_goals(const health_table& table, const std::vector<node_id>& voters) {
  std::array<int, 3> members{}, votes{};
  int passive = 0, active_in_lead_zone = 0;
  for (const auto& [id, m] : table.members) ++members.at(m.zone[0] - 'a');
  for (const auto id : voters) {
    const auto& m = table[id];
    ++votes.at(m.zone[0] - 'a');
    if (m.has_session && !m.is_active)
      ++passive;
    else if (m.zone == table.lead_zone)
      ++active_in_lead_zone;
  }
  const bool has_three_zones = std::ranges::count(members, 0) == 0;
  const int size = static_cast<int>(voters.size()), minority = std::max((size - 1) / 2, 1);
  const int lead_votes =
      table.lead_zone.empty() ? 0 : std::min(members.at(table.lead_zone[0] - 'a'), has_three_zones ? 1 : size / 2 + 1);
  int crowded = 0;
  for (const int in_zone : votes) crowded += has_three_zones ? std::max(in_zone - minority, 0) : 0;
  return {std::max(lead_votes - active_in_lead_zone, 0), crowded, std::max(passive - minority, 0)};
}

/// Returns what is wrong with that change, or an empty string. It looks at each pair of a member that gets or keeps a
/// vote and one that was passed over or demoted.
std::string fault_of(const health_table& table, const raft::configuration& next) {
  const auto& before = table.conf;
  for (const auto in : next.voters)
    for (const auto out : before.members()) {
      if (in == table.self || next.is_voter(out) || !lives(table[in]) || !lives(table[out])) continue;
      if (before.is_voter(in) && !before.is_voter(out)) continue;  // This change has not decided between them.
      auto exchanged = next.voters;
      std::ranges::replace(exchanged, in, out);
      const auto chosen = missed_goals(table, next.voters), other = missed_goals(table, exchanged);
      if (other < chosen) return fmt::format("{} would place the votes better than {}", out.lo, in.lo);
      if (other == chosen && is_impaired(table[in]) && !is_impaired(table[out]))
        return fmt::format("the impaired member {} is preferred to {}", in.lo, out.lo);
    }
  return next.is_voter(table.self) ? "" : "the leader loses its vote";
}

/// Returns a move that would still improve the placement, or an empty string. A minority can move nothing.
std::string fault_at_rest(const health_table& table) {
  const auto& voters = table.conf.voters;
  if (std::ranges::count_if(voters, [&](node_id id) { return lives(table[id]); }) <= std::ssize(voters) / 2) return {};
  for (const auto out : voters)
    for (const auto& [in, m] : table.members) {
      if (out == table.self || !lives(m) || table.conf.is_voter(in)) continue;
      auto exchanged = voters;
      std::ranges::replace(exchanged, out, in);
      if (missed_goals(table, exchanged) < missed_goals(table, voters))
        return fmt::format("the vote of {} never moves to {}", out.lo, in.lo);
    }
  return {};
}

std::string fault_of_choices(health_table table, const voter_rules& rules) {
  for (int changes = 0; changes < 12; ++changes) {
    const auto next = choose_voters(table, {.best_leader = table.self}, rules);
    if (!next) return fault_at_rest(table);
    if (auto fault = fault_of(table, *next); !fault.empty()) return fmt::format("change {}: {}", changes + 1, fault);
    table.conf = *next;
  }
  return "the choices do not end";
}

/// Checks this cluster and all larger ones up to that size, and returns their number. Each multiset of followers occurs
/// once.
std::size_t check_from(std::vector<kind>& members, std::size_t first_kind, std::size_t max_size,
                       const voter_rules& rules) {
  static const auto kinds = all_kinds();
  for (const std::string lead_zone : {"", "a", "b"}) {
    const auto fault = fault_of_choices(table_of(members, lead_zone), rules);
    if (fault.empty()) continue;
    std::string shown;
    for (const auto& k : members)
      shown += fmt::format("[{}{}{}{}{}] ", k.zone,
                           k.votes      ? " votes"
                           : k.observes ? " observes"
                                        : "",
                           k.is_passive ? " passive" : "", k.is_impaired ? " impaired" : "", k.is_lost ? " lost" : "");
    FAIL(shown << "with the preferred zone '" << lead_zone << "': " << fault);
  }
  std::size_t checked = 1;
  for (auto i = first_kind; i < kinds.size() && members.size() < max_size; ++i) {
    members.push_back(kinds[i]);
    checked += check_from(members, i, max_size, rules);
    members.pop_back();
  }
  return checked;
}

std::size_t check_up_to(std::size_t max_size, std::size_t max_voters) {
  std::vector<kind> leader{{.votes = true}};
  return check_from(leader, 0, max_size, {.max_voters = max_voters, .standbys = 1});
}

}  // namespace

TEST_CASE("in every cluster of up to five members, the placement and then impairment decide who votes") {
  CHECK(check_up_to(5, 3) == 66'045);
}

// This takes minutes, so it runs only by name.
TEST_CASE("in every cluster of up to six members, the placement and then impairment decide who votes", "[.]") {
  for (const std::size_t max_voters : {3, 5}) CHECK(check_up_to(6, max_voters) == 501'942);
}
