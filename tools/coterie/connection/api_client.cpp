#include "connection/api_client.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "connection/documents.hpp"
#include "secure/tokens.hpp"
#include "shell/json_input.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr ms min_connect_timeout{2'000};
constexpr ms stream_silence_limit{15'000};  // A node sends a line at least every 10 s.

std::string variable_or_empty(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

/// The errors never quote the token.
std::string load_api_token(const std::string& file) {
  if (std::error_code ignored; secure::id_in_token(file) && !std::filesystem::exists(file, ignored))
    throw command_error(wrong_usage, "--token-file takes the path of a file: pass the token itself in COTERIE_TOKEN");
  auto token = file.empty() ? variable_or_empty("COTERIE_TOKEN") : read_text(expand_home(file));
  constexpr std::string_view space = " \t\r\n";
  token.erase(0, token.find_first_not_of(space)).erase(token.find_last_not_of(space) + 1);
  if (token.empty() && file.empty())
    throw command_error(wrong_usage,
                        "the HTTP API requires a token: pass --token-file FILE or set COTERIE_TOKEN. To create one, "
                        "run 'coterie token add NAME --role read' on a node");
  if (!secure::id_in_token(token))
    throw command_error(wrong_usage, fmt::format("{} does not contain an API token: expected cot_NAME_SECRET, as "
                                                 "printed by 'coterie token add'",
                                                 file.empty() ? "COTERIE_TOKEN" : file));
  return token;
}

command_error not_the_api() {
  return {no_node, "the response is not a document of the coterie API: check that this is the node's --api address"};
}

}  // namespace

api_client::api_client(const std::vector<std::string>& addresses, const api_options& options) {
  for (const auto& text : addresses) {
    const auto& url = urls_.emplace_back(http_url::parse(text));
    if (!url.has_tls && !url.server.is_loopback() && !options.allow_http)
      throw command_error(wrong_usage,
                          fmt::format("{} would receive the token unencrypted: use https, or pass --allow-http if "
                                      "the network is trusted",
                                      url.str()));
  }
  token_ = load_api_token(options.token_file);
  if (std::ranges::none_of(urls_, &http_url::has_tls)) return;
  auto trust = secure::client_trust::load(options.ca_file.empty() ? variable_or_empty("COTERIE_CA")
                                                                  : expand_home(options.ca_file));
  if (!trust) throw command_error(wrong_usage, trust.error().message, trust.error().code);
  trust_ = std::move(*trust);
}

json api_client::get(const std::string& target, const char* required_key, ms timeout) {
  json document;
  request(target, timeout, [&](http_response& response, deadline until) {
    document = parse_json_input(response.body(until));
    if (!document.contains(required_key)) throw not_the_api();
  });
  return document;
}

http_response api_client::open_stream(const std::string& target, ms timeout) {
  std::optional<http_response> stream;
  request(target, timeout, [&](http_response& response, deadline) { stream.emplace(std::move(response)); });
  return std::move(stream.value());
}

json api_client::next_document(http_response& stream) {
  const auto text = stream.next_line(in(stream_silence_limit));
  auto document = text ? parse_json_input(*text) : json();
  if (text && !document.contains("type")) throw command_error(failed, not_the_api().what());
  if (!text || text_at(document, "type") == "end") throw command_error(no_node, "the node ended the stream");
  return document;
}

void api_client::request(const std::string& target, ms timeout,
                         const std::function<void(http_response&, deadline)>& read) {
  const auto connect_timeout = std::max<ms>(timeout / std::ssize(urls_), min_connect_timeout);
  std::vector<std::string> failures;
  int exit_status = no_node;
  for (std::size_t tried = 0; tried < urls_.size(); ++tried, preferred_ = (preferred_ + 1) % urls_.size()) {
    const auto& url = urls_[preferred_];
    try {
      const auto until = in(timeout);
      http_response response({url, target, token_, trust_.get(), connect_timeout}, until);
      if (response.status() != 200) throw error_in(response, until);
      read(response, until);
      if (!failures.empty()) complain(fmt::format("{}; using {} instead", fmt::join(failures, "; "), url.str()));
      return;
    } catch (const command_error& e) {
      failures.push_back(fmt::format("{}: {}", url.str(), e.what()));
      if (exit_status != failed && e.exit_status() != no_node) exit_status = e.exit_status();
    }
  }
  throw command_error(exit_status, fmt::format("{}", fmt::join(failures, "; ")));
}

command_error api_client::error_in(http_response& response, deadline until) const {
  const auto problem = parse_json_input(response.body(until));
  const auto code = text_at(problem, "code");
  const int http_status = response.status();
  const bool is_temporary = http_status >= 500 || http_status == 429;
  if (code.empty())
    return {is_temporary ? no_node : failed,
            fmt::format("unexpected HTTP status {}: check that this is the node's --api address", http_status)};
  if (code == "no_token")
    return {failed, "the token is unknown, expired or revoked: create one with 'coterie token add NAME --role read'"};
  // A proxy may echo the request's headers.
  auto detail = text_at(problem, "detail");
  for (auto at = detail.find(token_); at != detail.npos; at = detail.find(token_, at))
    detail.replace(at, token_.size(), "TOKEN");
  return {code == "no_quorum" ? no_quorum : is_temporary ? no_node : failed, beginning_of(detail, 500)};
}

}  // namespace coterie::command
