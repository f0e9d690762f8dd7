// The callers of this node that work on one queue, and which entries each has not ended yet. Knows nothing of the log:
// only that an entry may stop being this node's while its worker still has it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "kernel/context.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::engine {

class queue_workers {
 public:
  explicit queue_workers(context& c) : ctx_(c) {}

  void add(call_id id, std::uint32_t places, std::uint32_t window = 0) {
    all_[id] = {.places = places, .window = window};
  }
  void add_credit(call_id, std::uint64_t message_bytes);
  /// Returns true if some workers have room, but all of those have a full window.
  bool waits_for_credit() const;
  /// It gets no more, and its call ends with the last entry that it has. True: that is now.
  bool retire(call_id);
  /// Gives the fences of the entries that it had.
  std::set<std::uint64_t> remove(call_id);
  std::vector<call_id> calls() const;
  bool empty() const { return all_.empty(); }
  /// What they asked for, of those who get entries.
  std::uint32_t places() const;
  /// The log counts the `running` entries that are this node's, also those of workers that are retired or gone, and
  /// none that it has taken away. With so many places it gives as many more as there is room for; 0 = it is to give
  /// none.
  std::size_t places_for_log(std::size_t running) const;

  /// Delivers to the worker with the most room, except that a retry prefers one that has not been failing. Returns
  /// false if no worker has room.
  bool give(wire::entry_given);
  void ask_to_stop(std::uint64_t fence);
  void tell_renewal(const wire::lock_renewed&);
  /// The entry is not this node's any more.
  void on_lost(std::uint64_t fence);
  /// Whether the entry is with a worker that was retired.
  bool is_retired(std::uint64_t fence) const;
  /// Its worker has ended it. Gives that worker's call if it is over now, else zero.
  call_id on_ended(std::uint64_t fence, machine::work_outcome);

  /// Returns true if the worker that has this entry is still connected.
  bool has(std::uint64_t fence) const { return by_fence_.contains(fence); }

 private:
  struct worker {
    std::uint32_t places = 0;                      // 0 = it is retired
    std::set<std::uint64_t> has{}, lost{};         // by fence; the second are among the first
    std::uint64_t window = 0, unacknowledged = 0;  // bytes of messages; see wire::work_queue
    std::int64_t failures = 0;                     // since its last success
  };
  using map = std::map<call_id, worker>;
  static std::size_t room(const map::value_type&);
  static std::size_t deliverable(const map::value_type&);
  bool end_if_done(map::iterator);

  context& ctx_;
  map all_;
  std::map<std::uint64_t, call_id> by_fence_;
};

}  // namespace coterie::engine
