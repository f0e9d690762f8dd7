// Submits the commands that write values.
#pragma once

#include <optional>

#include "services/kv/kv_pace.hpp"
#include "services/locks/fenced_calls.hpp"

namespace coterie::engine {

class kv_writes {
 public:
  kv_writes(kernel& k, fenced_calls& fenced, kv_pace& pace) : k_(k), fenced_(fenced), pace_(pace) {}

  /// Submits the command once the cluster has its level, its fencing token is current, and the disk has time for
  /// `value_bytes`. The guard must not refer into the command.
  void submit(const admitted_call&, machine::command_body, write_plan, const std::optional<machine::lock_guard>&,
              std::size_t value_bytes);

 private:
  kernel& k_;
  fenced_calls& fenced_;
  kv_pace& pace_;
};

}  // namespace coterie::engine
