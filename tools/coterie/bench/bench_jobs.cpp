// How late jobs begin: one by one on an idle cluster, and many that are due at the same moment. The runners are those
// of hosts, each with a node in this process.
#include <algorithm>
#include <atomic>
#include <mutex>
#include <thread>

#include <fmt/format.h>

#include "bench/bench_cluster.hpp"
#include "commands.hpp"
#include "coterie/jobs.hpp"

namespace coterie::command {

namespace {

using namespace std::chrono_literals;
using std::chrono::system_clock;

/// Notes by how much each run began after its time.
class lateness {
 public:
  job_result run(const job_run& r) {
    const auto late = system_clock::now() - r.scheduled;
    const std::scoped_lock lock(mutex_);
    us_.push_back(std::chrono::duration<double, std::micro>(late).count());
    return job_result::success();
  }
  std::size_t count() {
    const std::scoped_lock lock(mutex_);
    return us_.size();
  }
  std::vector<double> take() {
    const std::scoped_lock lock(mutex_);
    std::ranges::sort(us_);
    return std::exchange(us_, {});
  }

 private:
  std::mutex mutex_;
  std::vector<double> us_;
};

wall_time in_a_while(ms d) { return std::chrono::ceil<std::chrono::seconds>(system_clock::now() + d); }

/// By so many threads at once: each waits for a majority.
template <class Call>
void each(unsigned count, Call call) {
  constexpr unsigned callers = 64;
  std::atomic<unsigned> next = 0;
  std::vector<std::jthread> threads;
  for (unsigned t = 0; t < callers; ++t)
    threads.emplace_back([&] {
      for (auto i = next++; i < count; i = next++) call(i);
    });
}

}  // namespace

std::vector<row> measure_jobs(subject& s, const bench_options& o) {
  constexpr unsigned singles = 10;
  lateness late;
  std::vector<subscription> runners;
  for (unsigned i = 0; i < o.nodes; ++i)
    runners.push_back(s.host(i).jobs().register_runner("bench", [&](const job_run& r) { return late.run(r); }));
  auto& jobs = s.host().jobs();
  std::vector<row> rows;

  const auto first = in_a_while(1s);
  each(singles, [&](unsigned i) {
    jobs.schedule_job(fmt::format("single.{}", i),
                      {.runner = "bench", .when = interval{1s, first + i * 1'000ms / singles}});
  });
  std::this_thread::sleep_until(first + 2s);
  late.take();  // the first ones had no owner yet
  std::this_thread::sleep_for(o.lasts);
  rows.push_back({.what = "one by one: late by", .us = late.take()});
  each(singles, [&](unsigned i) { jobs.unschedule(fmt::format("single.{}", i)); });

  const auto due = in_a_while(5s + ms(o.jobs));
  each(o.jobs,
       [&](unsigned i) { jobs.schedule_job(fmt::format("many.{}", i), {.runner = "bench", .when = once{due}}); });
  if (system_clock::now() > due) throw command_error(failed, "the benchmark timed out while creating its jobs");
  late.take();
  const auto patience = due + 60s;
  while (late.count() < o.jobs && system_clock::now() < patience) std::this_thread::sleep_for(20ms);
  rows.push_back({.what = "due at once: late by", .in_flight = o.jobs, .us = late.take()});
  return rows;
}

}  // namespace coterie::command
