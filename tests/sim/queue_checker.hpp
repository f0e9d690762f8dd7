// Judges queues by what their clients see (docs/services/queues.md): no entry is lost, none has two workers under valid
// leases, groups go in order, keys keep doubles out, nothing begins early.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "services/queues/protocol.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Entries are told apart by their messages, which clients make unique; those of one key share theirs.
class queue_checker {
 public:
  static constexpr duration key_window = std::chrono::seconds(20);

  explicit queue_checker(world& w) : world_(w) {}
  void clocks_lie() { exclusion_ = false; }

  void adding(const std::string& queue, const machine::queue_item&);
  void added(const std::string& message, std::uint64_t id);

  // entry_model reports what the committed log has done.
  /// An entry that `rejoins` its group is ordered after `last_id` from the first delivery after `last_fence` on.
  void retried(const std::string& queue, std::uint64_t id, bool rejoins, std::uint64_t last_id,
               std::uint64_t last_fence);
  /// The entry was cancelled or deleted.
  void discarded(const std::string& queue, std::uint64_t id);
  void log_reached(wall_time stamp) { highest_stamp_ = std::max(highest_stamp_, stamp); }
  /// Some commands are unknown, so each unanswered request may have changed the entries up to this id that it selects.
  void missed_commands(std::uint64_t last_id);

  /// Gives a number for the work that begins.
  std::uint64_t given(std::size_t node, const std::string& queue, const wire::queue_entry&, virtual_time until);
  void extended(std::uint64_t work, virtual_time until);
  /// Returns the result that the handler reports.
  std::string ended(std::uint64_t work, bool done);

  // queue_checker_entries.cpp defines these. `began` is the time at which the request was sent.
  /// Returns the id of a running or recent entry. At least one entry must have been acknowledged.
  std::uint64_t draw_id(std::string_view queue, rng&) const;
  /// Records that the change may happen at any time from now on, and returns a number for it.
  std::uint64_t changing(const wire::change_entries&);
  std::uint64_t ordering(const wire::order_entry&);
  void changed(std::uint64_t number, virtual_time began, const wire::entries_changed&);
  void ordered(std::uint64_t number, bool has_changed);
  /// Records that a wait returned before its timeout.
  void awaited(const wire::wait_entry&, virtual_time began);
  void listed(const wire::list_entries&, virtual_time began, const wire::entry_page&);

  /// An entry that was acknowledged, and that no worker has done; empty = there is none.
  std::string undone() const;
  std::uint64_t last_id() const { return acknowledged_.empty() ? 0 : acknowledged_.rbegin()->first; }
  std::uint64_t last_fence(const std::string& queue) const;
  std::uint64_t takings() const { return last_work_; }
  std::uint64_t done() const { return done_.size(); }

 private:
  struct item {
    std::string queue;
    machine::queue_item what;
    virtual_time first_asked;
    std::uint64_t first_id = 0;
  };
  struct work {
    std::size_t node;
    std::string queue, group;
    std::uint64_t id, fence;
    virtual_time until;
    bool may_time_out;  ///< The cluster may then move on while this handler runs, or even before it starts.
  };
  struct fences {
    std::uint64_t first, last;
  };
  /// A position in a group's order: an entry's id, or the last id before a retry and the number of that retry.
  using rank = std::pair<std::uint64_t, std::uint64_t>;
  /// The times at which clients first learned each fact about an entry.
  struct knowledge {
    static constexpr auto not_yet = virtual_time::max();
    virtual_time added = not_yet, awaited = not_yet, missing = not_yet;
    virtual_time swept = not_yet;      ///< A cancellation covered it, which spares dead letters.
    virtual_time stopped = not_yet;    ///< It is never delivered again.
    virtual_time cancelled = not_yet;  ///< It is never shown as completed either.
    std::set<std::string> results;
  };
  void note(virtual_time& fact) const { fact = std::min(fact, world_.now()); }
  bool may_be_gone(std::uint64_t id) const;
  /// Returns the entries that a page must have dealt with, unless they were gone.
  std::vector<std::uint64_t> covered(const std::string& queue, const wire::entry_filter&, const wire::entry_range& rest,
                                     virtual_time began) const;
  /// Records the status, and returns why it is impossible, or null.
  const char* contradiction(const wire::entry_status&, virtual_time began);
  bool selects(const wire::change_entries&, std::uint64_t id) const;
  void check_requested(const std::string& queue, std::uint64_t id, bool is_retry) const;
  void check_alone(const work&);
  void check_order(const std::string& queue, const wire::queue_entry&, bool is_delayed);

  world& world_;
  bool exclusion_ = true;
  std::map<std::string, item> items_;                  // by message
  std::map<std::uint64_t, std::string> acknowledged_;  // messages by id
  std::set<std::uint64_t> done_, retried_, discarded_, removed_, may_lose_key_;
  std::set<std::uint64_t> unordered_;                             // A retry of these may be among the missed commands.
  std::map<std::uint64_t, std::map<std::uint64_t, rank>> ranks_;  // by id, and by the last fence before the retry
  std::map<std::uint64_t, wire::change_entries> unanswered_;
  std::uint64_t last_change_ = 0, retries_ = 0, missed_up_to_ = 0;
  wall_time highest_stamp_{};
  std::map<std::uint64_t, knowledge> known_;
  std::map<std::uint64_t, work> works_;
  std::uint64_t last_work_ = 0;
  std::map<std::string, std::set<std::uint64_t>> fences_;
  std::map<std::string, std::map<rank, fences>> in_order_;  // by queue, group and priority
};

}  // namespace coterie::sim
