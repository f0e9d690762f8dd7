// Reading journals through coterie.h.
#include <cstdint>
#include <string>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

TEST_CASE("C reads a journal in pages, and learns of a gap that no entry follows") {
  two_languages w;
  auto journal = w.other.n.open_journal("j");
  const auto first = journal.append({.type = "made", .message = "17"});
  const auto second = journal.append({.type = "paid", .message = "170"});
  REQUIRE(number_of(coterie_journal_wait_visible(w.n, "j", 60'000)) == 1);

  const auto read = succeeds(coterie_journal_read(w.n, "j", 0, 1));
  const auto& page = *coterie_call_page(read.get());
  REQUIRE(page.count == 1);
  CHECK((page.next == first && page.behind == 1 && page.gap == 0));
  const auto& entry = page.entries[0];
  CHECK((entry.id == first && entry.type == std::string("made") && std::string(entry.message, entry.size) == "17"));
  CHECK(entry.created == journal.read(0).entries.at(0).created.time_since_epoch().count());
  CHECK(coterie_call_page(succeeds(coterie_journal_read(w.n, "j", first, 9)).get())->next == second);

  succeeds(coterie_journal_set_retention(w.n, "j", 1'000));
  CHECK(eventually([&] {
    const auto again = succeeds(coterie_journal_read(w.n, "j", first, 9));
    return coterie_call_page(again.get())->gap == 1 && coterie_call_page(again.get())->count == 0;
  }));

  CHECK(end_of(coterie_journal_set_retention(w.n, "j", 999)) != COTERIE_OK);
  CHECK(end_of(coterie_journal_read(w.n, "No Journal", 0, 1)) == COTERIE_BAD_NAME);
  const c_call refused(coterie_journal_read(w.n, "j", 0, 0));
  CHECK(coterie_call_wait(refused.get()) == COTERIE_LIMIT);
  CHECK(coterie_call_page(refused.get()) == nullptr);
}
