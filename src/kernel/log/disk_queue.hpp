// Which write is which: the disk answers in order, so what waits for a write is a queue.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <variant>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/pace.hpp"
#include "kernel/log/recovery.hpp"
#include "raft/types.hpp"

namespace coterie::engine {

// Who waits for a write.
struct nobody {};
struct raft_persist {
  std::uint64_t sequence = 0;
  std::vector<raft::message> then_send;
};

struct genesis_persist {
  std::uint64_t sequence = 0;
};

struct chunk_saved {
  node_id from;
  std::uint64_t transfer = 0, number = 0;
};
struct snapshot_installed {};
/// This identity is over, and the next start will know it.
struct end_saved {
  end_of_identity why = end_of_identity::left;
};

/// Other components pass a function, which is called when the write is complete.
using write_waiter = std::variant<nobody, raft_persist, genesis_persist, chunk_saved, snapshot_installed, end_saved,
                                  std::function<void()>>;

class disk_queue {
 public:
  explicit disk_queue(context& c) : ctx_(c) {}
  void write(disk::batch what, bool sync, write_waiter who);
  void write_derived(disk::batch what);
  void install_chunk(std::vector<disk::item> items, write_waiter who);
  void install_commit(disk::batch what);
  /// Runs after everything of the log that is on its way now: at once (false) when nothing is.
  bool after_pending(std::vector<raft::message> messages);
  /// Those that were waiting for this write or an earlier one, in order.
  std::vector<write_waiter> on_written(std::uint64_t sequence);
  /// Returns how long the oldest unfinished synced write has been waiting.
  duration sync_lag() const;
  /// Returns the same for any write whose completion is awaited. An observer does not sync its log.
  duration write_lag() const;
  const sync_times& recent_syncs() const { return syncs_; }

 private:
  struct item {
    std::uint64_t sequence;
    write_waiter who;
    bool sync;
    instant since;
  };
  std::uint64_t enqueue(write_waiter who, bool sync = false);
  context& ctx_;
  std::uint64_t next_ = 0, last_synced_ = 0, first_unsynced_ = 1;
  std::deque<item> waiting_;
  sync_times syncs_;
};

}  // namespace coterie::engine
