// Callbacks on an executor of the host may wait for their node, in clusters of 1, 3 and 5.
#include "threads/callbacks.hpp"

#include <future>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

TEST_CASE("a function that answers questions on its own executor reads values and takes locks") {
  runtime::callback_thread own(runtime::signal_mask::all());
  hosts w(GENERATE(as<std::size_t>(), 1, 3, 5));
  auto& n = w.list.back();
  w[0].kv().put("price", "17");
  const auto answers = n.messages().answer(
      "get",
      [&](const auto& question) {
        auto turn = n.locks().get("prices");
        const std::scoped_lock alone(turn);
        return n.kv().get(question.body).value().value;
      },
      [&](auto f) { own.post(std::move(f)); });
  CHECK(w[0].messages().ask(n.name(), "get", "price", patience) == "17");
}

TEST_CASE("on the executor of all callbacks a watch writes, and does not end its node") {
  runtime::callback_thread own(runtime::signal_mask::all());
  mailbox<std::error_code> codes;
  hosts w(1, {.callbacks = [&](auto f) { own.post(std::move(f)); }});
  const auto watch = w[0].kv().watch("a", {}, [&](const kv_change& c) {
    codes.put(code_of([&] { w[0].kv().put("b", c.value); }));
    codes.put(code_of([&] { w[0].stop(); }));
    codes.put(code_of([&] { w[0].passivate(); }));
    codes.put(code_of([&] { w[0].activate(); }));
  });
  w[0].kv().put("a", "1");
  CHECK_FALSE(codes.take());
  for (int i = 0; i < 3; ++i) CHECK(codes.take() == errc::in_callback);
  CHECK(w[0].kv().get("b").value().value == "1");
}

TEST_CASE("the end of a node ends a callback that waits for a lock") {
  runtime::callback_thread own(runtime::signal_mask::all());
  mailbox<std::error_code> codes;
  hosts w(3);
  auto taken = w[0].locks().get("l");
  const std::scoped_lock elsewhere(taken);
  const auto wait = [&](const kv_change&) { codes.put(code_of([&] { w[2].locks().get("l").lock(); })); };
  const auto watch = w[2].kv().watch("a", {}, wait, [&](auto f) { own.post(std::move(f)); });
  w[0].kv().put("a", "1");
  REQUIRE(eventually([&] { return taken.info().value().waiters; }, 1));
  w[2].stop();
  CHECK(codes.take() == errc::closed);
}

TEST_CASE("callbacks that bound_executor() refused on a passive node run after activation") {
  mailbox<std::string> refusals, values, entries;
  hosts w(1, {.log = [&](const std::string& line) {
            if (line.find("an executor threw") != line.npos) refusals.put(line);
          }});
  auto orders = w[0].open_journal("orders");
  const auto on_change = [&](const kv_change& c) { values.put(c.value); };
  const auto on_page = [&](const journal_page& page) {
    for (const auto& e : page.entries) entries.put(e.message);
  };
  w[0].passivate();
  const auto watch = w[0].kv().watch("a", {}, on_change, w[0].bound_executor());
  const auto follower = orders.follow(0, on_page, w[0].bound_executor());
  w[0].kv().put("a", "1");
  orders.append({"t", "first"});
  REQUIRE(eventually([&] { return refusals.size(); }, 2));
  w[0].activate();
  CHECK(values.take() == "1");
  CHECK(entries.take() == "first");
  orders.append({"t", "second"});
  CHECK(entries.take() == "second");
}

TEST_CASE("async_ask_one completes with closed on a stopped node") {
  mailbox<std::error_code> codes;
  hosts w(1);
  w[0].stop();
  w[0].messages().async_ask_one("a", "c", "").start([&](const auto& r) { codes.put(r.code()); });
  CHECK(codes.take() == errc::closed);
}

TEST_CASE("a state watch that starts after a stop calls nothing, on any executor") {
  int tasks = 0;
  const executor counting = [&](const auto&) { ++tasks; };
  const bool is_default = GENERATE(false, true);
  const temporary_directory home;
  auto n = start_node("a", home, {}, {.callbacks = is_default ? counting : executor()});
  n.stop();
  const auto watch = n.on_state([](node_state) {}, is_default ? executor() : counting);
  CHECK(tasks == 0);
}

TEST_CASE("a state watch reports a node that has ended by itself") {
  mailbox<node_state> states;
  hosts w(1);
  const temporary_directory home;
  auto namesake = start_node("a", home, {w[0].address()});
  REQUIRE(eventually([&] { return namesake.state(); }, node_state::failed));
  const auto watch = namesake.on_state([&](node_state s) { states.put(s); });
  CHECK(states.take() == node_state::failed);
}

TEST_CASE("an index feed that starts after a stop calls nothing") {
  one_node w;
  const auto edits = w.n.open_journal("edits");
  w.n.stop();
  int calls = 0;
  const auto count = [&](const auto&...) { return ++calls; };
  const index_feed feed(edits, {count, count, count});
  REQUIRE(eventually([&] { return feed.progress().state; }, index_state::stopped));
  CHECK(calls == 0);
}

TEST_CASE("bound_executor() advises activation only on a passive node") {
  three_nodes cluster;
  const std::vector seeds{cluster[0].address(), cluster[1].address(), cluster[2].address()};
  for (auto& n : cluster.list) n.stop(0ms);
  const auto alone = start_node("a", cluster.home, seeds, {.bind = seeds[0]});
  CHECK(thrown([&] { alone.bound_executor()([] {}); }).says("has no quorum"));
  hosts w(1);
  w[0].passivate();
  CHECK(thrown([&] { w[0].bound_executor()([] {}); }).says("activate it"));
}

TEST_CASE("wait_for_completions() waits for a running completion handler, and for its destruction") {
  mailbox<bool> started, may_return;
  hosts w(1);
  auto captured = std::make_shared<int>();
  const std::weak_ptr<int> handler = captured;
  w[0].async_members().start([&, captured = std::move(captured)](const auto&) {
    started.put(true);
    may_return.take();
  });
  started.take();
  CHECK_FALSE(w[0].wait_for_completions(1ms));
  may_return.put(true);
  CHECK(w[0].wait_for_completions(patience));
  CHECK(handler.expired());
}

TEST_CASE("the end of a subscription waits for a running call of its executor, and destroys the executor") {
  mailbox<bool> entered, may_return;
  one_node w;
  auto of_callback = std::make_shared<int>(), of_executor = std::make_shared<int>();
  const std::weak_ptr<int> callback_alive = of_callback, executor_alive = of_executor;
  auto numbers = w.n.caches().get<int, int>("numbers", {}, {.max_entries = 1, .local = true});
  auto listener = numbers.on_event([kept = std::move(of_callback)](const auto&) {},
                                   [&, kept = std::move(of_executor)](const auto&) {
                                     entered.put(true);
                                     may_return.take();
                                   });
  const auto writer = std::async(std::launch::async, [&] { numbers.put(1, 1); });
  entered.take();
  auto ended = std::async(std::launch::async, [&] {
    listener = {};
    return executor_alive.expired();
  });
  REQUIRE(eventually([&] { return callback_alive.expired(); }));
  CHECK_FALSE(executor_alive.expired());
  may_return.put(true);
  CHECK(ended.get());
}
