// Messages and questions as hosts use them (docs/services/pub-sub.md), in clusters of 1, 3 and 5.
#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <set>
#include <string>
#include <system_error>
#include <thread>
#include <tuple>
#include <vector>

#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;
using kind = node_answer::kind;

namespace {

std::map<std::string, kind> outcomes(const std::vector<node_answer>& all) {
  std::map<std::string, kind> r;
  for (const auto& a : all) r.emplace(a.node, a.what);
  return r;
}

}  // namespace

TEST_CASE("all hosts answer a question, or it is told why not") {
  hosts w(GENERATE(as<std::size_t>(), 1, 3, 5));
  std::vector<subscription> subs;
  for (auto& n : w.list)
    subs.push_back(
        n.messages().answer("who", [&n](const message& m) { return n.name() + " to " + m.sender + m.body; }));
  auto& last = w[w.size() - 1];
  const auto all = last.messages().ask_all("who", "?");
  REQUIRE(all.size() == w.size());
  for (std::size_t i = 0; i < w.size(); ++i) {
    CHECK(all[i]);
    CHECK(all[i].body == w[i].name() + " to " + last.name() + "?");
    CHECK(last.messages().ask(w[i].name(), "who", "!") == w[i].name() + " to " + last.name() + "!");
  }
  subs.front() = {};
  const auto left = outcomes(last.messages().ask_all("who", "?"));
  CHECK(left.at("a") == kind::nobody);
  CHECK(std::string(to_string(left.at("a"))) == "nobody");
  subs.front() = w[0].messages().answer("who", [](const message&) -> std::string { throw std::runtime_error("no!"); });
  const auto with_failure = last.messages().ask_all("who", "?");
  CHECK(with_failure.front().what == kind::failed);
  CHECK(with_failure.front().body == "no!");
  const thrown alone([&] { last.messages().ask("a", "who", "?"); });
  CHECK(alone.code == errc::unavailable);
  CHECK(alone.says("a: no!"));
  CHECK(code_of([&] { last.messages().ask("a", "other", "?"); }) == errc::not_found);
  CHECK(code_of([&] { last.messages().ask("nobody", "who", "?"); }) == errc::not_found);
  CHECK(code_of([&] { last.messages().ask("", "who", "?"); }) == errc::bad_argument);
  CHECK(code_of([&] { subs.push_back(w[0].messages().answer("who", {})); }) == errc::exists);
}

TEST_CASE("a subscriber's gap callback is called when its node has regained the quorum", "[timing]") {
  three_nodes w;
  mailbox<std::string> heard;
  const auto listening = w[0].messages().listen_with_gaps(
      "news", [&](const message& m) { heard.put(m.body); }, [&] { heard.put("gap"); });
  const std::vector<std::string> seeds{w[0].address(), w[1].address(), w[2].address()};
  std::error_code ignored;
  for (const std::size_t i : {1u, 2u}) w[i].stop(1s, ignored);
  // Each of these reads waits for a quorum until its time limit, so that the outage lasts.
  for (int reads = 0; reads < 5; ++reads) {
    const call_within limit(1s);
    REQUIRE(code_of([&] { std::ignore = w[0].kv().get("k"); }) != std::error_code());
  }
  auto returned = start_node("b", w.home, seeds, {.bind = seeds[1]});
  CHECK(heard.take() == "gap");
  returned.messages().publish("news", "after");
  CHECK(heard.take() == "after");
}

TEST_CASE("a node logs a subscriber that is too slow for its messages, but not for every message") {
  mailbox<std::string> lines;
  hosts w(2, {.log = [&](const std::string& line) {
            if (line.find("is too slow") != line.npos) lines.put(line);
          }});
  // This executor never runs a callback.
  const auto slow = w[0].messages().listen(
      "news", [](const message&) {}, [](const std::function<void()>&) {});
  std::atomic<int> received = 0;
  const auto quick = w[0].messages().listen("news", [&](const message&) { ++received; });
  REQUIRE(eventually(
      [&] {
        std::error_code ignored;
        for (int i = 0; i < 1'000; ++i) w[1].messages().publish("news", "m", ignored);
        return received.load();
      },
      at_least(11'000)));
  w[0].stop();
  REQUIRE(lines.size() == 1);
  CHECK(lines.take().starts_with(R"(warning an embedded subscriber of the channel "news" is too slow)"));
}

TEST_CASE("nobody answers once the subscription has ended, also where the loop is busy") {
  hosts w(2);
  const std::jthread busy([&](const std::stop_token& stop) {
    std::error_code ignored;
    while (!stop.stop_requested()) w[0].messages().ask("a", "other", "", std::nullopt, ignored);
  });
  for (int i = 0; i < 1'000; ++i) {
    auto sub = w[0].messages().answer("who", [](const message&) { return std::string(); });
    sub = {};
    REQUIRE(code_of([&] { w[1].messages().ask("a", "who", "?"); }) == errc::not_found);
  }
}

TEST_CASE("who answers may end that in its function, on any executor, and after its node") {
  hosts w(1);
  auto& m = w[0].messages();
  const auto on_the_loop = [](const std::function<void()>& f) { f(); };
  for (const auto& on : {executor(), executor(on_the_loop)}) {
    mailbox<bool> ended;
    std::promise<subscription> own;
    own.set_value(m.answer(
        "once",
        [&](const message&) {
          own.get_future().get() = {};
          ended.put(true);
          return std::string();
        },
        on));
    m.async_ask_one("a", "once", "").start([](const auto&) {});
    CHECK(ended.take());
    CHECK(code_of([&] { m.ask("a", "once", ""); }) == errc::not_found);
  }
  const auto last = m.answer("last", [](const message&) { return std::string(); });
  w[0].stop();
}

TEST_CASE("a slow function holds up its own channel alone, and is not called for who has stopped waiting") {
  hosts w(1);
  auto& m = w[0].messages();
  std::promise<void> go;
  std::atomic<int> called = 0;
  std::vector<std::thread> own;  // as a host's executor
  const auto slow = m.answer(
      "slow",
      [&](const message&) {
        if (++called == 1) go.get_future().wait();
        return std::string("done");
      },
      [&](std::function<void()> f) { own.emplace_back(std::move(f)); });
  const auto quick = m.answer("quick", [](const message&) { return std::string("here"); });
  m.async_ask_one("a", "slow", "1").start([](const auto&) {});
  CHECK(eventually([&] { return called.load(); }, 1));
  const thrown late([&] { m.ask("a", "slow", "2", 50ms); });
  CHECK(late.code == errc::indeterminate);
  CHECK(late.says("no answer within 50 ms"));
  std::this_thread::sleep_for(50ms);  // The handler's deadline counts from when the request was queued.
  CHECK(m.ask("a", "quick", "") == "here");
  mailbox<std::string> third;
  m.async_ask_one("a", "slow", "3").start([&](auto r) { third.put(r.value()); });
  go.set_value();
  CHECK(third.take() == "done");
  CHECK(called == 2);
  for (auto& t : own) t.join();
}

TEST_CASE("inside a callback a question is asked without waiting") {
  hosts w(1);
  auto& m = w[0].messages();
  mailbox<std::error_code> refused;
  mailbox<std::string> heard;
  const auto one = m.answer("one", [&](const message&) {
    refused.put(code_of([&] { m.ask("a", "two", ""); }));
    refused.put(code_of([&] { m.ask_all("two", ""); }));
    m.async_ask_all("two", "").start([&](auto r) { heard.put(r.value().at(0).body); });
    return std::string();
  });
  const auto two = m.answer("two", [](const message&) { return std::string("second"); });
  m.ask("a", "one", "");
  CHECK(refused.take() == errc::in_callback);
  CHECK(refused.take() == errc::in_callback);
  CHECK(heard.take() == "second");
  w[0].stop();
  std::error_code ec;
  CHECK(m.ask_all("two", "", {}, ec).empty());
  CHECK(ec == errc::closed);
}

TEST_CASE("the profile jira has short channels and messages, and leaves caches as they are") {
  hosts w(2, {.others = node_settings().set("message-profile", "jira").set("max-channel", 30)});
  auto& m = w[0].messages();
  mailbox<std::string> heard;
  const auto sub = w[1].messages().listen("ABCdef7890123456789x", [&](const message& x) { heard.put(x.body); });
  std::string longest;
  for (int i = 0; i < 200; ++i) longest += "ä";
  m.publish("ABCdef7890123456789x", longest);
  CHECK(heard.take() == longest);
  const thrown too_long([&] { m.publish("c", longest + "x"); });
  CHECK(too_long.code == errc::limit);
  CHECK(too_long.says("200 characters on this node (--message-profile jira), not 201"));
  CHECK(code_of([&] { m.publish("ABCdef7890123456789xy", ""); }) == errc::limit);
  CHECK(code_of([&] { m.publish("shop.hints", ""); }) == errc::limit);
  CHECK(code_of([&] { std::ignore = m.listen("shop.hints", [](const message&) {}); }) == errc::limit);
  CHECK(code_of([&] { m.ask_all("c", longest + "x"); }) == errc::limit);

  const std::string key(1'000, 'k'), value(10'000, 'v');
  const auto load = [](const std::string&) { return std::string("loaded"); };
  const cache_settings s{.max_entries = 10, .max_staleness = patience, .by_copy = true};
  auto here = w[0].caches().get<std::string, std::string>("c", load, s);
  auto there = w[1].caches().get<std::string, std::string>("c", load, s);
  here.put(key, value);
  CHECK(eventually([&] { return *there.get(key); }, value));
  here.remove(key);
  CHECK(eventually([&] { return *there.get(key); }, "loaded"));
}

TEST_CASE("a node sends so many messages a second", "[timing]") {
  hosts w(1, {.others = node_settings().set("messages-per-second", 3)});
  auto& m = w[0].messages();
  for (int i = 0; i < 3; ++i) m.publish("c", "x");
  const thrown fourth([&] { m.publish("c", "x"); });
  CHECK(fourth.code == errc::limit);
  CHECK(fourth.says("at most 3 messages a second (--messages-per-second)"));
  CHECK(code_of([&] { m.ask_all("c", "x"); }) == errc::limit);
  std::error_code ec = errc::limit;
  CHECK(eventually([&] {
    m.publish("c", "x", ec);
    return !ec;
  }));
}

TEST_CASE("limits that can't be are refused") {
  const auto with = [](const char* name, auto value) { return code_of([&] { node_settings().set(name, value); }); };
  CHECK(with("max-channel", 0) == errc::bad_argument);
  CHECK(with("max-channel", 256) == errc::bad_argument);
  CHECK(with("max-body", 0) == errc::bad_argument);
  CHECK(with("max-body", 1'000'001) == errc::bad_argument);
  CHECK(with("message-profile", "confluence") == errc::bad_argument);
}
