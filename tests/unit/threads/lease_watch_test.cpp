// The watch over the lease: what depends on an epoch ends when the epoch does, once.
#include "threads/lease_watch.hpp"

#include <atomic>
#include <future>

#include "catch.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::session_epoch;
using coterie::runtime::lease_watch;
using coterie::runtime::signal_mask;

struct validity {
  std::atomic<coterie::duration> left = coterie::duration(1h);
  lease_watch watch{signal_mask::all(), [this](session_epoch e) {
                      return e == session_epoch(1) ? left.load() : coterie::duration::zero();
                    }};
};

TEST_CASE("an entry is over when its epoch is, and not before") {
  validity v;
  std::promise<void> over, other;
  v.watch.add(session_epoch(1), [&] { over.set_value(); });
  v.watch.add(session_epoch(2), [&] { other.set_value(); });
  other.get_future().wait();  // the watch has looked at all of them
  auto f = over.get_future();
  CHECK(f.wait_for(0s) == std::future_status::timeout);
  v.left = coterie::duration::zero();
  v.watch.look();
  f.wait();
}

TEST_CASE("the end comes by time alone") {
  validity v;
  v.left = 20ms;
  std::promise<void> over;
  // Nobody says that the lease has ended: the watch finds out when the time it was told is over.
  std::atomic<int> looks = 0;
  lease_watch watch(signal_mask::all(),
                    [&](session_epoch) { return ++looks == 1 ? coterie::duration(20ms) : coterie::duration::zero(); });
  watch.add(session_epoch(1), [&] { over.set_value(); });
  over.get_future().wait();
  CHECK(looks == 2);
}

TEST_CASE("the watch asks for the validity of an epoch, and not of each entry") {
  constexpr int entries = 10'000;
  std::atomic<int> questions = 0;
  lease_watch watch(signal_mask::all(), [&](session_epoch) { return ++questions, coterie::duration(1h); });
  for (int i = 0; i < entries; ++i) watch.add(session_epoch(1), [] {});
  std::promise<void> first, second;
  watch.end(watch.add(session_epoch(1), [&] { first.set_value(); }));
  first.get_future().wait();
  watch.end(watch.add(session_epoch(1), [&] { second.set_value(); }));
  second.get_future().wait();
  // Each of the two rounds has looked at the epoch, and so does one for each second that the test takes.
  CHECK(questions >= 2);
  CHECK(questions < entries);
}

TEST_CASE("what is removed is not called, what is ended is called at once") {
  validity v;
  std::atomic<int> removed = 0;
  std::promise<void> ended;
  const auto a = v.watch.add(session_epoch(1), [&] { ++removed; });
  const auto b = v.watch.add(session_epoch(1), [&] { ended.set_value(); });
  v.watch.remove(a);
  v.watch.end(b);
  v.watch.end(b);
  ended.get_future().wait();
  v.watch.stop();
  CHECK(removed == 0);
}

TEST_CASE("stopping the watch ends everything") {
  validity v;
  int over = 0;
  for (int i = 0; i < 3; ++i) v.watch.add(session_epoch(1), [&] { ++over; });
  v.watch.stop();
  CHECK(over == 3);
}

}  // namespace
