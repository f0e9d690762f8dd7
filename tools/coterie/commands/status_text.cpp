#include "commands/status_text.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "connection/documents.hpp"
#include "shell/wrap.hpp"

namespace coterie::command {

namespace {

std::string status_row(std::string_view name, const std::string& text) {
  return wrapped(fmt::format("{:<9}", fmt::format("{}:", name)), text);
}

bool has_lost_quorum(const json& s) { return number_at(s, "voters") > 0 && !flag_at(s, "quorum"); }

std::string verdict_line(const json& s, const json& conditions) {
  const auto critical = std::count_if(conditions.begin(), conditions.end(),
                                      [](const json& c) { return text_at(c, "severity") == "critical"; });
  const auto warnings = texts_at(s, "warnings").size();
  const auto state = text_at(s, "state");
  const bool is_drained = flag_at(s, "quorum") && (state == "passive" || state == "passivating");
  const auto text = fmt::format("node {} of cluster {} {}", text_at(s, "node"), text_at(s, "cluster"), state_phrase(s));
  const auto with = [&](auto n, std::string_view what) {
    return fmt::format("{}, with {} {}{}", text, n, what, n == 1 ? "" : "s");
  };
  if (critical > 0)
    return wrapped("Critical: ", has_lost_quorum(s) ? text : with(critical, "critical condition"), colour::red);
  if (!flag_at(s, "ready") && !is_drained) return wrapped("Not ready: ", text, colour::yellow);
  if (warnings > 0) return wrapped("Needs attention: ", with(warnings, "warning"), colour::yellow);
  return wrapped("Healthy: ", text, colour::green);
}

std::string quorum_rows(const json& s) {
  const auto voters = number_at(s, "voters");
  if (voters == 0)
    return status_row("Leader", flag_at(s, "ready") ? "none, because this node runs with --gossip-only" : "none yet");
  auto text = fmt::format("{} of {} alive", number_at(s, "voters_in_contact"), voters);
  if (has_lost_quorum(s))
    text += fmt::format(", and a quorum needs {} that can commit", voters / 2 + 1);
  else if (const auto spare = number_at(s, "may_fail"); !value_at(s, "may_fail").is_null())
    text += spare == 0 ? ", none may fail" : fmt::format(", {} may fail", spare);
  const auto leader = text_at(s, "leader");
  return status_row("Leader", leader.empty() ? "none" : leader) + status_row("Voters", text);
}

std::string condition_lines(const json& c) {
  const auto severity = text_at(c, "severity"), code = text_at(c, "code"), remedy = text_at(c, "remedy");
  const auto tone = severity == "critical" ? colour::red : severity == "notice" ? colour::none : colour::yellow;
  const auto label = severity + ": ";
  return wrapped(label, text_at(c, "summary") + " [" + code + "]", tone) +
         (remedy.empty() ? "" : wrapped_remedy(label.size(), remedy));
}

/// A node that supports the next level waits for itself only if it holds the current one. It cannot distinguish
/// another node's hold from an older version.
std::string pending_level(const json& s, const std::string& node) {
  const auto waits_for = texts_at(s, "level_waits_for");
  const auto level = number_at(s, "level"), next = number_at(s, "level_supported");
  if (std::ranges::count(waits_for, node) > 0)
    return fmt::format("feature level {} is held by {}: to allow level {}, run coterie cluster level release there",
                       level, node, next);
  if (waits_for.empty()) return fmt::format("feature level {}: the leader has yet to raise it to {}", level, next);
  return fmt::format("feature level {}: level {} needs an upgrade, or the release of a held level, on {}", level, next,
                     fmt::join(waits_for, ", "));
}

std::string role_text(const json& s) {
  auto text = text_at(s, "role");
  if (const auto parent = text_at(s, "parent"); !parent.empty())
    text += fmt::format(", receives the log from {} (depth {} in the relay tree)", parent, number_at(s, "depth"));
  if (const auto children = number_at(s, "children"); children > 0)
    text += fmt::format(", relays the log to {} node{}", children, children == 1 ? "" : "s");
  return text;
}

}  // namespace

// A member's state is `joining` whenever it lacks a session, which it cannot renew without a quorum.
std::string state_phrase(const json& s) {
  const auto state = text_at(s, "state");
  if (flag_at(s, "ready")) return "is ready";
  if (state == "failed") return "has failed";
  if (has_lost_quorum(s) && state != "stopping" && state != "leaving") return "has no quorum";
  return state == "active" ? "is catching up" : "is " + state;
}

std::string status_text(const json& s) {
  const auto& conditions = value_at(s, "conditions");
  auto text = verdict_line(s, conditions) + quorum_rows(s);
  if (const auto passive = texts_at(s, "passive"); !passive.empty())
    text += status_row("Passive", fmt::format("{} (until coterie activate)", fmt::join(passive, ", ")));
  if (const auto level = number_at(s, "level"); level > 0 && level < number_at(s, "level_supported"))
    text += status_row("Upgrade", pending_level(s, text_at(s, "node")));
  for (const auto& c : conditions) text += "\n" + condition_lines(c);
  return text;
}

std::string status_details(const json& s, const std::string& key_in_use) {
  auto text = status_row("Node", fmt::format("{} (id {}), version {}", text_at(s, "node"), short_id_at(s, "node_id"),
                                             text_at(s, "version")));
  text +=
      status_row("Cluster", fmt::format("{} (id {}), member list version {}, feature level {}", text_at(s, "cluster"),
                                        short_id_at(s, "cluster_id"), number_at(s, "view_id"), number_at(s, "level")));
  if (!text_at(s, "role").empty()) text += status_row("Role", role_text(s));
  if (number_at(s, "voters") > 0)
    text += status_row(
        "Log", fmt::format("election term {}, committed up to entry {}, applied up to entry {}", number_at(s, "term"),
                           number_at(s, "commit_index"), number_at(s, "applied_index")));
  if (const auto reason = text_at(s, "leader_reason"); !reason.empty() && number_at(s, "voters") > 1) {
    const auto zone = text_at(s, "lead_zone");
    text +=
        status_row("Elected", fmt::format("{} is the leader because {}{}", text_at(s, "leader"), reason,
                                          zone.empty() ? "" : fmt::format(" (the preferred leader zone is {})", zone)));
  }
  if (!key_in_use.empty()) text += status_row("Key", "encrypts with " + visible(key_in_use));
  const auto& counters = value_at(s, "counters");
  if (const auto slow = number_at(counters, "loop.slow_turns"); slow > 0)
    text += status_row("Loop", fmt::format("the event loop had {} slow iteration{}, of up to {} ms: see the log", slow,
                                           slow == 1 ? "" : "s", number_at(counters, "loop.longest_turn_us") / 1'000));
  if (const auto& quotas = value_at(s, "quotas"); !quotas.empty()) text += "\n" + quota_table(quotas);
  return text;
}

std::string quota_table(const json& quotas) {
  table all({"QUOTA", "USED", "MAX", "USE%", "DESCRIPTION"});
  for (const auto& q : quotas) {
    const auto used = number_at(q, "used"), max = number_at(q, "max");
    all.add({text_at(q, "name"), std::to_string(used), std::to_string(max),
             max == 0 ? "-" : fmt::format("{}%", used * 100 / max), text_at(q, "description")});
  }
  return all.text();
}

std::string level_line(const json& s, const std::string& node) {
  const auto level = number_at(s, "level");
  if (level == 0) return "no feature level yet: the cluster is not formed\n";
  if (level >= number_at(s, "level_supported")) return fmt::format("feature level {}\n", level);
  return pending_level(s, node) + "\n";
}

}  // namespace coterie::command
