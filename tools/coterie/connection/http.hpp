// A blocking HTTP/1.1 client for GET requests, with or without TLS. Every wait has a deadline, and every buffer has a
// limit. It must not depend on the routes or documents of the API.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/address.hpp"
#include "connection/client.hpp"
#include "secure/client_tls.hpp"

namespace coterie::command {

struct http_url {
  bool has_tls = true;
  address server;
  std::string prefix;  ///< The path under which a proxy serves the API, without a trailing slash.

  /// Parses http[s]://HOST[:PORT][/PREFIX]. Throws command_error(wrong_usage).
  static http_url parse(std::string_view);
  std::string str() const;
};

struct http_request {
  http_url url;
  std::string target;  ///< The path and query, which follow the URL's prefix.
  std::string token;
  const secure::client_trust* trust = nullptr;  ///< Required for TLS.
  ms connect_timeout{0};                        ///< For the name lookup, the TCP connection and the TLS handshake.
};

/// The response to one request, on a connection of its own. All functions throw command_error(no_node) if the
/// connection fails, the response is invalid or too large, or the deadline passes.
class http_response {
 public:
  /// Sends the request, and waits for the response's headers.
  http_response(const http_request&, deadline);
  http_response(http_response&&) noexcept;
  ~http_response();

  int status() const;
  /// Returns the whole body.
  std::string body(deadline);
  /// Returns the next line of the body, or nothing at its end.
  std::optional<std::string> next_line(deadline);

 private:
  class transfer;
  std::unique_ptr<transfer> transfer_;
};

}  // namespace coterie::command
