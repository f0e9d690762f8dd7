// Ranges of keys, beside a plain set.
#include "kernel/log/key_ranges.hpp"

#include <set>

#include "base/random.hpp"
#include "catch.hpp"

TEST_CASE("ranges of keys have what a set of these keys has") {
  using namespace coterie;
  std::vector<bytes> keys;
  for (char c = 'a'; c <= 'h'; ++c) {
    keys.push_back(to_bytes(std::string(1, c)));
    keys.push_back(disk::key_behind(keys.back()));
  }
  rng r(1);
  engine::key_ranges ranges;
  std::set<std::size_t> wanted;
  for (int step = 0; step < 2'000; ++step) {
    const auto from = r.below(keys.size()), to = r.below(keys.size());
    if (r.chance(0.2)) {
      ranges.add(keys[from], keys[to]);
      for (auto i = from; i < to; ++i) wanted.insert(i);
    } else {
      ranges.remove(keys[from]);
      wanted.erase(from);
    }
    for (std::size_t i = 0; i < keys.size(); ++i) REQUIRE(ranges.contains(keys[i]) == wanted.contains(i));
  }
}
