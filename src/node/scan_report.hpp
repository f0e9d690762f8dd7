// What a node gossips about its scan for a comparison of the replicas. This file knows neither how a scan runs nor how
// reports are judged.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "kernel/log/comparison_marker.hpp"
#include "node/state_hash.hpp"

namespace coterie::engine {

enum class scan_stage : std::uint8_t {
  running,
  complete,
  unreadable,  ///< The disk returned an error, or a row does not decode.
  disk_full,
  disabled,  ///< The node takes no part in periodic comparisons.
  missed,    ///< The node is past the marker, but has not applied it since its start.
};

struct scan_report {
  comparison_marker marker{};
  scan_stage stage = scan_stage::missed;
  std::uint64_t records = 0;
  node_id snapshot_source{};  ///< See replica::snapshot_source().
  part_hashes hashes{};       ///< They are set when the scan is complete.

  bool has_result() const { return stage == scan_stage::complete || stage == scan_stage::unreadable; }
};

bytes encode_scan_report(const scan_report&);
/// Returns nullopt for bytes that this version does not write.
std::optional<scan_report> decode_scan_report(byte_view);

}  // namespace coterie::engine
