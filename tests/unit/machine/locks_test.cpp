// Locks: exclusion, order of waiters, tokens (docs/services/locks.md).
#include "catch.hpp"
#include "world.hpp"

using namespace coterie;
using namespace coterie::machine;

TEST_CASE("lock: the fence is the granting entry's index") {
  world w;
  auto a = w.open(1);
  const auto got = w.ask(a, lock_acquire{"l", false, "main"});
  CHECK(got.value == fence_of(w.index));
  REQUIRE(w.lock("l")->holder);
  CHECK(w.lock("l")->holder->grant.value == w.index.value);
  CHECK(w.lock("l")->holder->label == "main");
  REQUIRE(w.seen<lock_granted>().size() == 1);
}

TEST_CASE("lock: fences are above those of a cluster that a member comes from") {
  world w;
  auto a = w.open(1);
  const add_member newcomer{.id = node(9), .name = "n9", .at = {"10.0.0.1", 9}, .grants = log_index(5'000)};
  CHECK_FALSE(w.duty(newcomer).ok());  // not every member knows this yet
  REQUIRE(w.duty(raise_level{4}).ok());
  REQUIRE(w.duty(newcomer).ok());
  const auto first = w.ask(a, acquire("l")).value;
  CHECK(first > fence_of(log_index(5'000), 1'000'000));
  CHECK(w.lock("l")->holder->grant == grant_of(first));
  CHECK(w.ask(a, lock_release{"l", w.lock("l")->holder->grant}).ok());
  // Whoever comes from a smaller one changes nothing.
  REQUIRE(w.duty(add_member{.id = node(8), .name = "n8", .at = {"10.0.0.1", 8}, .grants = log_index(7)}).ok());
  CHECK(w.ask(a, acquire("l")).value > first);
}

TEST_CASE("lock: first come, first served, one entry per hand-over") {
  world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  w.ask(a, acquire("l"));
  CHECK(w.ask(b, acquire("l")).value == 0);
  CHECK(w.ask(c, acquire("l")).value == 0);
  CHECK(w.ask(a, lock_release{"l", w.lock("l")->holder->grant}).ok());
  CHECK(w.lock("l")->holder->session == b.epoch);
  CHECK(w.lock("l")->holder->grant.value == w.index.value);
  REQUIRE(w.seen<lock_granted>().size() == 1);
  CHECK(w.seen<lock_freed>().size() == 1);
  w.ask(b, lock_release{"l", w.lock("l")->holder->grant});
  CHECK(w.lock("l")->holder->session == c.epoch);
}

TEST_CASE("lock: a session may hold it and queue again with another request") {
  world w;
  auto a = w.open(1);
  w.ask(a, acquire("l"));
  CHECK(w.ask(a, acquire("l")).value == 0);
  const auto first = w.lock("l")->holder->grant;
  w.ask(a, lock_release{"l", first});
  REQUIRE(w.lock("l") != nullptr);
  CHECK(w.lock("l")->holder->request == request_seq(2));
  CHECK(w.lock("l")->holder->grant > first);
}

TEST_CASE("lock: release of a grant that is not current changes nothing (etcd#16221, etcd#22082)", "[lesson]") {
  world w;
  auto a = w.open(1), b = w.open(2);
  w.ask(a, acquire("l"));
  const auto old = w.lock("l")->holder->grant;
  w.ask(b, acquire("l"));
  w.ask(a, lock_release{"l", old});
  CHECK(w.ask(a, lock_release{"l", old}).code == errc::not_owner);
  CHECK(w.ask(a, lock_release{"l", w.lock("l")->holder->grant}).code == errc::not_owner);  // b's
  CHECK(w.lock("l")->holder->session == b.epoch);
  CHECK(w.ask(a, lock_release{"none", old}).code == errc::not_owner);
}

TEST_CASE("lock: try is refused when it is held, and leaves no trace") {
  world w;
  auto a = w.open(1), b = w.open(2);
  w.ask(a, acquire("l"));
  CHECK(w.ask(b, try_acquire("l")).code == errc::held);
  CHECK(w.lock("l")->waiters.empty());
  CHECK(w.ask(b, try_acquire("m")).value != 0);
}

TEST_CASE("lock: names vanish when free and without waiters") {
  world w;
  auto a = w.open(1);
  for (int i = 0; i < 1'000; ++i) {
    const auto name = fmt::format("l{}", i);
    w.ask(a, acquire(name));
    w.ask(a, lock_release{name, grant_id(w.index.value)});
  }
  CHECK(locks_in(w.m).all().empty());
  CHECK(w.disk.all<lock_record>().empty());
}

TEST_CASE("lock: cancel ends a waiter") {
  world w;
  auto a = w.open(1), b = w.open(2);
  w.ask(a, acquire("l"));
  w.ask(b, acquire("l"));
  CHECK(w.ask(b, lock_cancel{"l", b.seq}).value == 0);
  CHECK(w.lock("l")->waiters.empty());
  w.ask(a, lock_release{"l", w.lock("l")->holder->grant});
  CHECK(w.lock("l") == nullptr);
}

TEST_CASE("lock: cancel releases what the request was granted, and the next gets it") {
  world w;
  auto a = w.open(1), b = w.open(2);
  const auto fence = w.ask(a, acquire("l")).value;
  w.ask(b, acquire("l"));
  CHECK(w.ask(a, lock_cancel{"l", request_seq(1)}).value == fence);
  CHECK(w.lock("l")->holder->session == b.epoch);
  CHECK(w.ask(a, lock_cancel{"l", request_seq(1)}).value == 0);
  CHECK(w.lock("l")->holder->session == b.epoch);
}

TEST_CASE("lock: a cancel that overtakes its request keeps it from being granted") {
  world w;
  auto a = w.open(1);
  w.apply({a.epoch, request_seq(2), {}, {}, lock_cancel{"l", request_seq(1)}});
  const auto late = w.apply({a.epoch, request_seq(1), {}, {}, acquire("l")});
  CHECK(late.duplicate);
  CHECK(late.result.code == errc::timeout);
  CHECK(w.lock("l") == nullptr);
}

TEST_CASE(
    "lock: the end of a session frees what it holds, in the same entry, and drops its waiters (Atomix "
    "AbstractAtomicLockService)",
    "[lesson]") {
  for (const bool clean : {false, true}) {
    world w;
    auto a = w.open(1), b = w.open(2), c = w.open(3);
    w.ask(a, acquire("x"));
    w.ask(a, acquire("y"));
    w.ask(b, acquire("z"));
    w.ask(a, acquire("z"));
    w.ask(c, acquire("z"));
    w.ask(b, acquire("x"));
    w.ask(c, acquire("y"));
    if (clean)
      w.duty(close_session{a.epoch});
    else
      w.expire(a);
    const auto granted = w.seen<lock_granted>();
    REQUIRE(granted.size() == 2);
    CHECK(granted[0].name == "x");
    CHECK(granted[0].holder.session == b.epoch);
    CHECK(granted[1].name == "y");
    CHECK(granted[1].holder.session == c.epoch);
    CHECK(granted[1].holder.grant.value == w.index.value);
    w.ask(b, lock_release{"z", w.lock("z")->holder->grant});
    CHECK(w.lock("z")->holder->session == c.epoch);
  }
}

TEST_CASE("lock: waiters of several ended sessions are all skipped (etcd#11457)", "[lesson]") {
  world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  w.ask(a, acquire("l"));
  w.ask(b, acquire("l"));
  w.ask(b, acquire("l"));
  w.ask(c, acquire("l"));
  w.expire(b);
  w.expire(a);
  CHECK(w.lock("l")->holder->session == c.epoch);
  w.expire(c);
  CHECK(locks_in(w.m).all().empty());
}

TEST_CASE("lock: no lock is granted on a passive or stopping node") {
  world w;
  auto a = w.open(1), b = w.open(2, false), c = w.open(3);
  CHECK(w.ask(b, acquire("l")).code == errc::passive);
  w.ask(a, acquire("l"));
  w.ask(c, acquire("l"));
  w.ask(c, acquire("own"));
  w.ask(c, set_activity{true, true});
  CHECK(w.ask(c, acquire("m")).code == errc::passive);
  CHECK(w.lock("own")->holder->session == c.epoch);  // what it holds it releases itself
  w.ask(a, lock_release{"l", w.lock("l")->holder->grant});
  CHECK(w.lock("l") == nullptr);
  w.ask(b, set_activity{true, false});
  CHECK(w.ask(b, acquire("l")).ok());
}

TEST_CASE("lock: locks and waiters are limited") {
  limits l;
  l.locks = 2;
  l.waiters_per_lock = 1;
  world w(l);
  auto a = w.open(1);
  w.ask(a, acquire("x"));
  w.ask(a, acquire("y"));
  CHECK(w.ask(a, acquire("z")).code == errc::limit);
  CHECK(w.ask(a, acquire("x")).ok());
  CHECK(w.ask(a, acquire("x")).code == errc::limit);
}

TEST_CASE("lock: names are 1 to 255 bytes of printable UTF-8") {
  world w;
  auto a = w.open(1);
  const auto code = [&](std::string name) { return w.ask(a, try_acquire(std::move(name))).code; };
  CHECK(code("com.acme.Outer$Inner:1") == errc{});
  CHECK(code("Zürich 湖") == errc{});
  CHECK(code(std::string(255, 'x')) == errc{});
  CHECK(code(std::string(256, 'x')) == errc::bad_name);
  CHECK(code("") == errc::bad_name);
  CHECK(code("a\nb") == errc::bad_name);
  CHECK(code(std::string("a\0b", 3)) == errc::bad_name);
  CHECK(code("\x7f") == errc::bad_name);
  CHECK(code("\xc2\x80") == errc::bad_name);      // C1 control
  CHECK(code("\xc0\xaf") == errc::bad_name);      // overlong
  CHECK(code("\xed\xa0\x80") == errc::bad_name);  // surrogate
  CHECK(code("\xe2\x82") == errc::bad_name);      // cut
  CHECK(code("\xf4\x90\x80\x80") == errc::bad_name);
}

// ---- from feature level 3 on ---------------------------------------------------------------------------------------

namespace {

struct new_world : world {
  explicit new_world(limits l = {}) : world(l) { duty(raise_level{newest_level}); }
  std::size_t sharing(const std::string& name) const { return lock(name) != nullptr ? lock(name)->sharers.size() : 0; }
};

lock_acquire share(std::string name, bool try_only = false) { return {std::move(name), try_only, {}, true}; }
lock_acquire permit(std::string name, std::uint32_t of) { return {std::move(name), false, {}, true, of}; }
lock_acquire delayed(std::string name, milliseconds d) { return {std::move(name), false, {}, false, 0, d}; }

}  // namespace

TEST_CASE("lock: before level 3 nobody shares, and nothing is delayed or guarded") {
  world w;
  auto a = w.open(1);
  CHECK(w.ask(a, share("l")).code == errc::unavailable);
  CHECK(w.ask(a, permit("l", 3)).code == errc::unavailable);
  CHECK(w.ask(a, delayed("l", 1s)).code == errc::unavailable);
  CHECK(w.ask(a, lock_end{"l", 1, true}).code == errc::unavailable);
  CHECK(w.ask(a, journal_append{"j", {}, {{"t", "m"}}, lock_guard{"l", 1}}).code == errc::unavailable);
  CHECK(locks_in(w.m).all().empty());
  CHECK(journals_in(w.m).all().empty());
}

TEST_CASE("shared lock: readers are together, a writer is alone, and later readers wait behind him") {
  new_world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  const auto first = w.ask(a, share("l")).value, second = w.ask(b, share("l")).value;
  CHECK(first != 0);
  CHECK(second > first);
  CHECK(w.ask(c, try_acquire("l")).code == errc::held);
  CHECK(w.ask(c, acquire("l")).value == 0);
  const auto writes = c.seq;
  CHECK(w.ask(a, share("l", true)).code == errc::held);
  CHECK(w.ask(a, share("l")).value == 0);
  const auto again = a.seq;
  CHECK(w.ask(b, share("l")).value == 0);
  CHECK(w.ask(a, lock_cancel{"l", request_seq(1)}).value == first);
  CHECK(w.seen<lock_granted>().empty());
  w.ask(b, lock_cancel{"l", request_seq(1)});
  REQUIRE(w.seen<lock_granted>().size() == 1);
  CHECK(w.lock("l")->holder->request == writes);
  CHECK(w.sharing("l") == 0);
  // All readers behind him come in by one entry, with fences of their own.
  w.ask(c, lock_release{"l", w.lock("l")->holder->grant});
  const auto in = w.seen<lock_granted>();
  REQUIRE(in.size() == 2);
  CHECK(in[0].shared);
  CHECK(in[0].holder.request == again);
  CHECK(fence_of(in[1].holder) == fence_of(in[0].holder) + 1);
  CHECK(w.sharing("l") == 2);
  w.expire(a);
  CHECK(w.sharing("l") == 1);
  w.expire(b);
  CHECK(locks_in(w.m).all().empty());
}

TEST_CASE("shared lock: a writer who gives up lets those behind him in") {
  for (const int how : {0, 1, 2}) {
    new_world w;
    auto a = w.open(1), b = w.open(2), c = w.open(3);
    w.ask(a, share("l"));
    w.ask(b, acquire("l"));
    w.ask(c, share("l"));
    if (how == 0) w.ask(b, lock_cancel{"l", b.seq});
    if (how == 1) w.expire(b);
    if (how == 2) w.ask(b, set_activity{false, false});
    CHECK(w.sharing("l") == 2);
    CHECK(w.lock("l")->waiters.empty());
  }
}

TEST_CASE("semaphore: so many owners as it has permits, and everybody names as many") {
  new_world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  CHECK(w.ask(a, permit("s", 2)).value != 0);
  CHECK(w.ask(a, permit("s", 2)).value != 0);
  CHECK(w.ask(b, permit("s", 2)).value == 0);
  const auto waits = b.seq;
  CHECK(w.ask(c, permit("s", 3)).code == errc::bad_argument);
  CHECK(w.ask(c, share("s")).code == errc::bad_argument);
  CHECK(w.ask(c, acquire("s")).code == errc::bad_argument);
  CHECK(w.sharing("s") == 2);
  w.expire(a);
  CHECK(w.sharing("s") == 1);
  CHECK(w.lock("s")->sharers.front().request == waits);
  w.ask(b, lock_cancel{"s", waits});
  CHECK(w.ask(c, permit("s", 3)).value != 0);  // nobody used it
  CHECK(w.ask(c, acquire("l")).value != 0);
  CHECK(w.ask(b, permit("l", 1)).code == errc::bad_argument);
  CHECK(w.ask(b, permit("t", 1'001)).code == errc::limit);
  CHECK(w.ask(b, {lock_acquire{"t", false, {}, false, 1}}).code == errc::bad_argument);
}

TEST_CASE("lock delay: after the lease of its owner a lock stays taken for so long, and else not") {
  new_world w;
  auto a = w.open(1), b = w.open(2);
  w.ask(a, delayed("l", 10s));
  w.ask(b, acquire("l"));
  w.expire(a);
  CHECK(w.seen<lock_granted>().empty());
  REQUIRE(w.lock("l")->holder->until);
  CHECK(w.m.next_duty(w.now) == w.now + 10s);
  w.pass(9'999ms);
  w.do_duties();
  CHECK(w.lock("l")->holder->session == a.epoch);
  CHECK(w.duty(lock_end{"l", fence_of(*w.lock("l")->holder)}).code == errc::held);
  auto stored = w.disk.in_memory_part();
  coterie::machine::machine restarted;
  restarted.restore(stored);
  CHECK(restarted.digest() == w.m.digest());
  CHECK(restarted.next_duty(w.now) == w.now + 1ms);
  w.pass(1ms);
  w.do_duties();
  CHECK(w.lock("l")->holder->session == b.epoch);

  w.ask(b, lock_release{"l", w.lock("l")->holder->grant});
  w.ask(b, delayed("l", 10s));
  w.ask(b, lock_release{"l", w.lock("l")->holder->grant});
  CHECK(locks_in(w.m).all().empty());
  auto c = w.open(3);
  CHECK(w.ask(c, delayed("l", 60'001ms)).code == errc::bad_argument);
}

TEST_CASE("lock delay: from level 5 on, closing a session starts the delay") {
  const bool strict = GENERATE(false, true);
  world w;
  w.duty(raise_level{strict ? level_with::strict_lock_delays : level_with::exact_breaks});
  auto a = w.open(1);
  REQUIRE(w.ask(a, delayed("l", 10s)).ok());
  w.duty(close_session{a.epoch});
  w.pass(9'999ms);
  w.do_duties();
  CHECK(locks_in(w.m).all().contains("l") == strict);
  w.pass(1ms);
  w.do_duties();
  CHECK(locks_in(w.m).all().empty());
}

TEST_CASE("lock delay: it ends though a later owner of the grant has guarded an effect") {
  new_world w;
  w.duty(raise_level{level_with::exact_breaks});
  auto a = w.open(1);
  const auto fence = w.ask(a, delayed("l", 10s)).value;
  REQUIRE(w.ask(a, journal_append{"j", {}, {{"t", "m"}}, lock_guard{"l", fence + 1}}).ok());
  CHECK(w.duty(lock_end{"l", fence, true}).code == errc::not_found);
  w.expire(a);
  w.pass(10s);
  w.do_duties();
  CHECK(locks_in(w.m).all().empty());
}

TEST_CASE("lock delay: permits come back after it, each by itself, whatever the clocks do") {
  new_world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  const auto one = [](milliseconds d) { return lock_acquire{"s", false, {}, true, 2, d}; };
  w.ask(a, one(10s));
  w.ask(b, one(0s));
  w.ask(c, one(0s));
  w.ask(c, one(0s));
  w.expire(a);
  w.expire(b);
  CHECK(w.sharing("s") == 2);  // c's first, and what a had
  w.duty(set_time{w.now + 24h, 24h});
  w.now += 24h;
  w.do_duties();
  CHECK(w.lock("s")->waiters.size() == 1);
  w.pass(10s);
  w.do_duties();
  CHECK(w.lock("s")->waiters.empty());
  CHECK(w.sharing("s") == 2);
}

TEST_CASE("lock: an operator ends a hold by its fence, whoever has it") {
  new_world w;
  auto a = w.open(1), b = w.open(2), c = w.open(3);
  const auto fence = w.ask(a, acquire("l")).value;
  w.ask(b, share("l"));
  w.ask(c, share("l"));
  CHECK(w.duty(lock_end{"l", fence_of(log_index(1)), true}).code == errc::not_found);
  CHECK(w.duty(lock_end{"m", fence, true}).code == errc::not_found);
  CHECK(w.duty(lock_end{"l", fence + 3, true}).ok());  // of a later owner by the same grant
  REQUIRE(w.seen<lock_broken>().size() == 1);
  CHECK(w.seen<lock_broken>()[0].holder.session == a.epoch);
  CHECK(w.ask(a, lock_release{"l", grant_of(fence)}).code == errc::not_owner);
  REQUIRE(w.sharing("l") == 2);
  CHECK(w.duty(lock_end{"l", fence_of(w.lock("l")->sharers[0]), true}).ok());
  CHECK(w.sharing("l") == 1);
  CHECK(w.lock("l")->sharers[0].session == c.epoch);
  w.expire(a);
  CHECK(w.sharing("l") == 1);
}

TEST_CASE("guarded appends: only while the lock is held, and never behind a later owner's") {
  new_world w;
  auto a = w.open(1), b = w.open(2);
  const auto fence = w.ask(a, acquire("l")).value;
  const auto append = [&](client& c, std::uint64_t f, std::string key = {}) {
    return w.ask(c, journal_append{"j", std::move(key), {{"t", "m"}}, lock_guard{"l", f}}).code;
  };
  CHECK(append(a, fence, "k") == errc{});
  CHECK(append(b, fence + 1) == errc{});  // the next owner by the same grant
  CHECK(append(a, fence) == errc::lock_lost);
  CHECK(append(a, fence, "k") == errc{});  // done before
  w.ask(b, acquire("l"));
  w.ask(a, lock_release{"l", grant_of(fence)});
  CHECK(append(a, fence + 1) == errc::lock_lost);
  const auto next = fence_of(*w.lock("l")->holder);
  CHECK(append(b, next) == errc{});
  w.ask(b, lock_release{"l", grant_of(next)});
  CHECK(append(b, next) == errc::lock_lost);
  CHECK(w.entries("j").size() == 3);
}
