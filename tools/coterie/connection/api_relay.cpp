#include "connection/api_relay.hpp"

#include <array>
#include <cerrno>
#include <optional>
#include <string_view>

#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "connection/client.hpp"
#include "secure/tokens.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

namespace http = boost::beast::http;
using browser_request = http::request<http::string_body>;

constexpr ms relay_request_timeout{10'000}, relay_silence_limit{60'000};
constexpr std::size_t max_relayed_body = 24u << 20;  // the largest that the API accepts

/// Returns the next bytes, or an empty string at the end of the connection, after an error and at the deadline.
std::string receive_some(int fd, deadline until) {
  std::array<char, 16u << 10> part;
  const bool is_ready = std::chrono::steady_clock::now() < until && wait_for(fd, POLLIN, until);
  const auto size = is_ready ? ::recv(fd, part.data(), part.size(), 0) : 0;
  return {part.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
}

bool send_fully(int fd, std::string_view data) {
  while (!data.empty() && wait_for(fd, POLLOUT, in(relay_silence_limit))) {
    const auto size = ::send(fd, data.data(), data.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && errno != EAGAIN) break;
    if (size > 0) data.remove_prefix(static_cast<std::size_t>(size));
  }
  return data.empty();
}

/// This stands in for the dashboard, which only the node can serve.
constexpr std::string_view waiting_page =
    R"(<!doctype html><html lang="en"><meta name="color-scheme" content="light dark"><title>coterie</title>)"
    R"(<link rel="icon" href="data:,"><body style="font-family: system-ui"><h1>The node is not running</h1>)"
    "<p>The dashboard returns when the node does.<script>setTimeout(() => location.reload(), 1000)</script>";

void send_response(int fd, std::string_view status, std::string_view type, std::string_view body) {
  send_fully(fd, fmt::format("HTTP/1.1 {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}",
                             status, type, body.size(), body));
}

/// The dashboard shows the detail.
void send_problem(int fd, std::string_view status, const char* code, const char* detail) {
  send_response(fd, status, "application/problem+json", json{{"code", code}, {"detail", detail}}.dump());
}

// Comparing hashes takes a time that reveals nothing about the token.
bool is_allowed(const browser_request& r, const std::string& token) {
  const bool has_body = r.count(http::field::content_length) + r.count(http::field::transfer_encoding) != 0;
  return (r.method() == http::verb::get && r.target() == "/" && !has_body) ||
         secure::hash_of_token(std::string(r[http::field::authorization])) == secure::hash_of_token("Bearer " + token);
}

/// Returns nothing if the request is invalid, late or not allowed.
std::optional<browser_request> read_allowed_request(int fd, const std::string& token) {
  http::request_parser<http::string_body> parser;
  parser.body_limit(max_relayed_body);
  std::string unparsed;
  for (const auto until = in(relay_request_timeout); !parser.is_done();) {
    boost::beast::error_code error;
    const auto used = unparsed.empty() ? 0 : parser.put(boost::asio::buffer(unparsed), error);
    if (error && error != http::error::need_more) return std::nullopt;
    unparsed.erase(0, used);
    if (parser.is_header_done() && !is_allowed(parser.get(), token)) {
      send_problem(fd, "403 Forbidden", "not_allowed", "open the whole address that coterie dashboard has printed");
      return std::nullopt;
    }
    if (used != 0) continue;
    const auto more = receive_some(fd, until);
    if (more.empty()) return std::nullopt;
    unparsed += more;
  }
  return parser.release();
}

/// The node closes the connection after its response, so it never reads a byte that was not checked here.
std::string as_only_request(browser_request r) {
  r.set(http::field::connection, "close");
  r.erase(http::field::transfer_encoding);
  r.content_length(r.body().size());
  auto text = fmt::format("{} {} HTTP/1.1\r\n", std::string(r.method_string()), std::string(r.target()));
  for (const auto& field : r)
    text += fmt::format("{}: {}\r\n", std::string(field.name_string()), std::string(field.value()));
  return text + "\r\n" + r.body();
}

}  // namespace

void relay_request(const owned_socket& browser, const std::filesystem::path& api_socket, const std::string& token) {
  auto request = read_allowed_request(browser.fd, token);
  if (!request) return;
  const owned_socket node(connect_to(api_socket));
  if (node.fd < 0 && request->target() == "/")
    return send_response(browser.fd, "502 Bad Gateway", "text/html; charset=utf-8", waiting_page);
  if (node.fd < 0) return send_problem(browser.fd, "502 Bad Gateway", "unavailable", "the node is not running");
  // The node may refuse a request before it has read all of it.
  send_fully(node.fd, as_only_request(std::move(*request)));
  for (;;) {
    const auto part = receive_some(node.fd, in(relay_silence_limit));
    if (part.empty() || !send_fully(browser.fd, part)) return;
  }
}

}  // namespace coterie::command
