// The blocking form of connection_race, for programs that have no event loop and do not depend on Asio.
#pragma once

#include <chrono>
#include <vector>

#include "net/routes.hpp"

namespace coterie::net {

struct connection {
  int fd = -1;    ///< The caller must close this non-blocking socket.
  int error = 0;  ///< If there is no socket, this errno value says why.
  route taken{};
  std::chrono::steady_clock::time_point began{};  ///< The start of the attempt that connected.
  std::vector<route> others{};                    ///< The routes that have not failed.
};

/// Connects by the first route that answers. Each attempt has the whole `timeout`, but all of them end at `until`.
connection connect_now(std::vector<route>, std::chrono::steady_clock::duration timeout,
                       std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::max());

}  // namespace coterie::net
