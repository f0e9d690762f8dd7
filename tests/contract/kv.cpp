// The register on clusters of 1, 3 and 5 nodes (docs/services/key-value.md).
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/kv.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

struct value_nodes : active_nodes {
  explicit value_nodes(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) {}

  std::size_t of(std::size_t caller) const { return caller % size(); }
  wire::kv_set set(std::size_t caller, machine::change_kv c) {
    return expect<wire::kv_set>(ask(of(caller), wire::set_kv{std::move(c)}));
  }
  std::uint64_t put(std::size_t caller, std::string key, std::string value) {
    const auto s = set(caller, {std::move(key), std::move(value)});
    REQUIRE(s.changed);
    return s.revision;
  }
  wire::kv_list get(std::size_t caller, std::string key, bool prefix = false, wire::page part = {}) {
    wire::get_kv g{std::move(key), prefix};
    g.part = std::move(part);
    return expect<wire::kv_list>(ask(of(caller), g));
  }
  std::string value(std::size_t caller, const std::string& key) {
    const auto l = get(caller, key);
    return l.values.empty() ? "nothing" : l.values.front().value;
  }
  engine::call_id watch(std::size_t caller, std::string key, bool prefix, std::optional<std::uint64_t> after = {}) {
    const auto id = call(of(caller), wire::watch_kv{std::move(key), prefix, after});
    run_until([&] { return !answers(id).list.empty(); });
    return id;
  }
  /// "key=value@revision" of each change.
  std::vector<std::string> seen(engine::call_id id) {
    std::vector<std::string> out;
    for (const auto& r : answers(id).list)
      if (const auto* v = get_if<wire::kv_out>(&r))
        out.push_back(fmt::format("{}{}@{}", v->key,
                                  v->value   ? "=" + *v->value
                                  : v->ended ? " ended"
                                             : " removed",
                                  v->revision));
    return out;
  }
};

using texts = std::vector<std::string>;

}  // namespace

TEST_CASE("what one node was told is there, every node reads") {
  value_nodes w(GENERATE(1, 3, 5));
  for (std::size_t i = 0; i < 10; ++i) {
    const auto revision = w.put(i, "a", fmt::format("{}", i));
    CHECK(revision == i + 1);
    CHECK(w.value(i + 1, "a") == fmt::format("{}", i));
    CHECK(w.get(i + 2, "a").values.at(0).revision == revision);
  }
  CHECK(w.set(0, {"a"}).changed);
  CHECK(w.value(1, "a") == "nothing");
  CHECK_FALSE(w.set(2, {"a"}).changed);
}

TEST_CASE("of those who expect the same revision one gets his way") {
  value_nodes w(GENERATE(1, 3, 5));
  const auto now = w.put(0, "a", "old");
  std::vector<engine::call_id> calls;
  for (std::size_t i = 0; i < 6; ++i)
    calls.push_back(w.call(w.of(i), wire::set_kv{{"a", fmt::format("{}", i), false, now}}));
  w.run(1s);
  std::size_t changed = 0;
  for (const auto id : calls) changed += get<wire::kv_set>(w.take_answer(id)).changed;
  CHECK(changed == 1);
}

TEST_CASE("a list is in order, comes in parts, and knows its revision") {
  value_nodes w(GENERATE(1, 3));
  for (int i = 9; i >= 0; --i) w.put(0, fmt::format("list/{}", i), std::string(3, 'x'));
  const auto last = w.put(0, "listen", "not in it");
  w.put(0, "list", "nor this");
  const auto all = w.get(1, "list/", true);
  REQUIRE(all.values.size() == 10);
  CHECK(all.revision == last + 1);
  CHECK(all.values.front().key == "list/0");
  CHECK(all.values.back().key == "list/9");
  const auto part = w.get(1, "list/", true, {"list/3", 4});
  CHECK(part.more);
  CHECK(part.values.size() == 4);
  CHECK(part.values.front().key == "list/4");
  CHECK_FALSE(w.get(1, "list/", true, {"list/7", 4}).more);
  CHECK(w.get(1, "", true).values.size() == 12);
  wire::get_kv keys{"list/", true, true};
  const auto names = expect<wire::kv_list>(w.ask(0, keys));
  CHECK(names.values.front().value.empty());
  CHECK(names.values.front().size == 3);
}

TEST_CASE("a watch tells each change once and in order, from the revision that it was given") {
  value_nodes w(GENERATE(1, 3, 5));
  const auto first = w.put(0, "a/1", "x");
  w.put(0, "b", "x");
  w.put(1, "a/2", "y");
  const auto all = w.watch(2, "a/", true, first - 1), one = w.watch(1, "a/2", false, first), now = w.watch(0, "", true);
  w.put(2, "a/2", "z");
  w.set(0, {"a/1"});
  w.run(1s);
  CHECK(w.seen(all) == texts{"a/1=x@1", "a/2=y@3", "a/2=z@4", "a/1 removed@5"});
  CHECK(w.seen(one) == texts{"a/2=y@3", "a/2=z@4"});
  CHECK(w.seen(now) == texts{"a/2=z@4", "a/1 removed@5"});
  w.cancel(w.of(2), all);
  w.put(0, "a/3", "x");
  w.run(1s);
  CHECK(w.seen(all).size() == 4);
  CHECK(refusal(w.ask(0, wire::watch_kv{"a", true, 99})) == errc::retention_gap);
}

TEST_CASE("a node knows the last changes, also after a crash, and says when it does not know what came before them") {
  value_nodes w(GENERATE(1, 3));
  w.put(0, "a", "1");
  w.put(0, "a", "2");
  w.run(1s);
  w.kill(0);
  w.restart(0);
  REQUIRE(w.run_until_active());
  const auto all = w.watch(0, "a", false, 0);
  CHECK(w.seen(all) == texts{"a=1@1", "a=2@2"});
  for (int i = 0; i < 300; ++i) w.put(0, "large", std::string(65'536, 'x'));  // more than 16 MiB
  const auto no = w.ask(0, wire::watch_kv{"a", false, 0});
  REQUIRE(refusal(no) == errc::retention_gap);
  CHECK(failure_in(no)->first == 1);
  CHECK(failure_in(no)->second > 40);
  const auto id = w.watch(0, "a", false, w.get(0, "a").revision);
  // A single key that has not changed can be watched from its own revision, however old that is.
  CHECK(refusal(w.ask(0, wire::watch_kv{"a", false, 1})) == errc::retention_gap);
  CHECK(refusal(w.ask(0, wire::watch_kv{"a", true, 2})) == errc::retention_gap);
  CHECK(refusal(w.ask(0, wire::watch_kv{"missing", false, 2})) == errc::retention_gap);
  const auto unchanged = w.watch(0, "a", false, 2);
  w.put(1, "a", "3");
  w.run(1s);
  CHECK(w.seen(id) == texts{"a=3@303"});
  CHECK(w.seen(unchanged) == texts{"a=3@303"});
  CHECK(w.seen(all).size() == 3);
}

TEST_CASE("what ends with a node is gone when its lease is over, and at once when it stops") {
  value_nodes w(GENERATE(3, 5));
  const auto gone = (*w.leader() + 1) % w.size(), other = (gone + 1) % w.size();
  w.set(gone, {"here/a", "1", true});
  w.set(gone, {"stays", "1"});
  CHECK(w.get(other, "here/a").values.at(0).node == w.name(gone));
  const auto watch = w.watch(other, "here/", true);
  const bool stops = GENERATE(true, false);
  const auto began = w.now().steady;
  if (stops)
    w.call(gone, wire::stop_node{});
  else
    w.kill(gone);
  REQUIRE(w.run_until([&] { return !w.seen(watch).empty(); }));
  CHECK(w.seen(watch) == texts{"here/a ended@3"});
  CHECK((w.now().steady - began < 1s) == stops);
  CHECK(w.value(other, "here/a") == "nothing");
  CHECK(w.value(other, "stays") == "1");
}

TEST_CASE("without a majority nobody reads or writes, but each node still shows what it has") {
  value_nodes w(3);
  w.put(0, "a", "1");
  w.run(1s);
  const auto off = (*w.leader() + 1) % 3;
  w.cut(off);
  w.run(10s);
  CHECK(refusal(w.ask(off, wire::get_kv{"a"})) == errc::no_quorum);
  CHECK(refusal(w.ask(off, wire::set_kv{{"a", "2"}})));
  const auto own = expect<wire::kv_list>(w.ask(off, wire::get_kv{"a", false, false, wire::staleness{}}));
  CHECK(own.values.at(0).value == "1");
  CHECK(own.as_of);
}

TEST_CASE("a value that a lock guards is changed by its present owner alone, whatever node he asks") {
  value_nodes w(GENERATE(1, 3, 5));
  const auto lock = [&](std::size_t caller) {
    const auto id = w.call(w.of(caller), wire::acquire_lock{"l", "", {}});
    REQUIRE(w.run_until([&] { return !w.answers(id).list.empty(); }));
    return get<wire::lock_granted>(w.answers(id).list.front()).fence;
  };
  const auto free = [&](std::size_t caller, std::uint64_t fence) {
    expect<wire::done>(w.ask(w.of(caller), wire::release_lock{"l", fence}));
  };
  const auto put = [&](std::size_t caller, std::uint64_t fence) {
    const auto r =
        w.ask(w.of(caller), wire::set_kv{{"a", fmt::format("{}", fence), false, {}, machine::lock_guard{"l", fence}}});
    if (const auto no = refusal(r)) REQUIRE(*no == errc::lock_lost);
    return is<wire::kv_set>(r);
  };
  const auto first = lock(0);
  free(0, first);
  const auto second = lock(0);
  REQUIRE(second == first + 1);  // the node had kept it for its next caller
  CHECK_FALSE(put(0, first));
  CHECK_FALSE(put(1, first));
  CHECK(put(1, second));
  CHECK(put(0, second));
  free(0, second);
  CHECK_FALSE(put(0, second));
  const std::uint64_t third = lock(1), early = third + (100ull << 20);
  CHECK_FALSE(put(0, second));
  CHECK_FALSE(put(1, early));  // there is no such owner yet
  CHECK(put(2, third));
  CHECK(w.value(2, "a") == fmt::format("{}", third));
  const auto append = w.ask(0, wire::append_journal{"j", "", {{"t", "m"}}, machine::lock_guard{"l", second}});
  CHECK(refusal(append) == errc::lock_lost);
}

// ---- steps, ends and pages -----------------------------------------------------------------------------------------

namespace {

using machine::kv_action;

struct step_nodes : value_nodes {
  using value_nodes::value_nodes;
  wire::kv_stepped step(std::size_t caller, std::vector<machine::kv_op> ops,
                        std::vector<machine::kv_condition> ifs = {}) {
    return expect<wire::kv_stepped>(ask(of(caller), wire::step_kv{{std::move(ifs), std::move(ops)}}));
  }
  static std::string long_value(std::size_t n) { return fmt::format("{:.<2000}", n); }
};

engine::options little_memory() {
  engine::options o;
  o.recent_value_bytes = 5'000;
  return o;
}

}  // namespace

TEST_CASE("a watch is told which changes were one step, also from further back") {
  step_nodes w(GENERATE(1, 3, 5));
  const auto all = w.watch(1, "", true);
  const auto first =
      w.step(0, {{kv_action::put, "p/2", "x"}, {kv_action::put, "q", "x"}, {kv_action::put, "p/1", "x"}});
  CHECK_FALSE(w.step(1, {{kv_action::remove, "q"}}, {{"p/1", first.revision}, {"q", 0}}).done);
  CHECK(w.step(2, {{kv_action::remove_all, "p/"}}, {{"q", first.revision}}).gives == 2);
  const auto late = w.watch(2, "p/", true, 0), behind = w.watch(3, "", true, first.revision);
  w.run(1s);
  const auto more = [&](engine::call_id id) {
    std::string text;
    for (const auto& r : w.answers(id).list)
      if (const auto* v = get_if<wire::kv_out>(&r)) text += v->more ? '+' : '.';
    return text;
  };
  CHECK(w.seen(all) == texts{"p/1=x@1", "p/2=x@1", "q=x@1", "p/1 removed@2", "p/2 removed@2"});
  CHECK(more(all) == "++.+.");
  CHECK(more(late) == "+.+.");
  CHECK(w.seen(behind) == texts{"p/1 removed@2", "p/2 removed@2"});
}

TEST_CASE("no node shows a value after its end, and watches hear of that once") {
  step_nodes w(GENERATE(1, 3, 5));
  const auto told = w.watch(1, "", true);
  for (std::size_t i = 0; i < 5; ++i) {
    w.step(i, {{kv_action::put, "a", "1", 0, 50ms}});
    w.pass(50ms);  // and nobody does anything by himself
    CHECK(w.value(i + 1, "a") == "1");
    w.pass(1ms);
    CHECK(w.value(i + 2, "a") == "nothing");
  }
  w.step(0, {{kv_action::put, "b", "1", 0, 10s}});
  w.run(4s);
  CHECK(w.get(1, "b").values.at(0).left == 6'001ms);
  w.run(6'200ms);
  CHECK(w.seen(told).size() == 12);
  CHECK(w.seen(told).back() == "b ended@12");
}

TEST_CASE("a value ends in time though the leader's disk stands still") {
  step_nodes w(3);
  const auto leader = w.leader().value();
  w.hold_disk(leader);
  w.step(leader + 1, {{kv_action::put, "a", "1", 0, 20ms}});
  REQUIRE(kv_in(*w[leader].look().machine).all().empty());
  CHECK(w.value(leader + 2, "a") == "1");
  w.pass(21ms);
  const auto before = w.now().steady;
  CHECK(w.value(leader + 2, "a") == "nothing");
  CHECK(w.now().steady == before);
}

TEST_CASE("an end outlives its leader, and clocks that are set") {
  step_nodes w(GENERATE(3, 5));
  const auto leader = w.leader().value();
  w.step(leader, {{kv_action::put, "a", "1", 0, 20s}});
  w.run(5s);
  w.kill(leader);
  for (std::size_t i = 0; i < w.size(); ++i) w.set_wall(i, 365 * 24h);
  w.run(14s);
  CHECK(w.value(leader + 1, "a") == "1");
  w.run(3s);
  CHECK(w.value(leader + 1, "a") == "nothing");
}

TEST_CASE("a TTL counts an outage of all nodes, and the quiet time before it") {
  step_nodes w(1);
  w.step(0, {{kv_action::put, "a", "1", 0, 100s}});
  w.run(65s);
  w.kill(0);
  w.pass(20s);
  w.restart(0);
  REQUIRE(w.run_until_active());
  const auto left = w.get(0, "a").values.at(0).left;
  CHECK(left > 10s);
  CHECK(left <= 15'001ms);
}

TEST_CASE("long values are read from the disk, also after a restart") {
  step_nodes w(GENERATE(1, 3, 5), little_memory());
  for (std::size_t i = 10; i < 40; ++i) w.put(i, fmt::to_string(i), i % 5 == 0 ? "short" : w.long_value(i));
  w.step(0, {{kv_action::touch, "22", {}, 0, 1ms}});
  w.pass(2ms);
  for (int round = 0; round < 2; ++round) {
    const auto all = w.get(1, "", true).values;
    REQUIRE(all.size() == 29);
    for (const auto& v : all)
      CHECK(v.value == (std::stoul(v.key) % 5 == 0 ? "short" : w.long_value(std::stoul(v.key))));
    const auto before = w.counted(w.of(1), "kv.disk_reads");
    for (int i = 0; i < 3; ++i) CHECK(w.value(1, "11") == w.long_value(11));
    CHECK(w.counted(w.of(1), "kv.disk_reads") == before + 1);
    w.kill(w.of(1));
    w.restart(w.of(1));
    REQUIRE(w.run_until_active());
  }
}

TEST_CASE("readers of long values wait in line while the disk is slow") {
  step_nodes w(1, little_memory());
  const std::string large(1u << 20, 'x');
  w.put(0, "large", large);
  w.put(0, "small", "x");
  w.hold_disk(0);
  const auto readers = w.calls(0, std::vector<wire::request>(40, wire::get_kv{"large"}));
  CHECK(w.value(0, "small") == "x");
  w.cancel(0, readers.back());
  w.release_disk(0);
  REQUIRE(w.run_until([&] { return w.answers(readers[38]).over; }));
  CHECK(w.counted(0, "kv.disk_reads") == 39);
  CHECK(expect<wire::kv_list>(w.take_answer(readers[38])).values.at(0).value == large);
}

TEST_CASE("while the disk is behind, long values come at its pace, and all else at once") {
  step_nodes w(1);
  w.tell(0, engine::disk_pace{100'000});
  const auto puts = w.calls(0, std::vector<wire::request>(8, wire::set_kv{{"long", std::string(100'000, 'x')}}));
  const auto done = [&] {
    return std::ranges::count_if(
        puts, [&](auto id) { return w.answers(id).over && is<wire::kv_set>(w.answers(id).list[0]); });
  };
  CHECK(done() == 1);
  CHECK(refusal(w.answers(puts.back()).list.at(0)) == errc::timeout);
  CHECK(is<wire::kv_set>(w.ask(0, wire::set_kv{{"short", "x"}}, 0ms)));
  w.run(2'500ms);
  CHECK(done() == 3);
  w.cancel(0, puts[3]);
  w.tell(0, engine::disk_pace{0});
  w.settle();
  CHECK(done() == 5);
}

TEST_CASE("pages show one revision, whatever is written between them") {
  step_nodes w(GENERATE(1, 3, 5), little_memory());
  texts wanted;
  w.put(0, "o", "before");
  w.put(0, "q", "behind");
  for (std::size_t i = 10; i < 30; ++i) {
    const bool ends = i >= 13 && i < 22;
    w.step(i, {{kv_action::put, fmt::format("p{}", i), w.long_value(i), 0, ends ? 5ms : 0ms}});
    if (!ends) wanted.push_back(w.long_value(i));
  }
  w.pass(6ms);
  wire::page_kv next{"p", 0, {{}, 3}};
  texts found;
  std::set<std::uint64_t> revisions;
  for (bool more = true; more;) {
    const auto page = expect<wire::kv_list>(w.ask(w.of(1), next));
    for (const auto& v : page.values) found.push_back(v.value);
    revisions.insert(page.revision);
    more = page.more;
    next = {"p", page.view, {page.values.back().key, 3}};
    w.step(2, {{kv_action::remove_all, "p2"}, {kv_action::put, "p29", "new"}, {kv_action::put, "p3", "new"}});
  }
  CHECK(found == wanted);
  CHECK(revisions.size() == 1);
  CHECK(refusal(w.ask(w.of(1), next)) == errc::retention_gap);
}

TEST_CASE("lists in pages are bounded, and end when nobody reads on") {
  step_nodes w(1);
  w.step(0, {{kv_action::put, "a", "1"}, {kv_action::put, "b", "2"}});
  const wire::page_kv first{"", 0, {{}, 1}};
  std::vector<std::uint64_t> views;
  while (views.size() < 32) views.push_back(expect<wire::kv_list>(w.ask(0, first)).view);
  CHECK(refusal(w.ask(0, first)) == errc::limit);
  w.ask(0, wire::close_pages{views[0]});
  CHECK(is<wire::kv_list>(w.ask(0, first)));
  w.run(59s);
  CHECK(is<wire::kv_list>(w.ask(0, wire::page_kv{"", views[1], {"a", 1}})));
  w.run(2s);
  CHECK(refusal(w.ask(0, wire::page_kv{"", views[2], {"a", 1}})) == errc::retention_gap);
}

namespace {

/// Has a list of three pages, whose first and last keys each transaction changes together.
struct long_list_nodes : step_nodes {
  static constexpr std::size_t keys = 2'100;

  explicit long_list_nodes(std::size_t n) : step_nodes(n, little_memory()) {
    for (std::size_t first = 1'000; first < 1'000 + keys; first += 700) {
      std::vector<machine::kv_op> ops;
      for (auto i = first; i < first + 700; ++i) ops.push_back({kv_action::put, fmt::format("p{}", i), "0"});
      step(0, std::move(ops));
    }
    change_both_ends();
  }
  std::uint64_t change_both_ends() {
    const auto value = long_value(++changes);
    return step(0, {{kv_action::put, "p1000", value}, {kv_action::put, "p3099", value}}).revision;
  }
  static wire::request request_of(const wire::whole_kv_list& list) {
    return std::visit([](const auto& next) { return wire::request(next); }, list.next());
  }
  bool read_page(std::size_t at, wire::whole_kv_list& list) {
    return list.add(expect<wire::kv_list>(ask(at, request_of(list))));
  }
  static void check_whole(const wire::kv_list& l, std::uint64_t revision) {
    REQUIRE(l.values.size() == keys);
    CHECK(l.revision == revision);
    CHECK(l.values.front().revision == revision);
    CHECK(l.values.back().revision == revision);
    CHECK(l.values.front().value == l.values.back().value);
  }

  std::size_t changes = 0;
};

}  // namespace

TEST_CASE("a whole list has one revision, and closes its view with its last page") {
  long_list_nodes w(1);
  const bool keys_only = GENERATE(false, true), is_busy = GENERATE(false, true);
  const auto revision = w.change_both_ends();
  wire::whole_kv_list list({"p", true, keys_only});
  while (w.read_page(0, list))
    if (is_busy) w.change_both_ends();
  const auto all = list.take();
  w.check_whole(all, revision);
  CHECK(all.values.back().value == (keys_only ? "" : w.long_value(2)));
  CHECK(w.disk(0).open_views() == 0);

  const auto one_page = w.get(0, "p1", true);
  CHECK(one_page.values.size() == 1'000);
  CHECK(one_page.view == 0);
}

TEST_CASE("a whole list that has begun needs no quorum, and a stale one never does") {
  long_list_nodes w(3);
  const auto revision = w.change_both_ends();
  wire::whole_kv_list begun({"p", true}), stale({"p", true, false, wire::staleness{}});
  REQUIRE(w.read_page(0, begun));
  const auto later = w.change_both_ends();
  w.kill(1);
  w.kill(2);
  w.run(5s);
  for (auto* list : {&begun, &stale})
    while (w.read_page(0, *list)) continue;
  w.check_whole(begun.take(), revision);
  const auto old = stale.take();
  w.check_whole(old, later);
  CHECK(old.as_of);
}

TEST_CASE("whole lists and snapshots do not take each other's views, and a cancellation closes a list's view") {
  long_list_nodes w(1);
  const wire::get_kv all{"p", true, true};
  std::vector<engine::call_id> lists;
  while (lists.size() < 33) lists.push_back(w.call(0, all));
  REQUIRE(w.run_until([&] { return w.answers(lists.back()).over; }));
  for (std::size_t i = 0; i < wire::max_paged_lists; ++i)
    REQUIRE(is<wire::kv_list>(w.ask(0, wire::page_kv{"p", 0, {{}, 1}})));
  wire::whole_kv_list last(all);
  REQUIRE(w.read_page(0, last));
  lists.push_back(w.call(0, w.request_of(last)));
  w.run(1ms);
  CHECK(w.disk(0).open_views() == wire::max_paged_lists + lists.size());
  for (const auto id : lists) w.cancel(0, id);
  w.run(1ms);
  CHECK(w.disk(0).open_views() == wire::max_paged_lists);
}

TEST_CASE("a whole list that loses its view starts again, but not for ever") {
  long_list_nodes w(1);
  wire::whole_kv_list list({"p", true});
  REQUIRE(w.read_page(0, list));
  w.run(wire::view_lifetime + 2s);
  const auto revision = w.change_both_ends();
  REQUIRE(refusal(w.ask(0, w.request_of(list))) == errc::retention_gap);
  CHECK_FALSE(list.restart_after(errc::no_quorum));
  REQUIRE(list.restart_after(errc::retention_gap));
  while (w.read_page(0, list)) continue;
  w.check_whole(list.take(), revision);
  CHECK(list.restart_after(errc::retention_gap));
  CHECK(list.restart_after(errc::retention_gap));
  CHECK_FALSE(list.restart_after(errc::retention_gap));
}
