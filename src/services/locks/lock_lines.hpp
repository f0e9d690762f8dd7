// The names of locks that this node has to do with, and when each is looked at again. A line has what the parts beside
// this one know of its name, each in a section of its own, for a decision needs all of them at once.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

class lock_lines {
 public:
  /// One request in the replicated queue, for the callers up to `last` that no earlier one is for: those behind them
  /// came after somebody of another node.
  struct place {
    ticket request;                     // the Lock command's ticket, until it is answered
    request_seq seq;                    // the request that waits in the replicated queue
    std::optional<std::uint64_t> last;  // nullopt: whoever comes
    std::chrono::milliseconds delay{0};
  };
  struct kept_grant {
    grant_id id;
    std::uint64_t next = 0;  // counts owners: the sequence of the next fence
    call_id user;            // who holds it, or keeps it; zero = nobody
    instant since;           // granted, or unused
    std::uint64_t idle = 0;  // its place among those that nobody uses
    wall_time used;
    std::chrono::milliseconds delay{0};
    bool last = false;      // its owner is the last one
    bool has_room = false;  // It has replaced another grant in a full cache.
  };
  /// Somebody of another node waits, behind the callers that came before it.
  struct demand {
    std::uint64_t before = 0;
    instant since;
  };
  struct line {
    // lock_callers: who waits
    std::map<std::uint64_t, call_id> waiting;  // by order of arrival
    std::size_t trying = 0;                    // how many waiters only try
    std::set<std::uint64_t> unasked;           // the trying waiters for whom nobody was asked yet
    duration patience{};                       // the longest of those that wait
    std::chrono::milliseconds delay{0};        // the longest that was asked for
    // lock_places
    std::vector<place> queue;  // in the order of the replicated one
    // lock_grants
    std::optional<kept_grant> held;
    std::optional<demand> wanted;  // another node's demand for what is held
    instant not_kept_until = instant::min();
    // lock_lines
    instant due = never;
  };
  using lines = std::map<std::string, line, std::less<>>;
  using iterator = lines::iterator;  ///< valid while somebody waits, or something is held

  explicit lock_lines(context& c) : ctx_(c) {}

  iterator begin() { return lines_.begin(); }
  iterator end() { return lines_.end(); }
  iterator find(std::string_view name) { return lines_.find(name); }
  std::size_t size() const { return lines_.size(); }
  /// Makes it where there is none.
  iterator open(const std::string& name) { return lines_.try_emplace(name).first; }
  /// If nothing is left of it.
  void forget(iterator);
  /// Looks at it then, or sooner.
  void arm(iterator, instant);
  /// One whose time has come; end() = none.
  iterator take_due();
  instant next_wake() const { return due_.empty() ? never : due_.begin()->first; }

 private:
  context& ctx_;
  lines lines_;
  std::set<std::pair<instant, std::string_view>> due_;  // the names are keys of lines_
};

}  // namespace coterie::engine
