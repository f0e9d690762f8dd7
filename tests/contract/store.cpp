// What every disk does, be it RocksDB or the simulated one: order, atomicity, ranges, views, installs, restarts.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <random>
#include <thread>

#include <fmt/format.h>

#include "base/random.hpp"
#include "contract/store_disks.hpp"
#include "support/eventually.hpp"

namespace coterie::test {

#define ON_BOTH_DISKS(name) TEMPLATE_TEST_CASE(name, "[store]", real_disk, simulated_disk)

ON_BOTH_DISKS("spaces are apart and keep their keys in byte order") {
  TestType d;
  write(d, {put(space::meta, "b", "1"), put(space::meta, "a", "2"), put(space::meta, "\xff", "3"),
            put(space::log, "a", "4"), put(space::state, "a", "5"), put(space::local, "", "6"),
            put(space::meta, "ab", "")});
  CHECK(text(d, space::meta) == "a=2 ab= b=1 \xff=3");
  CHECK(text(d, space::log) == "a=4");
  CHECK(text(d, space::state) == "a=5");
  CHECK(text(d, space::local) == "=6");
}

ON_BOTH_DISKS("the operations of a write happen in their order") {
  TestType d;
  write(d, {put(space::log, "a", "1"), put(space::log, "b", "1"), put(space::log, "c", "1")});
  const disk::batch first{erase_range(space::log, "a", "c"), put(space::log, "b", "2"), put(space::log, "d", "2")};
  const disk::batch second{erase(space::log, "d"), put(space::log, "e", "1"), put(space::log, "e", "2"),
                           erase(space::log, "no such key")};
  const disk::batch* both[] = {&first, &second};
  d.write(both, true);
  CHECK(text(d, space::log) == "b=2 c=1 e=2");
}

ON_BOTH_DISKS("erase_range ends before its end, or with the space") {
  TestType d;
  for (const auto in : {space::meta, space::log, space::state, space::local}) {
    write(d, {put(in, "a", "1"), put(in, "b", "1"), put(in, "c", "1"), put(in, "\xff\xff\xff\xff", "1")});
    write(d, {erase_range(in, "c", "a"), erase_range(in, "b", "b")});
    CHECK(text(d, in) == "a=1 b=1 c=1 \xff\xff\xff\xff=1");
    write(d, {erase_range(in, "a", "b")});
    CHECK(text(d, in) == "b=1 c=1 \xff\xff\xff\xff=1");
    write(d, {erase_range(in, "c", "")});
    CHECK(text(d, in) == "b=1");
  }
  write(d, {erase_range(space::log, "", "")});
  CHECK(text(d, space::log).empty());
  CHECK(text(d, space::state) == "b=1");
}

ON_BOTH_DISKS("a range is cut by its limits and goes on after its last key") {
  TestType d;
  write(d, {put(space::state, "a", "11"), put(space::state, "b", "22"), put(space::state, "c", "33"),
            put(space::state, "d", "44")});
  query q;
  q.from = to_bytes("b");
  const auto read = [&] {
    const auto p = d.range(q);
    return text(p.items) + (p.more ? " +" : "");
  };
  CHECK(read() == "b=22 c=33 d=44");
  q.max_items = 3;
  CHECK(read() == "b=22 c=33 d=44");
  q.max_items = 2;
  CHECK(read() == "b=22 c=33 +");
  q.max_items = 0;
  CHECK(read() == "b=22 +");
  q.max_items = 10;
  q.max_bytes = 6;  // of keys and values
  CHECK(read() == "b=22 c=33 +");
  q.max_bytes = 5;
  CHECK(read() == "b=22 +");
  q.max_bytes = 1;
  CHECK(read() == "b=22 +");
  q.max_bytes = 100;
  q.to = to_bytes("d");
  CHECK(read() == "b=22 c=33");
  q.to = to_bytes("b");
  CHECK(read().empty());
  q.to = to_bytes("a");
  CHECK(read().empty());
}

ON_BOTH_DISKS("a reverse range begins at its end") {
  TestType d;
  for (const auto in : {space::state, space::local}) {
    write(d, {put(in, "a", "1"), put(in, "b", "2"), put(in, "c", "3"), put(in, "d", "4")});
    query q;
    q.in = in;
    q.reverse = true;
    const auto read = [&] {
      const auto p = d.range(q);
      return text(p.items) + (p.more ? " +" : "");
    };
    CHECK(read() == "d=4 c=3 b=2 a=1");
    q.from = to_bytes("b");
    q.to = to_bytes("d");
    CHECK(read() == "c=3 b=2");
    q.max_items = 1;
    CHECK(read() == "c=3 +");
    q.to = to_bytes("c");
    CHECK(read() == "b=2");
    q.to = to_bytes("b");
    CHECK(read().empty());
  }
}

ON_BOTH_DISKS("keys and erased ranges that begin alike do not get into each other's way (rocksdb#12558)") {
  TestType d;
  write(d, {erase_range(space::state, "k0", "k9")});
  write(d, {put(space::state, "k1", "1"), put(space::state, "k3", "3")});
  CHECK(text(d, space::state) == "k1=1 k3=3");
  write(d, {erase_range(space::state, "k2", "k4"), put(space::state, "k5", "5")});
  write(d, {put(space::state, "k2", "2")});
  CHECK(text(d, space::state) == "k1=1 k2=2 k5=5");
}

ON_BOTH_DISKS("a view stays as it was") {
  TestType d;
  write(d, {put(space::state, "a", "1"), put(space::local, "a", "1")});
  d.open_view(7);
  write(d, {put(space::state, "a", "2"), put(space::state, "b", "2"), erase(space::local, "a")}, true);
  d.open_view(8);
  write(d, {erase_range(space::state, "", "")});
  CHECK(text(d, space::state, 7) == "a=1");
  CHECK(text(d, space::local, 7) == "a=1");
  CHECK(text(d, space::state, 8) == "a=2 b=2");
  CHECK(text(d, space::local, 8).empty());
  CHECK(text(d, space::state).empty());
  d.close_view(7);
  d.close_view(7);
  CHECK(text(d, space::state, 8) == "a=2 b=2");
}

ON_BOTH_DISKS("an install replaces the state in one step") {
  TestType d;
  write(d, {put(space::state, "old", "1"), put(space::log, "old", "1"), put(space::meta, "m", "1")});
  d.install_begin();
  d.install_chunk(std::vector{item("a", "1"), item("c", "1")});
  write(d, {put(space::state, "older", "1")});
  d.install_chunk(std::vector{item("b", "1"), item("c", "2")});
  CHECK(text(d, space::state) == "old=1 older=1");
  d.open_view(1);
  d.install_commit({put(space::meta, "m", "2"), erase_range(space::log, "", ""), put(space::state, "d", "1"),
                    erase(space::state, "b")});
  CHECK(text(d, space::state) == "a=1 c=2 d=1");
  CHECK(text(d, space::log).empty());
  CHECK(text(d, space::meta) == "m=2");
  CHECK(text(d, space::state, 1) == "old=1 older=1");

  write(d, {put(space::state, "e", "1")});
  d.restart();
  CHECK(text(d, space::state) == "a=1 c=2 d=1 e=1");
  CHECK(text(d, space::meta) == "m=2");

  SECTION("which may be larger than a table, in any order") {
    std::map<std::string, std::string> expected;
    d.install_begin();
    for (const int first : {100, 300, 0, 200, 50}) {
      std::vector<disk::item> items;
      for (int i = first; i < first + 150; ++i) {
        const auto key = fmt::format("{:04}", i);
        expected[key] = std::to_string(first) + std::string(1'000, 'x');
        items.push_back(item(key, expected[key]));
      }
      d.install_chunk(items);
    }
    d.install_commit({});
    for (int i = 0; i < 2; ++i) {
      std::map<std::string, std::string> found;
      for (const auto& [k, v] : d.range(whole(space::state)).items) found[to_text(k)] = to_text(v);
      CHECK(found == expected);
      d.restart();
    }
  }
  SECTION("and can be followed by another, with views across both") {
    d.open_view(2);
    d.install_begin();
    d.install_chunk(std::vector{item("z", "1")});
    d.install_commit({});
    d.open_view(3);
    d.install_begin();
    d.install_commit({});
    CHECK(text(d, space::state, 2) == "a=1 c=2 d=1 e=1");
    CHECK(text(d, space::state, 3) == "z=1");
    CHECK(text(d, space::state).empty());
    d.restart();
    CHECK(text(d, space::state).empty());
  }
}

TEMPLATE_TEST_CASE("an unfinished install is dropped by a restart and by the next one (nuraft#562)", "[store][lesson]",
                   real_disk, simulated_disk) {
  TestType d;
  write(d, {put(space::state, "a", "1")});
  d.install_begin();
  for (int tables = GENERATE(1, 40); tables > 0; --tables)  // so many are in the database before the commit
    d.install_chunk(std::vector{item("x", std::to_string(tables))});
  CHECK(text(d, space::state) == "a=1");
  SECTION("but is whole when it is committed") {
    d.install_commit({});
    d.restart();
    CHECK(text(d, space::state) == "x=1");
  }
  SECTION("restart") {
    d.restart();
    CHECK(text(d, space::state) == "a=1");
    d.install_begin();
    d.install_chunk(std::vector{item("y", "1")});
    d.install_commit({});
    CHECK(text(d, space::state) == "y=1");
  }
  SECTION("begun again") {
    d.install_begin();
    d.install_chunk(std::vector{item("y", "1")});
    d.install_commit({});
    CHECK(text(d, space::state) == "y=1");
    d.restart();
    CHECK(text(d, space::state) == "y=1");
  }
}

ON_BOTH_DISKS("a start reads three spaces and part of the state") {
  TestType d;
  write(d, {put(space::meta, "m", "1"), put(space::log, "l", "1"), put(space::local, "o", "1"),
            put(space::state, "a", "1"), put(space::state, "b", "1"), put(space::state, "c", "1")});
  d.restart();
  const auto i = d.load(to_bytes("a"), to_bytes("c"));
  CHECK(text(i.meta) == "m=1");
  CHECK(text(i.log) == "l=1");
  CHECK(text(i.local) == "o=1");
  CHECK(text(i.state) == "a=1 b=1");
  CHECK(text(d.load(to_bytes("b"), {}).state) == "b=1 c=1");
}

ON_BOTH_DISKS("an empty disk is empty, and empty writes are harmless") {
  TestType d;
  d.write({}, true);
  d.write({}, false);
  write(d, {}, true);
  const auto i = d.load({}, {});
  CHECK(i.meta.size() + i.log.size() + i.local.size() + i.state.size() == 0);
  CHECK_FALSE(d.range({}).more);
}

// ---- the two against each other ------------------------------------------------------------------------------------

namespace {

constexpr space all_spaces[] = {space::meta, space::log, space::state, space::local};

bytes random_key(rng& random) {
  static constexpr std::string_view letters("\x00\x01 ab\xfe\xff", 7);
  bytes r(random.below(5));
  for (auto& b : r) b = static_cast<std::byte>(letters[random.below(letters.size())]);
  return r;
}

bytes random_value(rng& random) {
  return bytes(random.chance(0.05) ? 4'000 : random.below(20), static_cast<std::byte>(random.below(256)));
}

disk::batch random_batch(rng& random) {
  disk::batch b;
  for (auto n = random.below(6); n > 0; --n) {
    const auto in = all_spaces[random.below(4)];
    const auto kind = random.below(10);
    if (kind < 7) b.push_back(disk::put(in, random_key(random), random_value(random)));
    if (kind == 7) b.push_back(disk::erase(in, random_key(random)));
    if (kind == 8) b.push_back(disk::erase_range(in, random_key(random), random_key(random)));
    if (kind == 9 && random.chance(0.2)) b.push_back(disk::erase_range(in, random_key(random), {}));
  }
  return b;
}

query random_query(rng& random, const std::vector<std::uint64_t>& views) {
  query q;
  q.in = all_spaces[random.below(4)];
  if (random.chance(0.5)) q.from = random_key(random);
  if (random.chance(0.5)) q.to = random_key(random);
  if (random.chance(0.5)) q.max_items = random.below(10);
  if (random.chance(0.3)) q.max_bytes = random.below(200);
  q.reverse = random.chance(0.4);
  if (!views.empty() && random.chance(0.5)) q.view = views[random.below(views.size())];
  return q;
}

/// One run of random operations on both disks; every answer must be the same.
struct twins {
  rng random;
  real_disk real;
  simulated_disk simulated;
  std::vector<std::uint64_t> views;
  std::uint64_t next_view = 1;
  bool installing = false;

  explicit twins(std::uint64_t seed) : random(seed) {}

  template <class F>
  void both(F f) {
    f(real);
    f(simulated);
  }

  void compare(const query& q) {
    if (q.in == space::log) {
      REQUIRE(real.load({}, {}).log == simulated.load({}, {}).log);
      return;
    }
    const auto a = real.range(q);
    const auto b = simulated.range(q);
    REQUIRE(a.items == b.items);
    REQUIRE(a.more == b.more);
  }

  void write_some() {
    std::vector<disk::batch> batches(1 + random.below(3));
    std::vector<const disk::batch*> pointers;
    for (auto& b : batches) pointers.push_back(&(b = random_batch(random)));
    const bool sync = random.chance(0.1);
    both([&](auto& d) { d.write(pointers, sync); });
  }

  void install_some() {
    if (!installing || random.chance(0.1)) {
      both([](auto& d) { d.install_begin(); });
      installing = true;
    } else if (random.chance(0.6)) {
      std::vector<disk::item> items;
      for (auto n = random.below(8); n > 0; --n) items.emplace_back(random_key(random), random_value(random));
      both([&](auto& d) { d.install_chunk(items); });
    } else {
      const auto what = random_batch(random);
      both([&](auto& d) { d.install_commit(what); });
      installing = false;
    }
  }

  void view_some() {
    if (views.size() < 4) {
      both([&](auto& d) { d.open_view(next_view); });
      views.push_back(next_view++);
    } else {
      const auto i = static_cast<std::ptrdiff_t>(random.below(views.size()));
      both([&](auto& d) { d.close_view(views[static_cast<std::size_t>(i)]); });
      views.erase(views.begin() + i);
    }
  }

  void restart() {
    both([](auto& d) { d.restart(); });
    views.clear();
    installing = false;
    const auto a = real.load({}, {}), b = simulated.load({}, {});
    REQUIRE(a.meta == b.meta);
    REQUIRE(a.log == b.log);
    REQUIRE(a.local == b.local);
    REQUIRE(a.state == b.state);
  }

  void step() {
    const auto what = random.below(1'000);
    if (what < 600) write_some();
    if (what >= 600 && what < 700) install_some();
    if (what >= 700 && what < 760) view_some();
    if (what >= 760 && what < 998) compare(random_query(random, views));
    if (what >= 998) restart();
  }
};

}  // namespace

TEST_CASE("the simulated disk and RocksDB answer alike", "[store]") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    INFO("seed " << seed);
    twins t(seed);
    for (int i = 0; i < 1'500; ++i) t.step();
    t.restart();
  }
}

ON_BOTH_DISKS("what is derived is read at once, and a crash takes it back to some point") {
  TestType d;
  const auto number = [](int i) { return fmt::format("{:04}", i); };
  const int all = GENERATE(3, 400);  // the later ones flush tables
  for (int i = 1; i <= all; ++i) {
    write(d, {put(space::local, number(i), "")}, i % 3 == 0);
    d.write_derived({put(space::state, number(i), std::string(500, 'x')), put(space::meta, "applied", number(i))});
    REQUIRE(text(d, space::meta) == "applied=" + number(i));
  }
  CHECK(d.range(whole(space::state)).items.size() == static_cast<std::size_t>(all));
  d.restart();
  CHECK(d.range(whole(space::local)).items.size() == static_cast<std::size_t>(all));
  const auto left = d.range(whole(space::state)).items;
  CHECK(left.size() <= static_cast<std::size_t>(all));
  CHECK(text(d, space::meta) == (left.empty() ? "" : "applied=" + to_text(left.back().first)));
  if (!left.empty()) CHECK(to_text(left.back().first) == number(static_cast<int>(left.size())));
}

// The store brings these into its tables on another thread.
ON_BOTH_DISKS("a long batch is seen whole by whatever follows it, and is lost whole") {
  constexpr std::size_t rows = 900;
  TestType d;
  const auto write_long = [&](int round) {
    disk::batch b{put(space::meta, "applied", std::to_string(round))};
    for (std::size_t i = 0; i < rows; ++i) b.push_back(put(space::state, std::to_string(i), std::to_string(round)));
    d.write_derived(b);
  };
  const auto rows_of = [&](const std::string& round) {
    const auto all = d.range(whole(space::state)).items;
    return static_cast<std::size_t>(std::ranges::count(all, round, [](const auto& i) { return to_text(i.second); }));
  };
  for (int round = 1; round <= 40; ++round) {
    write_long(round);
    write(d, {put(space::local, "logged", std::to_string(round))}, true);
    if (round % 4 == 0) REQUIRE(rows_of(std::to_string(round)) == rows);
  }
  write_long(41);
  SECTION("a start") {
    d.restart();
    CHECK(text(d, space::local) == "logged=40");
    const auto applied = text(d, space::meta);
    if (applied.empty())
      CHECK(d.range(whole(space::state)).items.empty());
    else
      CHECK(rows_of(applied.substr(applied.find('=') + 1)) == rows);
  }
  SECTION("another state") {
    d.install_begin();
    d.install_chunk(std::vector{item("new", "1")});
    d.install_commit({});
    d.restart();
    CHECK(text(d, space::state) == "new=1");
    CHECK(text(d, space::meta) == "applied=41");
  }
}

ON_BOTH_DISKS("an installed state keeps what was derived before it, and nothing of it comes behind") {
  TestType d;
  d.write_derived({put(space::state, "old", "1"), put(space::meta, "m", "1")});
  d.install_begin();
  d.install_chunk(std::vector{item("new", "1")});
  d.install_commit({put(space::meta, "n", "2")});
  d.restart();
  CHECK(text(d, space::state) == "new=1");
  CHECK(text(d, space::meta) == "m=1 n=2");
}

// What stands in the log alone is found there again, and keeps no more of it than is needed.
ON_BOTH_DISKS("logs lose their beginnings with what is derived, and their ends at once") {
  TestType d;
  const auto key = [](char log, int i) { return std::string(3, '\0') + log + fmt::format("{:08}", i); };
  const auto begin = [](char log) { return std::string(3, '\0') + log; };
  const auto held = [&](char log) {
    std::string r;
    for (const auto& [k, v] : d.load({}, {}).log)
      if (to_text(k)[3] == log) r += (r.empty() ? "" : " ") + to_text(k).substr(9, 3);
    return r;
  };
  const std::string entry(1'000, 'e');
  for (int i = 1; i <= 600; ++i) {
    write(d, {put(space::log, key(1, i), entry), put(space::log, key(2, i), "")}, true);
    if (i % 100 == 50)
      d.write_derived({erase_range(space::log, begin(1), key(1, i - 1)), put(space::meta, "base", std::to_string(i))});
  }
  write(d, {erase_range(space::log, key(1, 553), begin(2)), put(space::log, key(1, 553), "another")}, true);
  CHECK(held(1) == "549 550 551 552 553");
  // The other one was never cut: it is written again when it alone keeps the log long.
  for (int i = 1; i <= 2'000; ++i) {
    write(d, {put(space::local, "cursor", std::string(1'000, 'c'))}, i % 50 == 0);
    if (i % 50 == 0) d.write_derived({put(space::state, "s", std::to_string(i))});
  }
  d.restart();
  // What was derived may be lost, and then entries are back that it had taken off.
  const auto base = text(d, space::meta);
  CHECK(held(1).ends_with("549 550 551 552 553"));
  if (base == "base=550") CHECK(held(1) == "549 550 551 552 553");
  CHECK(d.load({}, {}).log.back().second.empty());
  CHECK(held(2).starts_with("001 002 003"));
  CHECK(held(2).ends_with("599 600"));
}

TEST_CASE("the write-ahead log stays short, though rows stand in it alone", "[store]") {
  real_disk d;
  const auto size = [&] {
    std::uintmax_t n = 0;
    for (const auto& f : std::filesystem::directory_iterator(d.directory.path() / "db" / "wal"))
      if (f.path().extension() == ".log") n += f.file_size();
    return n;
  };
  const bool cut = GENERATE(true, false);
  write(d, {put(space::log, "kept", "1")}, true);
  for (int i = 1; i <= 5'000; ++i) {
    write(d, {put(space::log, fmt::format("logs{:08}", i), std::string(1'000, 'e'))}, i % 100 == 0);
    if (!cut) write(d, {erase(space::log, fmt::format("logs{:08}", i))});
    if (i % 100 != 0) continue;
    disk::batch b{put(space::state, "s", std::to_string(i))};
    if (cut) b.push_back(erase_range(space::log, "logs", fmt::format("logs{:08}", i)));
    d.write_derived(b);
    CHECK(size() < 12 * small_options().max_log);
  }
  CHECK(text(d.load({}, {}).log).starts_with("kept=1"));
  d.restart();
  CHECK(text(d.load({}, {}).log).starts_with("kept=1"));
  if (!cut) CHECK(text(d, space::log) == "kept=1");
}

TEST_CASE("what was erased gives its place back, also where nothing more is written", "[store]") {
  temporary_directory t;
  auto o = small_options();
  o.much_erased = 4 << 20;
  o.max_range_reading = patience;
  const auto s = must(store::open(t.path(), o));
  const auto tables = [&] {
    std::uintmax_t n = 0;
    std::error_code gone;
    for (const auto& f : std::filesystem::directory_iterator(t.path() / "db"))
      if (f.path().extension() == ".sst") n += f.file_size(gone);
    return n;
  };
  std::minstd_rand random(1);
  for (int i = 0; i < 200; ++i) {
    disk::batch b;
    for (int j = 0; j < 100; ++j) {
      std::string value(1'000, ' ');  // that can't be packed
      for (auto& c : value) c = static_cast<char>(random());
      b.push_back(put(space::state, fmt::format("j{:08}", 100 * i + j), value));
    }
    must(s->write(b, false));
  }
  const auto rows_per_erasure = GENERATE(20'000, 100, 1);
  const bool as_a_range = rows_per_erasure > 1;
  const auto key = [](int i) { return fmt::format("j{:08}", i); };
  disk::batch last{put(space::state, "k", "stays")};
  for (int i = 0; i < 20'000; i += rows_per_erasure) {
    // A row stays between the ranges, so they cannot be joined.
    if (as_a_range) last.push_back(erase_range(space::state, key(i + 1), key(i + rows_per_erasure)));
    if (!as_a_range && i % 10 != 0) last.push_back(disk::erase(space::state, to_bytes(key(i)), 1'000));
  }
  const disk::batch* one[] = {&last};
  must(s->write_derived(one));
  const auto before = tables();
  REQUIRE(before > 10'000'000);
  const auto free_and_measure = [&] {
    // A node calls this once a second. Faster calls would use up the attempts during a single compaction.
    std::this_thread::sleep_for(std::chrono::seconds(1));
    must(s->free_erased());
    return tables();
  };
  CHECK(eventually(free_and_measure, [&](auto size) { return size <= before / 4; }));
  CHECK(must(s->range(whole(space::state))).items.size() == (as_a_range ? 1u + 20'000 / rows_per_erasure : 2'001));
}

// ---- what only the simulated disk can lose -------------------------------------------------------------------------

TEST_CASE("a power loss takes some of the newest un-synced batches, whole (etcd#14143)", "[store][lesson]") {
  std::map<std::size_t, int> seen;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    rng random(seed);
    memory_disk d;
    std::vector<std::string> after;  // the state after each batch
    const auto note = [&] { after.push_back(text(d, space::log) + "|" + text(d, space::state)); };
    const std::size_t synced = random.below(5), all = synced + 4;
    for (std::size_t i = 0; i < all; ++i) {
      if (i == synced) {
        d.sync();
        note();
      }
      const auto key = std::string(1, static_cast<char>('a' + random.below(4)));
      if (random.chance(0.2)) {
        d.install_begin();
        d.install_chunk(std::vector{item(key, "i"), item("q", "i")});
        d.install_commit({put(space::log, key, std::to_string(i))}, false);
      } else if (random.chance(0.2)) {
        d.write({erase_range(space::log, "b", "d"), erase_range(space::state, key, "")}, false);
      } else {
        d.write({put(space::log, key, std::to_string(i)), put(space::state, key, std::to_string(i))}, false);
      }
      if (i >= synced) note();
    }
    REQUIRE(d.unsynced() == 4);
    const auto lost = d.crash(random);
    ++seen[lost];
    CHECK(text(d, space::log) + "|" + text(d, space::state) == after[4 - lost]);
    CHECK(d.unsynced() == 0);
  }
  CHECK(seen.size() == 5);  // from nothing to everything
}

TEST_CASE("a simulated sync that fails makes nothing durable, and is the last", "[store]") {
  memory_disk d;
  d.fail_sync_after(1);
  CHECK(d.write({put(space::log, "a", "1")}, true));
  CHECK_FALSE(d.write({put(space::log, "b", "1")}, true));
  CHECK(d.failed());
  CHECK_FALSE(d.write({put(space::log, "c", "1")}, true));
  CHECK_FALSE(d.sync());
  d.lose(d.unsynced());
  CHECK(text(d, space::log) == "a=1");
  CHECK(d.write({put(space::log, "d", "1")}, true));
}

TEST_CASE("a copied disk is another disk", "[store]") {
  memory_disk a;
  a.write({put(space::log, "a", "1")}, true);
  a.write({put(space::log, "b", "1")}, false);
  memory_disk b = a;
  b.write({put(space::log, "a", "2")}, true);
  a.lose(1);
  CHECK(text(a, space::log) == "a=1");
  CHECK(text(b, space::log) == "a=2 b=1");
  rng random(1);
  CHECK(a.corrupt(random, space::log));
  CHECK(text(a, space::log) != "a=1");
  CHECK(text(b, space::log) == "a=2 b=1");
}

}  // namespace coterie::test
