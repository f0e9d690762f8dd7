// The news of this node (what `coterie events` shows): a bounded ring that streams follow. Knows nothing of where they
// come from. Not the events of the seam, which are what the engine is told.
#pragma once

#include <deque>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kernel/context.hpp"

namespace coterie::engine {

class event_feed {
 public:
  explicit event_feed(context& c) : ctx_(c) {}

  using field = std::pair<std::string_view, std::string_view>;
  void say(std::string_view kind, std::initializer_list<field> fields) { add(kind, fields); }
  void say(std::string_view kind, const std::map<std::string, std::string>& fields);
  /// Calls `f`, whose events get the time of the log entry that caused them, because a node can apply it much later.
  template <class F>
  void at_time(wall_time entry_time, F&& f) {
    const auto outer = std::exchange(entry_time_, entry_time);
    f();
    entry_time_ = outer;
  }
  /// Returns the time that an event would get now.
  wall_time event_time() const { return entry_time_.value_or(ctx_.now.wall); }
  void follow(call_id, const wire::follow_events&);
  /// Returns the last `max` events, oldest first, preceded by the recent cluster events that they have displaced.
  std::vector<wire::event_out> last(std::size_t max) const;
  void cancel(call_id);

 private:
  /// Each invalidation is an event, and most are never read: so each is kept in one piece.
  struct packed_event {
    std::uint64_t index = 0;
    wall_time at;
    std::string texts;  // its kind, then names and values in turns, each behind its length

    wire::event_out unpacked() const;
  };
  void add(std::string_view kind, std::span<const field>);
  void notify_lock_watchers(std::string_view kind, std::span<const field>);

  context& ctx_;
  std::optional<wall_time> entry_time_;
  std::uint64_t last_ = 0;
  std::size_t bytes_ = 0;
  std::deque<packed_event> ring_;
  std::deque<packed_event> cluster_events_;  // rare events, which busy services would push out of ring_
  std::map<call_id, std::uint64_t> followers_;
  std::map<call_id, std::string> watched_locks_;
  std::map<std::string, std::set<call_id>, std::less<>> lock_watchers_;  // the inverse of watched_locks_
};

}  // namespace coterie::engine
