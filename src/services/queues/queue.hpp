// One queue: entries are added, given to the sessions that have places for them, and ended (docs/services/queues.md).
// Knows nothing of other queues, of keys, or of which cards are in memory.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/histogram.hpp"
#include "machine/registry.hpp"
#include "machine/turn.hpp"
#include "services/queues/queue_deliveries.hpp"
#include "services/queues/queue_lanes.hpp"
#include "services/queues/queue_notices.hpp"

namespace coterie::machine {

/// The pause after that attempt has failed: it doubles each time, give or take a fifth.
milliseconds pause_after(const queue_options&, std::uint64_t id, std::uint32_t attempt);

/// Stamps are rounded down, so a duration that begins at one has certainly passed a millisecond later.
constexpr wall_time elapsed_at(wall_time begin, milliseconds span) { return begin + span + milliseconds(1); }

/// Returns the stamp to record for an event of an entry.
inline wall_time stamp_of_event(const turn& t) {
  return t.level >= level_with::absolute_entry_times && t.max.bug != planted_bug::moving_past ? t.stamp : wall_time();
}

inline bool has_room(const queue_record& r, std::uint64_t entries, std::uint64_t size) {
  return r.entries + entries <= r.options.most_entries && r.bytes + size <= r.options.most_bytes;
}

inline bool needs_particular_worker(const entry_card& c) { return c.losses != 0 || !c.details.failed_by.empty(); }

class queue {
 public:
  /// One that is about to be restored.
  queue() = default;
  queue(const turn&, std::string name);

  void set(const turn&, const queue_options&);
  void set_forgotten_key(log_index stored) { lanes_.record.forgotten_key = stored; }
  /// Erases the stored rows of a queue that is being dropped.
  void erase_rows(turn&);
  void add(turn&, std::uint64_t id, queue_item&&);
  void give_places(session_epoch, std::uint32_t, std::string worker_name = {});
  /// False when the header's session does not have the entry by that fence.
  bool end(turn&, entry_end&&);
  /// Completes a current delivery on behalf of a transaction.
  void complete(turn&, std::uint64_t id, std::string result);
  /// Requeues the session's entries. Those with a fencing token in the sorted list `started` (all, if it is null) count
  /// as lost, for the reason `why`.
  void end_session(turn&, session_epoch, const std::vector<std::uint64_t>* started, std::string_view why);
  /// Returns false if the load is out of date.
  bool load(turn&, queue_load&&);
  /// Adds waiting failure notices to the target while it has room. Returns false if it added none.
  bool pass_notices(turn&, queue& target);
  /// Returns false unless the delivery is current.
  bool set_progress(const turn&, const entry_progress&);

  // queue_control.cpp defines these.
  void control(const turn&, const queue_control&);
  answer order(turn&, const queue_order&);
  /// Leaves only the targets in the command that it changed.
  answer change(turn&, queue_change&);
  void enforce_timeouts(turn&);
  void confirm_stop(const turn&, std::uint64_t id, log_index seen);
  /// Returns true if the entry has timed out by that index, and its grace period has not started.
  bool awaits_confirmation(std::uint64_t id, log_index seen) const;
  /// Returns false if the delivery has ended or was cancelled.
  bool set_delivery(const turn&, const queue_set_delivery&);
  /// Returns the time at which the queue needs a queue_tick.
  std::optional<wall_time> next_tick(const limits&) const;
  /// Returns the time at which the leader should load the oldest finished entries, so that they are erased.
  std::optional<wall_time> next_eviction(const limits&) const;
  bool has_too_many_finished(const limits&, std::uint64_t percent = 100) const;

  /// Delivers entries to workers until either run out. It must follow every change, and is in queue_dispatch.cpp.
  void serve(turn&, const registry&);

  const queue_record& record() const { return lanes_.record; }
  const queue_lanes& lanes() const { return lanes_; }
  const queue_deliveries& deliveries() const { return deliveries_; }
  const queue_notices& notices() const { return notices_; }
  /// Returns the card if the entry is active with this fencing token, and otherwise null.
  const entry_card* find_active(std::uint64_t id, std::uint64_t fence) const;
  /// Returns true if the entry is active with this fencing token, and has neither timed out nor been cancelled.
  bool is_current(std::uint64_t id, std::uint64_t fence) const;
  /// Null when it is on the disk alone.
  std::shared_ptr<const entry_text> unsaved_text(std::uint64_t id) const;
  /// Entries done in a second, over the last ten to twenty.
  double rate(wall_time lived) const;

  void restore(const queue_record& r) { lanes_.record = r; }
  void restore(const queue_notice& n) { notices_.restore(n); }
  template <class Record>
  void restore(const Record& r) {
    lanes_.restore(r);
  }
  /// After the last restore.
  void restored(const limits&);
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return 1 + texts_.size() + lanes_.unsaved() + notices_.unsaved(); }

  /// These are local to this node and not part of the replicated state: see machine::measure_term().
  const histogram& wait_time() const { return wait_time_; }
  const histogram& handler_time() const { return handler_time_; }

 private:
  bool may_deliver(const turn&);
  void deliver(turn&, std::uint64_t id, session_epoch);
  void resume_by(wall_time at) { resume_at_ = std::min(resume_at_.value_or(at), at); }

  milliseconds timeout_of(const entry_card&) const;
  std::optional<wall_time> deadline_of(const entry_card&, const limits&) const;
  void index_deliveries(const limits&);
  template <class Change>
  const entry_card& change_delivery(const turn&, std::uint64_t id, Change);
  void withdraw_timeout(const turn&, const entry_card&);
  const entry_card& set_fate(const turn&, std::uint64_t id, entry_fate);
  void request_stop(turn&, std::uint64_t id, entry_fate);
  void act_on(turn&, entry_card, entry_action);
  bool evict_finished(turn&, const queue_load&);

  void end_delivery(turn&, const entry_card&, entry_end&&, std::string_view why_lost = "its worker was lost");
  void detach(const turn&, const entry_card&);
  bool end_detached(std::uint64_t fence);
  void succeed(turn&, entry_card, std::string result);
  void fail(turn&, entry_card, entry_end&&);
  void postpone(turn&, entry_card, const entry_end&);
  void retry_after(turn&, entry_card, milliseconds);
  void record_attempt(turn&, entry_card&, attempt_outcome, std::vector<failure_part>);
  void lose(turn&, std::uint64_t id, std::string_view why);
  void finish(turn&, entry_card, entry_fate);
  void put_aside(turn&, entry_card, attempt_outcome);
  void notify(const turn&, const entry_card&, std::string_view cause);
  void forget(turn&, const entry_card&);
  void count_done(wall_time lived);

  queue_lanes lanes_;
  histogram wait_time_, handler_time_;
  queue_deliveries deliveries_;
  queue_notices notices_;
  std::optional<wall_time> resume_at_;  // when serve() may get further than last time; not replicated
  std::map<std::uint64_t, std::shared_ptr<const entry_text>> texts_;  // until they are collected, or the entry is over
};

}  // namespace coterie::machine
