// Range deletions delete exactly their rows, and leave a bounded cost behind however often they are repeated.
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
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

}  // namespace

TEST_CASE("overlapping range deletions leave the same rows as in a map", "[store]") {
  const auto seed = GENERATE(1u, 2u, 3u);
  CAPTURE(seed);
  rng random(seed);
  const temporary_directory directory;
  auto options = small_options();
  options.max_unflushed_ranges = 40;
  options.max_table_ranges = 10;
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
    // A restart may lose derived writes, so they come last.
    must(step <= 600 ? s->write(all, false) : s->write_derived(all));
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

TEST_CASE("nested range deletions are flushed early, and do not pile up in tables (rocksdb#11407)", "[store][lesson]") {
  const temporary_directory directory;
  store::options options;
  options.reserve = 0;
  options.max_unflushed_ranges = 100;
  options.max_table_ranges = 500;
  const auto s = must(store::open(directory.path(), options));
  const auto key = [](int run) { return fmt::format("k{:06}", run); };
  int runs = 0;
  const auto run_until = [&](int last) {
    while (runs < last) {
      ++runs;
      const disk::batch b{put(space::state, key(runs), "output"), erase_range(space::state, key(0), key(runs))};
      const disk::batch* one[] = {&b};
      must(s->write_derived(one));
    }
  };
  run_until(101);
  CHECK(eventually([&] { return ranges_in_tables(directory); }, std::vector<std::uint64_t>{100}));

  // RocksDB keeps range deletions while a lower level has a table around them. These rows fill the first level several
  // times.
  rng random(1);
  for (int round = 0; round < 10; ++round) {
    disk::batch noise;
    for (int row = 0; row < 40'000; ++row) {
      std::string value(100, ' ');
      for (auto& c : value) c = static_cast<char>(random.next());
      noise.push_back(put(space::state, fmt::format("k{}{}", "!~"[row % 2], random.next()), value));
    }
    must(s->write(noise, false));
    run_until(runs + 100);
  }
  run_until(10'000);
  const auto is_bounded = [&](const auto& counts) {
    return std::ranges::all_of(counts, [&](auto count) { return count <= options.max_table_ranges; });
  };
  CHECK(eventually([&] { return ranges_in_tables(directory); }, is_bounded));
  auto outputs = whole(space::state);
  outputs.from = to_bytes(key(0));
  outputs.to = to_bytes("k1");
  CHECK(text(must(s->range(outputs)).items) == key(runs) + "=output");
}

}  // namespace coterie::test
