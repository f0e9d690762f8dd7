// Polls an io_context for as long as a busy_wait allows.
#pragma once

#include <thread>
#include <utility>

#include <asio/io_context.hpp>

#include "runtime/busy_wait.hpp"
#include "runtime/clocks.hpp"

namespace coterie::runtime {

/// Returns true once a handler has run, and false if the thread should sleep.
inline bool poll_busily(asio::io_context& io, busy_wait& busy, instant since) {
  for (auto now = since; now - since < busy_wait::longest;) {
    if (io.poll_one() != 0) return true;
    std::this_thread::yield();
    const auto before = std::exchange(now, read_steady());
    busy.on_look(now, now - before);
  }
  return false;
}

}  // namespace coterie::runtime
