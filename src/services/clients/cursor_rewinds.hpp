// Rewinds the cursors of a node's default instance once for each data directory (docs/reference/session-protocol.md,
// "Rewind the cursors of a new data directory").
//
// The replicated cursor may describe data that was lost with an earlier directory. The node therefore reports the start
// of the journal as its position, until a client of this directory has moved it. That needs no command of its own, so
// no crash can leave a rewind half done.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kernel/kernel.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::engine {

class cursor_rewinds {
 public:
  struct cursor_id {
    machine::instance_id instance;
    std::string journal, consumer;
    friend auto operator<=>(const cursor_id&, const cursor_id&) = default;
  };

  explicit cursor_rewinds(kernel&);

  /// Takes or moves a cursor of the caller's instance.
  void use(const admitted_call&, machine::use_cursor);
  /// Responds once all moves so far are recorded on this node's disk.
  void get(call_id, const cursor_id&);
  bool cancel(call_id id) { return readers_.erase(id) != 0; }

 private:
  struct progress {
    std::uint64_t start = 0;  ///< The position that the first take reported.
    bool has_moved = false;   ///< Only such cursors are stored.
  };

  /// Refuses the call unless the instance is named after this node.
  bool admit(call_id, const machine::instance_id&);
  wire::cursor_position on_used(const cursor_id&, bool is_move, wire::cursor_position stored);
  wire::cursor_position position_of(const cursor_id&) const;
  void on_saved();
  void forget_expired();

  kernel& k_;
  std::map<cursor_id, progress> cursors_;
  std::size_t unsaved_ = 0;
  std::map<call_id, cursor_id> readers_;  // They wait until nothing is unsaved.
};

}  // namespace coterie::engine
