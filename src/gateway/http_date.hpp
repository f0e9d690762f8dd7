// The value of the Date header (RFC 9110, 5.6.7).
#pragma once

#include <chrono>
#include <string>

#include "base/time.hpp"

namespace coterie::gateway {

class http_date {
 public:
  /// Returns the text for this time. It is valid until the next call.
  const std::string& at(wall_time);

 private:
  std::chrono::sys_seconds second_ = std::chrono::sys_seconds::min();
  std::string text_;
};

}  // namespace coterie::gateway
