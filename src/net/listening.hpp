// A TCP port that is listened on, as a descriptor; and what is said when that can't be. Knows nothing of who connects.
#pragma once

#include <chrono>
#include <cstdint>
#include <system_error>

#include "base/address.hpp"
#include "base/result.hpp"

namespace coterie::net {

/// What a person can do about a bind that failed.
result<void> bind_failed(const address&, const std::error_code&);

/// A peer that does not acknowledge for so long ends the connection, even when nothing is sent. Of a socket that
/// listens it holds for those that are accepted.
void expect_answers(int fd, std::chrono::milliseconds stall);

/// Undoes the part of expect_answers() that also resets a live peer whose receive window stays full. Keepalive still
/// covers an idle connection; while data is queued, the owner must poll delivery_of().
void tolerate_full_window(int fd);

enum class delivery : std::uint8_t {
  complete,    ///< the peer has acknowledged everything
  responsive,  ///< data is queued, and the peer answers segments or window probes
  unanswered,
};
delivery delivery_of(int fd);

struct listening {
  int fd = -1;
  address at;  ///< numeric, with the real port
};
/// Listens; what is accepted sends without delay.
result<listening> listen_at(const address&);

}  // namespace coterie::net
