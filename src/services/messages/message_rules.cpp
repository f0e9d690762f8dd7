#include "services/messages/message_rules.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/limit_kind.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t jira_channel = 20, jira_body = 200;  // characters

bool is_letter_or_digit(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); }
/// Counts the code points of UTF-8 text.
std::size_t characters(std::string_view s) {
  return static_cast<std::size_t>(std::ranges::count_if(s, [](char c) { return (c & 0xc0) != 0x80; }));
}
}  // namespace

result<void> check_channel(const message_rules& r, std::string_view c) {
  if (c.empty() || c.size() > r.max_channel)
    return fail_too_large(fmt::format("a channel name must have 1 to {} bytes, not {}", r.max_channel, c.size()));
  if (r.as_jira && (c.size() > jira_channel || !std::ranges::all_of(c, is_letter_or_digit)))
    return fail_too_large(fmt::format(
        "a channel name must have 1 to {} letters and digits on this node (--message-profile jira)", jira_channel));
  return {};
}

result<void> check_body(const message_rules& r, std::string_view b) {
  if (b.size() > r.max_body)
    return fail_too_large(fmt::format("a message may have at most {} bytes, not {}", r.max_body, b.size()));
  if (r.as_jira && characters(b) > jira_body)
    return fail_too_large(
        fmt::format("a message may have at most {} characters on this node (--message-profile jira), not {}", jira_body,
                    characters(b)));
  return {};
}

result<void> check_sender(std::string_view client_id, std::string_view instance) {
  constexpr std::size_t max_client_id = 255, max_instance = 1'024;
  if (client_id.size() <= max_client_id && instance.size() <= max_instance) return {};
  return fail_too_large(fmt::format("a sender's client id may have at most {} bytes and its instance {}, not {} and {}",
                                    max_client_id, max_instance, client_id.size(), instance.size()));
}

}  // namespace coterie::engine
