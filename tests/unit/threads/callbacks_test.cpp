// Calls into the host: order, one at a time, the end of a subscription, what is thrown, what is dropped.
#include "threads/callbacks.hpp"

#include <atomic>
#include <csignal>
#include <fstream>
#include <future>
#include <latch>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>

#include <unistd.h>

#include "api/edge.hpp"
#include "catch.hpp"
#include "support/eventually.hpp"
#include "threads/run_pool.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::subscription;
using coterie::runtime::callback_scope;
using coterie::runtime::callback_thread;
using coterie::runtime::run_pool;
using coterie::runtime::signal_mask;
using coterie::runtime::strand;
using coterie::runtime::strand_subscription;

coterie::executor on(callback_thread& t) {
  return [&t](std::function<void()> f) { t.post(std::move(f)); };
}

/// Runs what it was given when the test says so.
struct manual_executor {
  std::vector<std::function<void()>> tasks;
  coterie::executor get() {
    return [this](std::function<void()> f) { tasks.push_back(std::move(f)); };
  }
  void run_all() {
    while (!tasks.empty()) std::exchange(tasks, {}).front()();
  }
};

/// Blocks SIGUSR2 on this thread, and returns whether it was blocked before.
bool block_signal() {
  sigset_t one, before;
  ::sigemptyset(&one);
  ::sigaddset(&one, SIGUSR2);
  ::pthread_sigmask(SIG_BLOCK, &one, &before);
  return ::sigismember(&before, SIGUSR2) == 1;
}

bool is_blocked_by(pid_t thread, int signal) {
  std::ifstream status("/proc/self/task/" + std::to_string(thread) + "/status");
  std::string word;
  while (status >> word && word != "SigBlk:") continue;
  std::uint64_t set = 0;
  status >> std::hex >> set;
  return (set >> (signal - 1) & 1) != 0;
}

TEST_CASE("consecutive callbacks share a signal mask, which is renewed although they never pause", "[native]") {
  std::atomic<int> shared = 0, renewed = 0;
  std::atomic<bool> over = false;
  std::atomic<pid_t> id = 0;
  std::function<void()> again;
  callback_thread t(signal_mask::of_this_thread());
  again = [&] {
    id = ::gettid();
    ++(block_signal() ? shared : renewed);
    if (!over) t.post(again);
  };
  t.post(again);
  CHECK_NOTHROW(coterie::test::eventually([&] { return shared > 0 && renewed > 2; }));
  over = true;
  // An idle thread takes no signals.
  coterie::test::eventually([&] { return is_blocked_by(id, SIGUSR1); });
}

TEST_CASE("the signal mask is renewed between the calls of one subscription", "[native]") {
  callback_thread t(signal_mask::of_this_thread());
  std::optional<bool> was_blocked;
  std::latch posted(1);
  t.post([&] { posted.wait(); });
  const auto calls = std::make_shared<strand>(strand::options{.run = [&](auto f) { t.post(std::move(f)); }});
  calls->post([] {
    block_signal();
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  });
  calls->post([&] { was_blocked = block_signal(); });
  posted.count_down();
  t.stop();
  CHECK(was_blocked == false);
}

TEST_CASE("a callback keeps its own signal mask while it runs an executor", "[native]") {
  callback_thread t(signal_mask::of_this_thread());
  int blocked = 0;
  t.post([&] {
    block_signal();
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    std::make_shared<strand>(strand::options{.run = [](auto f) { f(); }})->post([&] { blocked += block_signal(); });
    blocked += block_signal();
  });
  t.stop();
  CHECK(blocked == 2);
}

TEST_CASE("what is to come later comes then, and not behind the end") {
  std::vector<int> seen;
  std::latch done(3);
  {
    callback_thread t(signal_mask::of_this_thread());
    const auto say = [&](int i) {
      return [&, i] {
        seen.push_back(i);
        done.count_down();
      };
    };
    t.post_after(1h, say(4));
    const auto began = std::chrono::steady_clock::now();
    t.post(say(1));
    t.post_after(20ms, say(2));
    t.post_after(40ms, say(3));
    done.wait();
    CHECK(std::chrono::steady_clock::now() - began >= 40ms);
  }
  CHECK(seen == std::vector{1, 2, 3});
}

TEST_CASE("calls come in order, all of them before the thread ends") {
  std::vector<int> seen;
  callback_thread t(signal_mask::of_this_thread());
  const auto s = std::make_shared<strand>(strand::options{.run = on(t)});
  for (int i = 0; i < 1'000; ++i) s->post([&, i] { seen.push_back(i); });
  t.stop();
  REQUIRE(seen.size() == 1'000);
  CHECK(std::is_sorted(seen.begin(), seen.end()));
}

TEST_CASE("one at a time, even on an executor of many threads") {
  std::atomic<int> inside = 0, most = 0, calls = 0;
  run_pool pool(signal_mask::of_this_thread(), 4);
  std::latch done(200);
  const auto s =
      std::make_shared<strand>(strand::options{.run = [&](std::function<void()> f) { pool.post(std::move(f)); }});
  std::vector<std::thread> posters;
  for (int p = 0; p < 4; ++p)
    posters.emplace_back([&] {
      for (int i = 0; i < 50; ++i)
        s->post([&] {
          most = std::max(most.load(), ++inside);
          ++calls;
          --inside;
          done.count_down();
        });
    });
  for (auto& t : posters) t.join();
  done.wait();
  CHECK(calls == 200);
  CHECK(most == 1);
}

TEST_CASE("an exception is reported and the subscription goes on") {
  std::vector<std::string> reports;
  manual_executor e;
  const auto s = std::make_shared<strand>(
      strand::options{.run = e.get(), .report = [&](const std::string& r) { reports.push_back(r); }});
  int after = 0;
  s->post([] { throw std::runtime_error("broken"); });
  s->post([&] { ++after; });
  e.run_all();
  CHECK(after == 1);
  REQUIRE(reports.size() == 1);
  CHECK(reports[0].find("broken") != std::string::npos);
}

TEST_CASE("refused calls are offered again until the subscription ends, and the refusal is reported once") {
  manual_executor e, timer;
  int offers = 0, reports = 0;
  std::vector<int> seen;
  const auto accept_fifth = [&](std::function<void()> f) {
    if (++offers != 5) throw std::runtime_error("busy");
    e.tasks.push_back(std::move(f));
  };
  const auto s = std::make_shared<strand>(
      strand::options{.run = accept_fifth, .report = [&](const std::string&) { ++reports; }, .retry = timer.get()});
  for (int i = 0; i < 2; ++i) s->post([&, i] { seen.push_back(i); });
  CHECK(timer.tasks.size() == 1);
  timer.run_all();
  e.run_all();
  CHECK(seen == std::vector{0, 1});
  CHECK(reports == 1);
  s->post([] {});
  s->close();
  timer.run_all();
  CHECK(offers == 6);
  CHECK(reports == 2);
}

TEST_CASE("a full queue drops the oldest") {
  std::vector<int> seen;
  manual_executor e;
  const auto s = std::make_shared<strand>(strand::options{.run = e.get(), .limit = 3});
  for (int i = 0; i < 5; ++i) s->post([&, i] { seen.push_back(i); });
  e.run_all();
  CHECK(seen == std::vector{2, 3, 4});
  CHECK(s->dropped() == 2);
}

TEST_CASE("a strand knows whether this thread is the only one that it has") {
  manual_executor e;
  const auto s = std::make_shared<strand>(strand::options{.run = e.get()});
  CHECK_FALSE(s->has_only_this_thread());
  s->post([] {});
  e.run_all();
  CHECK(s->has_only_this_thread());
  s->post([] {});
  std::thread([&] {
    CHECK_FALSE(s->has_only_this_thread());
    e.run_all();
  }).join();
  CHECK_FALSE(s->has_only_this_thread());
}

TEST_CASE("telling the same twice tells it once") {
  int calls = 0;
  manual_executor e;
  const auto s = std::make_shared<strand>(strand::options{.run = e.get()});
  s->post_once([&] { ++calls; });
  s->post_once([&] { ++calls; });
  e.run_all();
  CHECK(calls == 1);
  s->post_once([&] { ++calls; });
  e.run_all();
  CHECK(calls == 2);
}

TEST_CASE("the end of a subscription waits for the call that runs") {
  callback_thread t(signal_mask::of_this_thread());
  std::latch running(1), closing(1), go_on(1);
  std::atomic<bool> returned = false;
  const auto s = std::make_shared<strand>(strand::options{.run = on(t)});
  std::optional<subscription> sub(
      coterie::detail::made<subscription>(std::make_shared<strand_subscription>(s, [&] { closing.count_down(); })));
  s->post([&] {
    running.count_down();
    go_on.wait();
    returned = true;
  });
  running.wait();
  auto closer = std::async(std::launch::async, [&] {
    sub.reset();
    return returned.load();
  });
  closing.wait();
  CHECK(closer.wait_for(200ms) == std::future_status::timeout);
  go_on.count_down();
  CHECK(closer.get());
}

TEST_CASE("after the end of a subscription nothing is called") {
  manual_executor e;
  int calls = 0;
  const auto s = std::make_shared<strand>(strand::options{.run = e.get()});
  s->post([&] { ++calls; });
  s->close();
  s->post([&] { ++calls; });
  e.run_all();
  CHECK(calls == 0);
}

TEST_CASE("a callback may end its own subscription") {
  callback_thread t(signal_mask::of_this_thread());
  const auto s = std::make_shared<strand>(strand::options{.run = on(t)});
  std::optional<subscription> sub(
      coterie::detail::made<subscription>(std::make_shared<strand_subscription>(s, nullptr)));
  int calls = 0;
  s->post([&] {
    sub.reset();
    ++calls;
  });
  s->post([&] { ++calls; });
  t.stop();
  CHECK(calls == 1);
}

TEST_CASE("a detached callback goes on") {
  manual_executor e;
  int calls = 0;
  const auto s = std::make_shared<strand>(strand::options{.run = e.get()});
  {
    subscription sub(coterie::detail::made<subscription>(std::make_shared<strand_subscription>(s, nullptr)));
    CHECK(sub);
    sub.detach();
    CHECK_FALSE(sub);
  }
  s->post([&] { ++calls; });
  e.run_all();
  CHECK(calls == 1);
}

TEST_CASE("a thread knows whose callback it is in") {
  int a = 0, b = 0;
  CHECK_FALSE(callback_scope::inside(&a));
  {
    const callback_scope outer(&a);
    const callback_scope inner(&b);
    CHECK(callback_scope::inside(&a));
    CHECK(callback_scope::inside(&b));
    bool elsewhere = true;
    std::thread([&] { elsewhere = callback_scope::inside(&a); }).join();
    CHECK_FALSE(elsewhere);
  }
  CHECK_FALSE(callback_scope::inside(&a));
}

TEST_CASE("runs do not wait for one another below the limit, and wait above it") {
  run_pool pool(signal_mask::of_this_thread(), 3);
  std::latch together(3), release(1), last(1);
  std::atomic<int> begun = 0;
  for (int i = 0; i < 3; ++i)
    pool.post([&] {
      ++begun;
      together.arrive_and_wait();  // ends only if all three run at once
      release.wait();
    });
  pool.post([&] {
    ++begun;
    last.count_down();
  });
  together.wait();
  CHECK(begun == 3);
  release.count_down();
  last.wait();
  CHECK(pool.stop(coterie::test::patience));
}

TEST_CASE("a pool leaves alone who does not end in time") {
  const auto release = std::make_shared<std::latch>(1);
  const auto ended = std::make_shared<std::promise<void>>();
  std::latch begun(1);
  run_pool pool(signal_mask::of_this_thread());
  pool.post([&begun, release, ended] {
    begun.count_down();
    release->wait();
    ended->set_value();
  });
  begun.wait();
  CHECK_FALSE(pool.stop(1ms));
  release->count_down();
  ended->get_future().wait();
}

}  // namespace
