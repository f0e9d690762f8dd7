// Encoded state records on their way from the disk, or from a snapshot, into the state machine. Decoded records would
// take several times the memory of the state machine itself.
#pragma once

#include <deque>
#include <functional>

#include "base/bytes.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

class packed_records {
 public:
  /// Appends a stored row. Returns false, and leaves the row to the caller, if it does not decode or if it describes
  /// the cluster (globals, members and sessions): those few records are inspected before there is a state machine.
  bool add(byte_view key, byte_view value);
  /// Passes all records to the function in the order in which they were added, and releases their memory as it goes.
  void drain(const std::function<void(const machine::record&, byte_view encoded)>&);

 private:
  std::deque<bytes> blocks_;  // each record is its size, its class letter, and its encoding
};

}  // namespace coterie::engine
