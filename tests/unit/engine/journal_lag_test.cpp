// Gaps that stay until their caller has handled them, the lag of every kind of cursor, and an operator's remedies.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "node/protocol.hpp"
#include "services/journals/journals.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct lag_world : active_nodes {
  using active_nodes::active_nodes;

  std::uint64_t append(const std::string& journal = "orders", std::size_t count = 1) {
    const std::vector<machine::journal_item> items(count, {"t", "m"});
    return expect<wire::appended>(ask(0, wire::append_journal{journal, "", items})).ids.back();
  }
  void retain(std::chrono::milliseconds keep) { expect<wire::done>(ask(0, wire::keep_journal{"orders", keep})); }
  void expire_all() {
    retain(1s);
    REQUIRE(run_until([&] { return journals_in(*(*this)[0].look().machine).find("orders")->count == 0; }));
    retain(1h);
  }
  std::optional<wire::response> begin(wire::on_gap rule, std::uint64_t handled = 0) {
    return ask(0, wire::begin_process{"orders", 100, "mail", rule, handled});
  }
  /// Creates a node's cursor at the journal's end.
  void reset(std::size_t i, const std::string& consumer, const std::string& journal = "orders") {
    expect<wire::done>(ask(i, wire::reset_journal{journal, consumer}));
  }

  machine::client_header connect(const std::string& name) {
    const machine::open_client open{
        .credential = {++last_key, 0}, .instance = {"shop", name}, .named = true, .ttl = 10min};
    return {expect<wire::client_opened>(ask(0, wire::client_open{open})).session, open.credential};
  }
  void write(machine::client_header& client, wire::request r) {
    client.ack = client.seq;
    ++client.seq;
    r.client = client;
    const auto id = call(0, std::move(r));
    REQUIRE(run_until([&] { return answers(id).over; }));
    REQUIRE(reason(answers(id).list.back()).empty());
  }
  void move(machine::client_header& client, std::uint64_t position, bool release = true) {
    write(client, wire::client_use_cursor{{"orders", "index"}});
    write(client, wire::client_use_cursor{{"orders", "index", position, release}});
  }
  std::optional<wire::response> edit(machine::cursor_edit what) {
    return ask(0, wire::edit_instance_cursor{{{"shop", "web"}, "orders", "index", what}});
  }

  /// Returns a node's overview once the other nodes have reported to it.
  template <class Request = wire::get_services>
  std::vector<wire::journal_info> journals(const Request& request = {}) {
    run(1s);
    ask(0, request);
    run(100ms);
    return expect<wire::services_info>(ask(0, request)).first_journals;
  }
  /// Returns the conditions about lag that the first node shows after the others have gossiped theirs.
  wire::conditions lag_conditions() {
    run(5s);
    auto all = expect<wire::status_info>(ask(0, wire::get_status{})).conditions;
    std::erase_if(all, [](const wire::condition& c) { return !c.code.ends_with("_lag"); });
    return all;
  }

  std::uint64_t last_key = 0;
};

std::vector<std::string> lags_in(const wire::journal_info& j) {
  std::vector<std::string> all;
  for (const auto* list : {&j.cursors, &j.consumers})
    for (const auto& c : *list)
      all.push_back(c.node + c.instance + ' ' + c.consumer + ' ' + (c.is_estimate ? "~" : "") +
                    std::to_string(c.behind) + (c.has_gap ? " gap" : ""));
  std::ranges::sort(all);
  return all;
}

using lag_texts = std::vector<std::string>;

}  // namespace

TEST_CASE("a gap is reported until its caller goes on, and is passed only by the reported range") {
  lag_world w(1);
  const auto seen = w.append();
  w.reset(0, "mail");
  const auto lost = w.append("orders", 3);
  w.expire_all();
  for (int i = 0; i < 2; ++i) {
    const auto report = w.begin(wire::on_gap::fail);
    REQUIRE(refusal(report) == errc::retention_gap);
    CHECK(failure_in(report)->first == seen + 1);
    CHECK(wire::last_of_gap(failure_in(report)->first, failure_in(report)->second) == lost);
    w.restart(0);
    REQUIRE(w.run_until_active());
  }
  w.append("other");
  const auto next = w.append();
  SECTION("an entry that arrives during the rebuild is delivered") {
    CHECK(expect<wire::entries>(w.begin(wire::on_gap::fail, lost)).list.at(0).id == next);
  }
  SECTION("an entry that expires during the rebuild is another gap") {
    w.expire_all();
    const auto report = w.begin(wire::on_gap::fail, lost);
    REQUIRE(refusal(report) == errc::retention_gap);
    CHECK(failure_in(report)->first == lost + 1);
    CHECK(expect<wire::entries>(w.begin(wire::on_gap::fail, next)).list.empty());
  }
  SECTION("an operator skips no retained entry") {
    for (int i = 0; i < 2; ++i) expect<wire::done>(w.ask(0, wire::skip_gap{"orders", "mail"}));
    w.restart(0);
    REQUIRE(w.run_until_active());
    CHECK(expect<wire::entries>(w.begin(wire::on_gap::fail)).list.at(0).id == next);
    CHECK(refusal(w.ask(0, wire::skip_gap{"orders", "typo"})) == errc::not_found);
  }
}

TEST_CASE("a gap that is delivered like a batch has one handler at a time") {
  lag_world w(1);
  w.append();
  w.reset(0, "mail");
  const auto lost = w.append();
  w.expire_all();
  const auto next = w.append();
  const wire::begin_process begin{"orders", 100, "mail", wire::on_gap::deliver};
  const auto first = w.call(0, begin), second = w.call(0, begin);
  const auto gap = expect<wire::journal_gap>(w.answers(first).list.at(0));
  CHECK(gap.first_lost == lost);
  CHECK(gap.first_available == next);
  CHECK(w.answers(second).list.empty());
  CHECK(refusal(w.ask(0, wire::skip_gap{"orders", "mail"})) == errc::unavailable);
  SECTION("a handler that fails leaves it to the next one") {
    expect<wire::done>(w.ask(0, wire::end_process{"orders", gap.token, 0, "mail"}));
    CHECK(expect<wire::journal_gap>(w.answers(second).list.at(0)).first_lost == lost);
  }
  SECTION("so does one that goes away") {
    w.cancel(0, first);
    CHECK(expect<wire::journal_gap>(w.answers(second).list.at(0)).first_lost == lost);
  }
  SECTION("after a success, the next one gets the entries") {
    expect<wire::done>(w.ask(0, wire::end_process{"orders", gap.token, lost, "mail"}));
    REQUIRE(w.run_until([&] { return !w.answers(second).list.empty(); }));
    CHECK(expect<wire::entries>(w.answers(second).list.at(0)).list.at(0).id == next);
  }
}

TEST_CASE("every node shows the lag of default cursors, named consumers and instances") {
  lag_world w(3);
  const auto first = w.append();
  w.reset(1, "");
  const auto last = w.append("orders", 4);
  w.reset(0, "mail");
  w.reset(2, "mail");
  auto web = w.connect("web");
  w.move(web, last - 1);
  w.append("orders", 2);
  const lag_texts expected{"a mail 2", "b  6", "c mail 2", "shop/web index 3"};
  CHECK(lags_in(w.journals().at(0)) == expected);
  CHECK(lags_in(w.journals(wire::get_cursors{"orders"}).at(0)) == expected);
  CHECK(w.journals(wire::get_cursors{"missing"}).empty());
  w.move(web, first);
  w.expire_all();
  w.append();
  CHECK(lags_in(w.journals().at(0)) == lag_texts{"a mail 3 gap", "b  7 gap", "c mail 3 gap", "shop/web index ~2 gap"});
}

TEST_CASE("an instance's lag is an estimate only inside an age class that shares its ids") {
  lag_world w(1);
  w.retain(1'000h);
  std::vector<std::uint64_t> ids;
  for (int i = 0; i < 10; ++i) {
    ids.push_back(w.append());
    w.append("zeta", 5);
  }
  w.run(2min);
  w.append("orders", 100);
  w.run(2s);
  w.restart(0);
  REQUIRE(w.run_until_active());
  auto web = w.connect("web");
  for (const auto& [position, lag] : {std::pair(ids[2], "~107"), {ids[9], "100"}, {0, "110"}}) {
    w.move(web, position);
    CHECK(lags_in(w.journals().at(0)) == lag_texts{std::string("shop/web index ") + lag});
  }
}

TEST_CASE("a node's consumer causes a warning from half of the retention until it has caught up or passed its gap") {
  lag_world w(3);
  w.retain(60s);
  w.reset(1, "mail");
  w.append();
  w.run(20s);
  CHECK(w.lag_conditions().empty());
  w.run(6s);
  const auto late = w.lag_conditions();
  REQUIRE(late.size() == 1);
  CHECK(late[0].is("journal_lag"));
  CHECK(late[0].level == wire::severity::warning);
  CHECK(late[0].subjects == lag_texts{"b"});
  CHECK_THAT(late[0].remedy, ContainsSubstring("`coterie journal consumers orders --remove mail`"));
  SECTION("it catches up") { w.reset(1, "mail"); }
  SECTION("it is removed") { expect<wire::done>(w.ask(1, wire::remove_consumer{"orders", "mail"})); }
  SECTION("the entry expires") {
    w.run(60s);
    CHECK_THAT(w.lag_conditions().at(0).remedy, ContainsSubstring("`coterie journal skip-gap orders --consumer mail`"));
    expect<wire::done>(w.ask(1, wire::skip_gap{"orders", "mail"}));
  }
  CHECK(w.lag_conditions().empty());
}

TEST_CASE("an instance's lag is a warning while it has a session, and a notice afterwards") {
  lag_world w(1);
  auto web = w.connect("web");
  w.move(web, w.append(), false);
  w.append();
  w.expire_all();
  const auto next = w.append();
  const auto running = w.lag_conditions().at(0);
  CHECK(running.is("instance_journal_lag"));
  CHECK(running.subjects == lag_texts{"shop"});
  CHECK_THAT(running.remedy, ContainsSubstring("consumers orders --remove index --instance shop/web`"));
  CHECK(refusal(w.edit(machine::cursor_edit::remove)) == errc::held);
  w.write(web, wire::client_close{});
  CHECK(w.lag_conditions().at(0).level == wire::severity::notice);
  expect<wire::done>(w.edit(machine::cursor_edit::skip_gap));
  CHECK(w.lag_conditions().empty());
  CHECK(
      expect<wire::cursor_position>(w.ask(0, wire::get_instance_cursor{{"shop", "web"}, "orders", "index"})).position ==
      next - 1);
  expect<wire::done>(w.edit(machine::cursor_edit::remove));
  CHECK(lags_in(w.journals().at(0)).empty());
  CHECK(refusal(w.edit(machine::cursor_edit::remove)) == errc::not_found);
}

TEST_CASE("a lagging cursor is found among more cursors and journals than one step or list covers") {
  lag_world w(1);
  for (int i = 0; i < 2'500; ++i) {
    const auto name = "j" + std::to_string(i);
    w.append(name);
    w.reset(0, "", name);
  }
  w.retain(20s);
  w.reset(0, "");
  w.append();
  w.run(12s);
  CHECK_THAT(w.lag_conditions().at(0).summary, ContainsSubstring("the journal orders"));
  const auto listed = w.journals();
  CHECK(listed.size() == 200);
  CHECK(lags_in(listed.back()) == lag_texts{"a  1"});
}

TEST_CASE("many cursors with a gap hide neither another journal nor a running instance") {
  lag_world w(1);
  w.append();
  for (int i = 0; i < 200; ++i) w.reset(0, "c" + std::to_string(i));
  for (int i = 0; i < 10; ++i) {
    auto gone = w.connect("gone" + std::to_string(i));
    for (int k = 0; k < 100; ++k) w.write(gone, wire::client_use_cursor{{"orders", "c" + std::to_string(k)}});
    w.write(gone, wire::client_close{});
  }
  w.append();
  w.expire_all();
  w.retain(40s);
  auto web = w.connect("web");
  w.move(web, w.append());
  w.append();
  w.append("recent");
  w.reset(0, "", "recent");
  w.append("recent");
  w.run(20s);
  const auto found = w.lag_conditions();
  CHECK(std::ranges::any_of(found, [](const wire::condition& c) { return c.is("instance_journal_lag"); }));
  CHECK(lags_in(w.journals().at(1)) == lag_texts{"a  1"});
}

TEST_CASE("a consumer that starts before its journal exists is told of a gap") {
  lag_world w(1);
  CHECK(expect<wire::entries>(w.begin(wire::on_gap::fail)).list.empty());
  w.append();
  CHECK(lags_in(w.journals().at(0)) == lag_texts{"a mail 1"});
  w.expire_all();
  CHECK(refusal(w.begin(wire::on_gap::fail)) == errc::retention_gap);
}

TEST_CASE("at the limit of journals, a removed journal is a gap after the cursor, and a new one is none") {
  engine::options o;
  o.limits.journals = 1;
  lag_world w(1, o);
  const auto seen = w.append();
  w.reset(0, "mail");
  w.expire_all();
  const wire::begin_process early{"next", 100, "mail", wire::on_gap::fail};
  CHECK(expect<wire::entries>(w.ask(0, early)).list.empty());
  w.append("next");
  CHECK(expect<wire::entries>(w.ask(0, early)).list.size() == 1);
  const auto gap = expect<wire::journal_gap>(w.begin(wire::on_gap::deliver));
  CHECK(gap.first_lost == seen + 1);
  CHECK(wire::last_of_gap(gap.first_lost, gap.first_available) == seen + 1);
  expect<wire::done>(w.ask(0, wire::end_process{"orders", gap.token, seen + 1, "mail"}));
  CHECK(expect<wire::entries>(w.begin(wire::on_gap::deliver)).list.empty());
}

TEST_CASE("an append under a known key fails if it has another number of entries") {
  lag_world w(1);
  const auto append = [&](std::size_t count) {
    return w.ask(0, wire::append_journal{"orders", "key", std::vector<machine::journal_item>(count, {"t", "m"})});
  };
  const auto ids = expect<wire::appended>(append(3)).ids;
  for (const std::size_t count : {1, 2, 5}) {
    const auto refused = append(count);
    REQUIRE(refusal(refused) == errc::exists);
    CHECK(failure_in(refused)->first == ids.front());
    CHECK(failure_in(refused)->second == ids.back());
  }
  CHECK(expect<wire::appended>(append(3)).ids == ids);
  CHECK(w.journals().at(0).retained == 3);
}
