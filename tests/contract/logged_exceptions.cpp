// An exception of the application that reaches no caller and no history is logged, and cannot flood the log.
#include <atomic>
#include <span>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <vector>

#include "api/core/exception_limit.hpp"
#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

[[noreturn]] void break_down() { throw std::runtime_error("out of order"); }

node_setup logging_to(mailbox<std::string>& lines) {
  return {.log = [&lines](const std::string& line) {
    if (line.ends_with("out of order")) lines.put(line);
  }};
}

struct undecodable : default_serializer<int> {
  static int decode(std::span<const std::byte>) { break_down(); }
};

}  // namespace

TEST_CASE("an index that keeps failing is logged once") {
  const std::string broken = GENERATE("position", "add", "rebuild");
  mailbox<std::string> lines;
  one_node w(logging_to(lines));
  const auto run = [&](const char* callback) {
    if (callback == broken) break_down();
    return 0u;
  };
  auto edits = w.n.open_journal("edits");
  const index_feed feed(edits,
                        {.position = [&] { return run("position"); },
                         .add = [&](auto) { run("add"); },
                         .rebuild = [&](const auto&) { run("rebuild"); }},
                        {.first_pause = 1ms, .longest_pause = 1ms});
  edits.append({.type = "saved", .message = "home"});
  REQUIRE(eventually([&] { return feed.progress().failures; }, at_least(10)));
  w.n.stop();
  REQUIRE(lines.size() == 1);
  CHECK(lines.take() == "error index feed of journal 'edits': the callback '" + broken + "' threw: out of order");
}

TEST_CASE("the log names the type of an object that is not a std::exception") {
  mailbox<std::string> lines;
  one_node w({.log = [&](const std::string& line) {
    if (line.starts_with("error watch")) lines.put(line);
  }});
  const auto watch = w.n.kv().watch("a", {}, [](const auto&) { throw 17; });
  w.n.kv().put("a", "1");
  CHECK(lines.take() == "error watch of key 'a': a callback threw an object that is not a std::exception (int)");
}

TEST_CASE("an index callback that fails because its node stops is not logged") {
  mailbox<std::string> lines;
  mailbox<bool> started;
  one_node w({.log = [&](const std::string& line) {
    if (line.starts_with("error index")) lines.put(line);
  }});
  const auto read_until_refused = [&](const index_rebuild&) {
    started.put(true);
    for (;;) w.n.kv().get("page");
  };
  const index_feed feed(w.n.open_journal("edits"), {[] { return 0u; }, [](auto) {}, read_until_refused});
  w.n.bound_executor()([&] {  // This task keeps the log open until the callback has failed.
    started.put(true);
    eventually([&] { return feed.progress().state != index_state::rebuilding; });
  });
  started.take();
  started.take();
  w.n.stop(patience);
  CHECK(lines.size() == 0);
}

TEST_CASE("a task that outlives its node does not use the application's log") {
  mailbox<std::string> lines;
  mailbox<bool> started, stopped;
  one_node w(logging_to(lines));
  w.n.bound_executor()([&] {
    started.put(true);
    stopped.take();
    break_down();
  });
  started.take();
  w.n.stop(0ms);
  stopped.put(true);
  REQUIRE(w.n.wait_for_completions(patience));
  CHECK(lines.size() == 0);
}

TEST_CASE("a cache logs a failed refresh, and a copy that it cannot decode") {
  mailbox<std::string> lines;
  hosts w(2, logging_to(lines));
  const auto load = [](const int&) -> int { break_down(); };
  auto prices = w[0].caches().get<int, int>("prices", load, {.local = true, .refresh_after_write = 0ms});
  prices.put(1, 17);
  CHECK(*prices.get(1) == 17);
  CHECK(lines.take() == "error cache 'prices': a background refresh threw: out of order");

  w[1].caches().get<int, int, undecodable>(by_copy, "rates", load, patient_cache);
  auto rates = w[0].caches().get<int, int>(by_copy, "rates", load, patient_cache);
  REQUIRE(eventually([&] {
    rates.put(1, 1);  // A node that misses a copy only invalidates the key.
    return lines.size() > 0;
  }));
  CHECK(lines.take() == "error cache 'rates': decoding or storing another node's value threw: out of order");
}

TEST_CASE("the exception of a queue handler or job runner that was asked to stop is logged") {
  mailbox<std::string> lines;
  mailbox<bool> started;
  one_node w(logging_to(lines));
  const auto wait_for = [&](const std::stop_token& stop) {
    started.put(true);
    eventually([&] { return stop.stop_requested(); });
  };
  auto mail = w.n.open_queue("mail");
  auto work = mail.work([&](const queue_entry&, const std::stop_token& stop, const progress&) -> work_result {
    wait_for(stop);
    break_down();
  });
  mail.add({.message = "hello"});
  started.take();
  work = {};
  CHECK(lines.take() == "error queue 'mail': a handler that was asked to stop threw: out of order");

  work = w.n.jobs().register_runner("report", [&](const job_run& run) -> job_result {
    wait_for(run.stop);
    break_down();
  });
  w.n.jobs().schedule_job("daily", {.runner = "report", .when = once{}});
  started.take();
  work = {};
  CHECK(lines.take() == "error job 'daily': a runner that was asked to stop threw: out of order");
}

TEST_CASE("the exception of a request handler is logged if its caller has timed out") {
  mailbox<std::string> lines;
  one_node w(logging_to(lines));
  const auto handler = w.n.messages().answer("price", [](const message&) -> std::string {
    eventually([late = std::chrono::steady_clock::now() + 200ms] { return std::chrono::steady_clock::now() > late; });
    break_down();
  });
  REQUIRE(eventually([&] {
    code_of([&] { w.n.messages().ask("a", "price", "", 100ms); });  // After a pause, the handler may not even start.
    return lines.size() > 0;
  }));
  CHECK(lines.take() == "error request handler of channel 'price': a callback threw: out of order");
}

TEST_CASE("listeners and executors that keep throwing are each logged once, by name") {
  mailbox<std::string> lines;
  std::atomic<int> calls = 0;
  one_node w(logging_to(lines));
  const auto broken = [&](const auto&) {
    ++calls;
    break_down();
  };
  const auto watch = w.n.kv().watch("a", {}, broken);
  for (int i = 0; i < 5; ++i) w.n.kv().put("a", std::to_string(i));
  CHECK(lines.take() == "error watch of key 'a': a callback threw: out of order");
  for (int i = 0; i < 5; ++i) w.n.kv().async_get("a").start([](const auto&) {}, broken);
  CHECK(lines.take() == "error async call: an executor threw: out of order");
  REQUIRE(eventually([&] { return calls.load(); }, 10));
  w.n.stop();
  CHECK(lines.size() == 0);
}

TEST_CASE("changing messages and many subjects cannot flood the log, which later counts what it omitted") {
  using coterie::detail::exception_limit;
  exception_limit limit;
  const exception_limit::time start{};
  std::size_t of_one = 0, of_others = 0;
  for (int i = 0; i < 100; ++i) of_one += limit.lines_for("noisy", std::to_string(i), start).size();
  for (int i = 0; i < 100; ++i) of_others += limit.lines_for(std::to_string(i), "failed", start + 59s).size();
  CHECK(of_one == 5);
  CHECK(of_others == 19);
  CHECK(limit.lines_for("noisy", "0", start + 60s) ==
        std::vector<std::string>{"the application threw exceptions repeatedly, so the log omitted 176 of them",
                                 "noisy: 0"});
  CHECK(limit.lines_for("noisy", "0", start + 120s).size() == 1);
}
