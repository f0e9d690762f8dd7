#include "kernel/leader/tolerance.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace coterie::engine {

namespace {
bool has_link(const std::set<link_id>& links, node_id a, node_id b) {
  return links.contains({a, b}) || links.contains({b, a});
}

// The voter with the most broken links is discounted until the rest all reach each other. This may underestimate the
// result, which is safe.
std::uint32_t spare_among(std::vector<node_id> voters, const std::set<node_id>& counted,
                          const std::set<link_id>& broken) {
  const auto majority = voters.size() / 2 + 1;
  std::erase_if(voters, [&](node_id id) { return !counted.contains(id); });
  const auto broken_links_of = [&](node_id id) {
    return std::ranges::count_if(voters, [&](node_id other) { return has_link(broken, id, other); });
  };
  while (std::ranges::any_of(voters, broken_links_of))
    voters.erase(std::ranges::max_element(voters, {}, broken_links_of));
  return static_cast<std::uint32_t>(voters.size() - std::min(voters.size(), majority));
}

std::uint32_t spare(const raft::configuration& conf, const std::set<node_id>& counted,
                    const std::set<link_id>& broken) {
  const auto of_new = spare_among(conf.voters, counted, broken);
  return conf.joint() ? std::min(of_new, spare_among(conf.outgoing, counted, broken)) : of_new;
}

/// Returns what is under way and must end before a node stops, or an empty string.
std::string change_under_way(const health_table& table) {
  if (table.are_voters_changing) return "the voters are changing";
  for (const auto& [id, m] : table.members)
    if (m.is_stopping) return m.name + " is stopping";
  return {};
}

bool has_ready_successor(const health_table& table, const probe& p) {
  std::set<link_id> broken;
  for (const auto& link : table.unreliable_links) broken.insert(link.ends);
  return std::ranges::any_of(table.conf.learners, [&](node_id id) {
    return may_take_sole_vote(table[id], p) && !is_impaired(table[id]) && !has_link(broken, table.self, id);
  });
}
}  // namespace

fault_tolerance tolerance_of(const health_table& table, const std::function<bool(const member_row&)>& is_up,
                             std::set<link_id> untested) {
  // If the only vote can move, the standbys are at risk too.
  const auto matters = [&](node_id id) { return table.transfers_sole_vote || table.conf.is_voter(id); };
  std::string risk;
  auto broken = std::move(untested);
  for (const auto& link : table.unreliable_links) {
    broken.insert(link.ends);
    if (risk.empty() && matters(link.ends.first) && matters(link.ends.second)) risk = link.description;
  }
  std::set<node_id> up, healthy;
  for (const auto id : table.conf.members()) {
    if (is_up(table[id])) up.insert(id);
    if (up.contains(id) && !is_impaired(table[id])) healthy.insert(id);
    if (risk.empty() && matters(id)) risk = table[id].impairment;
  }
  return {spare(table.conf, up, {}), spare(table.conf, healthy, broken), std::move(risk)};
}

std::uint32_t status_may_fail(const health_table& table, std::optional<std::uint32_t> leaders_spare_voters) {
  const auto own = tolerance_of(table, lives);
  if (!leaders_spare_voters) return own.may_fail;
  return own.risk.empty() ? *leaders_spare_voters : std::min(*leaders_spare_voters, own.may_fail);
}

wire::replaceable_info may_stop(const health_table& table, const probe& p, const std::set<link_id>& untested) {
  const auto is_up = [&](const member_row& m) { return has_passed(m, p); };
  const auto tolerance = tolerance_of(table, is_up, untested);
  const auto answer = [&](const std::string& why) {
    return wire::replaceable_info{why.empty(), tolerance.may_fail, why};
  };
  if (const auto change = change_under_way(table); !change.empty()) return answer(change);
  if (tolerance.may_fail > 0) return answer("");
  std::vector<std::string> missing;
  for (const auto id : table.conf.voters)
    if (!is_up(table[id])) missing.push_back(table[id].name);
  if (table.transfers_sole_vote)
    return answer(missing.empty() && has_ready_successor(table, p)
                      ? ""
                      : table[table.self].name + " is the only voter, and no other member is ready to take its vote");
  const auto voters = table.conf.voters.size();
  if (!missing.empty())
    return answer(fmt::format(
        "none of the {} voters can be stopped safely: {} is not responding or has not stored a new log entry", voters,
        fmt::join(missing, ", ")));
  if (!tolerance.risk.empty())
    return answer(
        fmt::format("none of the {} voters can be stopped safely: {}; see coterie status", voters, tolerance.risk));
  for (const auto& [one, other] : untested)
    if (table.members.contains(one) && table.members.contains(other))
      return answer(fmt::format(
          "the voters {} and {} cannot reach each other over TCP, or large packets are lost: repair that link",
          table[one].name, table[other].name));
  return answer(
      fmt::format("the cluster cannot tolerate a failure with {} of its members eligible to vote: three machines or "
                  "more are needed",
                  voters));
}

}  // namespace coterie::engine
