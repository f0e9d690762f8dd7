// Moves money through three queues by transactions, and checks that each transfer passes each stage exactly once.
// Handlers are slow, outlive their timeouts, and commit late or twice. Only fencing tokens keep the balances exact.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "services/queues/protocol.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

class workload;

inline constexpr std::array stage_names{"reserve", "clear", "settle"};
bool is_stage(std::string_view queue);

/// Describes a transaction that this state contains only in part, or returns an empty string. It applies to any state.
std::string partial_transfer(const machine::machine&);

class pipeline {
 public:
  /// The process in which a handler runs. It drops the callbacks when it exits.
  struct process {
    std::function<void(duration, std::function<void()>)> later;
    std::function<void(wire::request, std::function<void(const wire::response&)>)> write;
    std::function<void(machine::work_outcome)> report;
  };

  pipeline(world& w, workload& work) : world_(w), work_(work) {}
  /// Begins a transfer, and sometimes submits it at a second node too.
  void transfer(std::size_t node, rng&);
  /// Runs the handler for a delivery, which reports one outcome.
  void handle(const std::string& queue, const wire::queue_entry&, const process&);
  /// Makes all further handlers fast and reliable.
  void drain() { is_draining_ = true; }

  /// Describes a balance or journal that is wrong although the queues are empty, or returns an empty string.
  std::string unbalanced(const machine::machine&) const;
  std::uint64_t commits() const { return committed_.size(); }

 private:
  /// Returns true if the response proves that the delivery is no longer current.
  bool on_response(std::uint64_t number, std::size_t step, const wire::response&);

  world& world_;
  workload& work_;
  std::uint64_t last_transfer_ = 0;
  std::set<std::pair<std::uint64_t, std::size_t>> committed_;  // The acknowledged steps, with their transfers first.
  bool is_draining_ = false;
};

}  // namespace coterie::sim
