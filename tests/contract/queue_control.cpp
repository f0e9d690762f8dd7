// Queue controls, results and transactions across services, through the public C++ API.
#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using entry_ids = std::vector<std::uint64_t>;

entry_ids ids_in(const std::vector<entry_status>& entries) {
  entry_ids ids;
  ids.reserve(entries.size());
  for (const auto& e : entries) ids.push_back(e.id);
  return ids;
}

// The options must not be mistaken for a completion token.
static_assert(std::is_same_v<decltype(std::declval<queue&>().async_add(queue_item(), std::declval<add_options&>())),
                             async_call<std::uint64_t>>);

/// A queue that keeps results, with a worker whose handlers return only when the test provides an outcome.
struct controlled_queue {
  one_node host;
  queue q = host.n.open_queue("q");
  mailbox<std::pair<queue_delivery, std::stop_token>> deliveries;
  mailbox<work_result> outcomes;
  subscription worker = q.work(
      [this](const queue_delivery& e, const std::stop_token& stop, const progress& report) {
        report("halfway");
        deliveries.put({e, stop});
        return outcomes.take();
      },
      2);

  controlled_queue() { q.set_controls({.result_ttl = 1h}); }
  entry_status status(std::uint64_t id) const { return q.entry(id).value(); }
};

}  // namespace

TEST_CASE_METHOD(controlled_queue, "a rejected entry causes a notice in the queue that the application has named") {
  CHECK(q.on_failure().empty());
  CHECK(code_of([&] { q.set_on_failure("q"); }) == errc::bad_argument);
  q.set_on_failure("failed");
  CHECK(q.on_failure() == "failed");
  const auto id = q.add({.message = "m"});
  outcomes.put(work_result::reject("no"));
  CHECK(q.wait(id, patience).state == entry_state::dead);
  const auto notice = host.n.open_queue("failed").entries().at(0);
  CHECK(notice.type == "coterie.failure");
  CHECK(notice.message == R"({"queue":"q","id":1,"cause":"rejected","attempt":1,"group":"","error":"no"})");
}

TEST_CASE_METHOD(controlled_queue, "a producer waits for the result of an entry in a paused queue") {
  const std::string trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", raw("\xff\0z", 3);
  q.pause();
  q.set_controls({.max_concurrency = 3, .rate_limit = 50, .rate_period = 2s, .handler_timeout = 2h});
  CHECK(host.n.open_queue("q", queue_options{.attempts = 2}).details().controls ==
        queue_controls{true, 3, 50, 2s, 2h, 1h});
  const auto id = q.add({.message = raw}, add_options().traceparent(trace).binary());
  CHECK(code_of([&] { q.wait(id, 1ms); }) == errc::timeout);
  CHECK(code_of([&] { q.wait(id + 1, patience); }) == errc::not_found);
  CHECK(status(id).state == entry_state::ready);
  CHECK(!status(id).started);

  const auto awaited = std::make_shared<mailbox<call_result<entry_status>>>();
  q.async_wait(id, ms::max()).start([awaited](call_result<entry_status> r) { awaited->put(std::move(r)); });
  q.resume();
  const auto delivery = deliveries.take().first;
  CHECK(delivery.message == raw);
  CHECK(delivery.binary);
  CHECK(delivery.traceparent == trace);
  CHECK(eventually([&] { return status(id).progress; }, "halfway"));
  CHECK(q.details().workers.at(0).active == 1);
  outcomes.put(work_result::done_with(raw));
  const auto finished = awaited->take().value();
  CHECK(finished.state == entry_state::completed);
  CHECK(finished.result == raw);
  CHECK(finished.worker == "a");

  q.set_controls({.result_ttl = 0ms});
  std::error_code ec;
  q.wait(id, patience, ec);
  CHECK(ec == errc::bad_argument);
}

TEST_CASE_METHOD(controlled_queue, "a wait for a discarded result fails, although the entry has completed") {
  const auto id = q.add({.message = "m"});
  outcomes.put(work_result::done_with(std::string(65'537, 'x')));
  CHECK(code_of([&] { q.wait(id, patience); }) == errc::limit);
  CHECK_THROWS_WITH(q.wait(id, 0ms), Catch::Matchers::StartsWith("entry 1 of the queue 'q' completed, but"));
  CHECK(status(id).state == entry_state::completed);

  const auto retried = q.add({.message = "m"});
  outcomes.put(work_result::retry("an earlier error", 1ms));
  outcomes.put(work_result::done());
  CHECK(q.wait(retried, patience).result.empty());
}

TEST_CASE_METHOD(controlled_queue, "a cancelled entry blocks its group until its handler returns") {
  const auto id = q.add({.group = "g"}), next = q.add({.group = "g"});
  const auto running = deliveries.take();
  CHECK(q.cancel(id));
  CHECK(!q.cancel(id));
  CHECK(eventually([&] { return running.second.stop_requested(); }));
  CHECK(status(id).stopping);
  CHECK(status(next).state == entry_state::blocked);
  outcomes.put(work_result::done_with("late"));
  CHECK(q.wait(id, patience).state == entry_state::cancelled);
  CHECK(status(id).result.empty());
  CHECK(!deliveries.take().second.stop_requested());
  outcomes.put(work_result::done());
  CHECK(q.wait(next, patience).state == entry_state::completed);
}

TEST_CASE_METHOD(controlled_queue, "a handler timeout counts as an attempt") {
  const auto id =
      host.n.open_queue("q", queue_options{.attempts = 1}).add({.type = "slow"}, add_options().handler_timeout(20ms));
  CHECK(eventually([&] { return q.details().timed_out; }, 1));
  outcomes.put(work_result::done());
  CHECK(q.wait(id, patience).state == entry_state::dead);
  CHECK(ids_in(q.entries({.failed = true, .search = "TIMED OUT"})) == entry_ids{id});
  q.pause();
  q.add({.delay = 1h});
  CHECK(q.retry_all() == 1);
  CHECK(status(id).state == entry_state::ready);
}

TEST_CASE_METHOD(controlled_queue, "listings and bulk changes span pages") {
  q.pause();
  const auto ids = q.add(std::vector<queue_item>(1'010, {.type = "bulk", .delay = 1h}));
  const auto keyed = q.add({.key = "k"});
  CHECK(ids_in(q.entries({.type = "bulk"}, 0, 2'000)) == ids);
  CHECK(ids_in(q.entries({}, ids[5], 2)) == entry_ids{ids[6], ids[7]});
  CHECK(ids_in(q.entries({.newest_first = true}, ids[5], 2)) == entry_ids{ids[4], ids[3]});
  CHECK(q.retry_now(ids[0]));
  CHECK(!q.retry_now(ids[0]));
  CHECK_THROWS_AS(q.purge({.group = ""}), coterie::error);
  CHECK(q.cancel_all({.states = {entry_state::delayed}}) == 1'009);
  CHECK(q.purge({}, true) == 1'011);
  CHECK(!q.entry(keyed));
  CHECK(q.add({.key = "k"}) != keyed);
  CHECK(q.release_key("k"));
  CHECK(!q.release_key("k"));
}

TEST_CASE_METHOD(controlled_queue, "a transaction that completes an entry is applied exactly once") {
  auto kv = host.n.kv();
  const auto id = q.add({.message = "pay"});
  const auto delivery = deliveries.take().first;
  auto txn = kv_transaction().add("balance", 5);
  txn.append_to_journal("audit", {.type = "payment", .message = "paid"}).add_to_queue("mail", {.message = "receipt"});
  txn.complete(delivery, "ok").if_current(delivery);
  CHECK(!kv.commit(kv_transaction(txn).if_revision("balance", 99)));
  std::error_code ec;
  CHECK(!kv.commit(kv_transaction(txn).if_current(queue_delivery()), ec));
  CHECK(ec == errc::bad_argument);

  const auto committed = kv.commit(txn).value();
  CHECK(!kv.commit(txn, ec));
  CHECK(ec == errc::lock_lost);
  outcomes.put(work_result::reject("ignored"));
  CHECK(q.wait(id, patience).result == "ok");
  CHECK(kv.get("balance").value().value == "5");
  CHECK(kv.get("balance").value().revision == committed.revision);
  CHECK(committed.enqueued.size() == 1);
  CHECK(ids_in(host.n.open_queue("mail").entries()) == committed.enqueued);
  const auto audit = host.n.open_journal("audit").read(0).entries.at(0);
  CHECK(committed.appended == entry_ids{audit.id});
  CHECK(audit.type == "payment");
  CHECK(audit.message == "paid");
}
