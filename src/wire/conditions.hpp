// Health conditions: their codes and severities, and their text. docs/reference/conditions.md describes each code.
// This file does not know how a condition is detected.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::wire {

/// A notice describes a state that is often intended or brief, and is left out of status_info::warnings.
enum class severity : std::uint8_t { notice, warning, critical };

constexpr std::string_view to_string(severity s) {
  return s == severity::critical ? "critical" : s == severity::warning ? "warning" : "notice";
}

struct condition_kind {
  std::string_view code;
  severity level;
  std::string_view subject_type;  ///< "cluster", "node", "application", "queue", "job" or "token"
  bool impairs_voter = false;     ///< A voter with this condition does not count towards the fault tolerance.
};

/// The codes are stable. Conditions are listed in this order, so causes come before their effects.
inline constexpr auto condition_kinds = std::to_array<condition_kind>({
    {"data_deleted", severity::critical, "node", true},
    {"data_damaged", severity::critical, "node", true},
    {"disk_failing", severity::critical, "node", true},
    {"cluster_replaced", severity::critical, "node", true},
    {"majority_lost", severity::critical, "node"},
    {"sole_voter_down", severity::critical, "node"},
    {"no_quorum", severity::critical, "node"},
    {"several_clusters", severity::critical, "node"},
    {"replicas_differ", severity::critical, "node"},

    {"forming", severity::warning, "node"},
    {"rejoining", severity::warning, "node"},
    {"cloned_node", severity::warning, "cluster"},
    {"member_unreachable", severity::warning, "node"},
    {"voter_stopped", severity::warning, "node"},
    {"only_copy", severity::warning, "node"},
    {"loopback_address", severity::warning, "node"},
    {"link_blocked", severity::warning, "node"},
    {"link_mtu", severity::warning, "node"},
    {"link_tcp", severity::warning, "node"},
    {"link_udp", severity::warning, "node"},
    {"link_packet_loss", severity::warning, "node"},
    {"address_unreachable", severity::warning, "node"},
    {"disk_full", severity::warning, "node", true},
    {"disk_slow", severity::warning, "node"},
    {"cpu_throttled", severity::warning, "node"},
    {"memory_usage", severity::warning, "node"},
    {"cannot_commit", severity::warning, "node", true},
    {"replication_lag", severity::warning, "node", true},
    {"leader_latency", severity::warning, "node"},
    {"gossip_full", severity::warning, "node"},
    {"caches_unverified", severity::warning, "node"},
    {"non_voter_votes", severity::warning, "node"},
    {"clock_skew", severity::warning, "node"},
    {"time_zones_differ", severity::warning, "cluster"},
    {"held_passive", severity::warning, "node"},
    {"no_active_node", severity::warning, "node"},
    {"no_active_instance", severity::warning, "application"},
    {"plugins_differ", severity::warning, "node"},
    {"shared_home_unavailable", severity::warning, "node"},
    {"shared_home_differs", severity::warning, "node"},
    {"quota_usage", severity::warning, "cluster"},
    {"queue_failing", severity::warning, "queue"},
    {"queue_stalled", severity::warning, "queue"},
    {"queue_limit", severity::warning, "queue"},
    {"queue_backlog", severity::warning, "queue"},
    {"dead_letters", severity::warning, "queue"},
    {"job_late", severity::warning, "job"},
    {"job_handler_hung", severity::warning, "job"},
    {"job_failed", severity::warning, "job"},
    {"job_behind_hung_handler", severity::warning, "job"},
    {"index_failing", severity::warning, "node"},
    {"journal_lag", severity::warning, "node"},
    {"instance_journal_lag", severity::warning, "application"},
    {"shared_cursor", severity::warning, "node"},
    {"node_outdated", severity::warning, "node"},
    {"bootstrap_setting", severity::warning, "node"},
    {"key_missing", severity::warning, "node"},
    // This becomes critical once the certificate is refused.
    {"certificate_expiry", severity::warning, "node"},
    {"credentials_not_loaded", severity::warning, "node"},
    {"credentials_optional", severity::warning, "node"},
    {"unencrypted", severity::warning, "cluster"},
    {"forged_gossip", severity::warning, "node"},
    {"peer_refused", severity::warning, "cluster"},

    {"awaiting_leader", severity::notice, "node"},
    {"member_suspect", severity::notice, "node"},
    {"transient_unreachable", severity::notice, "node"},
    {"voter_restarting", severity::notice, "node"},
    {"sole_voter", severity::notice, "node"},
    {"level_held", severity::notice, "node"},
    {"drain_waiting", severity::notice, "queue"},
    {"queue_without_workers", severity::notice, "queue"},
    {"queue_paused", severity::notice, "queue"},
    {"job_without_runner", severity::notice, "job"},
    {"job_without_parent", severity::notice, "job"},
    {"stopped_instance_lag", severity::notice, "application"},
    {"token_expiry", severity::notice, "token"},
});

/// Returns the position of a code in condition_kinds, or the size of that table for a code of a newer version.
constexpr std::size_t rank_of_condition(std::string_view code) {
  return std::ranges::find(condition_kinds, code, &condition_kind::code) - condition_kinds.begin();
}

/// A code that the compiler has found in condition_kinds.
struct condition_code {
  consteval condition_code(const char* code) : kind(&condition_kinds.at(rank_of_condition(code))) {}
  const condition_kind* kind;
};

struct condition {
  std::string code;
  severity level = severity::warning;
  std::string subject_type;
  std::vector<std::string> subjects;  ///< The names of whatever is affected. A status has the first 50.
  std::uint64_t count = 0;            ///< The number of all subjects.
  std::string summary, remedy;

  bool is(condition_code c) const { return code == c.kind->code; }
  friend bool operator==(const condition&, const condition&) = default;
};

using conditions = std::vector<condition>;

condition make_condition(condition_code, std::string summary, std::string remedy,
                         std::vector<std::string> subjects = {});

/// Joins a summary and its remedy into one sentence.
std::string message_of(std::string_view summary, std::string_view remedy);
inline std::string message_of(const condition& c) { return message_of(c.summary, c.remedy); }

/// Lists the first few of `count` names, such as "a, b and 7 more".
std::string some_names(const std::vector<std::string>& names, std::uint64_t count = 0);

struct status_info;
/// Inserts a condition by its rank, and its message into the warnings unless it is a notice.
void add_condition(status_info&, condition);

}  // namespace coterie::wire
