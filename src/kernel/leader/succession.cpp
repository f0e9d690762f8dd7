#include "kernel/leader/succession.hpp"

#include <algorithm>

#include "kernel/leader/voters.hpp"

namespace coterie::engine {

namespace {
bool stays_beside_self(const health_table& table, node_id id) { return id != table.self && lives(table[id]); }
}  // namespace

bool has_staying_voter(const health_table& table) {
  return std::ranges::any_of(table.conf.voters, [&](node_id id) { return stays_beside_self(table, id); });
}

bool votes_can_move(const health_table& table) {
  std::size_t voters = 0, candidates = 0;
  for (const auto& [id, m] : table.members) {
    if (!m.is_registered || !stays_beside_self(table, id)) continue;
    if (table.conf.is_voter(id))
      ++voters;
    else if (is_candidate(m) && m.has_session && !lacks_links_for_vote(table, id))
      ++candidates;
  }
  const auto majority = table.conf.voters.size() / 2 + 1;
  return voters >= majority ? candidates > 0 : voters + candidates >= std::min(majority, fewest_voters);
}

bool may_find_successor(const health_table& table) {
  return std::ranges::any_of(table.members, [&](const auto& row) {
    const auto& m = row.second;
    return m.is_registered && stays_beside_self(table, m.id) && is_candidate(m) && can_store(m);
  });
}

}  // namespace coterie::engine
