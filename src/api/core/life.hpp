// Where a node is in its life, as its host sees it: states, readiness, the gate and the work behind it. The engine
// decides them; node_core knows the order of the end.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "api/core/calls.hpp"
#include "coterie/node.hpp"
#include "threads/run_pool.hpp"

namespace coterie::detail {

/// Thread-safe.
class life {
 public:
  life(calls& c, host_calls& host, ms gate_delay)
      : calls_(c), host_(host), gate_delay_(gate_delay), work_(host.signals) {}

  // The loop tells these.
  void on_phase(const engine::phase_changed&);
  void on_halted(const engine::halted&);

  node_state state() const noexcept { return here() ? state_.load() : node_state::stopped; }
  /// No service works any more.
  bool over() const noexcept { return over_ || !here(); }
  std::string end_reason() const;
  /// The subscription shares `self`.
  static subscription on_state(const std::shared_ptr<life>& self, std::function<void(node_state)>, executor);
  /// Once, on the loop thread, after the next change of state. From the loop thread only.
  void at_next_state(std::function<void()> f);
  static constexpr ms between_looks{20};
  bool wait_ready(ms timeout);
  /// These two ask again until it is so, and need a pause between their requests. They must not outlive this object.
  errand<bool> until_ready(ms timeout);
  errand<void> until_passive(ms drain, passive_until);
  /// Waits for the pause, and then until the node is active. False: it is over, or a stop was requested.
  bool wait_active(ms pause, const std::stop_token&);

  result<void> activate(ms timeout);
  result<void> passivate(ms drain, passive_until);
  /// How often the node began to be active again: what it computed before is not to be believed.
  std::uint64_t activations() const noexcept { return activations_.load(std::memory_order_acquire); }
  bool gate() const noexcept { return gate_ && here(); }
  static executor bound_executor(std::weak_ptr<life>);

  // The steps of the end, in their order.
  bool wait_halted(std::chrono::steady_clock::time_point until);
  void set_over() noexcept { over_ = true; }
  /// A final state stays.
  void set_stopped() { set_state(node_state::stopped); }
  /// False when work of bound_executor() goes on after `patience`.
  bool stop_work(ms patience) { return work_.stop(patience); }

 private:
  bool here() const noexcept { return born_.here(); }
  void set_state(node_state);
  void open_gate(node_state before, node_state now);
  void close_gate();
  void report_missing(const wire::status_info&);
  void wait_told() const;

  calls& calls_;
  host_calls& host_;
  const ms gate_delay_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();

  // Every get of a cache reads these.
  const runtime::birthplace born_;
  std::atomic<bool> over_ = false;
  std::atomic<std::uint64_t> activations_ = 0;

  std::mutex work_mutex_;  // no work comes behind the gate's closing
  std::atomic<bool> gate_ = false;
  bool was_open_ = false;  // the gate, before a leave that may fail
  runtime::run_pool work_;

  mutable std::mutex state_mutex_;
  std::atomic<node_state> state_ = node_state::starting;
  std::condition_variable_any state_changed_;
  bool halted_ = false;
  std::string end_reason_;
  std::string missing_;  // when somebody waited in vain
  runtime::event_hub<node_state> state_hub_;
  std::vector<std::function<void()>> at_next_state_;
};

}  // namespace coterie::detail
