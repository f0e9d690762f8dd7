// Lets a browser use the HTTP API on a node's Unix socket. It must not depend on the API's routes.
#pragma once

#include <filesystem>
#include <string>

#include "connection/tcp.hpp"

namespace coterie::command {

/// Passes one request from the browser to the socket, and the response back. The node grants this user's rights to
/// every request on that socket, so all but `GET /` must carry `token` as a bearer token. Failures close the
/// connection or become error responses.
void relay_request(const owned_socket& browser, const std::filesystem::path& api_socket, const std::string& token);

}  // namespace coterie::command
