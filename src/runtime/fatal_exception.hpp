// Explains an exception that stops the node, to the operator and to the caller whose request caused it. It does no I/O,
// and must not depend on the driver.
#pragma once

#include <exception>
#include <new>
#include <string>

#include "base/result.hpp"
#include "kernel/current_work.hpp"

namespace coterie::runtime {

/// The event loop throws this when a thread of the store has run out of memory.
struct storage_out_of_memory : std::bad_alloc {};

struct fatal_exception {
  std::exception_ptr thrown;
  engine::current_work work;

  /// Returns the node's last message.
  std::string reason() const;
  /// Returns the call that could stop the next node if its client retried it there, or zero.
  engine::call_id culprit() const;
  /// Returns the response to that call.
  failure response(bool is_write) const;
};

}  // namespace coterie::runtime
