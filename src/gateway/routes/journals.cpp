// Journals, their options and their cursors. The stream that delivers batches to a consumer is in work_kinds.cpp.
#include <algorithm>
#include <charconv>
#include <cstdint>
#include <system_error>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "render/items.hpp"
#include "services/journals/protocol.hpp"

namespace coterie::gateway {

namespace {

std::uint64_t position_in(const arguments& query) {
  return query.text("after") == "now" ? wire::from_now : query.number("after");
}

/// Asks for the next entries when the client has taken those before.
class journal_lines final : public activity {
 public:
  explicit journal_lines(exchange& of) : activity(of), after_(position_in(x.query)) { read(); }

 private:
  void read() {
    waits_for_client_ = x.is_slow();
    if (waits_for_client_) return;
    x.follow(wire::read_journal{x.name, after_, x.limit(), x.is_streaming()}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      tell(get<wire::entries>(r));
      read();
    });
  }

  void tell(const wire::entries& all) {
    const auto upto = all.list.empty() ? all.next : all.list.front().id - 1;
    if (all.gap) x.say({{"type", "gap"}, {"first", std::min(after_, upto) + 1}, {"last", std::max(after_, upto)}});
    for (const auto& e : all.list) {
      const auto created = static_cast<std::uint64_t>(e.created.time_since_epoch().count());
      x.say_shared({{"entry", x.name, e.type, e.message}, {e.id, created}}, [&] {
        return json{{"type", "entry"}, {"after", e.id}, {"entry", render::to_json(x.name, e)}};
      });
    }
    after_ = all.next;
    if (all.list.empty()) beat();
  }

  void on_drained() override {
    if (waits_for_client_) read();
  }
  void beat() override { x.say({{"type", "beat"}, {"after", after_}}); }

  std::uint64_t after_;
  bool waits_for_client_ = false;
};

void append_items(exchange& x, std::vector<machine::journal_item> items) {
  wire::append_journal a{x.name, x.asked.idempotency_key.value_or(""), std::move(items), x.guard(),
                         resent_after_in(x.query)};
  x.ask(std::move(a), [&x](const wire::appended& done) { x.reply({{"ids", done.ids}}); });
}

void append_batch(exchange& x) {
  std::vector<machine::journal_item> items;
  for (const auto& e : x.body("journal_batch").list("entries", "new_journal_entry")) {
    e.need({"message"});
    items.push_back({e.text("type", x.query.text("type")), e.text("message")});
  }
  append_items(x, std::move(items));
}

void append(exchange& x) {
  std::vector<machine::journal_item> items;
  items.push_back({x.query.text("type"), std::move(x.asked.body)});
  append_items(x, std::move(items));
}

/// If the journal ends before the entry `visible` at this node, the node catches up and reads again.
void read_page(exchange& x, std::uint64_t visible) {
  x.ask(wire::read_journal{x.name, position_in(x.query), x.limit()}, [&x, visible](const wire::entries& all) {
    if (all.behind == 0 && all.next < visible)
      return x.ask(wire::wait_visible{}, [&x](const wire::done&) { read_page(x, 0); });
    json items;
    for (const auto& e : all.list) items.push_back(render::to_json(x.name, e));
    auto page = page_of(std::move(items), all.behind > 0 ? json(all.next) : json());
    page["after"] = all.next;
    page["gap"] = all.gap;
    page["behind"] = all.behind;
    x.reply(page);
  });
}

void read_journal(exchange& x) {
  if (x.query.flag("watch")) return void(x.start<journal_lines>());
  read_page(x, x.query.number("visible"));
}

// ---- index feeds (docs/reference/session-protocol.md) ---------------------------------------------------------------

/// Clients return a position without interpreting it. A negative one continues a replay after the id `-position - 1`.
json index_position(std::uint64_t id, bool is_replaying) {
  return is_replaying ? json(-static_cast<std::int64_t>(id) - 1) : json(id);
}

wire::read_journal index_read(exchange& x) {
  wire::read_journal r{.journal = x.name, .max = x.limit(), .for_index = true};
  const auto text = x.query.text("after");
  std::int64_t position = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), position);
  r.replaying = error == std::errc() && end == text.data() + text.size() && position < 0;
  r.after = r.replaying ? static_cast<std::uint64_t>(-(position + 1)) : x.query.number("after");
  return r;
}

// The application changes its own data before it appends. Every entry that this node has is therefore contained in a
// rebuild that starts now, even if the node lags.
void reply_rebuild(exchange& x, bool has_gap) {
  const wire::read_journal read{.journal = x.name, .after = wire::from_now, .max = 1, .for_index = true};
  x.ask(read, [&x, has_gap](const wire::entries& end) {
    const json rebuild{{"position", end.next},
                       {"oldest", index_position(end.trimmed, end.replaying)},
                       {"gap", has_gap || end.trimmed != 0}};
    x.reply({{"items", json::array()}, {"after", 0}, {"behind", 0}, {"rebuild", rebuild}});
  });
}

/// Unlike an ordinary read, this treats 0 as a position, after which entries can be missing.
bool has_gap_after(std::uint64_t position, const wire::entries& page) { return page.gap || page.trimmed > position; }

void reply_index_step(exchange& x, std::uint64_t position, const wire::entries& page) {
  if (has_gap_after(position, page)) return reply_rebuild(x, true);
  auto items = json::array();
  for (const auto& e : page.list) items.push_back(render::to_json(x.name, e));
  x.reply({{"items", std::move(items)},
           {"after", index_position(page.next, page.replaying)},
           {"behind", page.behind},
           {"history", page.history}});
}

class index_wait final : public activity {
 public:
  /// `empty` is the response if no entry arrives.
  index_wait(exchange& of, wire::read_journal read, const wire::entries& empty, milliseconds wait)
      : activity(of), timeout_(x.all, x.guarded([this, empty] { reply_index_step(x, empty.next, empty); })) {
    timeout_.set_in(wait);
    const auto position = read.after;
    read.wait = true;
    x.follow(std::move(read), [this, position](const wire::response& r, bool) {
      timeout_.set(never);
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      reply_index_step(x, position, get<wire::entries>(r));
    });
  }

 private:
  alarm timeout_;
};

void next_index_step(exchange& x) {
  constexpr milliseconds max_wait = 1min;
  if (!x.query.has("after")) return reply_rebuild(x, false);
  const auto read = index_read(x);
  const auto wait = std::min(x.query.span("wait_ms").value_or(0ms), max_wait);
  x.ask(read, [&x, read, wait](const wire::entries& page) {
    if (wait == 0ms || !page.list.empty() || has_gap_after(read.after, page))
      return reply_index_step(x, read.after, page);
    x.start<index_wait>(read, page, wait);
  });
}

// ---- options and cursors -------------------------------------------------------------------------------------------

// Each option is a separate log command, so a request with both could fail after changing one.
void patch_journal(exchange& x) {
  const auto a = x.body("journal_patch");
  const auto retention = a.span("retention_ms");
  if (retention.has_value() == a.has("max_message_length"))
    refuse(errc::bad_argument, "specify exactly one of 'retention_ms' and 'max_message_length' in each request");
  const auto done = [&x](const wire::done&) { x.reply(); };
  if (retention) return x.ask(wire::keep_journal{x.name, *retention}, done);
  x.ask(wire::limit_messages{x.name, a.number<std::uint32_t>("max_message_length")}, done);
}

/// Returns an empty name, which selects the node's own cursor, only if the parameter is omitted.
std::string consumer_in(const arguments& query) {
  auto name = query.text("consumer");
  if (name.empty() && query.has("consumer")) refuse(errc::bad_name, "'consumer' is empty: specify a consumer name");
  return name;
}

/// Reads this node's state. Unless the caller accepts stale data, the node first applies all committed changes.
template <class Request, class F>
void read_locally(exchange& x, Request r, F then) {
  if (x.staleness()) return x.ask(std::move(r), then);
  x.ask(wire::wait_visible{}, [&x, r, then](const wire::done&) { x.ask(r, then); });
}

void peek_journal(exchange& x) {
  const auto stale = x.staleness();
  const wire::peek_journal peek{x.name, x.limit(), stale.value_or(wire::staleness{}), consumer_in(x.query)};
  read_locally(x, peek, [&x, stale](const wire::entries& all) {
    json items;
    for (const auto& e : all.list) items.push_back(render::to_json(x.name, e));
    x.reply(page_of(std::move(items), nullptr, stale ? all.as_of : std::nullopt));
  });
}

void show_cursor(exchange& x) {
  const auto stale = x.staleness();
  const wire::count_journal count{x.name, stale.value_or(wire::staleness{}), consumer_in(x.query)};
  read_locally(x, count, [&x, stale](const wire::journal_counts& n) {
    x.reply(with_age(
        {{"count", n.count}, {"retained", n.retained}, {"cursor", n.cursor}, {"last", n.last}, {"history", n.history}},
        stale ? n.as_of : std::nullopt));
  });
}

// HTTP workers cannot use the node's own cursor, so a forgotten parameter must not make it skip entries.
void reset_cursor(exchange& x) {
  x.ask(wire::reset_journal{x.name, consumer_in(x.query)}, [&x](const wire::done&) { x.reply(); });
}

void list_consumers(exchange& x) {
  read_locally(x, wire::list_consumers{x.name}, [&x](const wire::consumer_list& l) {
    json items;
    for (const auto& c : l.consumers) items.push_back({{"name", c.name}, {"cursor", c.cursor}, {"count", c.count}});
    x.reply(page_of(std::move(items)));
  });
}

void remove_consumer(exchange& x) {
  x.ask(wire::remove_consumer{x.name, consumer_in(x.query)}, [&x](const wire::done&) { x.reply(); });
}

}  // namespace

// The indexes 0 and 1 are equivalent, because no key is stored at index 1.
log_index resent_after_in(const arguments& query) {
  return log_index(query.has("resent_after") ? std::max<std::uint64_t>(query.number("resent_after"), 1) : 0);
}

std::span<const route> journal_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "journals/", .needs = role::write, .serve = append,
       .help = "Append one entry to a journal. The body is its message. For a list, use `journal-batches`.",
       .options = "type lock fence resent_after Idempotency-Key", .body = "bytes", .answer = "added",
       .status = 201, .most_body = most_batch_bytes, .session = session_use::optional},
      {.method = "POST", .path = "journal-batches/", .needs = role::write, .serve = append_batch,
       .help = "Append a list of entries to a journal atomically.",
       .options = "type lock fence resent_after Idempotency-Key", .required = "body", .body = "journal_batch",
       .answer = "added", .status = 201, .most_body = most_batch_bytes, .session = session_use::optional},
      {.method = "GET", .path = "journals/", .needs = role::read, .serve = read_journal,
       .help = "Read or watch a journal, starting after a given entry ID or at the oldest entry.",
       .options = "after limit watch visible", .answer = "journal_page", .lines = "entry_line gap_line"},
      {.method = "GET", .path = "index-feeds/", .needs = role::read, .serve = next_index_step,
       .help = "Get the entries that follow an index's position, or the instruction to rebuild the index.",
       .options = "after limit wait_ms", .answer = "index_step"},
      {.method = "PATCH", .path = "journals/", .needs = role::write, .serve = patch_journal,
       .help = "Set a journal's retention or its message length limit.", .required = "body", .body = "journal_patch",
       .status = 204,
       .session = session_use::optional},
      {.method = "GET", .path = "pending/", .needs = role::read, .serve = peek_journal,
       .help = "Peek at a journal's entries after a cursor on this node, without moving the cursor.",
       .options = "consumer limit stale max_age_ms", .answer = "pending_list"},
      {.method = "GET", .path = "cursors/", .needs = role::read, .serve = show_cursor,
       .help = "Get a journal cursor on this node, and count the entries after it.",
       .options = "consumer stale max_age_ms", .answer = "cursor"},
      {.method = "POST", .path = "cursors/", .needs = role::write, .serve = reset_cursor,
       .help = "Reset a consumer's cursor on this node to the end of the journal, skipping all pending entries.",
       .options = "consumer", .required = "consumer", .status = 204},
      {.method = "GET", .path = "consumers/", .needs = role::read, .serve = list_consumers,
       .help = "List a journal's consumers on this node.", .options = "stale", .answer = "consumer_list"},
      {.method = "DELETE", .path = "consumers/", .needs = role::write, .serve = remove_consumer,
       .help = "Delete a journal consumer's cursor on this node. The consumer must not be running.",
       .options = "consumer", .required = "consumer", .status = 204},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
