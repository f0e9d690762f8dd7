#include "kernel/leader/vote_report.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "base/level.hpp"

namespace coterie::engine {

std::uint32_t may_fail(const raft::configuration& c, const std::function<bool(node_id)>& answers) {
  const auto spare = [&](const std::vector<node_id>& voters) {
    const auto there = static_cast<std::size_t>(std::ranges::count_if(voters, answers));
    return there - std::min(there, voters.size() / 2 + 1);
  };
  return static_cast<std::uint32_t>(c.joint() ? std::min(spare(c.voters), spare(c.outgoing)) : spare(c.voters));
}

bytes encode(const vote_report& r, std::size_t max_bytes) {
  auto text = fmt::format("{} {}", r.may_fail, r.warning);
  if (text.size() > max_bytes) {
    auto end = max_bytes - 3;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;  // whole characters
    text = text.substr(0, end) + "...";
  }
  return to_bytes(text);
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
