// Transactions with queues, journals and deliveries through coterie.h.
#include <cstdint>
#include <string>
#include <vector>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

c_txn new_issue(const char* key, const char* idempotency_key, int skip_if_duplicate) {
  c_txn t(coterie_txn_new());
  coterie_txn_if_revision(t.get(), key, 0);
  coterie_txn_put(t.get(), key, "open", 4, 0);
  coterie_txn_append_to_journal(t.get(), "changes", "created", key, 1);
  coterie_txn_add_to_queue(t.get(), "mail", "notify", key, 1, idempotency_key, "ann", 3'600'000, skip_if_duplicate);
  return t;
}

}  // namespace

TEST_CASE("one commit from C writes a key, a journal entry and a queue entry, or none of them") {
  two_languages w;
  auto mail = w.other.n.open_queue("mail", coterie::queue_options{.most_entries = 2});
  auto changes = w.other.n.open_journal("changes");
  const auto counts = [&] {
    REQUIRE(changes.wait_visible(patience));
    return std::vector<std::uint64_t>{w.other.n.kv().list().entries.size(), changes.size(), mail.details().length};
  };
  mail.add({.type = "t"});  // The ids of the queue and the journal then differ.
  const auto applied = succeeds(coterie_kv_commit(w.n, new_issue("1", "request", 0).get()));
  REQUIRE(coterie_call_count(applied.get()) == 3);
  REQUIRE(counts() == std::vector<std::uint64_t>{1, 1, 2});
  const auto entry = mail.entry(coterie_call_item(applied.get(), 1)->number).value();
  CHECK(entry.type + entry.message + entry.key + entry.group == "notify1requestann");
  CHECK(entry.state == coterie::entry_state::delayed);
  const auto change = changes.read(0).entries.at(0);
  CHECK(change.id == coterie_call_item(applied.get(), 2)->number);
  CHECK(change.type + change.message == "created1");

  CHECK(number_of(coterie_kv_commit(w.n, new_issue("1", nullptr, 0).get())) == 0);
  CHECK(end_of(coterie_kv_commit(w.n, new_issue("2", "request", 0).get())) == COTERIE_EXISTS);
  CHECK(end_of(coterie_kv_commit(w.n, new_issue("2", nullptr, 0).get())) == COTERIE_LIMIT);
  const auto conditional = new_issue("2", "request", 1), incomplete = new_issue("2", "request", 1);
  coterie_txn_if_exists(conditional.get(), "project");
  CHECK(number_of(coterie_kv_commit(w.n, conditional.get())) == 0);
  CHECK(coterie_txn_append_to_journal(incomplete.get(), "changes", nullptr, "", 0) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_kv_commit(w.n, incomplete.get())) == COTERIE_BAD_ARGUMENT);
  CHECK(counts() == std::vector<std::uint64_t>{1, 1, 2});

  w.other.n.kv().put("project", "");
  CHECK(coterie_call_item(succeeds(coterie_kv_commit(w.n, conditional.get())).get(), 1)->number == entry.id);
  CHECK(counts() == std::vector<std::uint64_t>{3, 2, 2});
}

TEST_CASE("only one transaction from C completes a delivery") {
  two_languages w;
  auto payments = w.other.n.open_queue("payments");
  payments.set_controls({.result_ttl = 1h});
  const auto pay = [](void* self, const coterie_item* entry, const coterie_stop*, char*) {
    auto& x = *static_cast<two_languages*>(self);
    std::string codes;
    for (const bool completes : {false, true, true, false}) {
      const c_txn t(coterie_txn_new());
      coterie_txn_add(t.get(), "commits", 1, 0);
      if (completes)
        coterie_txn_complete(t.get(), "payments", entry->number, entry->more, "paid", 4);
      else
        coterie_txn_if_current(t.get(), "payments", entry->number, entry->more);
      codes += std::string(coterie_code_name(end_of(coterie_kv_commit(x.n, t.get())))) + " ";
    }
    x.heard.put(codes);
    return static_cast<int>(COTERIE_REJECT);
  };
  REQUIRE(coterie_queue_work(w.n, "payments", 1, pay, &w, w.place()) == COTERIE_OK);
  const auto id = payments.add({.type = "t"});
  CHECK(w.heard.take() == "ok ok lock_lost lock_lost ");
  CHECK(payments.wait(id, patience).result == "paid");
  CHECK(w.other.n.kv().get("commits").value().value == "2");
}
