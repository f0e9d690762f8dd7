// Lets a call of another service proceed only while a lock is held with the fencing token that the call names.
#pragma once

#include <functional>

#include "kernel/kernel.hpp"
#include "services/locks/lock_guards.hpp"

namespace coterie::engine {

class fenced_calls {
 public:
  fenced_calls(kernel& k, lock_guards& guards) : k_(k), guards_(guards) {}

  /// Calls `go` with the remaining time once the cluster has the request's level and the token is current, or
  /// refuses the call.
  void pass(const admitted_call&, const machine::lock_guard&, std::function<void(duration left)> go);

 private:
  kernel& k_;
  lock_guards& guards_;
};

}  // namespace coterie::engine
