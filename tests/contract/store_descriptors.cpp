// A running store waits for descriptors, whichever of its files it has to open.
#include <atomic>
#include <chrono>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include <sys/resource.h>

#include "contract/store_disks.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// While this object lives, the process can open files only for brief moments, so most opens fail at first.
class descriptor_shortage {
 public:
  descriptor_shortage() {
    ::getrlimit(RLIMIT_NOFILE, &usual_);
    thread_ = std::jthread([this](const std::stop_token& stop) {
      const rlimit none{3, usual_.rlim_max};
      while (!stop.stop_requested()) {
        ::setrlimit(RLIMIT_NOFILE, &none);
        std::this_thread::sleep_for(std::chrono::microseconds(500));
        ::setrlimit(RLIMIT_NOFILE, &usual_);
        std::this_thread::sleep_for(std::chrono::microseconds(100));
      }
    });
  }

 private:
  rlimit usual_{};
  std::jthread thread_;
};

}  // namespace

TEST_CASE("a store that lacks descriptors still writes, flushes, compacts, reads and installs a snapshot") {
#ifdef __SANITIZE_ADDRESS__
  WARN("skipped: UBSan's own checks need descriptors");
  return;
#endif
  std::atomic<int> waits = 0;
  real_disk d;
  d.s->wait_for_descriptors({}, [&] { ++waits; });
  const std::string value(20'000, 'x');
  std::vector<disk::item> snapshot;
  for (int i = 10; i < 40; ++i) snapshot.push_back(item("s" + std::to_string(i), value));
  {
    const descriptor_shortage shortage;
    for (int round = 0; round < 3 || waits == 0; ++round) {
      for (int i = 0; i < 15; ++i) write(d, {put(space::state, "k" + std::to_string(i), value)}, true);
      CHECK(d.range(whole(space::state)).items.size() == (round == 0 ? 15 : 45));
      d.install_begin();
      d.install_chunk(snapshot);
      d.install_commit({});
    }
  }
  CHECK_FALSE(d.s->failed());
  d.restart();
  CHECK(d.range(whole(space::state)).items == snapshot);
}
