// A state that comes from another node, in chunks: written beside the present one, until both are changed in one batch
// (docs/internals/consensus.md 1.7). Knows the order of chunks; who may send one, and when, is for those who have one.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/key_ranges.hpp"
#include "kernel/log/packed_records.hpp"
#include "machine/types.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

struct reception {
  node_id from;
  std::uint64_t id = 0, next = 0;  ///< the transfer's id, and its next chunk's number
  raft::snapshot_meta meta;
  hash128_value chain;
  std::vector<machine::record> records;  ///< globals, members and sessions; filled at the last chunk
  packed_records packed{};               ///< all other records that are held in memory
  bool committing = false;               ///< all of it is there, and takes the place of the present state
  // What further passes have changed (state_sender.hpp), until the last chunk.
  bool is_first_pass = true;
  std::map<bytes, bytes> rows{};  ///< also those of the first pass that are not packed
  key_ranges erased{};

  /// What goes to the disk with the change of states. `kept`: the entries behind it stay.
  disk::batch last_writes(bool kept) const;
};

enum class chunk_verdict : std::uint8_t {
  refused,   ///< not of this transfer, out of order, or it does not decode: the transfer is over
  repeated,  ///< it was taken before
  taken,     ///< more will follow; acknowledged when it is written (chunk_saved)
  last,      ///< all of it is there
};
/// The next chunk of the state under way, or the first of another one.
chunk_verdict receive(std::optional<reception>&, node_id from, const wire::snapshot_chunk&, context&, disk_queue&);

}  // namespace coterie::engine
