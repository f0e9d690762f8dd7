// How fast a node's caches give values that they have, and how often they have them; and another library's, in turns.
#include <algorithm>
#include <atomic>
#include <functional>
#include <optional>
#include <thread>

#include <time.h>

#include <fmt/format.h>

#include "base/version.hpp"
#include "bench/bench_cluster.hpp"
#include "bench/cache_systems.hpp"
#include "bench/measure.hpp"
#include "coterie/caches.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

/// Times are the processor's, so that other programs here matter less; rates are by the clock.
struct cache_row {
  std::string what, system;
  unsigned threads = 1;
  std::vector<double> samples;
  std::string unit;
  double value() const {
    auto sorted = samples;
    std::ranges::sort(sorted);
    return quantile(sorted, 0.5);
  }
};

template <class Read>
cache_speed read_all(Read read, const std::vector<std::string>& keys, unsigned threads, ms lasts) {
  constexpr int batch = 1'000;
  std::atomic<bool> over = false;
  std::atomic<std::uint64_t> gets = 0, nanoseconds = 0;
  const auto begun = std::chrono::steady_clock::now();
  {
    std::vector<std::jthread> all;
    for (unsigned t = 0; t < threads; ++t)
      all.emplace_back([&, k = t * (keys.size() / threads)]() mutable {
        std::uint64_t n = 0, sum = 0;
        // A thread may get the CPU only after the period has ended, and still needs a sample.
        for (; n == 0 || !over; n += batch)
          for (int i = 0; i < batch; ++i) {
            sum += static_cast<std::uint64_t>(read(keys[k]));
            if (++k == keys.size()) k = 0;
          }
        if (sum > 0) gets += n;
        timespec used{};
        ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
        nanoseconds += static_cast<std::uint64_t>(used.tv_sec * 1'000'000'000 + used.tv_nsec);
      });
    std::this_thread::sleep_for(lasts);
    over = true;
  }
  const auto count = static_cast<double>(gets);
  return {count / (us_since(begun) / 1e6), static_cast<double>(nanoseconds) / count};
}

cache_system caches_of(node& n, std::size_t entries) {
  const auto keys = std::make_shared<const std::vector<std::string>>(spread_keys(entries));
  auto speed = n.caches().get<std::string, int>(
      "bench.gets", [](const std::string& k) { return static_cast<int>(k.size()); }, {.max_entries = 2 * entries});
  for (const auto& k : *keys) speed.get(k);
  const auto timed = [keys](auto read) {
    return [=](unsigned threads, ms lasts) { return read_all(read, *keys, threads, lasts); };
  };
  const auto get = [speed](const std::string& k) mutable { return *speed.get(k); };
  const auto visit = [speed](const std::string& k) mutable { return speed.visit(k, std::identity()); };
  return {"coterie",
          fmt::format("coterie {}, with the allocator of {}", coterie_version, allocator_library()),
          {{"get", timed(get)}, {"visit", timed(visit)}},
          [&n, last = 0](const cache_keys& asked, std::size_t room) mutable {
            auto c = n.caches().get<std::int32_t, std::int32_t>(fmt::format("bench.hits.{}", ++last),
                                                                [](std::int32_t k) { return k; },
                                                                {.max_entries = room, .local = true});
            for (const auto k : asked) c.get(k);
            const auto s = c.stats();
            c.remove_all();
            return static_cast<double>(s.hits) / static_cast<double>(s.hits + s.misses);
          }};
}

std::vector<cache_row> measure(const std::vector<cache_system>& systems, const bench_cache_options& o) {
  std::vector<cache_row> times, rates, ratios;
  std::vector<const cache_read*> reads;  // of each row
  for (const auto t : o.threads)
    for (const auto& s : systems)
      for (const auto& read : s.reads) {
        times.push_back({"time of a " + read.name, s.name, t, {}, "ns"});
        rates.push_back({read.name + "s", s.name, t, {}, "M/s"});
        reads.push_back(&read);
      }
  for (unsigned round = 0; round <= o.rounds; ++round)
    for (std::size_t i = 0; i < reads.size(); ++i) {
      const auto speed = reads[i]->by(times[i].threads, o.lasts);
      if (round == 0) continue;  // warms up
      times[i].samples.push_back(speed.cpu_ns);
      rates[i].samples.push_back(speed.per_s / 1e6);
    }
  for (const auto& mix : cache_mixes(o.entries))
    for (const auto& s : systems)
      ratios.push_back({"hits of " + mix.name, s.name, 1, {100 * s.hit_ratio(mix.keys, o.entries)}, "%"});
  std::ranges::move(rates, std::back_inserter(times));
  std::ranges::move(ratios, std::back_inserter(times));
  return times;
}

}  // namespace

int bench_cache(const common& c, const bench_cache_options& o) {
  allocate_as_hosts_do();
  std::optional<cache_system> peer;  // its process begins before this one has threads
  if (o.peer == "caffeine") peer = caffeine(o.entries);
  subject s("", 1, 1);
  std::vector<cache_system> systems{caches_of(s.host(), o.entries)};
  if (peer) systems.push_back(std::move(*peer));
  const auto rows = measure(systems, o);
  if (c.as_json) {
    json all = json::array(), about = json::array();
    for (const auto& r : rows)
      all.push_back({{"what", r.what},
                     {"system", r.system},
                     {"threads", r.threads},
                     {"value", r.value()},
                     {"unit", r.unit},
                     {"samples", r.samples}});
    for (const auto& x : systems) about.push_back(x.about);
    print(json{{"machine", {{"cores", std::thread::hardware_concurrency()}, {"entries", o.entries}}},
               {"systems", about},
               {"rows", all}});
    return ok;
  }
  for (const auto& x : systems) print_text(x.about + "\n");
  print_text(fmt::format("{} entries on this machine ({} cores)\n", o.entries, std::thread::hardware_concurrency()));
  table t({"WHAT", "SYSTEM", "THREADS", "VALUE", "UNIT", "SAMPLES"});
  for (const auto& r : rows)
    t.add({r.what, r.system, fmt::format("{}", r.threads), fmt::format("{:.1f}", r.value()), r.unit,
           fmt::format("{}", r.samples.size())});
  print_text(t.text());
  return ok;
}

}  // namespace coterie::command
