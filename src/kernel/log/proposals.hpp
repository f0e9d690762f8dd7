// Encodes the leader's commands as payloads that every node can read (docs/internals/consensus.md 1.12). It knows
// neither what the commands do nor how entries are replicated.
#pragma once

#include <cstddef>
#include <deque>
#include <span>
#include <vector>

#include "kernel/context.hpp"
#include "machine/command.hpp"
#include "raft/types.hpp"

namespace coterie::engine {

class proposals {
 public:
  struct decoded_payload {
    std::vector<machine::command> commands;
    std::size_t size = 0;
    log_index index{};
  };
  struct batch {
    std::vector<shared_bytes> payloads;
    std::vector<decoded_payload> decoded;
  };

  explicit proposals(context& c) : ctx_(c) {}

  /// Adds the commands as one payload, or as several if one of them is unreadable. That command is replaced with its
  /// stand-in, or omitted if it has no session.
  void add(std::span<const machine::command>, batch& to);
  /// Keeps a few megabytes of the entries from `first` on, so that the leader need not decode them a second time.
  void keep(std::vector<decoded_payload>, log_index first, term_number);
  /// Returns the commands of the entry that is applied next, whichever node proposed it.
  result<std::vector<machine::command>> take_commands(const raft::entry&);

 private:
  context& ctx_;
  std::deque<decoded_payload> kept_;  // All of them were appended in term_.
  std::size_t kept_bytes_ = 0;
  term_number term_;
  instant next_report_ = instant::min();
};

}  // namespace coterie::engine
