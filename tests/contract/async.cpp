// Calls that no thread waits for (coterie/async.hpp), with plain functions. Asio's tokens are in tests/asio.
#include <atomic>
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// A call that has begun, and its result when it comes.
template <class T>
struct begun {
  std::shared_ptr<mailbox<call_result<T>>> results = std::make_shared<mailbox<call_result<T>>>();
  pending_call call;
  explicit begun(async_call<T> c)
      : call(std::move(c).start([to = results](call_result<T> r) { to->put(std::move(r)); })) {}
  call_result<T> result() { return results->take(); }
  bool is_over() const { return results->size() > 0; }
};

template <class T>
auto got(async_call<T> c) {
  auto r = begun(std::move(c)).result();
  return std::move(r.value());
}
template <class T>
std::error_code refusal_of(async_call<T> c) {
  return begun(std::move(c)).result().code();
}

auto threads_of_the_process() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/task"), std::filesystem::directory_iterator());
}

const auto cancelled = std::make_error_code(std::errc::operation_canceled);

}  // namespace

TEST_CASE("values without a thread that waits") {
  hosts w(GENERATE(1, 3));
  auto &kv = w[0].kv(), &there = w[w.size() - 1].kv();
  CHECK_FALSE(got(kv.async_get("a")));
  const auto first = got(kv.async_put("a", "1"));
  CHECK(got(there.async_get("a")).value().revision == first);
  CHECK_FALSE(got(kv.async_compare_and_set("a", first + 1, "2")));
  const auto second = got(kv.async_compare_and_set("a", first, "2")).value();
  CHECK(got(there.async_add("a", 5)) == 7);
  CHECK_FALSE(got(kv.async_compare_and_remove("a", second)));
  CHECK_FALSE(got(kv.async_time_left("a")));
  CHECK(got(kv.async_touch("a", 1h)));
  CHECK(got(kv.async_time_left("a")).value() > 50min);
  CHECK(got(kv.async_put_with_ttl("b", "x", 1min)) > second);
  CHECK(got(kv.async_remove("b")));
  CHECK(refusal_of(kv.async_time_left("b")) == errc::not_found);

  // Lists and removals of several parts.
  for (int part = 0; part < 3; ++part) {
    kv_transaction step;
    for (int i = 0; i < 700; ++i) step.put("many/" + std::to_string(700 * part + i), "x");
    CHECK(got(kv.async_commit(step)));
  }
  CHECK(got(there.async_list("many/")).entries.size() == 2'100);
  auto pages = kv.pages("many/");
  for (const std::size_t size : {1'000, 1'000, 100, 0}) CHECK(got(pages.async_next()).size() == size);
  CHECK(got(kv.async_remove_all("many/")) == 2'100);
}

TEST_CASE("journals and queues without a thread that waits") {
  hosts w(GENERATE(1, 3));
  auto j = w[0].open_journal("j"), there = w[w.size() - 1].open_journal("j");
  const auto first = got(j.async_append({"t", "1"}, append_options().idempotency_key("key")));
  CHECK(got(j.async_append({"t", "1"}, append_options().idempotency_key("key"))) == first);
  const std::vector<journal_item> two{{"t", "2"}, {"t", "3"}};
  const auto ids = got(j.async_append(two));
  REQUIRE(ids.size() == 2);
  CHECK(refusal_of(j.async_append({"t", "x"}, append_options().only_with(held_lock{"l", 7}))) == errc::lock_lost);
  CHECK(got(there.async_wait_visible(patience)));
  CHECK(got(there.async_peek(2)).size() == 2);
  CHECK(got(there.async_read(first, 10)).entries.at(0).id == ids[0]);
  CHECK(got(there.async_size()) == 3);

  auto batch = got(there.async_take(10));
  REQUIRE(batch.entries().size() == 3);
  CHECK(refusal_of(there.async_take(10).within(50ms)) == errc::timeout);
  begun next(there.async_take(10));
  CHECK(got(batch.async_finish(processed::partial(first))) == 1);
  CHECK(got(there.async_cursor()) == first);
  CHECK(next.result().value().entries().size() == 2);  // and it is dropped
  batch = got(there.async_take(10));
  CHECK(refusal_of(batch.async_finish(processed::partial(first))) == errc::bad_argument);
  CHECK(got(got(there.async_take(10)).async_finish(processed::all())) == 2);
  CHECK(got(there.async_count()) == 0);
  CHECK(got(got(there.async_take(10)).async_finish(processed::all())) == 0);
  CHECK(refusal_of(there.async_take(0)) == errc::limit);

  const std::string long_message(3'000, 'x');
  CHECK(refusal_of(there.async_append({"t", long_message})) == errc::limit);
  got(j.async_set_max_message_length(3'000));
  CHECK(got(there.async_append({"t", long_message})) > ids[1]);
  got(j.async_set_retention(1h));
  got(there.consumer("c").async_reset());
  CHECK(got(there.async_consumers()) == std::vector<std::string>{"c"});
  got(there.async_remove_consumer("c"));
  CHECK(there.consumers().empty());

  auto q = w[0].open_queue("q");
  got(q.async_declare({.attempts = 1}));
  const auto id = got(q.async_add({.message = "one"}));
  const std::vector<queue_item> more(2, {.message = "later", .delay = 1h});
  const auto later = got(q.async_add(more));
  CHECK(got(q.async_remove(later.at(1))));
  {
    const auto worker = q.work([](auto&&...) { return work_result::retry("no"); });
    REQUIRE(eventually([&] { return got(q.async_details()).dead(); }, 1));
  }
  CHECK(got(q.async_dead_letters(0, 10)).at(0).id == id);
  CHECK(got(q.async_retry_now(id)));
  CHECK(q.details().length == 2);
  CHECK(eventually([&] { return !refusal_of(q.async_drop()); }));
}

TEST_CASE("locks without a thread that waits") {
  hosts w(2);
  // Short waits use the only voter, because another node reports no_quorum after a pause.
  auto mine = w[1].locks().get("l"), theirs = w[0].locks().get("l");
  auto lease = got(mine.async_lock());
  CHECK(lease.held());
  CHECK(got(theirs.async_info()).value().fence == lease.fence());
  CHECK(got(w[0].election("l").async_leader()).value().owner_node == "b");
  CHECK(got(w[0].locks().async_list()).size() == 1);
  CHECK(got(w[0].locks().async_stale_list({})).value.size() == 1);
  CHECK_FALSE(got(theirs.async_try_lock(0ms)));
  CHECK_FALSE(got(theirs.async_try_lock_shared(50ms)));
  auto late = begun(theirs.async_lock().within(50ms)).result();
  CHECK(late.code() == errc::timeout);
  CHECK(late.what() == "l is held by another owner (the timeout was 50 ms)");

  begun given_up(theirs.async_lock()), next(theirs.async_lock());
  given_up.call.cancel();
  CHECK(given_up.result().code() == cancelled);
  const auto fence = lease.fence();
  lease.release();
  lease = std::move(next.result().value());
  CHECK(lease.fence() > fence);
  next.call.cancel();  // too late
  got(w[1].locks().async_break_lock("l", lease.fence()));
  const auto one = got(mine.async_lock_shared()), other = got(theirs.async_lock_shared());
  CHECK((one.held() && other.held()));

  auto slots = w[0].locks().semaphore("s", 1);
  const auto permit = got(slots.async_acquire());
  CHECK_FALSE(got(slots.async_try_acquire(0ms)));
  CHECK_FALSE(given_up.is_over());
}

TEST_CASE("a grant that crosses with a cancel is not kept for the next owner", "[timing]") {
  hosts w(2, {.session_ttl = 4s});  // The node releases such a grant only when its lease has run out.
  constexpr int names = 3'000;
  const auto lock_of = [&](std::size_t node, int i) { return w[node].locks().get("l" + std::to_string(i)); };
  // The time of the cancel follows that of the grant.
  auto wait = std::chrono::steady_clock::duration(500us);
  for (int i = 0; i < names; ++i) {
    const auto began = std::chrono::steady_clock::now();
    begun call(lock_of(0, i).async_lock());
    // A sleep ends too late to aim by, so the last part is a spin.
    std::this_thread::sleep_until(began + wait - 200us);
    while (std::chrono::steady_clock::now() < began + wait) continue;
    call.call.cancel();
    wait += call.result() ? -wait / 50 : wait / 50;
  }
  std::vector<begun<lock_lease>> theirs;
  for (int i = 0; i < names; ++i) theirs.emplace_back(lock_of(1, i).async_lock());
  int twice = 0;
  for (int i = 0; i < names; ++i) {
    auto lease = theirs[i].result();
    twice += got(lock_of(0, i).async_try_lock(0ms)) && lease.value().held();
  }
  CHECK(twice == 0);
}

TEST_CASE("jobs, questions, caches and the node itself without a thread that waits") {
  hosts w(2);
  auto& jobs = w[0].jobs();
  const auto runner = jobs.register_runner("r", [](const job_run&) { return job_result{.output = "said"}; });
  const job_config yearly{.runner = "r", .when = cron{"0 0 0 1 1 ?"}};
  CHECK(got(jobs.async_schedule_job("j", yearly)));
  CHECK_FALSE(got(jobs.async_schedule_job("j", yearly, {}, if_exists::replace)));
  const auto generated = got(jobs.async_schedule_job(yearly));
  CHECK(got(jobs.async_jobs()).size() == 2);
  CHECK(got(jobs.async_unschedule(generated)));
  CHECK_FALSE(got(jobs.async_details(generated)));
  CHECK(got(jobs.async_pause("j")));
  CHECK(got(jobs.async_details("j")).value().paused);
  CHECK(got(jobs.async_resume("j")));
  CHECK(got(jobs.async_run_now("j")));
  REQUIRE(eventually([&] { return got(jobs.async_last_success("j")).has_value(); }));
  CHECK(got(jobs.async_output("j", got(jobs.async_history("j", 1)).at(0).number)) == "said");
  CHECK(got(jobs.async_cancel("j")) == 0);
  CHECK(got(jobs.async_abandon("j")) == 0);
  CHECK(got(jobs.async_stale_jobs("r", {})).value.size() == 1);
  CHECK(got(jobs.async_stale_history("j", 5, {})).value.size() == 1);
  auto wrong = begun(jobs.async_schedule_job("k", {.runner = "r", .when = cron{"0 0 0 32 1 ?"}})).result();
  CHECK_THROWS_AS(wrong.value(), cron_error);

  const auto answering = w[1].messages().answer("c", [](const message& m) { return m.body + "!"; });
  CHECK(got(w[0].messages().async_ask_one("b", "c", "you")) == "you!");
  CHECK(refusal_of(w[0].messages().async_ask_one("a", "c", "you")) == errc::not_found);
  CHECK(got(w[0].messages().async_ask_all("c", "all")).at(1).body == "all!");

  const auto load = [](int key) { return key; };
  auto here = w[0].caches().get<int, int>("c", load), there = w[1].caches().get<int, int>("c", load);
  REQUIRE(eventually([&] { return there.get(1), there.peek(1) != nullptr; }));
  got(here.async_invalidate(1, patience));
  CHECK(there.peek(1) == nullptr);
  CHECK(refusal_of(here.async_invalidate(held_lock{"l", 7}, 1, patience)) == errc::lock_lost);
  REQUIRE(eventually([&] { return here.get(2), here.peek(2) != nullptr; }));
  auto lease = got(w[0].locks().get("l").async_lock());
  got(here.async_invalidate(lease.guard(), 2, patience));
  CHECK(here.peek(2) == nullptr);
  for (int i = 0; i < 20; ++i) {  // Many of these calls time out.
    REQUIRE(eventually([&] { return here.get(2), here.peek(2) != nullptr; }));
    std::error_code ec;
    here.invalidate_and_wait(lease.guard(), 2, ms(i % 2), ec);
    CHECK(here.peek(2) == nullptr);
  }

  got(w[0].async_set_tags({{"k", "v"}}));
  CHECK(got(w[0].async_members()).at(0).tags.at("k") == "v");
  lease.release();
  std::promise<void> go;
  w[0].bound_executor()([wait = go.get_future().share()] { wait.wait(); });
  begun passivation(w[0].async_passivate(1min));
  REQUIRE(eventually([&] { return w[0].state(); }, node_state::passive));
  CHECK_FALSE(got(w[0].async_wait_ready(100ms)));
  CHECK_FALSE(passivation.is_over());
  go.set_value();
  CHECK(passivation.result());
  begun ready(w[0].async_wait_ready(patience));
  got(w[0].async_activate(patience));
  CHECK(ready.result().value());
}

TEST_CASE("ten thousand calls under way need no thread") {
  one_node w;
  constexpr std::size_t many = 10'000;
  auto lock = w.n.locks().get("l");
  auto lease = got(lock.async_lock());
  const auto threads = threads_of_the_process();
  mailbox<std::uint64_t> fences, revisions;
  for (std::size_t i = 0; i < many; ++i) {
    lock.async_lock().start([&](call_result<lock_lease> r) { fences.put(r ? r.value().fence() : 0); });
    w.n.kv().async_put("k", std::to_string(i)).start([&](call_result<std::uint64_t> r) {
      revisions.put(r ? r.value() : 0);
    });
  }
  const auto rise = [](mailbox<std::uint64_t>& numbers) {
    std::size_t n = 0;
    for (std::uint64_t i = 0, last = 0; i < many; ++i) {
      const auto now = numbers.take();
      n += now > std::exchange(last, now);
    }
    return n;
  };
  CHECK(rise(revisions) == many);
  CHECK(w.n.kv().get("k").value().value == std::to_string(many - 1));
  CHECK(fences.size() == 0);
  CHECK(threads_of_the_process() <= threads + 2);  // RocksDB's come when they are needed
  lease.release();
  CHECK(rise(fences) == many);
}

TEST_CASE("a call ends once: when it is cancelled, when its node ends, and after that", "[timing]") {
  three_nodes w({.session_ttl = 2s});
  w[0].kv().put("k", "the level for it is there");
  const auto answering = w[0].messages().answer(
      "c", [](const message&) { return std::string(); }, [](auto) {});
  for (const std::size_t i : {1, 2}) w[i].stop(0ms);
  REQUIRE(eventually([&] { return w[0].state(); }, node_state::joining));  // its session is over
  auto late = begun(w[0].kv().async_get("k").within(100ms)).result();
  CHECK(late.code() == errc::no_quorum);
  CHECK_THAT(late.what(), Catch::Matchers::EndsWith("(the timeout was 100 ms)"));
  CHECK_FALSE(got(w[0].open_journal("j").async_wait_visible(100ms)));
  const auto three = [&] {
    return std::tuple(begun(w[0].kv().async_put("k", "v").within(1min)),
                      begun(w[0].locks().get("l").async_lock().within(1min)),
                      begun(w[0].messages().async_ask_one("a", "c", "?").within(1min)));
  };
  auto some = three(), others = three();
  begun ready(w[0].async_wait_ready(1min));
  std::apply([](auto&... c) { (c.call.cancel(), ...), (c.call.cancel(), ...); }, some);
  CHECK(std::apply([](auto&... c) { return ((c.result().code() == cancelled) && ...); }, some));
  w[0].stop(0ms);
  CHECK(std::apply([](auto&... c) { return ((c.result().code() == errc::closed) && ...); }, others));
  auto never = ready.result();
  CHECK((never.code() == errc::closed || !never.value()));
  auto after = three();
  CHECK(std::apply([](auto&... c) { return ((c.is_over() && c.result().code() == errc::closed) && ...); }, after));
  for (auto* calls : {&some, &others, &after})
    CHECK_FALSE(std::apply([](auto&... c) { return (c.is_over() || ...); }, *calls));
}

TEST_CASE("a call may begin in a callback, end on an executor, and have a function that only moves") {
  one_node w;
  mailbox<std::function<void()>> window;
  std::string seen;
  w.n.kv().async_put("k", "v").start([&, once = std::make_unique<int>()](call_result<std::uint64_t>) {
    w.n.kv().async_get("k").start([&](call_result<std::optional<kv_entry>> r) { seen = r.value()->value; },
                                  [&](std::function<void()> f) { window.put(std::move(f)); });
  });
  window.take()();
  CHECK(seen == "v");
}

TEST_CASE("a page that was cancelled is read again") {
  one_node w;
  kv_transaction step;
  for (int i = 100; i < 400; ++i) step.put(std::to_string(i), std::string(100, 'x'));
  REQUIRE(w.n.kv().commit(step));
  auto pages = w.n.kv().pages("", 1);
  REQUIRE(pages.next().size() == 1);
  for (int i = 101, tries = 0; i < 399; ++tries) {
    begun page(pages.async_next());
    // On a busy machine, each yield would cost a time slice.
    const auto until = std::chrono::steady_clock::now() + tries % 200 * 500ns;
    while (std::chrono::steady_clock::now() < until) continue;
    if (tries % 3 != 0) page.call.cancel();
    if (auto r = page.result(); r.code() != cancelled) REQUIRE(r.value().at(0).key == std::to_string(i++));
  }
}
