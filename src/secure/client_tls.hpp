// The client's side of TLS for HTTPS. It verifies the server's certificate and host name, and presents no certificate.
// It transforms bytes only, and must not depend on sockets.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace coterie::secure {

/// The CAs that a client trusts. Immutable.
class client_trust {
 public:
  /// Loads the certificates in a PEM file, or the system's trust store if `ca_file` is empty.
  static result<std::shared_ptr<const client_trust>> load(const std::filesystem::path& ca_file);
  ~client_trust();
  client_trust(const client_trust&) = delete;
  client_trust& operator=(const client_trust&) = delete;

 private:
  friend class client_tls;
  client_trust();
  struct context;
  std::unique_ptr<context> context_;
};

/// The client's end of one connection, which sends one request. It is not thread-safe.
class client_tls {
 public:
  enum class state { handshaking, open, closed, untrusted, wrong_host, failed };

  /// `host` is the DNS name or IP address that the server's certificate must contain. `request` is sent only after
  /// the certificate has been verified.
  client_tls(const client_trust&, const std::string& host, std::string request);
  ~client_tls();
  client_tls(const client_tls&) = delete;
  client_tls& operator=(const client_tls&) = delete;

  /// Consumes bytes from the server; pass none to start the handshake. Appends the decrypted data to `plain`, and the
  /// bytes that must be sent to `sealed`.
  state advance(std::string_view received, std::string& plain, std::string& sealed);
  /// Returns OpenSSL's description of the failure, once advance() has reported one.
  std::string reason() const;

 private:
  struct connection;
  std::unique_ptr<connection> ssl_;
  std::string request_;
};

}  // namespace coterie::secure
