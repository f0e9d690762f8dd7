// Produces the contents of a snapshot file, which are a node's responses, frame by frame. It knows neither how the node
// is reached nor where the bytes go. The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/bytes.hpp"
#include "base/result.hpp"
#include "services/snapshots/protocol.hpp"

namespace coterie::detail {

struct snapshot_summary {
  std::string cluster, cluster_id;
  std::uint64_t index = 0, keys = 0, size = 0;
};

using snapshot_reader = std::function<result<wire::snapshot_page>(const wire::read_snapshot&)>;
using snapshot_writer = std::function<result<void>(byte_view)>;

/// Reads and writes one page at a time, until the last page or the first failure.
result<snapshot_summary> stream_snapshot(bool is_stale, const snapshot_reader&, const snapshot_writer&);

}  // namespace coterie::detail
