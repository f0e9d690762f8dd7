// The table against one of the standard library, and what its values share.
#include "local/cache_table.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <random>
#include <set>

#include "catch.hpp"
#include "local/read_lanes.hpp"

namespace {

using coterie::local::cache_entry;
using coterie::local::cache_table;
using coterie::local::read_lanes;

TEST_CASE("a table has what was added and not taken, also of keys that want the same place") {
  const std::uint64_t hashes = GENERATE(3, 50, 1'000'000);
  const auto hash = [&](int key) {
    const auto n = (static_cast<std::uint64_t>(key) * 0x9e37'79b9'7f4a'7c15 >> 20) % hashes;
    return ~n ^ n << 56;  // the first of them want the last places
  };
  cache_table t;
  std::map<int, cache_entry*> right;
  std::minstd_rand random(1);
  for (int i = 0; i < 5'000; ++i) {
    const auto key = static_cast<int>(random() % 300);
    if (const auto it = right.find(key); it == right.end()) {
      right[key] = &t.add(hash(key), std::to_string(key));
    } else {
      CHECK(t.take(*it->second)->key == std::to_string(key));
      right.erase(it);
    }
    const auto other = static_cast<int>(random() % 300);
    const auto there = right.find(other);
    CHECK(t.find(hash(other), std::to_string(other)) == (there == right.end() ? nullptr : there->second));
  }
  CHECK(t.size() == right.size());
  for (const auto& [key, e] : right) CHECK(t.find(hash(key), std::to_string(key)) == e);
  std::size_t seen = 0;
  t.each([&](const cache_entry&) { ++seen; });
  CHECK(seen == right.size());
}

TEST_CASE("keys with the same hash are told apart by any byte, and by their length") {
  cache_table t;
  std::map<std::string, cache_entry*> right;
  for (std::size_t size = 0; size <= 20; ++size)
    for (std::size_t other = 0; other <= size; ++other) {
      std::string key(size, 'a');
      if (other < size) key[other] = 'b';
      CHECK(t.find(7, key) == nullptr);
      right[key] = &t.add(7, key);
    }
  for (const auto& [key, e] : right) CHECK(t.find(7, key) == e);
}

TEST_CASE("keys that are much alike have hashes that are not") {
  constexpr std::size_t keys = 16'384;
  const auto bytes = [](std::uint64_t n) { return std::string(reinterpret_cast<const char*>(&n), sizeof n); };
  const std::vector<std::function<std::string(std::uint64_t)>> kinds{
      [](auto n) { return std::to_string(n); },
      [](auto n) { return "sku-" + std::to_string(n); },
      [](auto n) { return std::to_string(n) + "/profile"; },
      [&](auto n) { return bytes(n << 4); },
      [&](auto n) { return bytes(n << 48); },
      [&](auto n) { return bytes(n % 128 << 56) + bytes(n / 128 << 56); }};
  for (const auto& key : kinds) {
    std::set<std::uint64_t> hashes, places, tags;
    for (std::size_t n = 0; n < keys; ++n) {
      const auto hash = coterie::local::key_hash(key(n));
      hashes.insert(hash);
      places.insert(hash % keys);
      tags.insert(hash >> 56);
    }
    CHECK(hashes.size() == keys);
    CHECK(places.size() > keys * 6 / 10);  // by chance 63 %
    CHECK(tags.size() == 256);
  }
}

TEST_CASE("a table is cleared in the order of its entries in memory, in parts") {
  cache_table t;
  std::vector<const cache_entry*> gone;
  for (std::uint64_t i = 0; i < 1'000; ++i) {
    auto& e = t.add(i * 0x9e37'79b9'7f4a'7c15, std::to_string(i));
    e.what =
        std::shared_ptr<const void>(&e, [&](const void* x) { gone.push_back(static_cast<const cache_entry*>(x)); });
  }
  std::vector<std::size_t> parts;
  t.clear(400, [&] { parts.push_back(gone.size()); });
  CHECK(parts == std::vector<std::size_t>{400, 800});
  CHECK(gone.size() == 1'000);
  CHECK(std::ranges::is_sorted(gone, std::less<>()));
  CHECK(t.size() == 0);
}

TEST_CASE("a lane notices now and then what it asks for again and again") {
  read_lanes lanes([] { return 0; });
  read_lanes::reader r(lanes);
  REQUIRE(r);
  std::array<char, 1'000> things{};
  int often = 0;
  for (const auto& x : things) r.count_hit(), often += r.now_and_then() && r.again(&x);
  CHECK(often == 0);
  for (std::size_t i = 0; i < things.size(); ++i) r.count_hit(), often += r.now_and_then() && r.again(&things[0]);
  CHECK(often > 10);
}

TEST_CASE("a lane that asks often counts its references apart, of the same value") {
  const auto counts = std::make_shared<coterie::local::lane_counts>(4);
  cache_entry e(1, "a");
  const auto v = std::make_shared<const int>(5);
  const std::weak_ptr<const int> alive = v;
  e.replace(v, 0);
  const auto often = [] { return true; };
  const auto seldom = [] { return false; };
  CHECK(e.share(0, *counts, often).use_count() == 3);  // v, the entry's, and this one
  CHECK(e.share(2, *counts, seldom).use_count() == 3);
  const auto apart = e.share(2, *counts, often);
  CHECK(apart.use_count() == 2);
  CHECK(e.share(2, *counts, seldom).use_count() == 3);
  CHECK(apart == v);
  e.replace(nullptr, 0);
  CHECK(apart.use_count() == 1);
  CHECK(*static_cast<const int*>(apart.get()) == 5);
  CHECK(e.share(2, *counts, seldom) == nullptr);
}

}  // namespace
