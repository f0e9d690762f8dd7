// One queue: entries are added, given to the sessions that have places for them, and ended (docs/services/queues.md).
// Knows nothing of other queues, of keys, or of which cards are in memory.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "machine/queue_lanes.hpp"
#include "machine/registry.hpp"
#include "machine/turn.hpp"

namespace coterie::machine {

/// The pause after that attempt has failed: it doubles each time, give or take a fifth.
milliseconds pause_after(const queue_options&, std::uint64_t id, std::uint32_t attempt);

class queue {
 public:
  /// One that is about to be restored.
  queue() = default;
  queue(const turn&, std::string name);

  void set(const turn&, const queue_options&);
  /// Erases the stored rows of a queue that is being dropped.
  void erase_rows(turn&);
  void add(turn&, std::uint64_t id, queue_item&&);
  void give_places(session_epoch, std::uint32_t);
  /// False when the header's session does not have the entry by that fence.
  bool end(turn&, entry_end&&);
  /// What it had taken is due again.
  void end_session(turn&, session_epoch, bool expired);
  bool load(turn& t, queue_load&& c) { return lanes_.load(t, std::move(c)); }
  answer order(turn&, const queue_order&);
  /// Gives entries to workers, until either run out; to be called after each of the above.
  void serve(turn&, const registry&);

  const queue_record& record() const { return lanes_.record; }
  const queue_lanes& lanes() const { return lanes_; }
  /// The ids that each session has; none has no entry here.
  const std::map<session_epoch, std::set<std::uint64_t>>& taken() const { return taken_; }
  /// Null when it is on the disk alone.
  std::shared_ptr<const entry_text> unsaved_text(std::uint64_t id) const;
  /// Entries done in a second, over the last ten to twenty.
  double rate(wall_time lived) const;

  void restore(const queue_record& r) { lanes_.record = r; }
  template <class Record>
  void restore(const Record& r) {
    lanes_.restore(r);
  }
  /// After the last restore.
  void restored();
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return 1 + texts_.size() + lanes_.unsaved(); }

 private:
  using workers = std::map<session_epoch, queue_worker>;
  workers::iterator next_worker(const registry&);
  void fail(turn&, entry_card, std::optional<milliseconds> pause);
  void lose(turn&, std::uint64_t id, std::string why);
  void put_aside(turn&, entry_card);
  void forget(turn&, const entry_card&);
  void count_done(wall_time lived);

  queue_lanes lanes_;
  std::map<session_epoch, std::set<std::uint64_t>> taken_;            // derived
  std::map<std::uint64_t, std::shared_ptr<const entry_text>> texts_;  // until they are collected, or the entry is over
};

}  // namespace coterie::machine
