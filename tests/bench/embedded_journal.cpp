// Measures a journal in three processes that each embed a node: how long an entry takes to reach a follower's consumer,
// and the CPU time of pipelined appends. It uses only the public API, so LD_LIBRARY_PATH can select another version.
//
// usage: embedded_journal DIRECTORY [FIRST_PORT]     The directory must not exist. Prints one line for each figure.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <latch>
#include <semaphore>
#include <string>
#include <thread>
#include <vector>

#include <pthread.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "coterie/coterie.hpp"

namespace {

using namespace std::chrono_literals;

constexpr int node_count = 3;
constexpr std::size_t lone_appends = 1'000, pipelined_appends = 200'000, in_flight = 64, entry_bytes = 200;

/// The steady clock is the same in all processes, so an entry can carry the time of its append.
double microseconds(clockid_t clock = CLOCK_MONOTONIC) {
  timespec t{};
  ::clock_gettime(clock, &t);
  return static_cast<double>(t.tv_sec) * 1e6 + static_cast<double>(t.tv_nsec) / 1e3;
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values.at(values.size() / 2);
}

void report(const std::string& figure, double us) {
  std::printf("%s: %.1f us\n", figure.c_str(), us);
  std::fflush(stdout);
}

/// Pauses between the appends, so that each one finds the consumer idle.
void append_one_at_a_time(coterie::journal journal) {
  std::vector<double> latencies;
  while (latencies.size() < lone_appends) {
    std::this_thread::sleep_for(2ms);
    const auto begun = microseconds();
    journal.append({std::to_string(begun), std::string(entry_bytes, 'x')});
    latencies.push_back(microseconds() - begun);
  }
  report(journal.name() + ", latency of the append", median(latencies));
}

void note_delays(std::span<const coterie::journal_entry> entries, std::vector<double>& delays) {
  const auto now = microseconds();
  for (const auto& e : entries) delays.push_back(now - std::stod(e.type));
}

void follow(const coterie::journal& journal) {
  std::vector<double> delays;
  std::latch done(1);
  const auto following = journal.follow(0, [&](const coterie::journal_page& page) {
    note_delays(page.entries, delays);
    if (delays.size() == lone_appends) done.count_down();
  });
  done.wait();
  report("follow, delay of the consumer", median(delays));
}

void process(coterie::journal journal) {
  std::vector<double> delays;
  std::counting_semaphore<> ready(0);
  const auto watching = journal.on_ready([&] { ready.release(); });
  while (delays.size() < lone_appends) {
    ready.acquire();
    journal.process(100, [&](auto entries) {
      note_delays(entries, delays);
      return coterie::processed::all();
    });
  }
  report("process, delay of the consumer", median(delays));
}

/// Each completion starts the next append.
void append_pipelined(coterie::journal journal) {
  const coterie::journal_item item{"bench", std::string(entry_bytes, 'x')};
  std::atomic<std::size_t> started = 0;
  std::latch done(in_flight);
  const std::function<void()> start = [&] {
    if (started++ >= pipelined_appends) return done.count_down();
    journal.async_append(item).start([&](coterie::call_result<std::uint64_t> result) {
      if (!result) std::abort();
      start();
    });
  };
  const auto cpu = microseconds(CLOCK_PROCESS_CPUTIME_ID), begun = microseconds();
  for (std::size_t i = 0; i < in_flight; ++i) start();
  done.wait();
  report("pipelined, CPU time of the leader", (microseconds(CLOCK_PROCESS_CPUTIME_ID) - cpu) / pipelined_appends);
  report("pipelined, elapsed time", (microseconds() - begun) / pipelined_appends);
}

/// Returns the number of the leader's process, once every member votes.
int find_leader(const coterie::node& node) {
  for (;; std::this_thread::sleep_for(50ms)) {
    const auto members = node.members();
    const auto votes = [](const auto& m) { return m.typed_role() == coterie::member_role::voter; };
    const auto leader = std::ranges::find_if(members, &coterie::member::leader);
    if (std::ranges::count_if(members, votes) == node_count && leader != members.end()) return std::stoi(leader->name);
  }
}

int run_node(int self, const std::filesystem::path& directory, int first_port, pthread_barrier_t* all) {
  const auto address = [&](int i) { return "127.0.0.1:" + std::to_string(first_port + i); };
  coterie::node_settings settings;
  settings.set("name", std::to_string(self)).set("data", (directory / std::to_string(self)).string());
  settings.set("bind", address(self)).set("seeds", {address(0), address(1), address(2)});
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(60s)) return 1;
  const auto leader = find_leader(node);
  const auto phase = [&](const char* journal, auto append, auto consume) {
    ::pthread_barrier_wait(all);
    if (self == leader) append(node.open_journal(journal));
    if (self == (leader + 1) % node_count) consume(node.open_journal(journal));
  };
  phase("follow", append_one_at_a_time, follow);
  phase("process", append_one_at_a_time, process);
  phase("pipelined", append_pipelined, [](const coterie::journal&) {});
  ::pthread_barrier_wait(all);
  return 0;
}

pthread_barrier_t* shared_barrier() {
  auto* barrier = static_cast<pthread_barrier_t*>(
      ::mmap(nullptr, sizeof(pthread_barrier_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
  pthread_barrierattr_t attributes;
  ::pthread_barrierattr_init(&attributes);
  ::pthread_barrierattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
  ::pthread_barrier_init(barrier, &attributes, node_count);
  return barrier;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2 || !std::filesystem::create_directory(argv[1])) {
    std::fputs("usage: embedded_journal NEW_DIRECTORY [FIRST_PORT]\n", stderr);
    return 2;
  }
  const int first_port = argc > 2 ? std::stoi(argv[2]) : 17'451;
  auto* const barrier = shared_barrier();
  std::vector<pid_t> running;
  for (int i = 0; i < node_count; ++i) {
    running.push_back(::fork());
    if (running.back() == 0) return run_node(i, argv[1], first_port, barrier);
  }
  int status = 0;
  while (status == 0 && !running.empty()) std::erase(running, ::wait(&status));
  for (const auto waiting : running)  // After a failure, these would wait at the barrier forever.
    if (waiting > 0) ::kill(waiting, SIGKILL);
  std::filesystem::remove_all(argv[1]);
  return status == 0 ? 0 : 1;
}
