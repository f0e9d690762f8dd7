// Reads and listings of keys through coterie.h.
#include <string>
#include <utility>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

c_pages pages_of(coterie_node* n, const char* prefix, std::size_t size) {
  coterie_kv_pages* pages = nullptr;
  REQUIRE(coterie_kv_pages_new(n, prefix, size, &pages) == COTERIE_OK);
  return c_pages(pages);
}

std::string shown_items(const c_call& call) {
  std::string text;
  for (std::size_t i = 0; i < coterie_call_count(call.get()); ++i)
    text += shown(coterie_call_item(call.get(), i)) + " ";
  return text;
}

}  // namespace

TEST_CASE("the pages of a listing in C show one revision") {
  two_languages w;
  auto& kv = w.other.n.kv();
  for (const auto* key : {"o", "p/1", "p/2", "p/3"}) kv.put(key, "old");
  const auto revision = kv.put("q", "old");
  auto pages = pages_of(w.n, "p/", 2);
  CHECK(shown_items(succeeds(coterie_kv_pages_next(pages.get()))) == "p/1=old p/2=old ");
  for (const auto* key : {"p/3", "p/4"}) succeeds(coterie_kv_put(w.n, key, "new", 3, 0));
  const auto last = succeeds(coterie_kv_pages_next(pages.get())), end = succeeds(coterie_kv_pages_next(pages.get()));
  pages.reset();
  CHECK(shown_items(last) == "p/3=old ");
  CHECK(shown_items(end).empty());
  CHECK((coterie_call_number(last.get()) == revision && coterie_call_number(end.get()) == revision));

  // A node allows only 32 open listings.
  for (int abandoned = 0; abandoned < 40; ++abandoned) succeeds(coterie_kv_pages_next(pages_of(w.n, "p/", 1).get()));
  coterie_kv_pages* none = nullptr;
  CHECK((coterie_kv_pages_new(w.n, "", 1'001, &none) == COTERIE_BAD_ARGUMENT && is_told("1 to 1000, not 1001")));
  CHECK(end_of(coterie_kv_pages_next(none)) == COTERIE_BAD_ARGUMENT);
}

TEST_CASE("a listing in C reads one page at a time, and may outlive its node") {
  two_languages w;
  w.other.n.stop(0ms);  // Without the voter, a read waits.
  const auto pages = pages_of(w.n, "", 1);
  const c_call first(coterie_kv_pages_next(pages.get()));
  CHECK(end_of(coterie_kv_pages_next(pages.get())) == COTERIE_HELD);
  coterie_call_cancel(first.get());
  const c_call second(coterie_kv_pages_next(pages.get()));
  REQUIRE(coterie_node_stop(w.n, 0) == COTERIE_OK);
  coterie_node_close(std::exchange(w.n, nullptr));
  CHECK(coterie_call_wait(second.get()) == COTERIE_CLOSED);
  CHECK(end_of(coterie_kv_pages_next(pages.get())) == COTERIE_CLOSED);
}

TEST_CASE("stale reads from C need no quorum, and respect their maximum age") {
  two_languages w;
  // The list is longer than one response.
  for (const auto* prefix : {"p/a", "p/b"}) {
    coterie::kv_transaction keys;
    for (int i = 0; i < 600; ++i) keys.put(prefix + std::to_string(i), "v");
    REQUIRE(w.other.n.kv().commit(keys));
  }
  const auto revision = number_of(coterie_kv_put(w.n, "k", "v", 1, 0));
  const auto linearizable = succeeds(coterie_kv_get(w.n, "k"));
  CHECK(coterie_call_age(linearizable.get()) == -1);
  REQUIRE(eventually([&] { return end_of(coterie_kv_stale_get(w.n, "k", 3'600'000)); }, COTERIE_OK));
  w.other.n.stop(0ms);

  CHECK(eventually([&] { return end_of(coterie_kv_stale_get(w.n, "k", 1)); }, COTERIE_UNAVAILABLE));
  CHECK(eventually([&] { return end_of(coterie_kv_stale_list(w.n, "", 1)); }, COTERIE_UNAVAILABLE));
  const auto key = succeeds(coterie_kv_stale_get(w.n, "k", -1));
  CHECK(shown_items(key) == "k=v ");
  CHECK(coterie_call_age(key.get()) > 0);
  CHECK(shown_items(succeeds(coterie_kv_stale_get(w.n, "missing", -1))).empty());
  const auto list = succeeds(coterie_kv_stale_list(w.n, "p/", 3'600'000));
  CHECK(coterie_call_count(list.get()) == 1'200);
  CHECK(coterie_call_number(list.get()) == revision);
  CHECK(coterie_call_age(list.get()) > 0);
  REQUIRE(coterie_node_stop(w.n, 0) == COTERIE_OK);
}
