// The state of a node that exclusive and shared locks have in common. lock_calls owns it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "kernel/kernel.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

/// The number of waiters, holds and timers that each kind of lock handles in one tick.
inline constexpr std::size_t lock_steps_per_turn = 500;

/// A hold that the node ended without its caller's request.
struct abandoned_hold {
  std::string name, label;
  bool was_evicted = false;  ///< The node had told its holders to stop.
  bool by_operator = false;  ///< If neither is set, the caller disconnected.
};

struct lock_context {
  /// Returns the replicated state of a lock, or null if it is free as far as this node knows.
  const machine::lock_record* record(const std::string& name) const {
    if (!k.replica) return nullptr;
    const auto& all = locks_in(k.replica->machine()).all();
    const auto it = all.find(name);
    return it == all.end() ? nullptr : &it->second;
  }
  /// Cancels a request that is in flight or queued, which also releases whatever it was granted.
  void withdraw(const std::string& name, ticket in_flight, request_seq seq) {
    if (in_flight) {
      seq = k.outbox.seq_of(in_flight);  // This is zero if the request was never sent.
      k.outbox.abandon(in_flight);
    }
    // The next session numbers its requests again.
    if (seq && k.session.epoch()) k.outbox.submit_quietly(machine::lock_cancel{name, seq});
  }
  /// Returns the error for a waiter on a closed node.
  failure refusal() const { return {closed->code, closed->message + ": use another node"}; }

  kernel& k;
  lock_inquiries& inquiries;
  std::optional<failure> closed{};  ///< The reason why the node grants no locks.
  bool evicts = false;              ///< The node is closed, and its holders must stop too.
  std::vector<abandoned_hold> abandoned{};
};

}  // namespace coterie::engine
