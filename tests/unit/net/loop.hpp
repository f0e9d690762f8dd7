// Runs an event loop while a test waits.
#pragma once

#include <chrono>

#include <asio/io_context.hpp>

#include "support/eventually.hpp"

namespace coterie::test {

using namespace std::chrono_literals;

/// Like eventually(), but runs the loop meanwhile, and reads the value again after each handler.
template <class Read, class Expected>
bool run_until(asio::io_context& io, Read read, const Expected& expected, std::source_location caller) {
  const auto run_and_read = [&] {
    for (int handlers = 0;; ++handlers) {
      io.restart();
      auto value = read();
      if (waiting::matches(value, expected) || handlers == 1'000 || io.run_one_for(5ms) == 0) return value;
    }
  };
  return eventually(run_and_read, expected, patience, caller);
}

}  // namespace coterie::test
