// The cluster's health, as node::health() reports it. See docs/reference/conditions.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coterie/common.hpp"
#include "coterie/membership.hpp"

namespace coterie {

/// The severity of a health_condition, in ascending order.
enum class health_severity : std::uint8_t {
  notice,    ///< The state is often intended or brief.
  warning,   ///< Something needs an operator.
  critical,  ///< Data is at risk, or this node cannot write.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(health_severity value) noexcept {
  return detail::enumerator_name(value, {"notice", "warning", "critical"});
}

/// A problem of the cluster, or of some of its nodes, applications, queues or jobs.
class [[gnu::visibility("default")]] health_condition : public detail::opaque_result {
 public:
  /// Returns the stable code, such as "disk_full". Later versions may add codes.
  std::string code() const;
  health_severity severity() const;
  /// Returns "cluster", "node", "application", "queue", "job" or "token". Later versions may add types.
  std::string subject_type() const;
  /// Returns the names of the first 50 affected nodes, applications, queues or jobs.
  std::vector<std::string> subjects() const;
  /// Returns the number of all subjects.
  std::uint64_t count() const;
  /// Returns a description of the problem for people. Its wording may change.
  std::string summary() const;
  /// Returns what an operator can do. Its wording may change.
  std::string remedy() const;
};

/// A fault of the network link from a member to another one.
class [[gnu::visibility("default")]] broken_link : public detail::opaque_result {
 public:
  /// Returns the name of the other member.
  std::string to() const;
  /// Returns true if TCP still works on this link.
  bool tcp() const;
  /// Returns true if UDP still works on this link.
  bool udp() const;
  /// Returns true if the opposite direction works.
  bool one_way() const;
  /// Returns a description for people.
  std::string text() const;
};

/// A member with its measurements, as seen from this node.
class [[gnu::visibility("default")]] member_health : public detail::opaque_result {
 public:
  coterie::member member() const;
  /// Returns the index up to which the member has the replicated log, or 0 if it is unknown.
  std::uint64_t log_index() const;
  /// Returns the number of committed log entries that the member lacks, or nullopt if it is unknown. The result is 0
  /// if the member is less than 2 s behind.
  std::optional<std::uint64_t> lag() const;
  /// Returns the faults of the links from this member to others.
  std::vector<broken_link> broken_links() const;
  /// Returns the codes of the conditions that name this member, except for notices.
  std::vector<std::string> conditions() const;
};

/// The health of the whole cluster, as seen from this node.
class [[gnu::visibility("default")]] health_status : public detail::opaque_result {
 public:
  /// Returns the conditions that `coterie status` shows, with the most severe first.
  std::vector<health_condition> conditions() const;
  /// Returns the same members as node::members().
  std::vector<member_health> members() const;
};

}  // namespace coterie
