#include "connection/http.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <future>
#include <limits>
#include <thread>
#include <utility>

#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>
#include <boost/beast/http/basic_parser.hpp>

#include "connection/tcp.hpp"
#include "net/connect_now.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t max_http_body = 32u << 20;  // also for one line of a stream
constexpr std::uint32_t max_http_headers = 64u << 10;

[[noreturn]] void fail_transfer(const std::string& why) { throw command_error(no_node, why); }

/// getaddrinfo() has no timeout, so it runs on a thread that is abandoned at the deadline.
std::vector<std::string> resolve_until(const std::string& host, deadline until) {
  std::packaged_task<host_addresses()> lookup([host] { return look_up_host(host); });
  auto outcome = lookup.get_future();
  std::thread(std::move(lookup)).detach();
  if (outcome.wait_until(until) != std::future_status::ready) fail_transfer("the lookup of the host name timed out");
  auto found = outcome.get();
  if (found.all.empty()) fail_transfer(fmt::format("cannot resolve the host name ({})", found.error));
  return std::move(found.all);
}

owned_socket connect_until(const address& server, deadline until) {
  auto routes = net::routes_to(resolve_until(server.host, until), server.port);
  const auto c = net::connect_now(std::move(routes), until - std::chrono::steady_clock::now(), until);
  if (c.fd < 0)
    fail_transfer(
        fmt::format("cannot connect ({}): check that a node runs with --api on this address", reason(c.error)));
  return owned_socket(c.fd);
}

}  // namespace

class http_response_parser final : public boost::beast::http::basic_parser<false> {
 public:
  http_response_parser() {
    header_limit(max_http_headers);
    body_limit(std::numeric_limits<std::uint64_t>::max());  // A stream has no limit on its total size.
  }

  int status_code = 0;
  std::string content;  ///< The part of the body that has not been consumed yet.

 private:
  using text = boost::beast::string_view;
  using error = boost::beast::error_code;

  void on_response_impl(int code, text, int, error&) override { status_code = code; }
  std::size_t on_body_impl(text part, error&) override {
    content.append(part.data(), part.size());
    return part.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, text part, error& e) override { return on_body_impl(part, e); }
  void on_request_impl(boost::beast::http::verb, text, text, int, error&) override {}
  void on_field_impl(boost::beast::http::field, text, text, error&) override {}
  // NOLINTNEXTLINE(modernize-use-override): only recent versions of Beast declare it
  void on_trailer_field_impl(boost::beast::http::field, text, text, error&) {}
  void on_header_impl(error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error&) override {}
  void on_chunk_header_impl(std::uint64_t, text, error&) override {}
  void on_finish_impl(error&) override {}
};

http_url http_url::parse(std::string_view text) {
  // The text is not quoted until it is known to contain no credentials.
  if (text.find_first_of("@?#") != text.npos)
    throw command_error(wrong_usage,
                        "an API address must not contain credentials or a query: write https://HOST:PORT, and pass "
                        "the token with --token-file");
  const bool secured = text.starts_with("https://");
  if ((!secured && !text.starts_with("http://")) ||
      std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c > '~'; }))
    throw command_error(wrong_usage, fmt::format("'{}' is not an API address: write https://HOST:PORT", text));
  text.remove_prefix(text.find('/') + 2);
  text = text.substr(0, text.find_last_not_of('/') + 1);
  const auto path = std::min(text.find('/'), text.size());
  auto at = address::parse(text.substr(0, path), secured ? 443 : 80);
  if (!at) throw command_error(wrong_usage, at.error().message, at.error().code);
  return {secured, std::move(*at), std::string(text.substr(path))};
}

std::string http_url::str() const { return fmt::format("{}://{}{}", has_tls ? "https" : "http", server.str(), prefix); }

class http_response::transfer {
 public:
  transfer(const http_request& r, deadline connected_by) : socket_(connect_until(r.url.server, connected_by)) {
    auto head = fmt::format("GET {}{} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\nConnection: close\r\n\r\n",
                            r.url.prefix, r.target, r.url.server.str(), r.token);
    if (!r.url.has_tls) {
      send(head, connected_by);
      return;
    }
    tls_.emplace(*r.trust, r.url.server.host, std::move(head));
    for (decrypt({}, connected_by); tls_state_ == secure::client_tls::state::handshaking;) advance(connected_by);
  }

  /// Waits for more bytes from the server, and parses them.
  void advance(deadline until) {
    if (has_ended_) fail_transfer("the connection closed before the response was complete");
    if (std::chrono::steady_clock::now() >= until || !wait_for(socket_.fd, POLLIN, until))
      fail_transfer("the node did not respond in time");
    std::array<char, 16u << 10> part;
    const auto size = ::recv(socket_.fd, part.data(), part.size(), 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0)
      has_ended_ = true;
    else if (tls_)
      decrypt({part.data(), static_cast<std::size_t>(size)}, until);
    else
      unparsed_.append(part.data(), static_cast<std::size_t>(size));
    parse();
    if (has_ended_ && !parser.got_some())
      fail_transfer("the connection closed without a response: check the port, and whether it uses https or http");
  }

  http_response_parser parser;

 private:
  void send(std::string_view data, deadline until) {
    while (!data.empty()) {
      const auto size = ::send(socket_.fd, data.data(), data.size(), MSG_NOSIGNAL);
      if (size >= 0)
        data.remove_prefix(static_cast<std::size_t>(size));
      else if (errno != EAGAIN && errno != EINTR)
        fail_transfer(fmt::format("cannot send the request ({})", reason(errno)));
      else if (!wait_for(socket_.fd, POLLOUT, until))
        fail_transfer("the node did not accept the request in time");
    }
  }

  void decrypt(std::string_view received, deadline until) {
    using state = secure::client_tls::state;
    std::string sealed;
    tls_state_ = tls_->advance(received, unparsed_, sealed);
    if (tls_state_ == state::untrusted)
      fail_transfer(fmt::format(
          "the certificate is not trusted ({}): pass the CA of a valid certificate with --ca-file or COTERIE_CA",
          tls_->reason()));
    if (tls_state_ == state::wrong_host)
      fail_transfer("the certificate is for another host: use a name or address that the certificate lists");
    if (tls_state_ == state::failed)
      fail_transfer(fmt::format("TLS failed ({}): check that this is the node's --api port, and that it uses HTTPS",
                                tls_->reason()));
    has_ended_ = tls_state_ == state::closed;
    send(sealed, until);
  }

  void parse() {
    boost::beast::error_code problem;
    std::size_t used = 0;
    while (!problem && used < unparsed_.size() && !parser.is_done())
      used += parser.put(boost::asio::const_buffer(unparsed_.data() + used, unparsed_.size() - used), problem);
    unparsed_.erase(0, used);
    if (problem && problem != boost::beast::http::error::need_more)
      fail_transfer(
          fmt::format("the response is not HTTP ({}): check that this is the node's --api port", problem.message()));
    if (unparsed_.size() > max_http_headers || parser.content.size() > max_http_body)
      fail_transfer("the response is too large: check that this is the node's --api port");
    if (has_ended_ && parser.is_header_done() && parser.need_eof()) parser.put_eof(problem);
  }

  owned_socket socket_;
  std::optional<secure::client_tls> tls_;
  secure::client_tls::state tls_state_ = secure::client_tls::state::handshaking;
  std::string unparsed_;
  bool has_ended_ = false;
};

http_response::http_response(const http_request& r, deadline until)
    : transfer_(std::make_unique<transfer>(r, std::min(until, in(r.connect_timeout)))) {
  while (!transfer_->parser.is_header_done()) transfer_->advance(until);
}
http_response::http_response(http_response&&) noexcept = default;
http_response::~http_response() = default;

int http_response::status() const { return transfer_->parser.status_code; }

std::string http_response::body(deadline until) {
  while (!transfer_->parser.is_done()) transfer_->advance(until);
  return std::move(transfer_->parser.content);
}

std::optional<std::string> http_response::next_line(deadline until) {
  auto& content = transfer_->parser.content;
  for (std::size_t searched = 0;; transfer_->advance(until)) {
    if (const auto end = content.find('\n', searched); end != content.npos) {
      auto text = content.substr(0, end);
      content.erase(0, end + 1);
      return text;
    }
    if (transfer_->parser.is_done()) return std::nullopt;
    searched = content.size();
  }
}

}  // namespace coterie::command
