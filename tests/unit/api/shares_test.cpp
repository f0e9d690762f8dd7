// Locks for several owners, and what they guard, as hosts use them (docs/services/locks.md).
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stop_token>
#include <thread>
#include <tuple>
#include <vector>

#include "catch.hpp"
#include "nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

template <class F>
void on_a_thread(F f) {
  std::thread(f).join();
}

}  // namespace

TEST_CASE("threads share a lock with the standard types, and one that writes has it alone") {
  one_node w;
  auto m = w.n.locks().get("catalogue");
  {
    const std::shared_lock reading(m);
    CHECK(m.held());
    on_a_thread([&] {
      const std::shared_lock too(m, std::try_to_lock);
      CHECK(too.owns_lock());
      CHECK(m.fence() != 0);
      const auto i = m.info();
      REQUIRE(i);
      CHECK(i->shared);
      CHECK(i->owners == 2);
      CHECK(i->others.size() == 1);
    });
    on_a_thread([&] { CHECK_FALSE(m.try_lock()); });
    std::error_code ec;
    m.lock(ec);
    CHECK(ec == errc::bad_argument);
    CHECK(m.try_lock_shared());  // once more
    m.unlock_shared();
    CHECK(m.held());
  }
  CHECK_FALSE(m.held());
  const std::unique_lock writing(m);
  on_a_thread([&] {
    CHECK_FALSE(m.try_lock_shared_for(200ms));
    std::error_code ec;
    CHECK_FALSE(m.try_lock_shared_for(1ms, ec));
    CHECK_FALSE(ec);
  });
  CHECK(m.try_lock_shared());
  m.unlock_shared();
  CHECK(m.held());
}

TEST_CASE("a semaphore gives each permit to an object, in turn") {
  one_node w;
  auto s = w.n.locks().semaphore("exports", 2, {.label = "export"});
  auto a = s.acquire();
  std::optional<lock_lease> b = s.try_acquire();
  REQUIRE(b);
  CHECK(a.held());
  CHECK(a.name() == "exports");
  CHECK(lock_lease().name().empty());
  CHECK(a.fence() < b->fence());
  auto log = w.n.open_journal("log");
  CHECK(log.append({"t", "exported"}, append_options().only_with(a.guard())) != 0);
  CHECK_FALSE(s.try_acquire());
  CHECK_FALSE(s.try_acquire(150ms));
  const auto listed = w.n.locks().list();
  REQUIRE(listed.size() == 1);
  CHECK(listed[0].permits == 2);
  CHECK(listed[0].owners == 2);
  CHECK(listed[0].label == "export");
  a.release();
  CHECK_FALSE(a.held());
  CHECK(code_of([&] { log.append({"t", "exported"}, append_options().only_with(a.guard())); }) == errc::lock_lost);
  CHECK(s.try_acquire(patience));
  std::error_code ec;
  std::ignore = w.n.locks().semaphore("exports", 3).acquire(ec);
  CHECK(ec == errc::bad_argument);
  CHECK_THROWS_AS(w.n.locks().semaphore("exports", 0), error);
  CHECK_THROWS_AS(w.n.locks().semaphore("exports", 1'001), error);
  CHECK_THROWS_AS(w.n.locks().get("l", {.lock_delay = 61s}), error);
}

TEST_CASE("an operator takes a lock away: its owner is told, and its effects are refused") {
  one_node w;
  auto m = w.n.locks().get("import");
  auto j = w.n.open_journal("log");
  auto c = w.n.caches().get<std::string, int>(
      "prices", [](const std::string&) { return 0; }, patient_cache);
  m.lock();
  const auto mine = m.guard();
  CHECK(j.append({"t", "one"}, append_options().only_with(mine)) != 0);
  c.put("a", 1);
  c.invalidate_and_wait(mine, "a", patience);
  CHECK_FALSE(c.peek("a"));
  c.put("b", 2);

  mailbox<bool> told;
  const std::stop_callback on_lost(m.lost(), [&] { told.put(true); });
  w.n.locks().break_lock("import", m.fence());
  CHECK(told.take());
  CHECK_FALSE(m.held());
  std::error_code ec;
  j.append({"t", "two"}, append_options().only_with(mine), ec);
  CHECK(ec == errc::lock_lost);
  c.invalidate_and_wait(mine, "b", patience, ec);
  CHECK(ec == errc::lock_lost);
  CHECK(c.peek("b"));
  on_a_thread([&] {
    CHECK(m.try_lock_for(patience));
    m.unlock();
  });
  m.unlock(ec);
  CHECK(ec == errc::lock_lost);
  w.n.locks().break_lock("import", mine.fence, ec);
  CHECK(ec == errc::not_found);
}

TEST_CASE("a broken lock ends before its next owner begins, even while the lease thread is busy") {
  mailbox<lock_lease> leases;
  mailbox<bool> blocked, resume;
  one_node w;
  auto locks = w.n.locks();
  const auto keep = [&](call_result<lock_lease> r) { leases.put(std::move(r.value())); };
  const auto other = locks.semaphore("other", 1).acquire();
  const std::stop_callback slow_handler(other.lost(), [&] {
    blocked.put(true);
    resume.take();
  });
  if (GENERATE(false, true))
    locks.get("l").async_lock_shared().start(keep);
  else
    locks.get("l").async_lock().start(keep);
  const auto former = leases.take();
  const auto lost = former.lost();
  locks.break_lock("other", other.fence());
  blocked.take();

  locks.get("l").async_lock().start(keep);
  locks.break_lock("l", former.fence());
  const auto next = leases.take();
  CHECK_FALSE(former.held());
  resume.put(true);
  CHECK(eventually([&] { return lost.stop_requested(); }));
  CHECK(next.held());
}

TEST_CASE("calls with a handler complete with errc::closed on a stopped node") {
  mailbox<std::error_code> codes;
  one_node w;
  auto locks = w.n.locks();
  auto messages = w.n.messages();
  w.n.stop();
  const auto keep = [&](const auto& r) { codes.put(r.code()); };
  locks.get("l").async_lock().start(keep);
  locks.get("l").async_lock_shared().start(keep);
  messages.async_ask_all("channel", "body").start(keep);
  for (int i = 0; i < 3; ++i) CHECK(codes.take() == errc::closed);
}
