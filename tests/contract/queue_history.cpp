// Postponing, attempts per entry and histories, through the public C++ API.
#include <exception>
#include <stdexcept>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

static_assert(sizeof(add_options) == 2 * sizeof(void*) && sizeof(delivery_history) == 2 * sizeof(void*));
// The options must not be mistaken for a completion token, and an empty list must remain unambiguous.
static_assert(
    std::is_same_v<decltype(std::declval<queue&>().async_add(queue_item(), add_options())), async_call<std::uint64_t>>);
static_assert(std::is_same_v<decltype(std::declval<queue&>().add(queue_item(), {})), std::uint64_t>);

/// Each delivery runs the next function that the test provides.
struct scripted_worker {
  mailbox<std::function<work_result()>> steps;
  mailbox<std::uint64_t> attempts;
  subscription worker;

  explicit scripted_worker(queue& q)
      : worker(q.work([this](const queue_entry& e, const std::stop_token&, const progress&) {
          attempts.put(e.attempt);
          return steps.take()();
        })) {}
  /// Ends the next delivery, and returns its attempt number.
  std::uint64_t end_with(const work_result& r) {
    steps.put([r] { return r; });
    return attempts.take();
  }
};

struct retrying_queue {
  one_node host;
  queue q = host.n.open_queue("q", queue_options{.attempts = 1, .pause = 1ms});
  retrying_queue() { q.set_controls({.result_ttl = 1h}); }
};

template <class T>
T outcome_of_call(async_call<T> call) {
  const auto results = std::make_shared<mailbox<call_result<T>>>();
  std::move(call).start([results](call_result<T> r) { results->put(std::move(r)); });
  return results->take().value();
}

}  // namespace

TEST_CASE_METHOD(retrying_queue, "postponing delays an entry without using an attempt") {
  scripted_worker w(q);
  const auto id = q.add({.message = "m"});
  CHECK(w.end_with(work_result::postpone(0ms)) == 1);
  CHECK(w.end_with(work_result::postpone(1h, "busy")) == 1);
  REQUIRE(eventually([&] { return q.history(id).value().postponements(); }, 2));
  const auto status = q.entry(id).value();
  CHECK(status.state == entry_state::delayed);
  CHECK(status.due.value() > status.created + 59min);
  CHECK(status.error == "busy");
  CHECK(q.history(id).value().deliveries().empty());
  CHECK(q.failure_streak() == 0);
  CHECK(q.retry_now(id));
  CHECK(w.end_with(work_result::done()) == 1);
  CHECK(q.wait(id, patience).state == entry_state::completed);
}

TEST_CASE_METHOD(retrying_queue, "an entry has its own attempts, and a history of its failures") {
  scripted_worker w(q);
  const auto id = q.add({.message = "m"}, add_options().attempts(3));
  w.steps.put([]() -> work_result {
    try {
      throw std::out_of_range("no row \xff");
    } catch (...) {
      std::throw_with_nested(std::runtime_error("cannot bill"));
    }
  });
  w.steps.put([]() -> work_result { throw 7; });
  w.steps.put([] { return work_result::retry("third"); });
  REQUIRE(q.wait(id, patience).state == entry_state::dead);
  CHECK(q.failure_streak() == 3);
  CHECK(outcome_of_call(q.async_failure_streak()) == 3);

  const auto history = q.history(id).value();
  CHECK(history.attempts() == 3U);
  const auto all = history.deliveries();
  REQUIRE(all.size() == 3);
  CHECK(all[0].outcome() == delivery_outcome::failed);
  CHECK(all[0].worker() == "a");
  CHECK(all[0].error() == "cannot bill");
  CHECK(all[0].started() != wall_time());
  CHECK(all[0].finished() >= all[0].started());
  const auto failure = all[0].failure();
  REQUIRE(failure.size() == 2);
  CHECK(failure[0].type() == "std::runtime_error");
  CHECK(failure[0].stack().empty());
  CHECK(failure[1].type() == "std::out_of_range");
  CHECK(failure[1].message().starts_with("no row"));
  CHECK(all[1].failure().at(0).type() == "int");
  CHECK(all[2].attempt() == 3);
  CHECK(all[2].failure().empty());

  const auto rejected = q.add({.message = "m"});
  w.end_with(work_result::reject("never"));
  q.wait(rejected, patience);
  const auto other = outcome_of_call(q.async_history(rejected)).value();
  CHECK(!other.attempts());
  CHECK(other.deliveries().at(0).outcome() == delivery_outcome::rejected);
  w.end_with(work_result::done());
  q.wait(q.add({.message = "m"}), patience);
  CHECK(q.failure_streak() == 0);

  CHECK(q.remove(id));
  CHECK(!q.history(id));
  CHECK(host.n.open_queue("none").failure_streak() == 0);
  host.n.stop();
  std::error_code ec;
  CHECK((!q.history(rejected, ec) && ec == errc::closed));
  CHECK((q.failure_streak(ec) == 0 && ec == errc::closed));
}

TEST_CASE_METHOD(retrying_queue, "a search finds entries by the causes of their last errors") {
  const std::vector<queue_item> items(200, {.message = "m"});
  const auto ids = q.add(items);
  const auto worker = q.work([](const queue_entry& e, const std::stop_token&, const progress&) -> work_result {
    try {
      throw std::out_of_range(e.id % 2 == 0 ? "ECONNREFUSED" : "ETIMEDOUT");
    } catch (...) {
      std::throw_with_nested(std::runtime_error("fetch failed"));
    }
  });
  REQUIRE(eventually([&] { return q.details().dead(); }, ids.size()));
  q.pause();
  const auto found = q.entries({.search = "econnrefused"}, 0, 1'000);
  CHECK(found.size() == 100);
  CHECK(std::ranges::all_of(found, [](const entry_status& e) { return e.id % 2 == 0; }));
  CHECK(q.entries({.type = "other", .search = "econnrefused"}).empty());
  CHECK(q.entries({.search = "out_of_range"}, 0, 1'000).size() == 200);
  CHECK(q.retry_all({.search = "ETIMEDOUT"}) == 100);
}

TEST_CASE_METHOD(retrying_queue, "add_if_absent reports an idempotency key that is in use") {
  const queue_item item{.message = "m", .key = "k"};
  const auto first = q.add_if_absent(item);
  CHECK(!first.duplicate);
  std::error_code ec;
  for (const auto again : {q.add_if_absent(item, {}, ec), outcome_of_call(q.async_add_if_absent(item))})
    CHECK((again.duplicate && again.id == first.id));
  CHECK(q.release_key("k"));
  CHECK(!q.add_if_absent(item, add_options().attempts(2)).duplicate);
  CHECK(q.details().length == 2);
}

TEST_CASE_METHOD(retrying_queue, "add_options apply to every form of add") {
  const std::string trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const wall_time due = std::chrono::sys_days(std::chrono::year(2150) / 1 / 1);
  add_options options;
  options.attempts(4).not_before(due).handler_timeout(1min).traceparent(trace).binary();
  const std::vector<queue_item> items(2, {.message = "\xff"});
  std::error_code ec;
  CHECK(q.add(items[0], add_options(options).attempts(1'000'001), ec) == 0);
  CHECK(ec == errc::bad_argument);
  CHECK(code_of([&] { q.add({.delay = 1s}, options); }) == errc::bad_argument);
  for (const auto id :
       {q.add(items[0], options), q.add(items, options).at(1), q.add(items, options, ec).at(1),
        outcome_of_call(q.async_add(items[0], options)), outcome_of_call(q.async_add(items, options)).at(1)}) {
    const auto e = q.entry(id).value();
    CHECK((e.due == due && e.handler_timeout == 1min && e.traceparent == trace && e.binary));
    CHECK(q.history(id).value().attempts() == 4U);
  }
  CHECK(eventually(
      [&, id = q.add(queue_item(), add_options().not_before(wall_time::min()))] { return q.entry(id).value().state; },
      entry_state::ready));
}
