// The effect of the options of calls, of typed results, and of the rounding of durations and times.
#include <atomic>
#include <chrono>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include <asio/use_future.hpp>

#include "coterie/asio.hpp"
#include "coterie/coterie.h"
#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;

static_assert(COTERIE_RETRY == 1 && COTERIE_REJECT == 2);

static_assert(ms(any_duration(1ns)) == 1ms && ms(any_duration(-1ns)) == -1ms && ms(any_duration(0ns)) == 0ms);
static_assert(ms(any_duration(1.5s)) == 1'500ms && ms(any_duration(2'000us)) == 2ms);
static_assert(ms(any_duration(std::chrono::hours::max())) == ms::max() && ms(any_duration(ms::max())) == ms::max());
static_assert(wall_time(any_time(wall_time(1s) + 1ns)) == wall_time(1'001ms));
static_assert(to_string(outcome::lost) == std::string_view("lost") &&
              to_string(health_severity::critical) == std::string_view("critical") &&
              to_string(static_cast<delivery_outcome>(200)) == std::string_view("unknown"));

TEST_CASE("retry uses all attempts, and reject dead-letters at once") {
  one_node c;
  // With this backoff, the test finishes only if retry() overrides it.
  auto q = c.n.open_queue("q", queue_options{.attempts = 3, .pause = 1h});
  std::atomic<int> deliveries = 0;
  const auto worker = q.work([&](const queue_entry& e, const std::stop_token&, const progress&) {
    ++deliveries;
    return e.type == "retry" ? work_result::retry("temporary", 1ms) : work_result::reject("permanent");
  });
  const auto retried = q.add({.type = "retry"}), rejected = q.add({.type = "reject"});
  REQUIRE(eventually([&] { return q.dead_letters().size(); }, 2));
  const auto dead = q.dead_letters();
  CHECK(deliveries == 4);
  CHECK(dead[0].attempt == 3);
  CHECK(dead[0].error == "temporary");
  CHECK(dead[1].attempt == 1);
  CHECK(dead[1].error == "permanent");

  std::error_code ec;
  CHECK(q.dead_letters(0, 1).size() == 1);
  CHECK(q.dead_letters(retried, 10, ec).at(0).id == rejected);
  CHECK(q.async_dead_letters(retried, 10, asio::use_future).get().at(0).id == rejected);
  c.n.stop();
  q.dead_letters(0, 10, ec);
  CHECK(ec == errc::closed);
}

TEST_CASE("commit applies a transaction only if its conditions are met") {
  one_node c;
  auto& kv = c.n.kv();
  const auto create = kv_transaction().if_revision("a", 0).put("a", "1").add("count", 1);
  const auto revision = kv.commit(create).value().revision;
  CHECK(revision == kv.get("count").value().revision);
  CHECK(!kv.commit(create));
  CHECK(kv.async_commit(kv_transaction().add("count", 10), asio::use_future).get());
  CHECK(kv.get("count").value().value == "11");
  std::error_code ec;
  CHECK(!kv.commit(kv_transaction().only_with({"unheld", 1}).remove("a"), ec));
  CHECK(ec == errc::lock_lost);
}

TEST_CASE("every form of a stale read of keys works without a quorum") {
  hosts pair(2);
  auto& kv = pair[1].kv();
  const auto revision = kv.put("k", "v");
  REQUIRE(kv.get("k"));
  pair[0].stop(0ms);
  const auto read = kv.stale_get("k");
  CHECK((read.value.value().value == "v" && read.index > 0));
  CHECK(kv.stale_list().value.revision == revision);
  CHECK(!kv.async_stale_get("missing", {}, asio::use_future).get().value);
  CHECK(kv.async_stale_list("k", {}, asio::use_future).get().value.entries.size() == 1);
  std::error_code ec;
  CHECK(eventually([&] { return !kv.stale_get("k", 1ns, ec).value && ec == errc::unavailable; }));
  CHECK((kv.stale_list("", 1ms, ec).value.entries.empty() && ec == errc::unavailable));
  pair[1].stop(0ms);
}

TEST_CASE("a snapshot can be saved with a completion token") {
  one_node c;
  const auto first = c.n.async_save_snapshot(c.home / "first", asio::use_future).get();
  const auto second = c.n.async_save_snapshot(c.home / "second", snapshot_consistency::stale, asio::use_future).get();
  CHECK((first.index() > 0 && second.index() >= first.index()));
}

TEST_CASE("put_with_ttl sets an expiry and honours its options") {
  one_node c;
  auto& kv = c.n.kv();
  kv.put_with_ttl("a", "1", 1h);
  kv.async_put_with_ttl("b", "1", 1h, asio::use_future).get();
  for (const auto* key : {"a", "b"}) CHECK(kv.time_left(key).value() > 50min);
  kv.put_with_ttl("a", "2", 1ms);
  CHECK(eventually([&] { return !kv.get("a"); }));

  const kv_options fenced{.only_with = held_lock{"unheld", 1}};
  std::error_code ec;
  kv.put_with_ttl("b", "2", 1h, fenced, ec);
  CHECK(ec == errc::lock_lost);
  CHECK_THROWS(kv.put_with_ttl("b", "2", 1h, fenced));
  CHECK_THROWS(kv.async_put_with_ttl("b", "2", 1h, fenced, asio::use_future).get());
  CHECK(kv.get("b").value().value == "1");
}

TEST_CASE("campaign makes the node the leader, with its label") {
  one_node c;
  auto e = c.n.election("e");
  mailbox<std::string> labels;
  const auto candidate =
      e.campaign([&](const held_lock&, const std::stop_token&) { labels.put(e.leader().value().label); }, "address");
  CHECK(labels.take() == "address");
}

TEST_CASE("set_concurrency limits how many jobs run at once") {
  one_node c;
  auto& jobs = c.n.jobs();
  std::error_code ec;
  jobs.set_concurrency(0, ec);
  CHECK(ec == errc::bad_argument);
  jobs.set_concurrency(1);
  std::atomic<int> started = 0;
  const auto runner = jobs.register_runner("r", [&](const job_run& run) {
    ++started;
    eventually([&] { return run.stop.stop_requested(); });
    return job_result::success();
  });
  for (const auto* id : {"a", "b"}) jobs.schedule_job(id, {.runner = "r", .when = once{}}, job_options{.keep = 1h});
  REQUIRE(eventually([&] { return started.load(); }, at_least(1)));
  std::this_thread::sleep_for(200ms);
  CHECK(started == 1);
  jobs.set_concurrency(2);
  CHECK(eventually([&] { return started.load(); }, 2));
}

TEST_CASE("remove_tagged invalidates only the entries with the tag") {
  one_node c;
  const auto load = [](int key) { return key; };
  const auto tag = [](int key, int) { return entry_options{.marks = {key % 2 == 0 ? "even" : "odd"}}; };
  const auto verify = [](auto numbers) {
    numbers.get(1);
    numbers.get(2);
    numbers.remove_tagged("odd");
    CHECK(numbers.keys() == std::vector{2});
  };
  const cache_settings small{.max_entries = 100, .serve_unverified = true};
  verify(c.n.caches().get<int, int>("shared", load, small, {}, tag));
  verify(c.n.caches().local<int, int>("local", load, small, {}, tag));
}

TEST_CASE("a node reports its data directory and whether it accepts requests") {
  one_node c;
  const std::filesystem::path& root = c.home;
  CHECK(std::filesystem::equivalent(c.n.data_directory(), root / "a"));
  CHECK(eventually([&] { return c.n.accepting_requests(); }));
  c.n.passivate(0ms);
  CHECK(!c.n.accepting_requests());
}

TEST_CASE("a journal and a transaction append the same item") {
  one_node c;
  auto j = c.n.open_journal("j");
  const journal_item item{.type = "type", .message = "message"};
  const std::vector batch{item, item};
  const auto first = append_options().idempotency_key("first"), second = append_options().idempotency_key("second");
  const auto id = j.append(item, first);
  CHECK(j.async_append(item, first, asio::use_future).get() == id);
  const auto ids = j.append(batch, second);
  CHECK(j.async_append(batch, second, asio::use_future).get() == ids);
  CHECK(c.n.kv().commit(kv_transaction().append_to_journal("j", item)).value().appended.size() == 1);

  auto mutex = c.n.locks().get("l");
  mutex.lock();
  auto fenced = append_options().only_with(mutex.guard()).only_with(mutex.guard());
  CHECK(thrown([&] { fenced.only_with({"other", 1}); }).code == errc::bad_argument);
  j.append(batch, fenced);
  mutex.unlock();
  std::error_code ec;
  j.append(item, append_options().only_with({"unheld", 1}), ec);
  CHECK(ec == errc::lock_lost);
  CHECK(thrown([&] { j.append(batch, append_options().only_with({"unheld", 1})); }).code == errc::lock_lost);

  const auto entries = j.read(0).entries;
  CHECK(entries.size() == 6);
  for (const auto& e : entries) CHECK((e.type == "type" && e.message == "message"));

  const journal_item large{.message = std::string(3'000, 'x')};
  CHECK(thrown([&] { j.append(large); }).code == errc::limit);
  j.set_max_message_length(3'000);
  CHECK(j.append(large) > id);
  j.set_retention(1.5h);
  CHECK(thrown([&] { j.set_retention(1us); }).code);
}

TEST_CASE("a transaction applies add_options to their own entry") {
  one_node c;
  const auto due = std::chrono::system_clock::now() + 1h;
  const auto options = add_options().attempts(3).not_before(any_time(due)).handler_timeout(any_duration(1.5s)).binary();
  const auto txn = kv_transaction()
                       .add_to_queue("q", {})
                       .put("a", "1")
                       .add_to_queue("q", {.message = "\xff"}, options)
                       .add_to_queue("q", {});
  const auto ids = c.n.kv().commit(txn).value().enqueued;
  REQUIRE(ids.size() == 3);
  auto q = c.n.open_queue("q");
  const auto entry = q.entry(ids[1]).value();
  CHECK(entry.due == std::chrono::ceil<ms>(due));
  CHECK(entry.handler_timeout == 1'500ms);
  CHECK(entry.binary);
  CHECK(q.history(ids[1]).value().attempts() == 3);
  for (const auto plain : {ids[0], ids[2]}) {
    CHECK(q.entry(plain).value().state == entry_state::ready);
    CHECK(!q.history(plain).value().attempts());
  }
  CHECK(c.n.kv().list().entries.size() == 1);

  std::error_code ec;
  CHECK(!c.n.kv().commit(kv_transaction().add_to_queue("q", {.delay = 1s}, options), ec));
  CHECK(ec == errc::bad_argument);
}

TEST_CASE("a transaction with a used idempotency key reports the earlier entry") {
  one_node c;
  const auto credit = [](const add_options& options = {}) {
    return kv_transaction().add("n", 1).add_to_queue("q", {.key = "payment"}, options);
  };
  const auto ids = c.n.kv().commit(credit()).value().enqueued;
  try {
    std::ignore = c.n.kv().commit(credit());
    FAIL("the transaction was applied twice");
  } catch (const duplicate_entry_error& e) {
    CHECK(e.code() == errc::exists);
    CHECK(e.id() == ids.at(0));
  }
  CHECK(c.n.kv().commit(credit(add_options().skip_if_duplicate())).value().enqueued == ids);
  CHECK(c.n.kv().add("n", 0) == 2);
}

TEST_CASE("durations and times of any type keep their meaning") {
  one_node c;
  auto& kv = c.n.kv();
  CHECK(c.n.wait_ready(any_duration(std::chrono::steady_clock::duration(patience))));
  CHECK(kv.commit(kv_transaction().put("brief", "", any_duration(1ns))));
  CHECK(eventually([&] { return !kv.get("brief"); }));
  CHECK(kv.async_add("count", 1, 1.5h, asio::use_future).get() == 1);
  CHECK(kv.time_left("count").value() > 80min);

  CHECK(next_run(cron{"0 * * * * ?"}, wall_time(1min) - 1ns) == wall_time(1min));
  const wall_time later = any_time(std::chrono::steady_clock::now() + 24h);
  CHECK(std::chrono::round<std::chrono::hours>(later - std::chrono::system_clock::now()) == 24h);
}

TEST_CASE("on_log_message receives the severity apart from the message") {
  const temporary_directory home;
  mailbox<std::pair<log_severity, std::string>> log;
  node_settings settings;
  settings.set("bind", "127.0.0.1:0")
      .set("data", static_cast<const std::filesystem::path&>(home))
      .set("bootstrap", "single");
  settings.on_log_message([&](log_severity severity, const std::string& message) { log.put({severity, message}); });
  auto n = node::start(settings);
  const auto failing = n.on_state([](node_state) { throw std::runtime_error("planted"); });
  auto [severity, message] = log.take();
  while (message.find("planted") == std::string::npos) std::tie(severity, message) = log.take();
  CHECK(severity == log_severity::error);
  CHECK(!message.starts_with("error"));
}
