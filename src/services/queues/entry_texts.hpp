// Reads the texts of one queue's entries from disk. Entries that are close together share a read, which also brings the
// entries that follow. Texts never change and ids are never reused, so the cached rows cannot become stale.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "services/queues/types.hpp"

namespace coterie::engine {

class entry_texts {
 public:
  /// Removes a text from the cache and returns it.
  std::optional<machine::entry_text> take(std::uint64_t id);
  /// Starts reading at least one of these entries, preferably the first ones. Does nothing while is_reading().
  std::vector<read_id> fetch(context&, disk_reader&, const std::string& queue, std::vector<const machine::entry_card*>);
  /// Returns the requested ids that the disk does not have, in ascending order.
  std::vector<std::uint64_t> on_read(const read_done&);
  bool is_reading() const { return !reads_.empty(); }

 private:
  std::map<read_id, std::vector<std::uint64_t>> reads_;  // with the requested ids
  std::map<std::uint64_t, disk::item> rows_;
  std::size_t bytes_ = 0;
  std::uint64_t last_id_ = 0;  // the last one that was read
};

}  // namespace coterie::engine
