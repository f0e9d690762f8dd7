#include "kernel/leader/vote_report.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "base/level.hpp"
#include "kernel/abridged.hpp"

namespace coterie::engine {

std::uint32_t may_fail(const raft::configuration& c, const std::function<bool(node_id)>& answers,
                       const voter_pairs& broken) {
  const auto spare = [&](const std::vector<node_id>& voters) {
    std::set<node_id> counted;
    for (const auto id : voters)
      if (answers(id)) counted.insert(id);
    // The voter with the most broken links is discounted, until none is left. This may underestimate, which is safe.
    const auto broken_links_of = [&](node_id id) {
      return std::ranges::count_if(counted, [&](node_id other) {
        return broken.contains({id, other}) || broken.contains({other, id});
      });
    };
    while (!broken.empty() && !counted.empty()) {
      const auto worst = std::ranges::max_element(counted, {}, broken_links_of);
      if (broken_links_of(*worst) == 0) break;
      counted.erase(worst);
    }
    const auto there = counted.size();
    return there - std::min(there, voters.size() / 2 + 1);
  };
  return static_cast<std::uint32_t>(c.joint() ? std::min(spare(c.voters), spare(c.outgoing)) : spare(c.voters));
}

bytes encode(const vote_report& r, std::size_t max_bytes) {
  return to_bytes(abridged(fmt::format("{} {}", r.may_fail, r.warning), max_bytes));
}

std::optional<vote_report> told_by(node_id leader, const swim::membership& members) {
  const auto text = members.text_of(leader, votes_key);
  vote_report r;
  const auto* const end = text.data() + text.size();
  const auto [rest, ec] = std::from_chars(text.data(), end, r.may_fail);
  if (ec != std::errc() || rest == end) return std::nullopt;
  r.warning.assign(rest + 1, end);
  return r;
}

// One whose operator keeps the cluster's level says a lower one.
bool follows_votes(node_id leader, const swim::membership& members) {
  const auto* m = members.find(leader);
  return (m != nullptr && m->info.protocol_max >= level_with::moving_votes) || told_by(leader, members);
}

}  // namespace coterie::engine
