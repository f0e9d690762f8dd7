// The chunks of a state for one other node (docs/internals/consensus.md 1.7). The first pass has all rows of a frozen
// view. That may take longer than the log is kept, so the keys that change meanwhile are noted, and a further pass has
// just those, of a new view. Knows neither the other node nor Raft.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/key_ranges.hpp"

namespace coterie::engine {

/// Asks the disk for a chunk of a view of the state, from this key on; the answer comes under this number.
read_id read_state(context&, disk_reader&, bytes from, std::uint64_t view);

class state_sender {
 public:
  struct chunk {
    std::vector<disk::item> items;
    std::vector<disk::item> erased;  ///< ranges: the first key, and the one behind them
    bool ends_pass = false;
  };

  explicit state_sender(std::uint64_t view);
  std::uint64_t view() const { return view_; }

  /// Asks the disk for the present chunk, also again. It is there at once when it has no rows.
  std::optional<chunk> read_chunk(context&, disk_reader&);
  bool owns(read_id id) const { return reads_.contains(id); }
  /// The chunk, once all of it is there.
  std::optional<chunk> on_read(const read_done&);
  bool is_reading() const { return !reads_.empty(); }
  void stop_reading() { reads_.clear(); }
  /// The other node has the chunk that was read last.
  void advance() { at_ = behind_; }

  /// The state on the disk changes.
  void note(const disk::batch&);
  /// False when too much has changed, or when there were many passes: writes are quicker than the transfer.
  bool can_pass_again() const;
  /// With what was noted, as this view has it.
  void pass_again(std::uint64_t view);

 private:
  struct changes {
    key_ranges erased;
    std::map<bytes, std::size_t> written;  ///< with the size of the value
  };
  struct position {
    bytes erased, row;  ///< the first keys that are still to go
  };
  void plan_changes(context&, disk_reader&);
  chunk take_chunk();

  std::uint64_t view_;
  std::size_t passes_ = 1;
  std::optional<changes> noted_;  // since the view; none once too much has changed
  changes sent_;                  // by this pass, unless it is the first
  position at_, behind_;
  chunk chunk_;
  std::map<read_id, std::size_t> reads_;  // with the place of their row in the chunk
};

}  // namespace coterie::engine
