// Reads that a leader has not passed to Raft yet, because a value's end has come and the log does not say so
// (docs/internals/consensus.md 1.8). To Raft they are messages that take longer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <variant>

#include "raft/types.hpp"

namespace coterie::engine {

class held_reads {
 public:
  /// This node's own, by its number, or another one's request.
  using read = std::variant<std::uint64_t, raft::message>;
  struct held {
    read what;
    std::optional<log_index> until;  ///< it goes on when that is committed; none = no entry could be made yet
  };

  bool empty() const { return reads_.empty(); }
  /// Beyond `most` it is dropped: who waits for a read asks anew.
  void hold(held h, std::size_t most) {
    if (reads_.size() < most) reads_.push_back(std::move(h));
  }
  /// Those that wait for nothing beyond `commit`, or for no entry.
  std::deque<held> take(log_index commit) {
    std::deque<held> due;
    while (!reads_.empty() && reads_.front().until.value_or(commit) <= commit) {
      due.push_back(std::move(reads_.front()));
      reads_.pop_front();
    }
    return due;
  }
  std::deque<held> take_all() { return std::exchange(reads_, {}); }

 private:
  std::deque<held> reads_;
};

}  // namespace coterie::engine
