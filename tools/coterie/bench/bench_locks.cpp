// Measures how long it takes to acquire a lock, through a client and in an application that embeds a node.
#include <algorithm>
#include <future>
#include <mutex>

#include <fmt/format.h>

#include "bench/bench_cluster.hpp"
#include "commands.hpp"
#include "coterie/locks.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::command {

namespace {

constexpr ms lock_timeout(20'000);

/// Runs `collect(period)`, which returns latencies. The rate uses the elapsed time, which can exceed `lasts`.
template <class Collect>
row lock_row(std::string what, unsigned in_flight, ms lasts, Collect collect) {
  const auto begun = std::chrono::steady_clock::now();
  row r{.what = std::move(what), .in_flight = in_flight, .us = collect(measuring_period(lasts))};
  r.ops_per_s = static_cast<double>(r.us.size()) / (us_since(begun) / 1e6);
  std::ranges::sort(r.us);
  return r;
}

/// One client of the leader acquires and releases the locks that `next_name` returns. A sample includes the release.
template <class Name>
row uncontended_lock(subject& s, std::string what, ms lasts, Name next_name) {
  auto node = s.talk(s.leader());
  const auto before = s.fsyncs();
  auto r = lock_row(std::move(what), 1, lasts, [&](const measuring_period& over) {
    std::vector<double> us;
    while (!over(us.size())) {
      const std::string name = next_name();
      const auto begun = std::chrono::steady_clock::now();
      const auto grant = node.ask(wire::acquire_lock{name, "", std::nullopt}, lock_timeout);
      node.ask(wire::release_lock{name, grant.fence}, lock_timeout);
      us.push_back(us_since(begun));
    }
    return us;
  });
  r.fsyncs_per_op = static_cast<double>(s.fsyncs_since(before)) / static_cast<double>(r.us.size());
  return r;
}

/// Clients of all nodes compete for one lock. A sample is the wait for the lock.
row contended_lock(subject& s, ms lasts, unsigned contenders) {
  return lock_row("hand-over", contenders, lasts, [&](const measuring_period& over) {
    const auto contend = [&](client node) {
      std::vector<double> us;
      while (!over(us.size() * contenders)) {  // Each client contributes its share of the samples.
        const auto begun = std::chrono::steady_clock::now();
        const auto grant = node.ask(wire::acquire_lock{"bench", "", std::nullopt}, lock_timeout);
        us.push_back(us_since(begun));
        node.ask(wire::release_lock{"bench", grant.fence}, lock_timeout);
      }
      return us;
    };
    const auto& nodes = s.cluster().nodes();
    std::vector<std::future<std::vector<double>>> clients(contenders);
    for (unsigned i = 0; i < contenders; ++i)
      clients[i] = std::async(std::launch::async, contend, s.talk(nodes[i % nodes.size()]));
    std::vector<double> all;
    try {
      for (auto& c : clients) std::ranges::copy(c.get(), std::back_inserter(all));
    } catch (const command_error& e) {
      throw command_error(failed, fmt::format("a client in the lock benchmark failed: {}", e.what()));
    }
    return all;
  });
}

/// An application acquires the same lock repeatedly. One call is too short to time, so a sample is a batch's mean.
row embedded_lock(subject& s, ms lasts) {
  constexpr int batch = 100;
  auto host = s.start_here(s.cluster().add());
  if (!host.wait_ready(ms(20'000)))
    throw command_error(failed, "the benchmark's embedded node did not join the cluster within 20 s");
  auto mutex = host.locks().get("bench.kept");
  auto r = lock_row("the same, kept by a host", 1, lasts, [&](const measuring_period& over) {
    std::vector<double> us;
    while (!over(us.size())) {
      const auto begun = std::chrono::steady_clock::now();
      for (int i = 0; i < batch; ++i) std::scoped_lock one(mutex);
      us.push_back(us_since(begun) / batch);
    }
    return us;
  });
  r.ops_per_s *= batch;
  host.stop(ms(5'000));
  return r;
}

}  // namespace

std::vector<row> measure_locks(subject& s, const bench_options& o) {
  std::vector<row> rows;
  rows.push_back(uncontended_lock(s, "lock and release, a new one each", o.lasts,
                                  [n = 0]() mutable { return fmt::format("bench.{}", ++n); }));
  rows.push_back(uncontended_lock(s, "the same, kept by the node", o.lasts, [] { return "bench"; }));
  rows.push_back(contended_lock(s, o.lasts, o.contenders));
  rows.push_back(embedded_lock(s, o.lasts));
  return rows;
}

}  // namespace coterie::command
