// Real nodes on loopback for tests of the public API.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <list>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

#include "coterie/coterie.hpp"
#include "support/eventually.hpp"
#include "support/log_file.hpp"
#include "support/temporary_directory.hpp"

namespace coterie::test {

using namespace std::chrono_literals;

/// No wait outlasts this TTL, so a case can prove that something happens without the expiry of a session.
inline constexpr auto longest_ttl = 120s;
/// With the default of 2 s, a cache drops its values when the machine pauses.
inline constexpr cache_settings patient_cache{.max_staleness = patience};

/// A few values that one thread says and another waits for.
template <class T>
class mailbox {
 public:
  void put(T v) {
    const std::scoped_lock lock(mutex_);
    list_.push_back(std::move(v));
    changed_.notify_all();
  }
  /// Throws when it does not come.
  T take(call_site caller = call_site::current()) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, patience, [&] { return !list_.empty(); }))
      caller.time_out(patience, "the mailbox was empty");
    T v = std::move(list_.front());
    list_.pop_front();
    return v;
  }
  std::size_t size() const {
    const std::scoped_lock lock(mutex_);
    return list_.size();
  }

 private:
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::list<T> list_;
};

/// Starts a node that logs into `home`. Timers that `o` leaves at their defaults become long enough for a busy machine.
inline node start_node(const std::string& name, const std::filesystem::path& home, std::vector<std::string> seeds,
                       node_options o = {}) {
  o.name = name;
  o.seeds = std::move(seeds);
  if (o.bind.empty()) o.bind = "127.0.0.1:0";
  o.local_home = home / name;
  if (o.session_ttl == node_options{}.session_ttl) o.session_ttl = 60s;
  if (o.call_timeout == node_options{}.call_timeout) o.call_timeout = 60s;
  if (o.gate_delay == node_options{}.gate_delay) o.gate_delay = 0ms;
  o.bootstrap_single = o.seeds.empty();
  o.log = [file = log_file(home / (name + ".log")), also = std::move(o.log)](const std::string& line) {
    file(line);
    if (also) also(line);
  };
  return node::start(std::move(o));
}

/// A cluster of one, ready.
struct one_node {
  temporary_directory home;
  node n;
  explicit one_node(node_options o = {}) : n(start_node("a", home, {}, std::move(o))) {
    if (!n.wait_ready(patience)) throw std::runtime_error("the node is not ready");
  }
};

/// A cluster of three, ready, known to each other.
struct three_nodes {
  temporary_directory home;
  std::vector<node> list;
  explicit three_nodes(node_options o = {}) {
    // Founders know each other's addresses before they start: all of 127.0.0.0/8 is this machine.
    std::random_device random;
    const auto net = "127." + std::to_string(random() % 250 + 1) + "." + std::to_string(random() % 250 + 1) + ".";
    const std::vector<std::string> seeds{net + "1", net + "2", net + "3"};
    for (std::size_t i = 0; i < 3; ++i) {
      o.bind = seeds[i];
      list.push_back(start_node({static_cast<char>('a' + i)}, home, seeds, o));
    }
    for (auto& n : list) {
      if (!n.wait_ready(patience)) throw std::runtime_error(n.name() + " is not ready");
      eventually([&] { return std::ranges::count(n.members(), "alive", &member::state); }, 3);
    }
  }
  node& operator[](std::size_t i) { return list[i]; }
};

inline std::error_code code_of(const auto& f) {
  try {
    f();
  } catch (const error& e) {
    return e.code();
  }
  return {};
}

}  // namespace coterie::test
