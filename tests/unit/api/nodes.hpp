// Real nodes on loopback for tests of the public API.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

#include "coterie/coterie.hpp"
#include "support/eventually.hpp"
#include "support/log_file.hpp"
#include "support/socket_diagnostics.hpp"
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
  T take(std::source_location caller = std::source_location::current()) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, patience, [&] { return !list_.empty(); }))
      time_out(caller, patience, "the mailbox was empty");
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

/// The settings that tests often change. The default timers are long enough for a busy machine.
struct node_setup {
  std::string bind = "127.0.0.1:0";
  executor callbacks{};
  std::function<void(const std::string& line)> log{};  ///< Each line starts with its severity.
  ms session_ttl = 60s, call_timeout = 60s, drain_delay = 0ms;
  bool gossip_only = false, passive = false;
  node_settings others{};  ///< The remaining settings.
};

/// Starts a node that logs into `home`.
inline node start_node(const std::string& name, const std::filesystem::path& home,
                       const std::vector<std::string>& seeds, const node_setup& o = {}) {
  auto s = o.others;
  s.set("name", name).set("seeds", seeds).set("bind", o.bind).set("data", home / name).set("bootstrap", seeds.empty());
  s.set("session-ttl", o.session_ttl).set("call-timeout", o.call_timeout).set("drain-delay", o.drain_delay);
  s.set("gossip-only", o.gossip_only).set("passive", o.passive).run_callbacks_on(o.callbacks);
  if (!has_socket_diagnostics()) s.set("insecure", true);
  s.on_log_message(
      [file = log_file(home / (name + ".log")), also = o.log](log_severity severity, const std::string& message) {
        const auto line = to_string(severity) + (" " + message);
        file(line);
        if (also) also(line);
      });
  return node::start(s);
}

/// A cluster of one, ready.
struct one_node {
  temporary_directory home;
  node n;
  explicit one_node(const node_setup& o = {}) : n(start_node("a", home, {}, o)) {
    if (!n.wait_ready(patience)) throw std::runtime_error("the node is not ready");
  }
};

/// A cluster of three, ready, known to each other.
struct three_nodes {
  temporary_directory home;
  std::vector<node> list;
  explicit three_nodes(node_setup o = {}) {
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
      eventually([&] { return std::ranges::count(n.members(), member_state::alive, &member::typed_state); }, 3);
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
