// The slots, threads and stop of a lane_pool.
#include "threads/lane_pool.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <latch>
#include <memory>
#include <semaphore>

#include "catch.hpp"
#include "support/eventually.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::runtime::lane_pool;
using coterie::test::eventually;

/// Each of its tasks hangs until the test releases one. The tasks keep it alive.
struct hanging_lane : std::enable_shared_from_this<hanging_lane> {
  std::atomic<int> started = 0, finished = 0;
  std::counting_semaphore<> releases{0};

  void post(lane_pool& pool, int count) {
    while (count-- > 0)
      pool.post(this, [self = shared_from_this()] {
        ++self->started;
        self->releases.acquire();
        ++self->finished;
      });
  }
  bool has_started(int count) const {
    return eventually([this] { return started.load(); }, count);
  }
};

TEST_CASE("a lane always runs one task, and the lanes take turns for the shared slots") {
  const auto pool = std::make_shared<lane_pool>(coterie::runtime::signal_mask::all(), 4, 1h);
  const auto first = std::make_shared<hanging_lane>(), second = std::make_shared<hanging_lane>();
  first->post(*pool, 10);
  second->post(*pool, 10);
  REQUIRE(first->has_started(5));
  REQUIRE(second->has_started(1));

  second->releases.release();
  REQUIRE(second->has_started(2));
  first->releases.release();
  REQUIRE(second->has_started(3));
  CHECK(first->started == 5);

  for (const auto& lane : {first, second}) lane->releases.release(10);
  CHECK(eventually([&] { return first->finished + second->finished; }, 20));
  first->releases.acquire();  // One release was not needed.
  first->post(*pool, 5);
  CHECK(first->has_started(15));
  first->releases.release(5);
  CHECK(pool->stop(coterie::test::patience));
}

TEST_CASE("the idle threads of a lane_pool end except for one, and later tasks get new ones") {
  static std::atomic<int> ended = 0;
  struct thread_end {
    ~thread_end() { ++ended; }
  };
  const auto pool = std::make_shared<lane_pool>(coterie::runtime::signal_mask::all(), 4, 1ms);
  for (int round = 1; round <= 3; ++round) {
    const auto running = std::make_shared<std::latch>(3);
    for (int task = 0; task < 3; ++task)
      pool->post(&ended, [running] {
        static thread_local const thread_end counter;
        running->count_down();
        eventually([&] { return running->try_wait(); });
      });
    REQUIRE(eventually([] { return ended.load(); }, coterie::test::at_least(std::size_t{2} * round)));
  }
  CHECK(pool->stop(coterie::test::patience));
}

TEST_CASE("the stop of a lane_pool waits once for all hung tasks, and drops the waiting ones") {
  const auto pool = std::make_shared<lane_pool>(coterie::runtime::signal_mask::all(), 0, 1h);
  std::array<std::shared_ptr<hanging_lane>, 100> lanes;
  for (auto& lane : lanes) (lane = std::make_shared<hanging_lane>())->post(*pool, 2);
  for (const auto& lane : lanes) REQUIRE(lane->has_started(1));
  const auto began = std::chrono::steady_clock::now();
  CHECK_FALSE(pool->stop(200ms));
  CHECK(std::chrono::steady_clock::now() - began < lanes.size() * 200ms);
  for (const auto& lane : lanes) lane->releases.release(2);
  for (const auto& lane : lanes) {
    CHECK(eventually([&] { return lane.use_count(); }, 1));
    CHECK(lane->started == 1);
  }
}

}  // namespace
