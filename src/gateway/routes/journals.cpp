// Journals for readers that keep their own position. Consumers are in work_kinds.cpp.
#include <algorithm>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "http/items.hpp"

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
      if (const auto* f = std::get_if<failure>(&r)) return x.fail(*f);
      tell(std::get<wire::entries>(r));
      read();
    });
  }

  void tell(const wire::entries& all) {
    const auto upto = all.list.empty() ? all.next : all.list.front().id - 1;
    if (all.gap) x.say({{"type", "gap"}, {"first", std::min(after_, upto) + 1}, {"last", std::max(after_, upto)}});
    for (const auto& e : all.list) x.say({{"type", "entry"}, {"after", e.id}, {"entry", http::to_json(x.name, e)}});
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

void append(exchange& x) {
  wire::append_journal a{x.name, x.asked.idempotency_key.value_or(""), {}, x.guard()};
  if (x.query.flag("batch")) {
    for (const auto& e : x.body("journal_batch").list("entries", "new_journal_entry")) {
      e.need({"message"});
      a.items.push_back({e.text("type", x.query.text("type")), e.text("message")});
    }
  } else {
    a.items.push_back({x.query.text("type"), std::move(x.asked.body)});
  }
  x.ask(std::move(a), [&x](const wire::appended& done) { x.reply({{"ids", done.ids}}); });
}

void read_journal(exchange& x) {
  if (x.query.flag("watch")) return void(x.start<journal_lines>());
  x.ask(wire::read_journal{x.name, position_in(x.query), x.limit()}, [&x](const wire::entries& all) {
    json items;
    for (const auto& e : all.list) items.push_back(http::to_json(x.name, e));
    auto page = page_of(std::move(items), all.behind > 0 ? json(all.next) : json());
    page["after"] = all.next;
    page["gap"] = all.gap;
    x.reply(page);
  });
}

}  // namespace

std::span<const route> journal_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "journals/", .needs = role::write, .serve = append,
       .help = "Append an entry or a batch to a journal. For a single entry, the body is the message.",
       .options = "type batch lock fence Idempotency-Key", .body = "bytes journal_batch", .answer = "added",
       .status = 201, .most_body = most_batch_bytes},
      {.method = "GET", .path = "journals/", .needs = role::read, .serve = read_journal,
       .help = "Read or watch a journal, starting after a given entry ID or at the oldest entry.",
       .options = "after limit watch", .answer = "journal_page", .lines = "entry_line gap_line"},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
