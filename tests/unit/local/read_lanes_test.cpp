// Threads that read in lanes, own them, and take them from each other, while one changes what they read.
#include "local/read_lanes.hpp"

#include <array>
#include <atomic>
#include <cstddef>
#include <thread>
#include <vector>

#include "catch.hpp"
#include "unit/local/process_barrier.hpp"

namespace {

using coterie::local::read_lanes;

constexpr std::size_t until_owned = 20'000;  // reads in a row, with room to spare
constexpr std::size_t turn = 7'000;          // reads between two yields: enough to own a lane

int first_processor() { return 0; }
int next_processor() {
  thread_local int reads = 0;
  return ++reads / 50'000;  // threads move, but seldom
}

/// What who holds a lane may write without care.
struct alignas(128) held {
  std::uint64_t reads = 0;
};

TEST_CASE("a lane has one reader at a time, and nobody reads while something changes") {
  const auto processor = GENERATE(first_processor, next_processor);
  const auto threads = GENERATE(as<std::size_t>(), 1, 2, 12);
  const auto barrier = GENERATE(as<read_lanes::barrier>(), nullptr, coterie::test::process_barrier());
  read_lanes lanes(processor, barrier);
  std::vector<held> by_lane(lanes.count());
  std::array<std::uint64_t, 2> both{};  // always the same
  std::atomic<std::uint64_t> torn = 0, reads = 0;
  std::atomic<bool> over = false;
  const auto read = [&](bool interrupted) {
    read_lanes::reader lane(lanes);
    if (!lane) return false;
    const auto first = both[0], before = by_lane[lane.number()].reads;
    if (interrupted) std::this_thread::yield();
    torn += first != both[1];
    by_lane[lane.number()].reads = before + 1;
    lane.count_hit();
    reads.fetch_add(1, std::memory_order_relaxed);
    return true;
  };
  {
    // Readers give up their processor by turns inside a lane and outside, as the end of a time slice would make them.
    std::vector<std::jthread> readers;
    for (std::size_t t = 0; t < threads; ++t)
      readers.emplace_back([&] {
        for (std::size_t i = 1; !over; ++i)
          if (const auto at = i % (2 * turn); !read(at == turn) || at == 0) std::this_thread::yield();
      });
    for (int change = 0; change < 40; ++change) {
      for (const auto before = reads.load(); reads < before + until_owned;) std::this_thread::yield();
      lanes.close();
      ++both[0];
      std::this_thread::yield();
      ++both[1];
      lanes.reopen();
    }
    over = true;
  }
  CHECK(torn == 0);
  std::uint64_t sum = 0;
  for (const auto& l : by_lane) sum += l.reads;
  CHECK(sum == reads);
  CHECK(lanes.hits() == reads);
}

}  // namespace
