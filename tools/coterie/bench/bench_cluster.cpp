#include "bench/bench_cluster.hpp"

#include <algorithm>
#include <thread>

#include <unistd.h>

#include <fmt/format.h>

#include "bench/measure.hpp"

namespace coterie::command {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

subject::subject(const std::string& data, unsigned count, unsigned hosted, bool keyed)
    : cluster_(
          {.nodes = count, .data = data, .cluster = "bench", .keyed = keyed, .first_port = port_of_this_process()}) {
  for (auto& n : cluster_.nodes())
    if (hosts_.size() < hosted)
      hosts_.push_back(start_here(n));
    else
      cluster_.start(n);
  wait_ready();
}

node subject::start_here(const local_node& here) const {
  std::vector<std::string> seeds;
  for (const auto& n : cluster_.nodes()) seeds.push_back(n.address());
  node_settings settings;
  settings.set("name", here.name).set("cluster", "bench").set("bind", here.address()).set("seeds", seeds);
  settings.set("data", here.home).set("key", cluster_.key_file());
  if (seeds.size() == 1) settings.set("bootstrap", "single");
  return node::start(settings);
}

void subject::wait_ready() {
  const auto until = clock::now() + 60s;
  const auto count = static_cast<std::uint32_t>(cluster_.nodes().size());
  for (const auto& n : cluster_.nodes())
    for (;;) {
      try {
        auto c = talk(n);
        c.ask(wire::wait_members{count}, ms(10'000));
        if (c.ask(wire::get_status{}, ms(1'000)).ready) break;
      } catch (const command_error&) {  // not yet
      }
      if (clock::now() >= until)
        throw command_error(
            failed, "the nodes did not form a cluster within 60 s" + cluster_.last_log(cluster_.nodes().front()));
      std::this_thread::sleep_for(20ms);
    }
}

local_node& subject::leader() {
  const auto until = clock::now() + 20s;
  for (;;) {
    for (auto& n : cluster_.nodes()) {
      try {
        const auto s = talk(n).ask(wire::get_status{}, ms(1'000));
        for (auto& l : cluster_.nodes())
          if (l.name == s.leader && s.quorum) return l;
      } catch (const command_error&) {  // the next one
      }
    }
    if (clock::now() >= until) throw command_error(failed, "there is no leader in the benchmark's cluster");
    std::this_thread::sleep_for(20ms);
  }
}

local_node& subject::follower() {
  const auto& l = leader();
  return *std::ranges::find_if(cluster_.nodes(), [&](const auto& n) { return n.name != l.name && !n.gone; });
}

std::vector<std::uint64_t> subject::fsyncs() {
  std::vector<std::uint64_t> counts;
  for (const auto& n : cluster_.nodes())
    counts.push_back(talk(n).ask(wire::get_status{}, ms(5'000)).counters["disk.syncs"]);
  return counts;
}

std::uint64_t subject::fsyncs_since(const std::vector<std::uint64_t>& before) {
  const auto now = fsyncs();
  std::uint64_t most = 0;
  for (std::size_t i = 0; i < before.size(); ++i) most = std::max(most, now[i] - before[i]);
  return most;
}

double subject::cpu_seconds() {
  double sum = 0;
  for (const auto& n : cluster_.nodes()) sum += command::cpu_seconds(n.pid > 0 ? n.pid : ::getpid());
  return sum;
}

void subject::lead(const local_node& n) {
  const auto until = clock::now() + 20s;
  while (leader().name != n.name) {
    if (clock::now() >= until)
      throw command_error(failed, fmt::format("node {} did not become the leader of the benchmark's cluster", n.name));
    talk(n).ask(wire::transfer_leadership{n.name}, ms(20'000));
  }
}

}  // namespace coterie::command
