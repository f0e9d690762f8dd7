// Journals as the callers of one node see them: reading, processing in turns, cursors, gaps, watching.
#include <algorithm>

#include "base/limit_kind.hpp"
#include "catch.hpp"
#include "machine/types.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct journal_world : active_nodes {
  explicit journal_world(std::size_t entries = 0, const engine::options& o = {}) : active_nodes(1, o) {
    for (std::size_t i = 0; i < entries; ++i) append();
  }
  std::uint64_t append(const std::string& journal = "orders") {
    return expect<wire::appended>(ask(0, wire::append_journal{journal, "", {{"t", "m"}}})).ids.front();
  }
  wire::entries process(std::uint32_t max = 100) {
    return expect<wire::entries>(ask(0, wire::begin_process{"orders", max}));
  }
  std::optional<wire::response> finish(std::uint64_t token, std::uint64_t cursor) {
    return ask(0, wire::end_process{"orders", token, cursor});
  }
  wire::journal_counts count() { return expect<wire::journal_counts>(ask(0, wire::count_journal{"orders"})); }
  std::size_t ready(engine::call_id id) {
    return static_cast<std::size_t>(std::ranges::count_if(
        answers(id).list, [](const auto& r) { return holds_alternative<wire::journal_ready>(r); }));
  }
};

}  // namespace

TEST_CASE("no journal call takes a name that no journal can have") {
  journal_world w;
  for (const wire::request& r :
       {wire::request(wire::peek_journal{"Bad"}), wire::request(wire::count_journal{"Bad"}),
        wire::request(wire::reset_journal{"Bad"}), wire::request(wire::begin_process{"Bad"}),
        wire::request(wire::watch_journal{"Bad"}), wire::request(wire::append_journal{"Bad", "", {{"t", "m"}}}),
        wire::request(wire::keep_journal{"Bad", 1h})}) {
    INFO(r.type().name);
    REQUIRE(refusal(w.ask(0, r)) == errc::bad_name);
  }
}

TEST_CASE("a journal that nobody wrote to is empty, to be read, processed and reset alike") {
  journal_world w;
  REQUIRE(expect<wire::entries>(w.ask(0, wire::peek_journal{"orders"})).list.empty());
  REQUIRE(w.count().count == 0);
  REQUIRE(w.count().retained == 0);
  REQUIRE(is<wire::done>(w.ask(0, wire::reset_journal{"orders"})));
  const auto id = w.call(0, wire::begin_process{"orders"});
  REQUIRE(w.answers(id).over);
  REQUIRE(expect<wire::entries>(w.answers(id).list.front()).list.empty());
  // Nothing was begun, so there is nothing to end.
  REQUIRE(refusal(w.finish(1, 0)) == errc::bad_argument);
}

TEST_CASE("a batch has 1 to 10000 entries") {
  journal_world w(2);
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders", 0})) == errc::limit);
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders", 10'001})) == errc::limit);
  REQUIRE(w.process(1).list.size() == 1);
}

TEST_CASE("a batch is as long as it is asked for, however its entries are stored") {
  journal_world w;
  std::vector<std::uint64_t> all;
  for (std::size_t i = 0; i < 400; ++i) {  // of all sizes, in blocks of one entry and of many
    const auto r = w.ask(0, wire::append_journal{"orders", "", {{"t", std::string(i * 5, 'x')}}});
    all.push_back(expect<wire::appended>(r).ids.front());
    if (i % 50 < 5) expect<wire::entries>(w.ask(0, wire::peek_journal{"orders", 1}));
  }
  const auto ids = [](const wire::entries& e) {
    std::vector<std::uint64_t> out;
    for (const auto& x : e.list) out.push_back(x.id);
    return out;
  };
  REQUIRE(ids(expect<wire::entries>(w.ask(0, wire::peek_journal{"orders", 10'000}))) == all);
  std::vector<std::uint64_t> seen;
  for (const std::uint32_t max : {1u, 2u, 7u, 100u, 3u, 250u, 1'000u}) {
    const auto batch = w.process(max);
    REQUIRE(batch.list.size() == std::min<std::size_t>(max, all.size() - seen.size()));
    for (const auto id : ids(batch)) seen.push_back(id);
    REQUIRE(is<wire::done>(w.finish(batch.token, seen.back())));
  }
  REQUIRE(seen == all);
}

TEST_CASE("entries that were removed are not read, also where they are stored with others that stay") {
  journal_world w;
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 2s})));
  w.append();
  w.run(500ms);
  const auto second = w.append();
  const auto one_left = [&] { return journals_in(*w[0].look().machine).all().at("orders").count == 1; };
  REQUIRE(w.run_until(one_left));
  const auto r = expect<wire::entries>(w.ask(0, wire::peek_journal{"orders"}));
  REQUIRE(r.list.size() == 1);
  REQUIRE(r.list.front().id == second);
}

TEST_CASE("processing moves the cursor to the entry named, and peeking shows what follows") {
  journal_world w(3);
  const auto batch = w.process();
  REQUIRE(batch.list.size() == 3);
  REQUIRE(is<wire::done>(w.finish(batch.token, batch.list[1].id)));
  REQUIRE(w.count().count == 1);
  REQUIRE(w.count().retained == 3);
  REQUIRE(w.count().cursor == batch.list[1].id);
  const auto rest = expect<wire::entries>(w.ask(0, wire::peek_journal{"orders"})).list;
  REQUIRE(rest.size() == 1);
  REQUIRE(rest.front().id == batch.list[2].id);
  REQUIRE(expect<wire::entries>(w.ask(0, wire::peek_journal{"orders", 0})).list.size() == 1);  // at least one
}

TEST_CASE("a batch that ends without a cursor, or where it began, moves nothing") {
  journal_world w(2);
  auto batch = w.process(1);
  const auto first = batch.list.front().id;
  REQUIRE(is<wire::done>(w.finish(batch.token, 0)));
  batch = w.process(1);
  REQUIRE(batch.list.front().id == first);
  REQUIRE(is<wire::done>(w.finish(batch.token, first)));
  batch = w.process(1);
  REQUIRE(batch.list.front().id != first);
  REQUIRE(is<wire::done>(w.finish(batch.token, first)));
  REQUIRE(w.count().cursor == first);
}

TEST_CASE("an id outside the batch moves nothing and ends it") {
  journal_world w(3);
  const auto batch = w.process(1);
  const auto r = w.finish(batch.token, batch.list.front().id + 1);
  REQUIRE(refusal(r) == errc::bad_argument);
  REQUIRE_THAT(reason(r), ContainsSubstring("is outside the current batch"));
  REQUIRE(w.count().cursor == 0);
  REQUIRE(refusal(w.finish(batch.token, batch.list.front().id)) == errc::bad_argument);
  REQUIRE(w.process(1).list.front().id == batch.list.front().id);
}

TEST_CASE("one batch at a time: the next caller gets what the one before left") {
  journal_world w(3);
  const auto first = w.process(1);
  const auto second = w.call(0, wire::begin_process{"orders", 1});
  const auto gone = w.call(0, wire::begin_process{"orders", 1});
  const auto third = w.call(0, wire::begin_process{"orders", 1});
  REQUIRE(w.answers(second).list.empty());
  REQUIRE(refusal(w.finish(first.token + 1, 0)) == errc::bad_argument);  // the token of nobody yet
  w.cancel(0, gone);
  REQUIRE(is<wire::done>(w.finish(first.token, first.list.front().id)));
  const auto two = expect<wire::entries>(w.answers(second).list.front());
  REQUIRE(two.list.front().id > first.list.front().id);
  REQUIRE(refusal(w.finish(first.token, 0)) == errc::bad_argument);
  // Who goes away while processing has moved nothing.
  w.cancel(0, second);
  REQUIRE(expect<wire::entries>(w.answers(third).list.front()).list.front().id == two.list.front().id);
  REQUIRE(w.answers(gone).list.empty());
}

TEST_CASE("a thousand may wait for their turn, and no more") {
  journal_world w(1);
  w.process(1);
  for (int i = 0; i < 1'000; ++i) REQUIRE(w.answers(w.call(0, wire::begin_process{"orders", 1})).list.empty());
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders", 1})) == errc::limit);
}

TEST_CASE("a caller that goes away while its batch is read gets none, and the next one does") {
  journal_world w(1);
  w.hold_disk(0);
  const auto gone = w.call(0, wire::begin_process{"orders"});
  w.cancel(0, gone);
  const auto next = w.call(0, wire::begin_process{"orders"});
  w.release_disk(0);
  REQUIRE(w.answers(gone).list.empty());
  REQUIRE(expect<wire::entries>(w.answers(next).list.front()).list.size() == 1);
}

TEST_CASE("whoever comes next is given the journal only when the cursor is on the disk") {
  journal_world w(2);
  const auto first = w.call(0, wire::begin_process{"orders", 1});
  const auto batch = expect<wire::entries>(w.answers(first).list.front());
  const auto next = w.call(0, wire::begin_process{"orders", 1});
  w.hold_disk(0);
  const auto end = w.call(0, wire::end_process{"orders", batch.token, batch.list.front().id});
  REQUIRE(w.answers(end).list.empty());
  REQUIRE(w.answers(next).list.empty());
  SECTION("which it waits for") {
    w.release_disk(0);
    REQUIRE(w.answers(next).list.size() == 1);
  }
  SECTION("or when the one before goes away meanwhile, and once only") {
    w.cancel(0, first);
    w.release_disk(0);
    REQUIRE(w.answers(next).list.size() == 1);
    REQUIRE(!w.answers(next).over);
  }
  REQUIRE(is<wire::done>(w.answers(end).list.front()));
  REQUIRE(expect<wire::entries>(w.answers(next).list.front()).list.front().id > batch.list.front().id);
}

TEST_CASE("a reset skips what is there, also while a batch is processed") {
  journal_world w(3);
  const auto batch = w.process(1);
  REQUIRE(is<wire::done>(w.ask(0, wire::reset_journal{"orders"})));
  REQUIRE(w.count().count == 0);
  REQUIRE(is<wire::done>(w.finish(batch.token, 0)));
  REQUIRE(w.process().list.empty());
  const auto id = w.append();
  REQUIRE(w.process().list.front().id == id);
}

TEST_CASE("an entry that does not decode ends the call that wanted it, not the node") {
  journal_world w;
  const auto id = w.append();
  w.run(1100ms);      // the disk has it
  w.append("other");  // This removes the entry from memory.
  w.disk(0).write({disk::put(disk::space::state, machine::entry_key("orders", id), to_bytes("rot"))}, true);
  REQUIRE(refusal(w.ask(0, wire::peek_journal{"orders"})) == errc::closed);
  w.hold_disk(0);
  const auto one = w.call(0, wire::begin_process{"orders"});
  const auto two = w.call(0, wire::begin_process{"orders"});
  w.release_disk(0);
  REQUIRE(refusal(w.answers(one).list.front()) == errc::closed);
  REQUIRE(refusal(w.answers(two).list.front()) == errc::closed);
  REQUIRE(w.logged(0, "an entry of orders cannot be decoded"));
  REQUIRE(!w.end_of(0));
}

TEST_CASE("what was removed by age before it was processed is told once, as a gap") {
  journal_world w(1);
  const auto batch = w.process();
  const auto seen = batch.list.front().id;
  REQUIRE(is<wire::done>(w.finish(batch.token, seen)));
  for (int i = 0; i < 3; ++i) w.append();
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 2s})));
  const auto removed = [&] { return journals_in(*w[0].look().machine).all().at("orders").count == 0; };
  SECTION("with what is left of it") {
    REQUIRE(w.run_until(removed));
    const auto last = w.append();
    const auto r = w.ask(0, wire::begin_process{"orders"});
    REQUIRE(refusal(r) == errc::retention_gap);
    REQUIRE_THAT(reason(r), ContainsSubstring("3 entries of orders passed the retention period"));
    REQUIRE(failure_in(r)->first == seen + 1);
    REQUIRE(failure_in(r)->second == last);
    REQUIRE(w.process().list.front().id == last);
  }
  SECTION("with nothing left") {
    REQUIRE(w.run_until(removed));
    REQUIRE(refusal(w.ask(0, wire::begin_process{"orders"})) == errc::retention_gap);
    REQUIRE(w.process().list.empty());
  }
  SECTION("and the next caller goes on behind it") {
    REQUIRE(w.run_until(removed));
    const auto one = w.call(0, wire::begin_process{"orders"});
    const auto two = w.call(0, wire::begin_process{"orders"});
    REQUIRE(refusal(w.answers(one).list.front()) == errc::retention_gap);
    REQUIRE(is<wire::entries>(w.answers(two).list.front()));
  }
}

TEST_CASE("a node that never processed a journal begins at its oldest entry, and knows of no gap") {
  journal_world w(2);
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 2s})));
  REQUIRE(w.run_until([&] { return journals_in(*w[0].look().machine).all().at("orders").count == 0; }));
  const auto id = w.append();
  REQUIRE(w.process().list.front().id == id);
}

TEST_CASE("a position in a journal that was removed to make room is told once, as a gap") {
  engine::options o;
  o.limits.journals = 1;
  journal_world w(1, o);
  const auto batch = w.process();
  const auto seen = batch.list.front().id;
  REQUIRE(is<wire::done>(w.finish(batch.token, seen)));
  w.append();
  REQUIRE(is_limit(*failure_in(w.ask(0, wire::keep_journal{"other", 1s})), limit_kind::stored_data));
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 1s})));
  REQUIRE(w.run_until([&] { return journals_in(*w[0].look().machine).all().at("orders").count == 0; }));
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"other", 1s})));

  const bool is_recreated = GENERATE(false, true);
  if (is_recreated) w.append();
  REQUIRE(expect<wire::entries>(w.ask(0, wire::read_journal{"orders", seen})).gap);
  REQUIRE(!expect<wire::entries>(w.ask(0, wire::read_journal{"orders", 0})).gap);
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders"})) == errc::retention_gap);
  if (!is_recreated) w.append();
  REQUIRE(w.count().count == 1);
  REQUIRE(w.process().list.size() == 1);
}

TEST_CASE("an index is rebuilt once if its journal was removed to make room") {
  engine::options o;
  o.limits.journals = 1;
  journal_world w(0, o);
  const auto next_page = [&](std::uint64_t after) {
    return expect<wire::entries>(w.ask(0, wire::read_journal{.journal = "orders", .after = after, .for_index = true}));
  };
  const auto position = next_page(wire::from_now).next;
  REQUIRE(position != 0);
  REQUIRE(!next_page(position).gap);
  w.append();
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 1s})));
  REQUIRE(w.run_until([&] { return journals_in(*w[0].look().machine).all().at("orders").count == 0; }));
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"other", 1s})));

  REQUIRE(next_page(position).gap);
  REQUIRE(!next_page(next_page(wire::from_now).next).gap);
}

TEST_CASE("a new node's index is rebuilt at a position after the entries from before it joined") {
  journal_world w;
  const auto last = w.append();
  const auto joiner = w.add("b");
  const auto rebuild =
      w.call(joiner, wire::read_journal{.journal = "orders", .after = wire::from_now, .for_index = true}, 60s);
  REQUIRE(w.run_until([&] { return !w.answers(rebuild).list.empty(); }));
  CHECK(expect<wire::entries>(w.answers(rebuild).list.front()).next >= last);
}

TEST_CASE("a cursor beyond the journal's end says that the cluster was restored, and goes back") {
  journal_world w(2);
  const auto bad = engine::cursor_value({1'000, 900});
  w.disk(0).write({disk::put(disk::space::local, engine::cursor_key("orders"), bad),
                   disk::put(disk::space::local, engine::cursor_key("other"), bad)},
                  true);
  w.restart(0);
  REQUIRE(w.run_until_active());
  for (const std::string name : {"orders", "other"}) {  // one that exists, and one that does not
    const auto r = w.ask(0, wire::begin_process{name});
    REQUIRE(refusal(r) == errc::retention_gap);
    REQUIRE_THAT(reason(r), ContainsSubstring("restored from an older state"));
    REQUIRE(expect<wire::entries>(w.ask(0, wire::begin_process{name})).list.empty());
  }
  REQUIRE(w.count().count == 0);
  w.append();
  REQUIRE(w.count().count == 1);
}

TEST_CASE("a watcher is told whenever there is something to process, and of no other journal") {
  journal_world w;
  const auto early = w.call(0, wire::watch_journal{"orders"});
  REQUIRE(is<wire::done>(w.answers(early).list.front()));
  REQUIRE(w.ready(early) == 0);
  w.append("other");
  REQUIRE(w.ready(early) == 0);
  w.append();
  REQUIRE(w.ready(early) == 1);
  const auto late = w.call(0, wire::watch_journal{"orders"});
  REQUIRE(w.ready(late) == 1);
  REQUIRE(is<wire::done>(w.ask(0, wire::reset_journal{"orders"})));
  REQUIRE(w.ready(w.call(0, wire::watch_journal{"orders"})) == 0);
  w.cancel(0, early);
  w.append();
  REQUIRE(w.ready(early) == 1);
  REQUIRE(w.ready(late) == 2);
  REQUIRE(!w.answers(late).over);
}

TEST_CASE("a stopping node lets a batch be ended and begins no other") {
  journal_world w(1);
  w.call(0, wire::acquire_lock{"l", "", {}});
  REQUIRE(w.run_until([&] { return !locks_in(*w[0].look().machine).all().empty(); }));
  const auto batch = w.process();
  w.call(0, wire::stop_node{});
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders"})) == errc::closed);
  REQUIRE(refusal(w.ask(0, wire::peek_journal{"orders"})) == errc::closed);
  REQUIRE(is<wire::done>(w.finish(batch.token, batch.list.front().id)));
  REQUIRE(w.image(0).local.size() == 1);
}

TEST_CASE("a consumer that never got through its first batch is told when that is gone") {
  journal_world w(3);
  REQUIRE(is<wire::done>(w.ask(0, wire::keep_journal{"orders", 2s})));
  const auto batch = w.process();
  REQUIRE(batch.list.size() == 3);
  REQUIRE(is<wire::done>(w.finish(batch.token, 0)));
  REQUIRE(w.count().cursor == 0);
  const bool restarted = GENERATE(false, true);
  if (restarted) {
    w.restart(0);
    REQUIRE(w.run_until_active());
  }
  REQUIRE(w.run_until([&] { return w.count().retained == 0; }));
  const auto next = w.append();
  REQUIRE(refusal(w.ask(0, wire::begin_process{"orders"})) == errc::retention_gap);
  REQUIRE(w.process().list.at(0).id == next);
  // Who begins now has missed nothing.
  REQUIRE(expect<wire::entries>(w.ask(0, wire::begin_process{"orders", 10, "new"})).list.size() == 1);
}
