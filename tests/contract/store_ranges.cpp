// Range deletions delete exactly their rows, and leave a bounded cost behind however often they are repeated.
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <map>
#include <numeric>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <rocksdb/sst_file_reader.h>

#include "base/random.hpp"
#include "contract/store_disks.hpp"
#include "support/eventually.hpp"

namespace coterie::test {
namespace {

using model = std::map<space, std::map<bytes, bytes>>;

void apply_op(const disk::op& op, model& all) {
  auto& rows = all[op.in];
  if (op.what == disk::op::kind::put)
    rows[op.key] = to_bytes(as_text(op.value.view()));
  else if (op.what == disk::op::kind::erase)
    rows.erase(op.key);
  else
    std::erase_if(rows, [&](const auto& row) { return op.key <= row.first && (op.end.empty() || row.first < op.end); });
}

void compare(store& s, const model& expected, std::uint64_t view = 0) {
  for (const auto& [in, rows] : expected)
    REQUIRE(text(must(s.range(whole(in, view))).items) == text(std::vector<disk::item>(rows.begin(), rows.end())));
}

/// The keys are few and short, so that ranges often nest, touch, coincide or are empty.
disk::op random_op(rng& random) {
  const auto key = [&] {
    std::string text(random.chance(0.03) ? 0 : 1 + random.below(2), ' ');
    for (auto& c : text) c = "\0abcd\xff"[random.below(6)];
    return text;
  };
  const auto in = random.chance(0.8) ? space::state : random.chance(0.5) ? space::local : space::meta;
  const auto first = key();
  if (random.chance(0.7)) return put(in, first, std::to_string(random.below(1'000'000)));
  return random.chance(0.2) ? erase(in, first) : erase_range(in, first, key());
}

/// Returns the number of range deletions in each table that has any.
std::vector<std::uint64_t> ranges_in_tables(const temporary_directory& directory) {
  std::vector<std::uint64_t> counts;
  for (const auto& file : std::filesystem::directory_iterator(directory.path() / "db")) {
    rocksdb::SstFileReader table{rocksdb::Options()};
    if (file.path().extension() == ".sst" && table.Open(file.path()).ok())
      counts.push_back(table.GetTableProperties()->num_range_deletions);
  }
  std::erase(counts, 0);
  return counts;
}

void write_derived(store& s, const disk::batch& b) {
  const disk::batch* one[] = {&b};
  must(s.write_derived(one));
}

std::string numbered(int number) { return fmt::format("k{:06}", number); }

}  // namespace

TEST_CASE("overlapping range deletions leave the same rows as in a map", "[store]") {
  const auto seed = GENERATE(1u, 2u, 3u);
  CAPTURE(seed);
  rng random(seed);
  const temporary_directory directory;
  auto options = small_options();
  options.max_unflushed_ranges = 40;
  options.small_range = 100;  // This is about seven rows, so both forms of deletion occur.
  auto s = must(store::open(directory.path(), options));
  model expected, viewed;
  must(s->open_view(1));
  for (int step = 1; step <= 1'000; ++step) {
    std::vector<disk::batch> batches(1 + random.below(3));
    std::vector<const disk::batch*> all;
    for (auto& b : batches) {
      for (auto n = random.below(20); n > 0; --n) apply_op(b.emplace_back(random_op(random)), expected);
      all.push_back(&b);
    }
    // A restart may lose derived writes, so they come last. Some follow a write that is not in the tables yet.
    const auto logged = step <= 600 ? all.size() : random.below(all.size());
    must(s->write(std::span(all).first(logged), false));
    must(s->write_derived(std::span(all).subspan(logged)));
    compare(*s, expected);
    if (step % 50 != 0) continue;
    compare(*s, viewed, 1);
    must(s->close_view(1));
    if (step <= 600) {
      s.reset();
      s = must(store::open(directory.path(), options));
      compare(*s, expected);
    }
    must(s->open_view(1));
    viewed = expected;
  }
}

TEST_CASE("a range leaves a range deletion in the tables only if it is large, or its write has no time left",
          "[store]") {
  const auto [rows, row_size, has_time, expected] = GENERATE(table<int, std::size_t, bool, std::uint64_t>(
      {{100, 10'000, true, 0}, {110, 10'000, true, 3}, {256, 10, true, 0}, {257, 10, true, 3}, {1, 10, false, 2}}));
  CAPTURE(rows, row_size, has_time);
  const temporary_directory directory;
  store::options options;
  options.reserve = 0;
  options.max_unflushed_ranges = 1;
  options.max_range_reading = has_time ? patience : std::chrono::seconds(0);
  const auto s = must(store::open(directory.path(), options));
  disk::batch puts, ranges;
  for (int row = 0; row < 3 * rows; ++row) puts.push_back(put(space::state, numbered(row), std::string(row_size, 'x')));
  for (int row = 0; row < 3 * rows; row += rows)
    ranges.push_back(erase_range(space::state, numbered(row), numbered(row + rows)));
  ranges.push_back(erase_range(space::local, "a", "b"));  // This one causes a flush.
  write_derived(*s, puts);
  write_derived(*s, ranges);
  const auto total = [&] {
    const auto counts = ranges_in_tables(directory);
    return std::reduce(counts.begin(), counts.end());
  };
  CHECK(must(s->range(whole(space::state))).items.empty());
  CHECK(eventually(total, expected + 1));
}

TEST_CASE("a logged range deletion also deletes the rows that a crash brings back", "[store]") {
  real_disk d;
  write(d, {put(space::state, "a", "1"), put(space::state, "b", "2")}, true);
  d.write_derived({erase(space::state, "a")});
  write(d, {erase_range(space::state, "a", "c")}, true);
  d.restart();
  CHECK(text(d, space::state).empty());
}

// A queue that is created and dropped again and again causes such deletions.
TEST_CASE("a range that is deleted repeatedly is read only while that is cheap, and then flushed (rocksdb#11407)",
          "[store][lesson]") {
  const temporary_directory directory;
  store::options options;
  options.reserve = 0;
  options.max_unflushed_ranges = 100;
  const auto s = must(store::open(directory.path(), options));
  // Each round leaves 50 rows and their deletions, so the reads give up after about 100 rounds.
  constexpr int rows = 250 * 50;
  for (int end = 50; end <= rows; end += 50) {
    disk::batch b{erase_range(space::state, "k", "l")};
    for (int row = end - 50; row < end; ++row) b.push_back(put(space::state, numbered(row), "entry"));
    write_derived(*s, b);
  }
  CHECK(eventually([&] { return ranges_in_tables(directory).size(); }, 1));
  const auto left = must(s->range(whole(space::state))).items;
  REQUIRE(left.size() == 50);
  CHECK(to_text(left.front().first) == numbered(rows - 50));
}

}  // namespace coterie::test
