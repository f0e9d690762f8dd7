// How many voters may fail, and whether a node may be stopped. These are pure functions of any node's health table.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "kernel/leader/fitness.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

struct fault_tolerance {
  /// The number of voters that are up, minus a majority.
  std::uint32_t spare_voters = 0;
  /// The same without the impaired voters, and without one end of each unreliable link.
  std::uint32_t may_fail = 0;
  /// It describes the first such voter or link, and is empty if there is none.
  std::string risk;
};

/// `is_up` is the caller's best evidence: `lives` on any node, `keeps_up` on the leader, or a probe. `untested` has
/// further links that do not count.
fault_tolerance tolerance_of(const health_table&, const std::function<bool(const member_row&)>& is_up,
                             std::set<link_id> untested = {});

/// Returns the figure that `status` shows. The leader knows best who is up, so this node only subtracts the risks.
std::uint32_t status_may_fail(const health_table&, std::optional<std::uint32_t> leaders_spare_voters);

/// Answers `status --replaceable`. Any one node may stop if neither a stop nor a change of the voters is under way, and
/// either a voter may fail or a standby is ready to take the only vote. A voter must have passed the probe.
wire::replaceable_info may_stop(const health_table&, const probe&, const std::set<link_id>& untested);

}  // namespace coterie::engine
