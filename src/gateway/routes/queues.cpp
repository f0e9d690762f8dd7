// Queues, and what they have put aside. Their workers are in work_kinds.cpp.
#include <algorithm>

#include <fmt/format.h>

#include "base/traceparent.hpp"
#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "machine/limits.hpp"
#include "render/items.hpp"
#include "render/queue_fields.hpp"

namespace coterie::gateway {

namespace {

/// Parses an entry whose trace context defaults to that of the request. W3C Trace Context requires that an invalid
/// header is ignored, and that a tracestate is forwarded only with its own traceparent.
machine::queue_item parse_item(const request& r, const arguments& a, machine::queue_item defaults) {
  const auto parent = traceparent_to_forward(r.traceparent);
  defaults.traceparent = parent;
  auto item = a.parse(render::queue_item_fields, std::move(defaults));
  if (a.has("attempts") && item.attempts == 0)
    refuse(errc::bad_argument, "'attempts' must be at least 1: omit it to use the queue's number of attempts");
  if (!parent.empty() && item.traceparent == parent && item.tracestate.empty())
    item.tracestate = tracestate_to_forward(r.tracestate);
  return item;
}

machine::queue_item single_item(exchange& x) {
  return parse_item(x.asked, x.query,
                    {.message = std::move(x.asked.body), .key = x.asked.idempotency_key.value_or("")});
}

/// The key of the request is one for each entry that has none.
std::vector<machine::queue_item> batch_of(const exchange& x) {
  std::vector<machine::queue_item> all;
  for (const auto& e : queue_entries_in(x.body("queue_batch"), "entries", "new_queue_entry")) {
    auto& item = all.emplace_back(queue_item_in(x, e));
    if (x.asked.idempotency_key && item.key.empty())
      item.key = fmt::format("{}/{}", *x.asked.idempotency_key, all.size() - 1);
  }
  return all;
}

[[noreturn]] void has_no_queue(const std::string& name) {
  refuse(errc::not_found, fmt::format("there is no queue '{}'", name));
}

void give_order(exchange& x, machine::entry_order what) {
  x.ask(wire::order_entry{x.name, x.query.number("id"), what}, [&x](const auto& changed) {
    x.reply({{"count", changed.is ? 1 : 0}});
  });
}

void list_queues(exchange& x) {
  x.ask(wire::list_queues{}, [&x](const wire::queue_list& l) {
    json items;
    for (const auto& q : l.queues)
      if (reaches(x.who, q.name)) items.push_back(render::to_json(q));
    x.reply(page_of(std::move(items)));
  });
}

void show_queue(exchange& x) {
  x.ask(wire::list_queues{x.name}, [&x](const wire::queue_list& l) {
    if (l.queues.empty()) has_no_queue(x.name);
    auto j = render::to_json(l.queues.front());
    j["workers"] = render::to_json(l.queues.front().workers);
    x.reply(j);
  });
}

void add_queue_items(exchange& x, std::vector<machine::queue_item> items) {
  x.ask(wire::add_entries{x.name, std::move(items), resent_after_in(x.query)}, [&x](const wire::appended& a) {
    json j{{"ids", a.ids}};
    if (!a.duplicates.empty()) j["duplicates"] = a.duplicates;
    x.reply(j);
  });
}

void add_batch(exchange& x) { add_queue_items(x, batch_of(x)); }
void add_entry(exchange& x) { add_queue_items(x, {single_item(x)}); }

void set_queue(exchange& x) {
  if (x.asked.body.empty())
    refuse(errc::bad_argument,
           "the body is empty: send the queue's options as a JSON object, or send the empty object {} to reset all of "
           "them");
  const auto given = x.body("queue_options");
  auto o = given.parse(render::queue_option_fields);
  if (!given.has("longest_pause_ms")) o.longest_pause = std::max(o.longest_pause, o.pause);
  x.ask(wire::set_queue{x.name, o}, [&x, o](const wire::done&) { x.reply(render::to_json(o)); });
}

void control_queue(exchange& x) {
  const auto a = x.body("queue_controls");
  machine::queue_control change{.queue = x.name,
                                .rate_period = a.span("rate_period_ms"),
                                .handler_timeout = a.span("handler_timeout_ms"),
                                .result_ttl = a.span("result_ttl_ms")};
  if (a.has("paused")) change.paused = a.flag("paused");
  if (a.has("max_concurrency")) change.max_concurrency = a.number<std::uint32_t>("max_concurrency");
  if (a.has("rate_limit")) change.rate_limit = a.number<std::uint32_t>("rate_limit");
  if (a.has("on_failure")) change.on_failure = a.text("on_failure");
  if (change.on_failure && !change.on_failure->empty()) x.check_reach(*change.on_failure);
  x.execute(wire::control_queue{std::move(change)}, [&x] { x.reply(); });
}

void release_key(exchange& x) {
  x.ask(wire::release_queue_key{x.name, x.query.text("key")}, [&x](const wire::queue_changed& changed) {
    x.reply({{"count", changed.is ? 1 : 0}});
  });
}

void drop_queue(exchange& x) {
  x.ask(wire::drop_queue{x.name}, [&x](const wire::queue_changed& changed) {
    if (!changed.is) has_no_queue(x.name);
    x.reply();
  });
}

void list_aside(exchange& x) {
  x.ask(wire::list_aside{x.name, x.query.number("after"), x.limit()}, [&x](const auto& l) {
    json items;
    for (const auto& e : l.entries) items.push_back(render::to_json(x.name, e));
    x.reply(page_of(std::move(items), l.more ? json(l.next) : json()));
  });
}

void retry_entry(exchange& x) { give_order(x, machine::entry_order::retry); }
void remove_entry(exchange& x) { give_order(x, machine::entry_order::remove); }

}  // namespace

std::vector<arguments> queue_entries_in(const arguments& body, const char* name, std::string_view shape) {
  auto entries = body.list(name, shape);
  if (const auto max = machine::limits().items_per_add; entries.size() > max)
    throw oversized(fmt::format("{} entries at once, at most {} are allowed", entries.size(), max));
  return entries;
}

machine::queue_item queue_item_in(const exchange& x, const arguments& a) {
  a.need({"message"});
  auto item = parse_item(x.asked, a, {});
  if (item.binary) item.message = a.from_hex("message");
  return item;
}

std::span<const route> queue_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "queues", .needs = role::read, .serve = list_queues,
       .help = "List all queues.", .answer = "queue_list"},
      {.method = "GET", .path = "queues/", .needs = role::read, .serve = show_queue,
       .help = "Get a queue's statistics and options.", .answer = "queue"},
      {.method = "POST", .path = "queues/", .needs = role::write, .serve = add_entry,
       .help = "Add one entry to a queue. The body is its message. For a list, use `queue-batches`.",
       .options = "type group priority delay_ms not_before expires_ms handler_timeout_ms attempts binary resent_after "
                  "Idempotency-Key Traceparent Tracestate",
       .body = "bytes", .answer = "added", .status = 201, .most_body = most_batch_bytes,
       .session = session_use::optional},
      {.method = "POST", .path = "queue-batches/", .needs = role::write, .serve = add_batch,
       .help = "Add a list of entries to a queue atomically.",
       .options = "resent_after Idempotency-Key Traceparent Tracestate", .required = "body", .body = "queue_batch",
       .answer = "added", .status = 201, .most_body = most_batch_bytes, .session = session_use::optional},
      {.method = "PUT", .path = "queues/", .needs = role::write, .serve = set_queue,
       .help = "Replace a queue's options. Omitted options are reset to their defaults.", .required = "body",
       .body = "queue_options",
       .answer = "queue_options", .session = session_use::optional},
      {.method = "PATCH", .path = "queues/", .needs = role::write, .serve = control_queue,
       .help = "Pause or resume a queue, or change its limits, handler timeout, result TTL or failure target.",
       .body = "queue_controls", .status = 204, .session = session_use::optional},
      {.method = "DELETE", .path = "queue-keys/", .needs = role::write, .serve = release_key,
       .help = "Release an idempotency key of a queue, so that it can add an entry again.", .options = "key",
       .required = "key",
       .answer = "counted", .session = session_use::optional},
      {.method = "DELETE", .path = "queues/", .needs = role::write, .serve = drop_queue,
       .help = "Delete a queue and its entries. The queue must have no workers.", .status = 204,
       .session = session_use::optional},
      {.method = "GET", .path = "aside/", .needs = role::read, .serve = list_aside,
       .help = "List a queue's dead-lettered entries.", .options = "after limit", .answer = "aside_list"},
      {.method = "POST", .path = "aside/", .needs = role::write, .serve = retry_entry,
       .help = "Retry a dead-lettered entry.", .options = "id", .required = "id", .answer = "counted"},
      {.method = "DELETE", .path = "aside/", .needs = role::write, .serve = remove_entry,
       .help = "Delete a waiting or dead-lettered entry.", .options = "id", .required = "id", .answer = "counted"},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
