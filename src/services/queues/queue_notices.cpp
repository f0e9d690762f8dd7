#include "services/queues/queue_notices.hpp"

#include <utility>

#include <fmt/format.h>

#include "base/utf8.hpp"

namespace coterie::machine {
namespace {

/// Returns a JSON string. An error may contain any bytes, so U+FFFD replaces those that are not UTF-8.
std::string json_string(std::string_view text) {
  std::string out = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const auto start = at;
    const auto point = next_point(text, at);
    if (!point) at = start + 1;
    if (!point || *point < 0x20 || *point == '"' || *point == '\\')
      out += fmt::format("\\u{:04x}", static_cast<std::uint32_t>(point.value_or(0xfffd)));
    else
      out += text.substr(start, at - start);
  }
  return out + '"';
}

}  // namespace

std::string notice_message(std::string_view queue, const entry_card& c, std::string_view cause) {
  return fmt::format(R"({{"queue":"{}","id":{},"cause":"{}","attempt":{},"group":{},"error":{}}})", queue, c.id, cause,
                     c.attempt, json_string(c.group), json_string(c.error));
}

void queue_notices::push(queue_notice n) {
  const auto clock = n.clock;
  changed_.added(clock);
  waiting_.emplace(clock, std::move(n));
}

void queue_notices::pop() { changed_.removed(waiting_.extract(waiting_.begin()).key()); }

void queue_notices::clear() {
  while (!waiting_.empty()) pop();
}

void queue_notices::collect(const std::string& queue, std::vector<write>& out) {
  changed_.drain([&](std::uint64_t clock) {
    if (const auto it = waiting_.find(clock); it != waiting_.end()) return void(out.emplace_back(put{it->second}));
    out.emplace_back(erase{key_of(queue_notice{queue, clock})});
  });
}

void queue_notices::add_to(digest_builder& d) const {
  for (const auto& [clock, n] : waiting_) d.add('n', clock, n.message);
}

}  // namespace coterie::machine
