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
  /// Somebody asks for that; it may happen at any time from now on.
  void ordering(std::uint64_t id, machine::entry_order);
  void removed(std::uint64_t id) { removed_.insert(id); }

  /// Gives a number for the work that begins.
  std::uint64_t given(std::size_t node, const std::string& queue, const wire::queue_entry&, virtual_time until);
  void extended(std::uint64_t work, virtual_time until);
  /// Returns the result that the handler reports.
  std::string ended(std::uint64_t work, bool done);

  // queue_checker_entries.cpp defines these. `began` is the time at which the request was sent.
  /// Returns the id of a running or recent entry. At least one entry must have been acknowledged.
  std::uint64_t draw_id(std::string_view queue, rng&) const;
  /// Records that the change may happen at any time from now on. Its range must be small.
  void changing(const wire::change_entries&);
  void changed(const wire::change_entries&, virtual_time began, const wire::entries_changed&);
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
  void check_alone(const work&);
  void check_order(const std::string& queue, const wire::queue_entry&);

  world& world_;
  bool exclusion_ = true;
  std::map<std::string, item> items_;                  // by message
  std::map<std::uint64_t, std::string> acknowledged_;  // messages by id
  std::set<std::uint64_t> done_, retried_, may_be_removed_, removed_, may_lose_key_, may_start_early_;
  std::map<std::uint64_t, knowledge> known_;
  std::map<std::uint64_t, work> works_;
  std::uint64_t last_work_ = 0;
  std::map<std::string, std::set<std::uint64_t>> fences_;
  std::map<std::string, std::map<std::uint64_t, fences>> in_order_;  // by queue, group and priority; then by id
};

}  // namespace coterie::sim
