// Longer messages, named consumers and reading by position, on clusters of 1, 3 and 5 nodes
// (docs/services/journals.md).
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;

namespace {

constexpr std::size_t most = 1u << 20;

struct journal_nodes : active_nodes {
  explicit journal_nodes(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) {}

  std::optional<wire::response> append(std::size_t i, std::string message, const std::string& journal = "orders") {
    return ask(i % size(), wire::append_journal{journal, "", {{"t", std::move(message)}}});
  }
  std::uint64_t add(std::size_t i, std::string message = "m") {
    return expect<wire::appended>(append(i, std::move(message))).ids.at(0);
  }
  void allow(std::size_t i, std::uint32_t points) {
    REQUIRE(is<wire::done>(ask(i % size(), wire::limit_messages{"orders", points})));
    run(200ms);  // all have heard of it
  }
  wire::entries begin(std::size_t i, const std::string& consumer, std::uint32_t max = 100) {
    return expect<wire::entries>(ask(i, wire::begin_process{"orders", max, consumer}));
  }
  void end(std::size_t i, const std::string& consumer, const wire::entries& batch) {
    REQUIRE(is<wire::done>(ask(i, wire::end_process{"orders", batch.token, batch.list.back().id, consumer})));
  }
  /// What is left to process.
  std::uint64_t left(std::size_t i, const std::string& consumer) {
    return expect<wire::journal_counts>(ask(i, wire::count_journal{"orders", {}, consumer})).count;
  }
  wire::entries read(std::size_t i, std::uint64_t after, std::uint32_t max = 100) {
    return expect<wire::entries>(ask(i, wire::read_journal{"orders", after, max}));
  }
  std::vector<std::string> consumers(std::size_t i) {
    std::vector<std::string> r;
    for (const auto& c : expect<wire::consumer_list>(ask(i, wire::list_consumers{"orders"})).consumers)
      r.push_back(c.name);
    return r;
  }
  /// All entries that were there are removed, on all nodes.
  void lose_all() {
    REQUIRE(is<wire::done>(ask(0, wire::keep_journal{"orders", 2s})));
    REQUIRE(run_until([&] {
      for (std::size_t i = 0; i < size(); ++i)
        if (journals_in(*(*this)[i].look().machine).all().at("orders").count != 0) return false;
      return true;
    }));
  }
};

}  // namespace

// ---- longer messages -----------------------------------------------------------------------------------------------

TEST_CASE("a message has 2047 characters, or as many as its journal allows, on all nodes and after a restart") {
  journal_nodes w(GENERATE(1, 3, 5));
  for (std::size_t i = 0; i < w.size(); ++i) {
    w.add(i, std::string(2'047, 'x'));
    CHECK(refusal(w.append(i, std::string(2'048, 'x'))) == errc::limit);
  }
  for (const std::uint32_t wrong : {0u, 2'046u, 1'048'577u})
    CHECK(refusal(w.ask(0, wire::limit_messages{"orders", wrong})) == errc::bad_argument);
  CHECK(refusal(w.ask(0, wire::limit_messages{"Bad", 3'000})) == errc::bad_name);
  w.allow(1, 3'000);
  w.add(0, std::string(3'000, 'x'));
  CHECK(refusal(w.append(1, std::string(3'001, 'x'))) == errc::limit);
  w.allow(2, most);
  std::string text;
  for (std::size_t i = 0; i < most; ++i) text += static_cast<char>('a' + i % 26);
  std::vector<std::uint64_t> ids;
  for (std::size_t i = 0; i < w.size(); ++i) ids.push_back(w.add(i, text));
  CHECK(refusal(w.append(0, text + "x")) == errc::limit);
  CHECK(refusal(w.append(0, std::string(2'048, 'x'), "other")) == errc::limit);
  // So many characters, but too many bytes.
  std::string wide;
  for (std::size_t i = 0; i < most / 2 + 1; ++i) wide += "\u00e9";
  const auto r = w.append(0, wide);
  CHECK(refusal(r) == errc::limit);
  CHECK_THAT(reason(r), ContainsSubstring("1048578 bytes"));
  w.run(2s);
  const auto some = w.size() / 2;
  w.kill(some);
  w.restart(some);
  REQUIRE(w.run_until_active());
  for (std::size_t i = 0; i < w.size(); ++i) {
    const auto all = w.read(i, ids.front() - 1).list;
    REQUIRE(all.size() == ids.size());
    for (std::size_t k = 0; k < all.size(); ++k) CHECK((all[k].id == ids[k] && all[k].message == text));
  }
  w.add(some, text);
  w.allow(0, 2'047);
  CHECK(refusal(w.append(some, std::string(2'048, 'x'))) == errc::limit);
  CHECK(w.read(some, ids.back()).list.at(0).message == text);
  CHECK(w.same_state());
}

TEST_CASE("a raised limit applies at once at a node that is behind, and later appends keep their order") {
  journal_nodes w(3);
  const auto leader = w.leader().value(), behind = (leader + 1) % 3;
  w.lose = [&](std::size_t, std::size_t to, const auto&) { return to == behind; };
  REQUIRE(is<wire::done>(w.ask(leader, wire::limit_messages{"orders", 5'000})));
  REQUIRE_FALSE(journals_in(*w[behind].look().machine).all().contains("orders"));

  const std::string allowed(5'000, 'x');
  const auto call = [&](std::vector<machine::journal_item> items) {
    return w.call(behind, wire::append_journal{"orders", "", std::move(items)});
  };
  const std::vector accepted{call({{"0", "m"}}), call({{"1", allowed}}), call({{"2", "m"}}),
                             call({{"3", "m"}, {"4", allowed}}), call({{"5", "m"}})};
  const auto too_long = call({{"refused", allowed + "x"}});
  w.cancel(behind, call({{"cancelled", allowed}}));
  const auto last = call({{"6", "m"}});
  const auto transaction = w.call(behind, wire::step_kv{{.appends = {{"orders", "T", allowed}}}});
  w.run(50ms);
  w.lose = nullptr;

  REQUIRE(w.run_until([&] { return w.answers(last).over && w.answers(transaction).over; }));
  for (const auto id : accepted) CHECK(is<wire::appended>(w.take_answer(id)));
  CHECK(is<wire::kv_stepped>(w.take_answer(transaction)));
  CHECK_THAT(reason(w.take_answer(too_long)), ContainsSubstring("at most 5000"));
  std::string types;
  for (const auto& e : w.read(behind, 0).list) types += e.type;
  CHECK(std::erase(types, 'T') == 1);
  CHECK(types == "0123456");
}

TEST_CASE("a raised limit applies at a node that is behind when the leader fails") {
  journal_nodes w(3);
  const auto leader = w.leader().value(), behind = (leader + 1) % 3;
  w.lose = [&](std::size_t, std::size_t to, const auto&) { return to == behind; };
  REQUIRE(is<wire::done>(w.ask(leader, wire::limit_messages{"orders", 5'000})));
  w.kill(leader);
  w.lose = nullptr;
  w.add(behind, std::string(5'000, 'x'));
}

TEST_CASE("a stop commits the appends that wait behind one that is too long") {
  journal_nodes w(3);
  const auto leader = w.leader().value(), stopping = (leader + 1) % 3;
  w.calls(stopping, {wire::append_journal{"orders", "", {{"refused", std::string(2'048, 'x')}}},
                     wire::append_journal{"orders", "", {{"kept", "m"}}}, wire::stop_node{}});
  w.run(2s);
  const auto entries = w.read(leader, 0).list;
  REQUIRE(entries.size() == 1);
  CHECK(entries[0].type == "kept");
}

TEST_CASE("without a quorum, an append that is too long fails promptly with limit") {
  journal_nodes w(3);
  const auto alone = (w.leader().value() + GENERATE(0u, 1u)) % 3;
  const wire::append_journal too_long{"orders", "", {{"t", std::string(2'048, 'x')}}};
  w.cut(alone);
  const auto first = w.call(alone, too_long, 60s), hurried = w.call(alone, too_long, 100ms);
  const auto later = w.call(alone, wire::append_journal{"orders", "", {{"t", "m"}}}, 100ms);
  w.run(250ms);
  CHECK(refusal(w.take_answer(hurried)) == errc::limit);
  CHECK_THAT(reason(w.take_answer(later)), ContainsSubstring("nothing was done"));
  REQUIRE(w.run_until([&] { return w.answers(first).over; }, 2s));
  CHECK(refusal(w.take_answer(first)) == errc::limit);
  CHECK(refusal(w.take_answer(w.call(alone, too_long))) == errc::limit);  // No time passes.
}

TEST_CASE("hundreds of long messages at once arrive, also from a node that does not lead") {
  journal_nodes w(GENERATE(1, 3));
  w.allow(0, most);
  const auto from = (*w.leader() + 1) % w.size();
  std::vector<wire::request> all;
  for (std::size_t i = 0; i < 150; ++i)
    all.emplace_back(wire::append_journal{"orders", "", {{"t", std::string(most - i, 'x')}}});
  // What is on its way has a bound, for all of it goes out again when no answer comes.
  std::size_t under_way = 0;
  w.lose = [&](std::size_t, std::size_t, const wire::peer_message& m) {
    if (const auto* f = get_if<wire::forward>(&m))
      for (const auto& c : f->commands) under_way += c.size();
    return false;
  };
  for (std::size_t i = 0; i < w.size(); ++i) w.hold_disk(i);
  const auto calls = w.calls(from, std::move(all));
  w.run(300ms);
  CHECK(under_way <= 9 * (most + 1'000));
  CHECK((w.size() == 1 || under_way > 7 * most));
  for (std::size_t i = 0; i < w.size(); ++i) w.release_disk(i);
  REQUIRE(w.run_until([&] { return std::ranges::all_of(calls, [&](auto id) { return w.answers(id).over; }); }));
  for (const auto id : calls) CHECK(is<wire::appended>(w.answers(id).list.front()));
  std::uint64_t after = 0;
  std::size_t seen = 0;
  for (auto page = w.read(from, after, 10'000); !page.list.empty(); page = w.read(from, after, 10'000)) {
    CHECK(page.list.size() <= 9);  // 8 MiB, and the one that goes beyond it
    seen += page.list.size();
    after = page.next;
    CHECK(page.behind == calls.size() - seen);
  }
  CHECK(seen == calls.size());
  CHECK(w.same_state());
}

TEST_CASE("an append is refused when it is too much for one entry of the log, not when all is there already") {
  journal_nodes w(GENERATE(1, 3));
  std::string wide;
  for (std::size_t i = 0; i < 2'047; ++i) wide += "\U0001f600";
  const std::vector<machine::journal_item> items(10'000, {"t", wide});
  const auto r = w.ask(0, wire::append_journal{"orders", "", items});
  CHECK(refusal(r) == errc::limit);
  CHECK_THAT(reason(r), ContainsSubstring("split it into smaller requests"));
  const std::vector<machine::journal_item> usual(10'000, {"t", std::string(2'047, 'x')});
  CHECK(expect<wire::appended>(w.ask(w.size() - 1, wire::append_journal{"orders", "", usual})).ids.size() == 10'000);
  CHECK(w.same_state());
}

// ---- consumers -----------------------------------------------------------------------------------------------------

TEST_CASE("consumers of a node have cursors of their own, which last, and wait for nobody but their own callers") {
  journal_nodes w(GENERATE(1, 3, 5));
  const auto at = w.size() - 1;
  std::vector<std::uint64_t> ids;
  for (std::size_t i = 0; i < 5; ++i) ids.push_back(w.add(i));
  w.run(200ms);
  const auto own = w.begin(at, "", 1);
  const auto index = w.begin(at, "index", 2);
  const auto mail = w.begin(at, "mail", 3);
  const auto second = w.call(at, wire::begin_process{"orders", 10, "index"});
  CHECK(w.answers(second).list.empty());
  CHECK(refusal(w.ask(at, wire::end_process{"orders", index.token, ids[0], "mail"})) == errc::bad_argument);
  w.end(at, "mail", mail);
  w.end(at, "index", index);
  CHECK(expect<wire::entries>(w.answers(second).list.front()).list.front().id == ids[2]);
  w.cancel(at, second);
  w.end(at, "", own);
  const auto check_left = [&] {
    CHECK(w.left(at, "") == 4);
    CHECK(w.left(at, "index") == 3);
    CHECK(w.left(at, "mail") == 2);
    CHECK(w.left(at, "new") == 5);
    CHECK(w.consumers(at) == std::vector<std::string>{"index", "mail"});
    if (at > 0) CHECK(w.left(0, "index") == 5);
  };
  check_left();
  w.kill(at);
  w.restart(at);
  REQUIRE(w.run_until_active());
  w.run(1s);
  check_left();
  REQUIRE(is<wire::done>(w.ask(at, wire::reset_journal{"orders", "index"})));
  CHECK(w.left(at, "index") == 0);
  CHECK(w.left(at, "mail") == 2);
  REQUIRE(is<wire::done>(w.ask(at, wire::remove_consumer{"orders", "mail"})));
  CHECK(refusal(w.ask(at, wire::remove_consumer{"orders", "mail"})) == errc::not_found);
  w.kill(at);
  w.restart(at);
  REQUIRE(w.run_until_active());
  w.run(1s);
  CHECK(w.consumers(at) == std::vector<std::string>{"index"});
  CHECK(w.left(at, "mail") == 5);
}

TEST_CASE("each consumer is told of the entries that were removed before it came to them, once") {
  journal_nodes w(GENERATE(1, 3, 5));
  w.add(0);
  for (const auto* c : {"", "index", "mail"}) w.end(0, c, w.begin(0, c));
  for (std::size_t i = 0; i < 3; ++i) w.add(i);
  w.run(200ms);
  w.end(0, "mail", w.begin(0, "mail"));
  w.lose_all();
  const auto next = w.add(0);
  for (const auto* c : {"", "index"}) {
    const auto r = w.ask(0, wire::begin_process{"orders", 100, c});
    CHECK(refusal(r) == errc::retention_gap);
    CHECK_THAT(reason(r), ContainsSubstring("3 entries of orders passed the retention period"));
    CHECK(failure_in(r)->second == next);
  }
  for (const auto* c : {"", "index", "mail", "new"}) CHECK(w.begin(0, c).list.at(0).id == next);
}

TEST_CASE("names of consumers are checked, they are counted, and who processes is not removed") {
  journal_nodes w(1);
  w.add(0);
  for (const std::string bad : {"Bad", "a/b", "a b"}) {
    const auto r = w.ask(0, wire::begin_process{"orders", 1, bad});
    CHECK(refusal(r) == errc::bad_name);
    CHECK_THAT(reason(r), ContainsSubstring("the consumer name has a forbidden character at byte"));
    CHECK(refusal(w.ask(0, wire::peek_journal{"orders", 1, {}, bad})) == errc::bad_name);
    CHECK(refusal(w.ask(0, wire::count_journal{"orders", {}, bad})) == errc::bad_name);
    CHECK(refusal(w.ask(0, wire::reset_journal{"orders", bad})) == errc::bad_name);
    CHECK(refusal(w.ask(0, wire::watch_journal{"orders", bad})) == errc::bad_name);
    CHECK(refusal(w.ask(0, wire::remove_consumer{"orders", bad})) == errc::bad_name);
  }
  CHECK(refusal(w.ask(0, wire::remove_consumer{"orders", ""})) == errc::not_found);
  const auto busy = w.begin(0, "busy");
  CHECK(refusal(w.ask(0, wire::remove_consumer{"orders", "busy"})) == errc::unavailable);
  for (int i = 0; i < 999; ++i)
    REQUIRE(is<wire::done>(w.ask(0, wire::reset_journal{"orders", "c" + std::to_string(i)})));
  const auto r = w.ask(0, wire::begin_process{"orders", 1, "more"});
  CHECK(refusal(r) == errc::limit);
  CHECK_THAT(reason(r), ContainsSubstring("1000 consumers"));
  CHECK(refusal(w.ask(0, wire::reset_journal{"orders", "more"})) == errc::limit);
  w.end(0, "busy", busy);
  CHECK(refusal(w.ask(0, wire::begin_process{"orders", 1, "more"})) == errc::limit);
  REQUIRE(is<wire::done>(w.ask(0, wire::remove_consumer{"orders", "c7"})));
  CHECK(w.begin(0, "more").list.size() == 1);
}

TEST_CASE("a consumer is told when there is something for it") {
  journal_nodes w(GENERATE(1, 3));
  w.add(0);
  w.end(0, "index", w.begin(0, "index"));
  const auto ready = [&](engine::call_id id) {
    return std::ranges::count_if(w.answers(id).list,
                                 [](const auto& r) { return holds_alternative<wire::journal_ready>(r); });
  };
  const auto index = w.call(0, wire::watch_journal{"orders", "index"});
  const auto mail = w.call(0, wire::watch_journal{"orders", "mail"});
  CHECK(ready(index) == 0);
  CHECK(ready(mail) == 1);
  w.add(0);
  CHECK(ready(index) == 1);
  CHECK(ready(mail) == 2);
}

// ---- by position ---------------------------------------------------------------------------------------------------

TEST_CASE("a plain read continues from the position of an index without a gap") {
  journal_nodes w(1);
  if (GENERATE(false, true)) w.add(0);
  const wire::read_journal rebuild{.journal = "orders", .after = wire::from_now, .for_index = true};
  const auto position = expect<wire::entries>(w.ask(0, rebuild)).next;
  CHECK_FALSE(w.read(0, position).gap);
  CHECK(w.read(0, position).next == position);
  const auto id = w.add(0);
  CHECK_FALSE(w.read(0, position).gap);
  CHECK(w.read(0, position).list.at(0).id == id);
  CHECK(w.read(0, position - 1).gap);
}

TEST_CASE("who keeps a position himself reads on from it, on any node, and is told of a gap") {
  journal_nodes w(GENERATE(1, 3, 5));
  CHECK(w.read(0, 0).list.empty());
  CHECK(w.read(0, wire::from_now).next == 0);
  std::vector<std::uint64_t> ids;
  for (std::size_t i = 0; i < 5; ++i) ids.push_back(w.add(i));
  w.run(200ms);
  for (std::size_t i = 0; i < w.size(); ++i) {
    const auto first = w.read(i, 0, 2);
    CHECK((first.list.size() == 2 && first.next == ids[1] && first.behind == 3 && !first.gap));
    const auto rest = w.read(i, first.next);
    CHECK((rest.list.size() == 3 && rest.list.front().id == ids[2] && rest.behind == 0));
    CHECK(w.read(i, rest.next).list.empty());
    CHECK(w.read(i, wire::from_now).next == ids[4]);
    CHECK(refusal(w.ask(i, wire::read_journal{"orders", 0, 0})) == errc::limit);
    CHECK(refusal(w.ask(i, wire::read_journal{"Bad"})) == errc::bad_name);
  }
  const auto waits = w.call(0, wire::read_journal{"orders", ids[4], 100, true});
  const auto from_now = w.call(0, wire::read_journal{"orders", wire::from_now, 100, true});
  const auto gone = w.call(0, wire::read_journal{"orders", ids[4], 100, true});
  w.add(0);
  CHECK(w.answers(waits).over);
  w.cancel(0, gone);
  const auto other = w.call(0, wire::read_journal{"other", 0, 100, true});
  const auto next = expect<wire::entries>(w.answers(from_now).list.front());
  CHECK((next.list.size() == 1 && !next.gap));
  w.run(20s);  // longer than any call may take
  CHECK(w.answers(other).list.empty());
  w.lose_all();
  const auto lost = w.read(0, ids[2]);
  CHECK((lost.gap && lost.list.empty() && lost.next == next.next));
  CHECK_FALSE(w.read(0, next.next).gap);
  CHECK_FALSE(w.read(0, 0).gap);
  const auto last = w.add(0);
  CHECK(w.read(0, ids[2]).gap);
  CHECK(w.read(0, ids[2]).list.at(0).id == last);
  // Of a cluster that was restored from an older state.
  const auto before = w.read(0, last + 1'000);
  CHECK((before.gap && before.list.empty() && before.next == last));
}
