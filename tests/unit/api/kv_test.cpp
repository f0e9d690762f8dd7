// The register as hosts use it (docs/services/key-value.md).
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// What a watch told.
struct told_changes {
  std::mutex mutex;
  std::vector<kv_change> list;

  kv_store::handler handler() {
    return [this](const kv_change& c) {
      const std::scoped_lock lock(mutex);
      list.push_back(c);
    };
  }
  std::size_t size() {
    const std::scoped_lock lock(mutex);
    return list.size();
  }
};

}  // namespace

TEST_CASE("a host puts, reads, compares and removes values") {
  one_node w;
  auto& kv = w.n.kv();
  CHECK_FALSE(kv.get("shop/open"));
  const auto first = kv.put("shop/open", "yes");
  const auto now = kv.get("shop/open");
  REQUIRE(now);
  CHECK(now->value == "yes");
  CHECK(now->revision == first);
  CHECK(now->node.empty());
  const auto second = kv.compare_and_set("shop/open", first, "no");
  REQUIRE(second);
  CHECK_FALSE(kv.compare_and_set("shop/open", first, "maybe"));
  CHECK_FALSE(kv.compare_and_set("shop/open", 0, "new"));
  CHECK(kv.compare_and_set("shop/new", 0, std::string("\0\xff", 2)));
  CHECK(kv.get("shop/new")->value == std::string("\0\xff", 2));
  const auto all = kv.list("shop/");
  REQUIRE(all.entries.size() == 2);
  CHECK(all.entries[0].key == "shop/new");
  CHECK_FALSE(kv.compare_and_remove("shop/open", first));
  CHECK(kv.compare_and_remove("shop/open", *second));
  CHECK_FALSE(kv.remove("shop/open"));
  CHECK(kv.remove("shop/new"));
  CHECK(kv.list().entries.empty());
}

TEST_CASE("a value can end with its node, and need a lock") {
  one_node w;
  auto& kv = w.n.kv();
  kv.put("here", "1", {.ends_with_node = true});
  CHECK(kv.get("here")->node == w.n.name());
  auto m = w.n.locks().get("l");
  m.lock();
  const auto by = m.guard();
  kv.put("guarded", "1", {.only_with = by});
  m.unlock();
  m.lock();
  m.unlock();
  std::error_code ec;
  kv.put("guarded", "2", {.only_with = held_lock{"l", by.fence + 100}}, ec);
  CHECK(ec == errc::lock_lost);
  kv.remove("guarded", held_lock{"other", 1}, ec);
  CHECK(ec == errc::lock_lost);
  CHECK(kv.get("guarded")->value == "1");
}

TEST_CASE("a transaction refuses a second, different lock, and keeps the first") {
  one_node w;
  auto m = w.n.locks().get("held");
  const std::scoped_lock lock(m);
  auto txn = kv_transaction().only_with({"lost", 1}).only_with({"lost", 1}).put("k", "v");
  CHECK(code_of([&] { txn.only_with(m.guard()); }) == errc::bad_argument);
  CHECK(code_of([&] { txn.only_with({"lost", 2}); }) == errc::bad_argument);
  CHECK(code_of([&] { std::ignore = w.n.kv().commit(txn); }) == errc::lock_lost);
  CHECK(code_of([&] { std::ignore = w.n.kv().commit(kv_transaction().only_with({}).put("k", "v")); }) ==
        errc::bad_name);
  CHECK_FALSE(w.n.kv().get("k"));
}

TEST_CASE("bad keys and values are refused with what is wrong") {
  one_node w;
  auto& kv = w.n.kv();
  std::error_code ec;
  kv.put("", "x", {}, ec);
  CHECK(ec == errc::bad_name);
  kv.put("k", std::string(1'048'577, 'x'), {}, ec);
  CHECK(ec == errc::limit);
  CHECK_THROWS_WITH(kv.put("k", std::string(1'048'577, 'x')), Catch::Matchers::ContainsSubstring("1048577 bytes"));
  kv.put("k", std::string(1'048'576, 'x'), {}, ec);
  CHECK_FALSE(ec);
}

TEST_CASE("a watch begins where a list ended, and ends with its object") {
  one_node w;
  auto& kv = w.n.kv();
  kv.put("a/1", "x");
  const auto seen = kv.list("a/");
  kv.put("a/1", "y");
  told_changes told, other;
  auto sub = kv.watch_all("a/", seen.revision, told.handler());
  auto one = kv.watch("a/2", {}, other.handler());
  kv.put("a/2", "z");
  kv.remove("a/1");
  REQUIRE(eventually([&] { return told.size(); }, at_least(3)));
  REQUIRE(eventually([&] { return other.size(); }, at_least(1)));
  CHECK(told.list[0].value == "y");
  CHECK(told.list[1].key == "a/2");
  CHECK(told.list[2].what == kv_change::kind::removed);
  CHECK(told.list[2].revision > told.list[1].revision);
  sub = {};
  kv.put("a/3", "x");
  CHECK(told.list.size() == 3);
  CHECK_THROWS_AS(kv.watch("a", 1'000, told.handler()), retention_gap_error);
}

TEST_CASE("a watch whose callback falls far behind says that it missed something, and is over") {
  one_node w;
  auto& kv = w.n.kv();
  std::mutex held;
  std::unique_lock stop(held);
  told_changes told;
  auto sub = kv.watch("k", {}, [&, tell = told.handler()](const kv_change& c) {
    const std::scoped_lock wait(held);
    tell(c);
  });
  const std::string large(65'536, 'x');
  std::uint64_t last = 0;
  for (int i = 0; i < 1'100; ++i) last = kv.put("k", large);  // 68 MiB
  stop.unlock();
  REQUIRE(eventually([&] {
    const std::scoped_lock lock(told.mutex);
    return !told.list.empty() && told.list.back().what == kv_change::kind::missed;
  }));
  CHECK(told.list.size() > 900);
  CHECK(told.list[told.list.size() - 2].revision < last);
}

TEST_CASE("the kv store's calls wait, so they fail inside callbacks, and after the end") {
  one_node w;
  auto& kv = w.n.kv();
  mailbox<std::error_code> inside;
  auto sub = kv.watch("k", {}, [&](const kv_change&) {
    std::error_code ec;
    kv.get("k", ec);
    inside.put(ec);
  });
  kv.put("k", "x");
  CHECK(inside.take() == errc::in_callback);
  sub = {};
  w.n.stop();
  std::error_code ec;
  kv.put("k", "y", {}, ec);
  CHECK(ec == errc::closed);
}

TEST_CASE("a host lets values end, counts, takes steps and reads pages") {
  one_node w;
  auto& kv = w.n.kv();
  told_changes told;
  const auto watch = kv.watch_all("", {}, told.handler());
  const auto first = kv.commit(kv_transaction().if_revision("a", 0).put("a", "1", 1h).add("n", 5));
  REQUIRE(first);
  CHECK_FALSE(kv.commit(kv_transaction().if_revision("a", 0).remove("n")));
  CHECK(kv.add("n") == 6);
  CHECK(kv.time_left("a") > 59min);
  CHECK_FALSE(kv.time_left("n"));
  CHECK(kv.touch("a", 1ms));
  REQUIRE(eventually([&] { return !kv.get("a"); }));
  CHECK_FALSE(kv.touch("a", 1h));
  std::error_code ec;
  kv.time_left("a", ec);
  CHECK(ec == errc::not_found);
  kv.put_with_ttl("a", "x", 0ms, {}, ec);
  CHECK(ec == errc::bad_argument);
  std::ignore = kv.commit(kv_transaction().only_with({"desk", 1}).remove("n"), ec);
  CHECK(ec == errc::lock_lost);
  REQUIRE(eventually([&] { return told.size(); }, 4));
  {
    const std::scoped_lock lock(told.mutex);
    CHECK(told.list[0].more);
    CHECK_FALSE(told.list[1].more);
    CHECK(told.list[3].what == kv_change::kind::ended);
  }

  for (int part = 0; part < 11; ++part) {
    kv_transaction many;
    for (int i = 0; i < 1'000; ++i) many.put("p/" + std::to_string(part * 1'000 + i), "x");
    REQUIRE(kv.commit(many));
  }
  for (int given_up = 0; given_up < 40; ++given_up) REQUIRE(kv.pages("p/", 10).next().size() == 10);
  auto pages = kv.pages("p/");
  auto count = pages.next().size();
  std::ignore = kv.commit(kv_transaction().remove_all("p/"), ec);
  CHECK(ec == errc::limit);
  CHECK(kv.remove_all("p/") == 11'000);
  for (auto page = pages.next(); !page.empty(); page = pages.next()) count += page.size();
  CHECK(count == 11'000);
  CHECK(pages.revision() == kv.list().revision - 11);
}

TEST_CASE("concurrent lists beyond the limit of open snapshots each show one revision") {
  one_node w;
  auto& kv = w.n.kv();
  for (int part = 0; part < 2; ++part) {
    kv_transaction many;
    for (int i = 0; i < 600; ++i) many.put("p/" + std::to_string(1'000 + part * 600 + i), "0");
    REQUIRE(kv.commit(many));
  }
  std::vector<std::future<call_result<kv_list>>> lists;
  // The store has to allow that many views, too.
  for (int i = 0; i < 150; ++i) {
    auto done = std::make_shared<std::promise<call_result<kv_list>>>();
    lists.push_back(done->get_future());
    kv.async_list("p/").start([done](call_result<kv_list> r) { done->set_value(std::move(r)); });
    kv.async_commit(kv_transaction().add("p/1000", 1).add("p/2199", 1)).start([](const auto&) {});
  }
  for (auto& list : lists) {
    const auto entries = list.get().value().entries;
    REQUIRE(entries.size() == 1'200);
    CHECK(entries.front().value == entries.back().value);
  }
}
