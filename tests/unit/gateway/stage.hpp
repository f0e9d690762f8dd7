// The API with a node, a clock and clients that a test plays itself.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gateway/connection.hpp"

namespace coterie::test {

struct stage : gateway::surroundings {
  std::map<std::uint64_t, wire::request> calls;  ///< in the order in which they came
  std::vector<std::uint64_t> cancelled, runners_ended;
  std::vector<std::string> errors;
  std::string last_logged;
  duration age{0}, lease = 5s;
  std::map<int, std::string> processes;  ///< Identities by PID. Nothing is known about other processes.
  std::optional<gateway::hub> hub;

  explicit stage(gateway::hub_options o = {}) { hub.emplace(*this, std::move(o)); }
  ~stage() { hub.reset(); }
  stage(const stage&) = delete;
  stage& operator=(const stage&) = delete;

  std::uint64_t submit(gateway::call_number n, wire::request r, std::optional<std::chrono::milliseconds>) override {
    calls.emplace(n, std::move(r));
    return n;
  }
  void cancel(std::uint64_t call) override { cancelled.push_back(call); }
  void end_runner(std::uint64_t call) override { runners_ended.push_back(call); }
  times now() override { return {instant(age), boot_instant(age), wall_time(duration_cast<wire::milliseconds>(age))}; }
  duration lease_left(session_epoch) override { return lease; }
  std::optional<std::string> process_identity(int pid) override {
    const auto it = processes.find(pid);
    return it == processes.end() ? std::nullopt : std::optional(it->second);
  }
  void log(log_level level, std::string text) override {
    last_logged = text;
    if (level == log_level::error) errors.push_back(std::move(text));
  }
  void wake_sooner() override {}

  void pass(duration d) {
    const auto until = age + d;
    while (hub->next_wake() <= instant(until)) {
      age = std::max(age, hub->next_wake().time_since_epoch());
      hub->tick();
    }
    age = until;
  }
  /// The number of the last call of that kind; zero when there was none.
  template <class Request>
  std::uint64_t last() const {
    for (auto it = calls.rbegin(); it != calls.rend(); ++it)
      if (holds_alternative<Request>(it->second)) return it->first;
    return 0;
  }
  template <class Request>
  const Request& asked() const {
    return get<Request>(calls.at(last<Request>()));
  }
  template <class Request>
  void answer(const wire::response& r, bool is_last = false) {
    hub->on_answer(last<Request>(), r, is_last);
  }
};

struct player final : gateway::link {
  std::string got;
  std::size_t behind = 0;
  bool closed = false, paused = false;
  std::optional<gateway::connection> talk;

  explicit player(stage& s, std::string_view first = {}, gateway::door by = {"uid 0", machine::role::operate}) {
    talk.emplace(*s.hub, *this, std::move(by));
    talk->on_bytes(first);
  }
  ~player() { talk.reset(); }
  player(const player&) = delete;
  player& operator=(const player&) = delete;

  void write(std::string_view b) override { got += b; }
  std::size_t unsent() const override { return behind; }
  void pause(bool p) override { paused = p; }
  void close() override { closed = true; }
  bool has(std::string_view text) const { return got.find(text) != got.npos; }
};

}  // namespace coterie::test
