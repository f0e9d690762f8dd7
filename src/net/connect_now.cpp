#include "net/connect_now.hpp"

#include <cerrno>
#include <memory>
#include <system_error>
#include <utility>

#include <asio/io_context.hpp>

#include "net/connection_race.hpp"

namespace coterie::net {

connection connect_now(std::vector<route> routes, std::chrono::steady_clock::duration timeout,
                       std::chrono::steady_clock::time_point until) try {
  asio::io_context io;
  connection c{.error = ETIMEDOUT};
  const auto won = [&](connection_race::winner w) {
    c = {w.socket.release(), 0, std::move(w.taken), w.deadline - timeout, std::move(w.others)};
  };
  const auto lost = [&](std::error_code error, bool) { c.error = error.value(); };
  std::make_shared<connection_race>(io, std::move(routes), timeout, connection_race::handlers{won, lost})->start();
  io.run_until(until);
  return c;
} catch (const std::system_error& e) {  // The event loop needs descriptors of its own.
  return {.error = e.code().value()};
}

}  // namespace coterie::net
