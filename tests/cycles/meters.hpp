// Counts the work and the memory of the whole process, including RocksDB's. It must not depend on a clock, so that the
// load of the machine changes no result.
#pragma once

#include <cstdint>

namespace coterie::test {

struct work {
  std::int64_t allocations = 0, allocated_bytes = 0;
  std::int64_t steps = 0;  ///< The seeks of RocksDB's iterators, and the entries that they pass, live or deleted.

  friend work operator+(const work& a, const work& b) {
    return {a.allocations + b.allocations, a.allocated_bytes + b.allocated_bytes, a.steps + b.steps};
  }
  friend work operator-(const work& a, const work& b) {
    return {a.allocations - b.allocations, a.allocated_bytes - b.allocated_bytes, a.steps - b.steps};
  }
};

/// Returns the allocations of all threads so far, and the steps of the calling thread.
work work_so_far();

/// Returns the bytes that are allocated now.
std::int64_t heap_bytes();
/// Returns the highest value of heap_bytes() since the previous call.
std::int64_t take_peak_heap_bytes();

/// While this object exists, the allocations of its thread belong to the store. These scopes must not nest.
struct store_allocations {
  store_allocations();
  ~store_allocations();
  store_allocations(const store_allocations&) = delete;
  store_allocations& operator=(const store_allocations&) = delete;
};
/// Returns the part of heap_bytes() that does not belong to the store.
std::int64_t heap_bytes_outside_store();

}  // namespace coterie::test
