// TLS as web servers speak it: the server shows a certificate, and the client none. Bytes in, bytes out; the socket is
// somebody else's.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "secure/validity.hpp"

namespace coterie::secure {

/// Immutable.
class server_certificate {
 public:
  /// PEM, the certificate followed by its chain. Without `key` that is in the certificate's file. Refuses a private key
  /// that read_secrets() refuses.
  static result<std::shared_ptr<const server_certificate>> load(const std::filesystem::path& certificate,
                                                                const std::filesystem::path& key);
  ~server_certificate();
  server_certificate(const server_certificate&) = delete;
  server_certificate& operator=(const server_certificate&) = delete;

  /// Returns the validity of each certificate in the file, starting with the server's own.
  const std::vector<validity>& validities() const { return validities_; }

 private:
  friend class server_tls;
  server_certificate();
  struct context;
  std::unique_ptr<context> context_;
  std::vector<validity> validities_;
};

/// The server's end of one connection. Each call appends to `sealed` what has to be sent.
class server_tls {
 public:
  enum class state { goes_on, closed, failed };

  explicit server_tls(const server_certificate&);
  ~server_tls();
  server_tls(const server_tls&) = delete;
  server_tls& operator=(const server_tls&) = delete;

  /// Appends to `plain` what the client has said.
  state take(std::string_view came, std::string& plain, std::string& sealed);
  /// False: the connection is of no use any more.
  bool write(std::string_view plain, std::string& sealed);
  void close(std::string& sealed);
  /// Sets how many bytes one traffic key may encrypt, in place of the default in secure/traffic_keys.hpp.
  void update_keys_after(std::uint64_t size);

 private:
  void drain(std::string& sealed);
  struct connection;
  std::unique_ptr<connection> ssl_;
};

}  // namespace coterie::secure
