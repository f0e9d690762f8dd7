// Asio's completion tokens, cancellation and executors with coterie's calls. What each call does is tested in
// tests/contract/async.cpp.
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "catch.hpp"
#include "coterie/asio.hpp"
#include "unit/api/nodes.hpp"

#ifdef COTERIE_BOOST_ASIO
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_future.hpp>
#if __has_include(<boost/asio/cancel_after.hpp>)
#define HAS_CANCEL_AFTER
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/cancel_after.hpp>
#include <boost/asio/cancel_at.hpp>
#include <boost/asio/steady_timer.hpp>
#endif
namespace asio = boost::asio;
using error_code = boost::system::error_code;
#else
#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/redirect_error.hpp>
#include <asio/strand.hpp>
#include <asio/use_future.hpp>
#if __has_include(<asio/cancel_after.hpp>)
#define HAS_CANCEL_AFTER
#include <asio/as_tuple.hpp>
#include <asio/cancel_after.hpp>
#include <asio/cancel_at.hpp>
#include <asio/steady_timer.hpp>
#endif
using error_code = std::error_code;
#endif

using namespace coterie;
using namespace coterie::test;
using asio::use_awaitable;

namespace {

asio::awaitable<std::string> use_services(node& n, std::thread::id loop) {
  auto lock = n.locks().get("l");
  const auto lease = co_await lock.async_lock(use_awaitable);
  const kv_options guarded{.only_with = lease.guard()};
  co_await n.kv().async_put("k", "v", guarded, use_awaitable);
  const auto found = co_await n.kv().async_get("k", use_awaitable);
  auto j = n.open_journal("j");
  co_await j.async_set_retention(1h, use_awaitable);
  const journal_item item{.type = "t", .message = found->value};
  co_await j.async_append(item, use_awaitable);
  auto batch = co_await j.async_take(10, use_awaitable);
  auto said = batch.entries().at(0).message;
  const auto all = processed::all();
  const auto consumed = co_await batch.async_finish(all, use_awaitable);
  error_code code;
  co_await n.kv().async_put("", "v", asio::redirect_error(use_awaitable, code));
  co_await n.kv().async_get("k").within(patience)(use_awaitable);
  if (consumed != 1 || std::error_code(code) != errc::bad_name || std::this_thread::get_id() != loop) said = "wrong";
  co_return said;
}

asio::awaitable<void> count_under_lock(cluster_mutex lock, int& sum) {
  const auto lease = co_await lock.async_lock(use_awaitable);
  const int before = sum;
  co_await asio::post(use_awaitable);
  sum = before + 1;
}

}  // namespace

TEST_CASE("a coroutine uses the services, on its own thread") {
  one_node w;
  asio::io_context io;
  auto said = asio::co_spawn(io, use_services(w.n, std::this_thread::get_id()), asio::use_future);
  io.run();
  CHECK(said.get() == "v");
}

TEST_CASE("ten thousand coroutines of one thread wait for one lock") {
  one_node w;
  asio::io_context io;
  int sum = 0, failures = 0;
  for (int i = 0; i < 10'000; ++i)
    asio::co_spawn(io, count_under_lock(w.n.locks().get("l"), sum),
                   [&](const std::exception_ptr& e) { failures += e != nullptr; });
  io.run();
  CHECK(sum == 10'000);
  CHECK(failures == 0);
}

TEST_CASE("futures, and handlers that only move, which are never called inside the call") {
  one_node w;
  const auto revision = w.n.kv().async_put("k", "v", asio::use_future).get();
  CHECK_THROWS_WITH(w.n.kv().async_time_left("none", asio::use_future).get(),
                    Catch::Matchers::ContainsSubstring(make_error_code(errc::not_found).message()));
  asio::io_context io;
  const auto strand = asio::make_strand(io);
  std::vector<std::string> calls;
  w.n.kv().async_get(
      "k", asio::bind_executor(strand, [&, once = std::make_unique<int>()](error_code, std::optional<kv_entry> e) {
        if (strand.running_in_this_thread() && e->revision == revision) calls.emplace_back("found");
      }));
  io.run();
  w.n.kv().async_put_with_ttl("k", "v", 0ms, asio::bind_executor(io, [&](error_code e, std::uint64_t) {
                                if (std::error_code(e) == errc::bad_argument) calls.emplace_back("refused");
                              }));
  CHECK(calls == std::vector<std::string>{"found"});
  io.restart();
  io.run();
  CHECK(calls == std::vector<std::string>{"found", "refused"});

  const auto watch = w.n.kv().watch(
      "k", {}, [&](const kv_change& c) { calls.push_back(c.value); }, on(strand));
  w.n.kv().put("k", "changed");
  const auto busy = asio::make_work_guard(io);
  io.restart();
  while (calls.size() < 3) io.run_one();
  CHECK(calls.back() == "changed");
}

TEST_CASE("what changes something is cancelled only by who gives it up for good") {
  three_nodes w;
  w[0].kv().put("k", "the level for it is there");
  for (const std::size_t i : {1, 2}) w[i].stop(0ms);
  asio::io_context io;
  asio::cancellation_signal of_lock, of_put;
  std::vector<std::string> aborted;
  const auto handler = [&](asio::cancellation_signal& s, std::string name) {
    return asio::bind_cancellation_slot(s.slot(), asio::bind_executor(io, [&aborted, name](error_code e, auto) {
                                          aborted.push_back(e == asio::error::operation_aborted ? name : e.message());
                                        }));
  };
  w[0].locks().get("l").async_lock().within(1min)(handler(of_lock, "lock"));
  w[0].kv().async_put("k", "v").within(1min)(handler(of_put, "put"));
  of_put.emit(asio::cancellation_type::total);
  of_lock.emit(asio::cancellation_type::total);
  io.run_one();
  io.poll();
  CHECK(aborted == std::vector<std::string>{"lock"});
  of_put.emit(asio::cancellation_type::terminal);
  io.run();
  CHECK(aborted == std::vector<std::string>{"lock", "put"});
}

TEST_CASE("the node or the context may end first") {
  one_node w;
  auto lock = w.n.locks().get("l");
  auto lease = lock.async_lock(asio::use_future).get();
  const auto calls = std::make_shared<int>();
  subscription watch;
  {
    asio::io_context io;
    watch = w.n.kv().watch(
        "k", {}, [](const kv_change&) { FAIL("it was called"); }, on(asio::make_strand(io)));
    lock.async_lock(asio::bind_executor(io, [calls](error_code, lock_lease) { ++*calls; }));
    // This one has its lock, and waits for run().
    w.n.locks().get("other").async_lock(asio::bind_executor(io, [calls](error_code, lock_lease) { ++*calls; }));
    REQUIRE(eventually([&] { return w.n.locks().get("other").info().has_value(); }));
  }
  w.n.kv().put("k", "v");
  CHECK(calls.use_count() == 1);
  CHECK(*calls == 0);
  CHECK(w.n.locks().get("other").try_lock_for(patience));
  w.n.locks().get("other").unlock();
  lease.release();
  lease = lock.async_lock(asio::use_future).get();

  asio::io_context io;
  std::error_code end;
  lock.async_lock(asio::bind_executor(io, [&](error_code e, lock_lease) { end = e; }));
  w.n.stop(0ms);
  io.run();
  CHECK(end == errc::closed);
}

TEST_CASE("add_options are not mistaken for a token, and histories and health take tokens") {
  one_node w;
  auto q = w.n.open_queue("q");
  const auto options = add_options().attempts(3);
  const auto id = q.async_add(queue_item(), options, asio::use_future).get();
  CHECK(q.async_add(std::vector<queue_item>(2), options, asio::use_future).get().size() == 2);
  CHECK(q.async_add(queue_item(), asio::use_future).get() > id);
  CHECK(q.async_history(id, asio::use_future).get().value().attempts() == 3U);
  CHECK(q.async_failure_streak(asio::use_future).get() == 0);
  CHECK(w.n.async_health(asio::use_future).get().members().size() == 1);
}

// Debian 12's Asio is too old for these cases. `tools/test --toolchains` runs them with that of conda-forge.
#ifdef HAS_CANCEL_AFTER
namespace {

/// Returns how many of five requests for a lock that is held elsewhere were aborted.
asio::awaitable<int> time_out_in_every_form(cluster_mutex lock) {
  const auto is_aborted = [](const auto& result) { return std::get<0>(result) == asio::error::operation_aborted; };
  const auto tuple = asio::as_tuple(use_awaitable);
  int aborted = is_aborted(co_await lock.async_lock(asio::cancel_after(1ms, tuple)));
  asio::steady_timer timer(co_await asio::this_coro::executor);
  aborted += is_aborted(co_await lock.async_lock(asio::as_tuple(asio::cancel_after(timer, 1ms, use_awaitable))));
  aborted += is_aborted(co_await lock.async_lock(asio::cancel_at(std::chrono::steady_clock::now(), tuple)));
  aborted += is_aborted(co_await lock.async_lock(asio::cancel_at(std::chrono::steady_clock::now()))(tuple));
  aborted += is_aborted(co_await lock.async_lock(asio::cancel_after(1ms))(tuple));
  co_return aborted;
}

}  // namespace

TEST_CASE("cancel_after cancels a call that takes too long") {
  one_node w;
  auto lock = w.n.locks().get("l");
  const auto lease = lock.async_lock(asio::use_future).get();
  asio::io_context io;
  auto aborted = asio::co_spawn(asio::make_strand(io), time_out_in_every_form(lock), asio::use_future);
  io.run();
  CHECK(aborted.get() == 5);
  // A future has no strand, and the timer expires while the call is being started.
  for (int i = 0; i < 100; ++i)
    CHECK_THROWS_WITH(lock.async_lock(asio::cancel_after(0ms, asio::use_future)).get(),
                      Catch::Matchers::ContainsSubstring(error_code(asio::error::operation_aborted).message()));
}

TEST_CASE("the timer of cancel_after ends with its call or its context") {
  one_node w;
  auto lock = w.n.locks().get("l");
  const auto lease = lock.async_lock(asio::cancel_after(1h, asio::use_future)).get();
  const auto calls = std::make_shared<int>();
  {
    asio::io_context io;
    const auto count = [&io, calls] {
      return asio::cancel_after(1h, asio::bind_executor(io, [calls](error_code e, auto) { *calls += e ? 10 : 1; }));
    };
    w.n.kv().async_put("k", "v", count());
    io.run();
    lock.async_lock(count());
  }
  CHECK(*calls == 1);
  CHECK(calls.use_count() == 1);
}
#endif
