// Validates the arguments of the commands in queues/types.hpp.
#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/sort.hpp"
#include "base/traceparent.hpp"
#include "machine/check.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {
namespace {

result<void> check_span(std::string_view what, milliseconds span, const limits& max) {
  if (span >= milliseconds(0) && span <= max.queue_span_max) return {};
  return fail(errc::bad_argument, fmt::format("{} must be between 0 and {} ms", what, max.queue_span_max.count()));
}

result<void> check_attempts(std::uint32_t attempts, const limits& max) {
  if (attempts != 0 && attempts <= max.queue_attempts) return {};
  return fail(errc::bad_argument,
              fmt::format("the number of attempts must be 1 to {}, not {}", max.queue_attempts, attempts));
}

/// The stacks share the room that the types and messages leave, and a short stack leaves its share to the others.
void fit_failure(std::vector<failure_part>& parts, const limits& max) {
  parts.resize(std::min(parts.size(), max.failure_parts));
  auto left = max.failure_bytes;
  const auto cut = [&](std::string& text, std::size_t size) {
    text = cut_text(text, std::min(size, left));
    left -= text.size();
  };
  std::vector<std::string*> stacks;
  for (auto& part : parts) {
    cut(part.type, max.message_bytes);
    cut(part.message, max.error_bytes);
    stacks.push_back(&part.stack);
  }
  sort_by(stacks, [](const std::string* stack) { return stack->size(); });
  for (std::size_t i = 0; i < stacks.size(); ++i) cut(*stacks[i], left / (stacks.size() - i));
}

result<void> check_options(const queue_options& o, const limits& max) {
  if (const auto r = check_attempts(o.attempts, max); !r) return r;
  if (o.most_entries == 0 || o.most_bytes == 0)
    return fail(errc::bad_argument, "the queue's size limits must allow at least one entry and one byte");
  for (const auto& [what, span] :
       {std::pair("the backoff", o.pause), std::pair("the maximum backoff", o.longest_pause),
        std::pair("the deduplication window", o.key_window), std::pair("the warning age", o.warn_age)})
    if (const auto r = check_span(what, span, max); !r) return r;
  return {};
}

/// One that was read from the disk.
result<void> check_filed(const entry_card& c) {
  if (c.id != 0 && c.priority < priorities && c.place != entry_place::taken &&
      (c.place == entry_place::finished || c.details.fate == entry_fate::none))
    return {};
  return fail(errc::bad_argument,
              "internal error: the stored metadata of a queue entry is invalid; report this as a bug in coterie");
}

struct queue_checker {
  const limits& max;

  result<void> operator()(const queue_set& c) const {
    if (const auto r = check_queue(c.queue); !r) return r;
    return check_options(c.options, max);
  }
  result<void> operator()(const queue_drop& c) const { return check_queue(c.queue); }
  result<void> operator()(const queue_add& c) const {
    if (const auto r = check_queue(c.queue); !r) return r;
    if (c.items.empty()) return fail(errc::bad_argument, "there is nothing to add: give at least one entry");
    if (c.items.size() > max.items_per_add)
      return fail_too_large(
          fmt::format("{} entries at once, at most {} are allowed", c.items.size(), max.items_per_add));
    for (const auto& item : c.items) {
      if (c.resent_after && item.key.empty()) return resent_without_key();
      if (const auto r = check_item(item, max); !r) return r;
    }
    return {};
  }
  result<void> operator()(const queue_work& c) const {
    if (c.places > max.queue_places)
      return fail_too_large(fmt::format("a node's total concurrency for one queue may be at most {}, not {}",
                                        max.queue_places, c.places));
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_end& c) const {
    for (const auto& e : c.ends)
      if (const auto r = check_span("the backoff", e.pause.value_or(milliseconds(0)), max); !r) return r;
    return {};
  }
  result<void> operator()(const queue_load& c) const {
    if (c.lane.priority >= priorities || c.lane.place == entry_place::aside || c.lane.place == entry_place::taken ||
        c.cards.size() > max.line_cards)
      return fail(errc::bad_argument,
                  "internal error: a request to load queue entries has an invalid priority, state or size; report this "
                  "as a bug in coterie");
    std::set<std::uint64_t> ids;
    for (const auto& card : c.cards) {
      if (const auto r = check_filed(card); !r) return r;
      if (lane_of(card) != c.lane || !ids.insert(card.id).second)
        return fail(errc::bad_argument,
                    "internal error: a loaded queue entry is a duplicate, or has the wrong priority or state; report "
                    "this as a bug in coterie");
    }
    return {};
  }
  result<void> operator()(const queue_order& c) const {
    if (c.card && c.card->id != c.id)
      return fail(
          errc::bad_argument,
          "internal error: the request contains the metadata of another queue entry; report this as a bug in coterie");
    if (c.card)
      if (const auto r = check_filed(*c.card); !r) return r;
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_forget_keys&) const { return {}; }
  result<void> operator()(const queue_control& c) const {
    if (c.rate_period && *c.rate_period < milliseconds(1))
      return fail(errc::bad_argument, "the period of a rate limit must be at least 1 ms");
    for (const auto& [what, span] :
         {std::pair("the period of a rate limit", c.rate_period), std::pair("the handler timeout", c.handler_timeout),
          std::pair("the result TTL", c.result_ttl)})
      if (const auto r = check_span(what, span.value_or(milliseconds(0)), max); !r) return r;
    if (c.on_failure && !c.on_failure->empty())
      if (const auto r = check_queue(*c.on_failure); !r) return r;
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_confirm_stop&) const { return {}; }
  result<void> operator()(const queue_set_delivery& c) const {
    if (const auto r = check_item({.handler_timeout = c.handler_timeout, .attempts = c.attempts}, max); !r) return r;
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_tick&) const { return {}; }
  result<void> operator()(const queue_progress& c) const {
    if (c.reports.empty()) return fail(errc::bad_argument, "there is no progress to report: give at least one entry");
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_change& c) const {
    std::set<std::uint64_t> ids;
    for (const auto& target : c.targets) {
      if (!ids.insert(target.id).second || ids.size() > max.entries_per_change ||
          (target.card && target.card->id != target.id))
        return fail(
            errc::bad_argument,
            "internal error: a change has too many queue entries, or has one twice; report this as a bug in coterie");
      if (target.card)
        if (const auto r = check_filed(*target.card); !r) return r;
    }
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_release_key& c) const {
    if (const auto r = check_name("key", c.key); !r) return r;
    return check_queue(c.queue);
  }
};

}  // namespace

result<void> check_queue(std::string_view name) { return check_identifier(name, "queue", true); }

result<void> check_item(const queue_item& item, const limits& max) {
  if (const auto r = check_points("type", item.type, max.journal_type_points); !r) return r;
  if (item.message.size() > max.queue_message_bytes)
    return fail_too_large(
        fmt::format("the message has {} bytes, at most {} are allowed", item.message.size(), max.queue_message_bytes));
  if (!item.binary)
    if (const auto r = check_points("message", item.message, max.queue_message_bytes); !r) return r;
  if (!item.traceparent.empty() && !is_traceparent(item.traceparent))
    return fail(errc::bad_argument,
                "the traceparent is not valid: use the W3C format, e.g. "
                "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
  if (!is_tracestate(item.tracestate))
    return fail(errc::bad_argument, "the tracestate is not valid: use the W3C format, e.g. congo=t61rcWkgMzE");
  if (const auto r = check_span("the handler timeout", item.handler_timeout, max); !r) return r;
  if (item.attempts != 0)
    if (const auto r = check_attempts(item.attempts, max); !r) return r;
  if (!item.key.empty())
    if (const auto r = check_name("key", item.key); !r) return r;
  if (!item.group.empty())
    if (const auto r = check_name("group", item.group); !r) return r;
  if (item.priority >= priorities)
    return fail(errc::bad_argument,
                fmt::format("a queue entry's priority must be 0 to {}, not {}", priorities - 1, item.priority));
  if (const auto r = check_span("the delay", item.delay, max); !r) return r;
  if (item.not_before != wall_time() && item.delay != milliseconds(0))
    return fail(errc::bad_argument, "a queue entry cannot have both a delay and a not_before time: omit one of them");
  if (item.not_before < wall_time() || item.not_before >= std::chrono::sys_days(std::chrono::year(2200) / 1 / 1))
    return fail(errc::bad_argument, "a queue entry's not_before time must be in the years 1970 to 2199");
  if (const auto r = check_span("the entry's TTL", item.expires, max); !r) return r;
  if (item.expires > milliseconds(0) && item.expires <= item.delay)
    return fail(errc::bad_argument,
                "the queue entry would expire before its delay is over: set a TTL longer than the delay (both are "
                "measured from when the entry is added)");
  return {};
}

result<void> check_backoff(const queue_options& o) {
  if (o.pause <= o.longest_pause || o.pause == queue_options().pause) return {};
  return fail(
      errc::bad_argument,
      fmt::format(
          "the backoff of {} ms is longer than the maximum backoff of {} ms: raise the maximum, or shorten the backoff",
          o.pause.count(), o.longest_pause.count()));
}

std::string stack_trace_of(std::vector<failure_part> parts) {
  fit_failure(parts, limits());
  std::string text;
  for (const auto& part : parts) {
    text += fmt::format("{}{}: {}\n{}", text.empty() ? "" : "\ncaused by ", part.type, part.message, part.stack);
    if (!text.ends_with('\n')) text += '\n';
  }
  return text;
}

void fit_to_limits(entry_end& e, const limits& max) {
  if (e.what > work_outcome::postponed) e.what = work_outcome::failed;  // Other outcomes share its command.
  if (e.what != work_outcome::failed && e.what != work_outcome::refused) e.failure.clear();
  fit_failure(e.failure, max);
  if (e.pause) e.pause = std::clamp(*e.pause, milliseconds(0), max.queue_span_max);
  if (e.what != work_outcome::done)
    e.message = cut_text(e.message, max.error_bytes);
  else if (e.message.size() > max.result_bytes)
    e.message = e.message.substr(0, max.result_bytes + 1);  // still too large, so that it is discarded and not cut
}

result<void> check(queue_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, queue_checker{max});
}

}  // namespace coterie::machine
