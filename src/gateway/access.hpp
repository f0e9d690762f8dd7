// Who asks, and what they may do (docs/how-to/use-the-http-api.md). What is refused is thrown as a problem.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "gateway/request.hpp"
#include "services/tokens/types.hpp"

namespace coterie::gateway {

/// Where a connection came in.
struct door {
  std::string peer;                   ///< its address, or its user
  std::optional<machine::role> role;  ///< of all who reach a Unix socket; nullopt: the port, where a token says it
  bool is_surplus = false;            ///< there are too many connections, and this one is only told so
  int pid = 0;                        ///< The peer of a Unix socket, if it is visible in this PID namespace.
};

/// Without an id it came by a Unix socket.
using caller = machine::token_record;

/// Refuses what a browser sends for the page of another site, also under a name that was pointed at this machine.
void check_site(const request&, const door&, const std::vector<std::string>& own_names);
/// The id and the hash of the token that is shown.
caller shown_in(const request&);
/// Whether `known` is the token that was shown, and has not ended.
bool is_valid(const caller& shown, const machine::token_record* known, wall_time now);
bool reaches(const caller&, std::string_view name);

}  // namespace coterie::gateway
