// Decides whether this node still accepts cache invalidations. The driver acknowledges those that do not wait before
// the engine sees them, so the gate counts as closed only once the driver has delivered all that it has accepted. It
// knows nothing of how invalidations are sent.
#pragma once

#include <cstddef>
#include <utility>

#include "kernel/context.hpp"

namespace coterie::engine {

class invalidation_gate {
 public:
  explicit invalidation_gate(context& c) : ctx_(c) {}

  /// Starts to close the gate, unless it is closing or closed already.
  void close() {
    if (std::exchange(is_closing_, true)) return;
    ++pending_drains_;
    ctx_.emit(accept_invalidations{false});
  }
  void open() {
    if (std::exchange(is_closing_, false)) ctx_.emit(accept_invalidations{true});
  }
  void on_drained() {
    if (pending_drains_ > 0) --pending_drains_;
  }
  bool is_closed() const { return is_closing_ && pending_drains_ == 0; }

 private:
  context& ctx_;
  bool is_closing_ = false;
  std::size_t pending_drains_ = 0;  // The gate may open and close again before the driver has responded.
};

}  // namespace coterie::engine
