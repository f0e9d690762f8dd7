// A throw-away cluster that is measured, and what a measurement gives.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "bench/measure.hpp"
#include "connection/client.hpp"
#include "coterie/node.hpp"
#include "run/local_cluster.hpp"

namespace coterie::command {

struct row {
  std::string what;
  unsigned in_flight = 1;
  double ops_per_s = 0;
  std::vector<double> us;  ///< sorted
  std::optional<double> fsyncs_per_op{}, cpu_us_per_op{}, mib_per_s{};
};

class subject {
 public:
  /// So many of the nodes are in this process.
  explicit subject(const std::string& data, unsigned count, unsigned hosted = 0, bool keyed = false);

  local_cluster& cluster() { return cluster_; }
  node& host(std::size_t i = 0) { return hosts_[i]; }
  /// One of the nodes, in this process.
  node start_here(const local_node&) const;
  client talk(const local_node& n) const { return client(n.socket()); }

  /// Until all are members, alive in every view, and ready.
  void wait_ready();
  local_node& leader();
  local_node& follower();
  /// The number of fsyncs of each node so far.
  std::vector<std::uint64_t> fsyncs();
  /// The highest number of fsyncs that one node has made since fsyncs() returned `before`.
  std::uint64_t fsyncs_since(const std::vector<std::uint64_t>& before);
  /// Processor time of all nodes so far, in seconds.
  double cpu_seconds();
  /// Waits until it is the leader.
  void lead(const local_node&);

 private:
  local_cluster cluster_;
  std::vector<node> hosts_;
};

/// Measures `run(over, us)` after a warm-up of a fifth of the time. `run` works until `over(completed operations)` is
/// true, adds each latency to `us` unless it is null, and returns the operations per second.
template <class Run>
row measure(subject& s, std::string what, unsigned in_flight, ms lasts, Run run) {
  row r{std::move(what), in_flight, 0, {}, {}, {}, {}};
  run([end = in(lasts / 5)](std::size_t) { return std::chrono::steady_clock::now() >= end; }, nullptr);
  const auto before = s.fsyncs();
  const auto cpu_before = s.cpu_seconds();
  r.ops_per_s = run(measuring_period(lasts), &r.us);
  const auto cpu = s.cpu_seconds() - cpu_before;
  std::ranges::sort(r.us);
  const auto ops = static_cast<double>(r.us.size());
  r.fsyncs_per_op = static_cast<double>(s.fsyncs_since(before)) / ops;
  r.cpu_us_per_op = cpu * 1e6 / ops;
  return r;
}

/// Jobs: how late they begin, one by one and many at once.
struct bench_options;
std::vector<row> measure_jobs(subject&, const bench_options&);
/// Locks: the time to acquire a new lock, a lock that the node has kept, and a contended lock.
std::vector<row> measure_locks(subject&, const bench_options&);
/// Queues: how soon a free worker has an entry, beside an append, and how many are done in a second.
std::vector<row> measure_queues(subject&, const bench_options&);

}  // namespace coterie::command
