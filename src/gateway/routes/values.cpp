// Values by key: single ones, lists and transactions.
#include <fmt/compile.h>
#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/routes/value_watch.hpp"
#include "render/items.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"

namespace coterie::gateway {

namespace {

/// As the ETag had it, or without its quotes; 0: the key is not to be there.
std::optional<std::uint64_t> expected_by(const request& r) {
  if (r.if_none_match && (r.if_match || *r.if_none_match != "*"))
    refuse(errc::bad_argument, "If-None-Match must be * on a write, and cannot be combined with If-Match");
  if (!r.if_match) return r.if_none_match ? std::optional<std::uint64_t>(0) : std::nullopt;
  std::string_view text = *r.if_match;
  if (text.starts_with("W/")) text.remove_prefix(2);  // proxies that compress add it
  if (text.size() > 1 && text.starts_with('"') && text.ends_with('"')) text = text.substr(1, text.size() - 2);
  const auto n = decimal_in(text);
  if (!n) refuse(errc::bad_argument, "If-Match must be * or a single revision, as returned in the ETag header");
  return n;
}

/// Returns true if the list of entity tags in a condition matches the revision of an existing key.
bool matches_revision(std::string_view tags, std::uint64_t revision) {
  return tags == "*" || tags == fmt::to_string(revision) || tags.find(fmt::format("\"{}\"", revision)) != tags.npos;
}

[[noreturn]] void has_other_revision(const std::string& key, std::uint64_t revision) {
  throw problem{
      "other_revision",
      revision == 0
          ? fmt::format("revision mismatch: the key '{}' does not exist, so nothing was changed", key)
          : fmt::format("revision mismatch: the key '{}' has revision {}, so nothing was changed", key, revision),
      {{"key", key}, {"revision", revision}}};
}

[[noreturn]] void has_no_value(const std::string& key) {
  refuse(errc::not_found, fmt::format("there is no key '{}'", key));
}

std::string etag_header(std::uint64_t revision) { return fmt::format(FMT_COMPILE("ETag: \"{}\"\r\n"), revision); }

void reply_revision(exchange& x, std::uint64_t revision) {
  x.reply("application/json", fmt::format(FMT_COMPILE("{{\"key\":{},\"revision\":{}}}\n"), text_of(x.name), revision),
          etag_header(revision));
}

void change_value(exchange& x, std::optional<std::string> value) {
  const auto expected = expected_by(x.asked);
  x.ask(wire::set_kv{{x.name, std::move(value), x.query.flag("ephemeral"), expected, x.guard()}},
        [&x, expected](const wire::kv_set& s) {
          if (s.changed) return reply_revision(x, s.revision);
          if (expected && *expected != s.revision) has_other_revision(x.name, s.revision);
          has_no_value(x.name);
        });
}

template <class F>
void take_step(exchange& x, machine::step_kv step, F then) {
  auto conditions = step.conditions;
  x.ask(wire::step_kv{std::move(step)}, [conditions = std::move(conditions), then](const wire::kv_stepped& s) {
    if (!s.done) has_other_revision(conditions.at(static_cast<std::size_t>(s.gives)).key, s.revision);
    then(s);
  });
}

/// Serves `If-Match: *`.
void change_existing(exchange& x, const machine::kv_op& op) {
  x.ask(wire::step_kv{{{{x.name, machine::kv_condition::exists}}, {op}, x.guard()}}, [&x](const wire::kv_stepped& s) {
    if (!s.done) has_other_revision(x.name, 0);
    reply_revision(x, s.revision);
  });
}

bool needs_existing(const request& r) { return r.if_match == "*" && !r.if_none_match; }

/// To the node 0 means for ever.
milliseconds ttl_in(const arguments& a) {
  const auto ttl = a.span("ttl_ms");
  if (ttl == 0ms) refuse(errc::bad_argument, "'ttl_ms' must be at least 1: omit it for a key that never expires");
  return ttl.value_or(0ms);
}

machine::kv_op op_of(const arguments& a) {
  using enum machine::kv_action;
  a.need({"op", "key"});
  const auto what = std::array{put, remove, remove_all, add, touch}.at(
      a.word<std::size_t>("op", {"put", "remove", "remove_prefix", "add", "touch"}));
  auto value = a.bytes("value");
  if (value.has_value() != (what == put))
    refuse(errc::bad_argument,
           "'value' or 'value_hex' is required for the operation 'put', and is not allowed for other operations");
  if (a.has("amount") && what != add) refuse(errc::bad_argument, "'amount' is allowed only for the operation 'add'");
  return {what, a.text("key"), std::move(value).value_or(""), what == add ? a.integer("amount", 1) : 0, ttl_in(a)};
}

json page_of_values(const wire::kv_list& l, bool with_values) {
  json items;
  for (const auto& v : l.values) items.push_back(render::to_json(v, with_values));
  auto page = page_of(std::move(items), l.more ? json(l.values.back().key) : json(), l.as_of);
  page["revision"] = l.revision;
  return page;
}

// A view outlives its request, so the hub keeps it in the share of the caller that opened it.
void list_in_view(exchange& x, const std::string& prefix) {
  if (x.staleness() || x.query.flag("keys_only"))
    refuse(errc::bad_argument, "'view' cannot be combined with 'stale', 'max_age_ms' or 'keys_only'");
  const auto view = x.query.text("view") == "new" ? 0 : x.query.number("view");
  auto& open = x.all.views;
  const auto slot = open.contains(view) ? open.at(view).slot : take_view_slot(x);
  if (!slot) throw x.all.overloaded_by("this caller has too many open views: finish or close its listings");
  x.needs_answer = true;  // It may name a new view, which someone must close.
  x.ask(wire::page_kv{prefix, view, {x.query.text("after"), x.limit()}}, [&x, slot, view](const wire::kv_list& l) {
    auto page = page_of_values(l, true);
    if (l.more && view == 0 && !x.has_client()) {
      x.all.tell(wire::close_pages{l.view});
    } else if (l.more) {
      x.all.views[l.view] = {slot, x.all.now() + wire::view_lifetime};
      page["view"] = fmt::to_string(l.view);
    } else {
      x.all.views.erase(l.view);
    }
    x.reply(page);
  });
}

void close_listing(exchange& x) {
  const auto view = x.query.number("view");
  x.all.views.erase(view);
  x.execute(wire::close_pages{view}, [&x] { x.reply(); });
}

void list_values(exchange& x) {
  const auto prefix = x.query.text("prefix");
  x.check_reach(prefix);
  if (x.query.flag("watch")) return watch_values(x, prefix, true);
  if (x.query.has("view")) return list_in_view(x, prefix);
  const bool keys_only = x.query.flag("keys_only");
  x.ask(wire::get_kv{prefix, true, keys_only, x.staleness(), {x.query.text("after"), x.limit()}},
        [&x, keys_only](const wire::kv_list& l) { x.reply(page_of_values(l, !keys_only)); });
}

void get_value(exchange& x) {
  if (x.query.flag("watch")) return watch_values(x, x.name, false);
  x.ask(wire::get_kv{x.name, false, false, x.staleness()}, [&x](const wire::kv_list& l) {
    if (l.values.empty()) has_no_value(x.name);
    const auto& v = l.values.front();
    if (x.asked.if_match && !matches_revision(*x.asked.if_match, v.revision)) has_other_revision(x.name, v.revision);
    const auto tag = etag_header(v.revision);
    if (x.asked.if_none_match && matches_revision(*x.asked.if_none_match, v.revision)) return x.reply("", "", tag, 304);
    x.reply("application/octet-stream", v.value, tag);
  });
}

void put_value(exchange& x) {
  if (x.query.flag("ephemeral") && !x.session.session)
    refuse(errc::bad_argument, "an ephemeral key needs a client session: see POST /v1/sessions");
  if (needs_existing(x.asked))
    return change_existing(
        x, {machine::kv_action::put, x.name, std::move(x.asked.body), 0, ttl_in(x.query), x.query.flag("ephemeral")});
  if (!x.query.has("ttl_ms")) return change_value(x, std::move(x.asked.body));
  machine::step_kv step{
      {}, {{machine::kv_action::put, x.name, std::move(x.asked.body), 0, ttl_in(x.query)}}, x.guard()};
  step.ops.front().ends = x.query.flag("ephemeral");
  if (const auto expected = expected_by(x.asked)) step.conditions.push_back({x.name, *expected});
  take_step(x, std::move(step), [&x](const wire::kv_stepped& s) { reply_revision(x, s.revision); });
}

void remove_value(exchange& x) {
  needs_existing(x.asked) ? change_existing(x, {machine::kv_action::remove, x.name, "", 0, 0ms})
                          : change_value(x, std::nullopt);
}

bool fails_on_duplicates(const request& r) {
  const auto value = r.if_duplicate.value_or("skip");
  if (value != "fail" && value != "skip") refuse(errc::bad_argument, "Coterie-If-Duplicate must be fail or skip");
  return value == "fail";
}

void add_other_services(exchange& x, const arguments& body, machine::step_kv& step) {
  const bool fails_by_default = fails_on_duplicates(x.asked);
  for (const auto& e : queue_entries_in(body, "enqueue", "transaction_entry")) {
    e.need({"queue"});
    x.check_reach(e.text("queue"));
    const bool fails = e.has("skip_if_duplicate") ? !e.flag("skip_if_duplicate") : fails_by_default;
    step.entries.push_back({e.text("queue"), queue_item_in(x, e), fails});
  }
  for (const auto& a : body.list("append", "transaction_append")) {
    a.need({"journal", "message"});
    x.check_reach(a.text("journal"));
    step.appends.push_back({a.text("journal"), a.text("type"), a.text("message")});
  }
  const auto d = body.object("delivery", "transaction_delivery");
  if (!d) return;
  d->need({"queue", "id", "fence"});
  x.check_reach(d->text("queue"));
  const auto value = d->bytes("result");
  if (value && !d->flag("complete")) refuse(errc::bad_argument, "'result' is allowed only if 'complete' is true");
  step.delivery = {d->text("queue"), d->number("id"), d->number("fence"), d->flag("complete"), value.value_or("")};
}

void transact(exchange& x) {
  const auto body = x.body("transaction");
  refuse_repeated_fields(x.asked.body);
  if (!body.has("enqueue") && !body.has("append") && !body.has("delivery")) body.need({"then"});
  machine::step_kv step{{}, {}, x.guard()};
  for (const auto& c : body.list("if", "condition|existence_condition")) {
    c.has("exists") ? c.need({"key"}) : c.need({"key", "revision"});
    if (c.has("exists") && c.has("revision"))
      refuse(errc::bad_argument, "a condition cannot have both 'exists' and 'revision': omit one of them");
    x.check_reach(c.text("key"));
    step.conditions.push_back({c.text("key"), c.flag("exists") ? machine::kv_condition::exists : c.number("revision")});
  }
  for (const auto& c : body.list("then", "change")) x.check_reach(step.ops.emplace_back(op_of(c)).key);
  add_other_services(x, body, step);
  const auto entries = step.entries.size();
  take_step(x, std::move(step), [&x, entries](const wire::kv_stepped& s) {
    json j{{"revision", s.revision}, {"result", s.gives}};
    for (std::size_t i = 0; i < s.ids.size(); ++i) j[i < entries ? "enqueued" : "appended"].push_back(s.ids[i]);
    x.reply(j);
  });
}

}  // namespace

std::span<const route> value_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "values", .needs = role::read, .serve = list_values,
       .help = "List or watch the keys that have a prefix.",
       .options = "prefix after limit keys_only stale max_age_ms view watch", .answer = "value_list",
       .lines = "reset_line value_line listed_line change_line"},
      {.method = "GET", .path = "values/", .needs = role::read, .serve = get_value,
       .help = "Get or watch a key's value. The ETag header contains its revision.",
       .options = "stale max_age_ms watch after If-None-Match", .answer = "bytes",
       .lines = "reset_line value_line listed_line change_line"},
      {.method = "PUT", .path = "values/", .needs = role::write, .serve = put_value,
       .help = "Set a key's value to the request body.", .options = "ttl_ms ephemeral lock fence If-Match If-None-Match",
       .body = "bytes", .answer = "value_changed", .session = session_use::optional},
      {.method = "DELETE", .path = "values/", .needs = role::write, .serve = remove_value,
       .help = "Delete a key.", .options = "lock fence If-Match", .answer = "value_changed",
       .session = session_use::optional},
      {.method = "DELETE", .path = "views", .needs = role::read, .serve = close_listing,
       .help = "Close the view of a key listing before its last page.", .options = "view", .required = "view",
       .status = 204},
      {.method = "POST", .path = "transactions", .needs = role::write, .serve = transact,
       .help = "Change keys, queues and journals atomically if all conditions are met.",
       .options = "lock fence Coterie-If-Duplicate",
       .required = "body", .body = "transaction", .answer = "transaction_done", .most_body = most_batch_bytes,
       .session = session_use::optional},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
