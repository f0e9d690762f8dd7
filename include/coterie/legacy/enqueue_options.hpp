// The options of queue entries that add_options has superseded. They must not depend on the queue.
#pragma once

#include <algorithm>
#include <string>

#include "coterie/common.hpp"
#include "coterie/legacy/deprecation.h"

namespace coterie {

/// Additional settings for the entries that one call of queue::add() or kv_transaction::enqueue() creates.
struct COTERIE_DEPRECATED("use add_options") enqueue_options {
  ms handler_timeout{0};  ///< If not 0, this overrides queue_controls::handler_timeout.
  /// An optional W3C trace context, which is passed on to the handler. It is dropped below feature level 5.
  std::string traceparent{};
  bool binary = false;  ///< If true, queue_item::message may contain arbitrary bytes instead of UTF-8.
};

/// Returns a value for queue_item::delay that makes the entry ready at `time`, however long the cluster is down
/// meanwhile. A time in the past means now, and the time must be before the year 2200. The value only encodes the time,
/// so do not calculate with it. Adding such an item fails with errc::not_found below feature level 6.
COTERIE_DEPRECATED("use add_options::not_before()")
constexpr ms not_before(wall_time time) {
  return ms::min() + std::clamp(time.time_since_epoch(), ms(1), ms::max() / 4);
}

}  // namespace coterie
