#include "cycles/meters.hpp"

#include <atomic>
#include <cstdlib>
#include <new>

#include <malloc.h>

#include <rocksdb/perf_context.h>

namespace {

std::atomic<std::int64_t> allocations, allocated_bytes, live_bytes, peak_bytes, store_bytes;
thread_local bool is_in_store = false;

/// It is at the end of a block, because RocksDB passes the addresses of blocks to malloc_usable_size().
struct [[gnu::packed]] trailer {
  std::int64_t size;
  bool belongs_to_store;
};

trailer& trailer_of(void* block) {
  return *reinterpret_cast<trailer*>(static_cast<char*>(block) + ::malloc_usable_size(block) - sizeof(trailer));
}

}  // namespace

// The standard library implements the array and nothrow forms with these.
void* operator new(std::size_t requested) {
  void* block = std::malloc(requested + sizeof(trailer));
  if (block == nullptr) throw std::bad_alloc();
  const auto size = static_cast<std::int64_t>(requested);
  trailer_of(block) = {size, is_in_store};
  ++allocations;
  allocated_bytes += size;
  if (is_in_store) store_bytes += size;
  const auto live = live_bytes += size;
  for (auto peak = peak_bytes.load(); peak < live && !peak_bytes.compare_exchange_weak(peak, live);) {
  }
  return block;
}

[[gnu::noinline]] void operator delete(void* block) noexcept {
  if (block == nullptr) return;
  const auto t = trailer_of(block);
  live_bytes -= t.size;
  if (t.belongs_to_store) store_bytes -= t.size;
  std::free(block);
}

void operator delete(void* block, std::size_t) noexcept { operator delete(block); }

namespace coterie::test {

work work_so_far() {
  const auto& c = *rocksdb::get_perf_context();
  const auto steps = c.internal_key_skipped_count + c.internal_delete_skipped_count + c.seek_child_seek_count +
                     c.next_on_memtable_count + c.prev_on_memtable_count;
  return {allocations, allocated_bytes, static_cast<std::int64_t>(steps)};
}

std::int64_t heap_bytes() { return live_bytes; }

std::int64_t take_peak_heap_bytes() { return peak_bytes.exchange(live_bytes); }

store_allocations::store_allocations() { is_in_store = true; }
store_allocations::~store_allocations() { is_in_store = false; }

std::int64_t heap_bytes_outside_store() { return live_bytes - store_bytes; }

}  // namespace coterie::test
