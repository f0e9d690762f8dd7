// The HTTP headers with which a request names its client session (docs/reference/session-protocol.md).
#pragma once

#include <string_view>

#include "gateway/access.hpp"
#include "gateway/request.hpp"
#include "machine/command.hpp"

namespace coterie::gateway {

/// Throws a problem unless the key has 32 hexadecimal digits.
machine::client_credential credential_for(const caller&, std::string_view key);
/// Returns an empty header if the request has no session. Throws a problem if its headers are malformed.
machine::client_header session_in(const request&, const caller&);

}  // namespace coterie::gateway
