// Repeats each cycle of catalog.cpp, and compares its costs after N and after 10 N cycles. The option `-s` prints all
// figures, and `-c TITLE` selects one cycle.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "cycles/catalog.hpp"
#include "cycles/disk_meter.hpp"
#include "cycles/repetition.hpp"
#include "node/services.hpp"

namespace coterie::test {
namespace {

constexpr std::int64_t few_cycles = 64, many_cycles = 10 * few_cycles;

/// The write-ahead log keeps its usual limit, which the cycles do not reach.
quiet_node::options with_long_log() {
  quiet_node::options o;
  shorten_histories(o.engine);
  o.store.max_unflushed_ranges = o.store.max_erased_ranges = few_cycles / 4;
  o.store.max_range_reading = 1h;  // No result may depend on a clock.
  // These only save the time of writing zeros.
  o.store.reserve = 0;
  o.store.log_segment = 64 << 10;
  return o;
}

/// The log holds so few of these cycles that N of them include several flushes and a compaction.
quiet_node::options with_short_log(const cycle& c, bool uses_new_names) {
  auto o = with_long_log();
  repetition sample(c, uses_new_names, o);
  const auto before = sample.node().logged_bytes();
  sample.run_until(few_cycles / 3);
  o.store.max_log = std::max<std::size_t>(sample.node().logged_bytes() - before, 4 << 10);
  o.store.log_segment = o.store.max_log / 4;
  // A memtable grows in eighths of this. It must not fill up first, or two periods of flushes would interfere.
  o.store.write_buffer = std::max<std::size_t>(4 * o.store.max_log, 64 << 10);
  o.store.block_cache = 0;
  return o;
}

void for_each_cycle(const std::function<void(const cycle&, bool uses_new_names)>& test) {
  for (const auto& c : all_cycles()) {
    DYNAMIC_SECTION(c.title) { test(c, false); }
    if (!c.has_names) continue;
    DYNAMIC_SECTION(c.title << " with new names") { test(c, true); }
  }
}

std::pair<costs, costs> early_and_late_costs(repetition& r) {
  r.run_until(few_cycles);
  const auto early = r.measure(few_cycles);
  r.run_until(many_cycles);
  const auto late = r.measure(few_cycles);
  INFO("a cycle must leave no rows behind");
  CHECK(late.rows <= early.rows);
  return {early, late};
}

struct figure {
  const char* name;
  std::int64_t early, late;
  /// The growth for each additional cycle from which the figure is not level.
  double slope;
};

// Whatever a cycle leaves behind costs a reader at least one step, a copy at least one allocation, and the engine at
// least a pointer. Half of that is therefore growth. The store's bytes depend on which tables and memtables exist, each
// of which takes tens of kilobytes, so their slope is that of about one record.
std::vector<figure> figures_of(const costs& early, const costs& late) {
  constexpr double half = 0.5, pointer = sizeof(void*), record = 128;
  return {
      {"allocations of a cycle", early.cycle.allocations, late.cycle.allocations, half},
      {"bytes allocated by a cycle", early.cycle.allocated_bytes, late.cycle.allocated_bytes, record},
      {"RocksDB's steps in a cycle", early.cycle.steps, late.cycle.steps, half},
      {"allocations to read all data", early.reading.allocations, late.reading.allocations, half},
      {"bytes allocated to read all data", early.reading.allocated_bytes, late.reading.allocated_bytes, record},
      {"RocksDB's steps to read all data", early.reading.steps, late.reading.steps, half},
      {"memory of the engine", early.engine_bytes, late.engine_bytes, half * pointer},
      {"peak memory", early.peak_bytes, late.peak_bytes, record},
      {"peak memory of a restart and a flush", early.restart_bytes, late.restart_bytes, record},
  };
}

template <class... Request>
std::set<std::string_view> names_of_writes(type_list<Request...>) {
  std::set<std::string_view> names;
  (..., (Request().traits().writes() ? void(names.insert(wire::type_name<Request>())) : void()));
  return names;
}

TEST_CASE("every type of request that writes has a cycle, or a reason to have none") {
  std::set<std::string_view> repeated;
  for (const auto& c : all_cycles()) {
    INFO(c.title);
    repetition r(c, false, with_long_log());
    r.run_until(1);
    r.node().sent.clear();  // What only the preparation sends is not repeated.
    r.run_until(2);
    repeated.merge(r.node().sent);
  }
  auto exempt = requests_without_cycle();
  for (const auto type : names_of_writes(engine::all_requests())) {
    INFO("in tests/cycles/catalog.cpp, " << type << " needs either a cycle or a reason in requests_without_cycle()");
    CHECK(repeated.count(type) + exempt.erase(type) == 1);
  }
  for (const auto& [type, reason] : exempt) FAIL_CHECK(type << " is not a type of request that writes");
}

TEST_CASE("beyond the limits of the log and the histories, the costs of a cycle stay level") {
  for_each_cycle([](const cycle& c, bool uses_new_names) {
    repetition r(c, uses_new_names, with_short_log(c, uses_new_names));
    r.warm_up();
    const auto [early, late] = early_and_late_costs(r);
    for (const auto& f : figures_of(early, late)) {
      INFO(f.name << ": " << f.early << " after N cycles, and " << f.late << " after 10 N");
      CHECK(static_cast<double>(f.late - f.early) / (many_cycles - few_cycles) < f.slope);
    }
  });
}

// A quiet node takes weeks to fill its log. A short log would hide a cost that explodes during that time.
TEST_CASE("below the limit of the log, no cost grows faster than the number of cycles") {
  for_each_cycle([](const cycle& c, bool uses_new_names) {
    repetition r(c, uses_new_names, with_long_log());
    const auto [early, late] = early_and_late_costs(r);
    for (const auto& f : figures_of(early, late)) {
      INFO(f.name << ": " << f.early << " after N cycles, and " << f.late << " after 10 N");
      CHECK(f.late <= f.early * (many_cycles / few_cycles));
    }
  });
}

/// A directory whose tables have this much data.
struct unchanged_data {
  explicit unchanged_data(std::size_t size) {
    auto o = with_long_log();
    {
      quiet_node node(directory, o, repetition::start);
      store_unchanged_data(node, size);
    }
    o.store.max_log = 1;  // This start flushes.
    quiet_node(directory, o, repetition::start).rest();
  }

  temporary_directory directory;
};

TEST_CASE("the bytes that cycles write, and their peak of disk space, do not depend on the data beside them") {
  constexpr std::int64_t little = 64 << 10, much = 24 << 20;
  static const unchanged_data small_store(little), large_store(much);
  for_each_cycle([](const cycle& c, bool uses_new_names) {
    if (c.title == std::string_view("comparison")) return;  // Each one reads all data, which would take too long.
    const auto written_and_peak = [&](const unchanged_data& data) {
      auto o = with_long_log();
      o.engine.limits.journals *= 2;  // The unchanged journals need room too.
      repetition r(c, uses_new_names, o, data.directory);
      disk_meter meter(r.directory());
      r.run_until(many_cycles / 2);
      return std::pair(meter.written(), meter.peak_growth());
    };
    const auto [written_beside_little, peak_beside_little] = written_and_peak(small_store);
    const auto [written_beside_much, peak_beside_much] = written_and_peak(large_store);
    constexpr std::int64_t noise = much / 100;
    CHECK(written_beside_much <= written_beside_little + noise);
    CHECK(peak_beside_much <= peak_beside_little + noise);
  });
}

}  // namespace
}  // namespace coterie::test
