// Reads from the HTTP API with a token, and fails over between addresses. It must not depend on particular routes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "commands.hpp"
#include "connection/http.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// If every address fails, a request throws a command_error that names each reason. Its exit status is `failed` if a
/// node rejected the request, `no_quorum` if a node lacks a quorum, and otherwise `no_node`.
class api_client {
 public:
  /// Loads the token and the CAs, without connecting. Throws command_error(wrong_usage) if they are unusable, or if
  /// the token would cross a network unencrypted.
  api_client(const std::vector<std::string>& addresses, const api_options&);

  /// Returns the document at a path such as /v1/status. A document without `required_key` is invalid. Each address
  /// has `timeout` to respond.
  json get(const std::string& target, const char* required_key, ms timeout);
  /// Opens a stream of JSON lines, which next_document() reads.
  http_response open_stream(const std::string& target, ms timeout);
  /// Returns the next line of a stream. Throws command_error(no_node) if the stream ends or misses its heartbeats.
  static json next_document(http_response&);

  std::size_t address_count() const { return urls_.size(); }
  /// Makes the next request start with the address after the last one that worked.
  void skip_address() { preferred_ = (preferred_ + 1) % urls_.size(); }

 private:
  /// Tries the addresses in turn, starting with the last one that worked, until `read` has accepted a response.
  void request(const std::string& target, ms timeout, const std::function<void(http_response&, deadline)>& read);
  command_error error_in(http_response&, deadline) const;

  std::vector<http_url> urls_;
  std::size_t preferred_ = 0;
  std::string token_;
  std::shared_ptr<const secure::client_trust> trust_;
};

}  // namespace coterie::command
