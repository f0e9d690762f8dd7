// Locks that are shared, semaphores, delays, and effects that a lock guards, on clusters of 1, 3 and 5 nodes
// (docs/services/locks.md).
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

constexpr auto lease = 5'000ms * 101 / 100;  // from the last renewal until others may have what was held

struct lock_nodes : active_nodes {
  explicit lock_nodes(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) {}

  /// By the callers of the nodes in turns.
  std::size_t of(std::size_t caller) const { return caller % size(); }
  engine::call_id ask_for(std::size_t caller, wire::acquire_lock a) {
    const auto id = call(of(caller), std::move(a));
    run(50ms);
    return id;
  }
  engine::call_id alone(std::size_t caller, std::optional<std::chrono::milliseconds> wait = {}) {
    return ask_for(caller, {"l", "", wait});
  }
  engine::call_id share(std::size_t caller, std::optional<std::chrono::milliseconds> wait = {}) {
    return ask_for(caller, {"l", "", wait, false, true});
  }
  engine::call_id permit(std::size_t caller, std::uint32_t permits, std::chrono::milliseconds delay = 0ms) {
    return ask_for(caller, {"s", "", {}, false, true, permits, delay});
  }
  bool granted(engine::call_id id) {
    return !answers(id).list.empty() && holds_alternative<wire::lock_granted>(answers(id).list.front());
  }
  bool holds(engine::call_id id) { return granted(id) && !answers(id).over; }
  std::size_t held(const std::vector<engine::call_id>& ids) {
    return static_cast<std::size_t>(std::ranges::count_if(ids, [&](auto id) { return holds(id); }));
  }
  std::uint64_t fence(engine::call_id id) {
    REQUIRE(granted(id));
    return get<wire::lock_granted>(answers(id).list.front()).fence;
  }
  std::optional<errc> error(engine::call_id id) {
    return answers(id).list.empty() ? std::nullopt : refusal(answers(id).list.back());
  }
  void give_back(std::size_t caller, engine::call_id id, const std::string& name = "l") {
    expect<wire::done>(ask(of(caller), wire::release_lock{name, fence(id)}));
    CHECK(answers(id).over);
    run(50ms);
  }
  std::vector<wire::lock_info> list(const std::string& name = {}) {
    return expect<wire::lock_list>(ask(0, wire::list_locks{name})).locks;
  }
};

}  // namespace

TEST_CASE("who shares a lock has it with others, who wants it alone waits for all of them, and is not passed over") {
  lock_nodes w(GENERATE(1, 3, 5));
  const auto a = w.share(0), b = w.share(1), c = w.share(2);
  CHECK(w.held({a, b, c}) == 3);
  CHECK(w.fence(a) < w.fence(b));
  CHECK(w.error(w.alone(1, 0ms)) == errc::held);
  const auto writer = w.alone(1);
  const auto late = w.share(0), later = w.share(2);
  CHECK(w.error(w.share(1, 0ms)) == errc::held);
  CHECK(w.held({writer, late, later}) == 0);
  const auto shown = w.list("l").at(0);
  CHECK(shown.shared);
  CHECK(shown.owners == 3);
  CHECK(shown.others.size() == 2);
  CHECK(shown.waiters == 3);
  w.give_back(0, a);
  w.give_back(1, b);
  CHECK_FALSE(w.granted(writer));
  w.give_back(2, c);
  CHECK(w.holds(writer));
  CHECK(w.held({late, later}) == 0);
  w.give_back(1, writer);
  REQUIRE(w.run_until([&] { return w.held({late, later}) == 2; }, 1s));
  CHECK(w.fence(late) > w.fence(writer));
  w.give_back(0, late);
  w.give_back(2, later);
  CHECK(w.list().empty());
  CHECK(w.same_state());
}

TEST_CASE("a lock that a node keeps unused is shared at once, and a writer who gives up is in nobody's way") {
  lock_nodes w(GENERATE(1, 3, 5));
  w.give_back(1, w.alone(1));
  REQUIRE(w.list("l").at(0).idle);
  const auto a = w.share(1);
  REQUIRE(w.holds(a));
  const auto writer = w.alone(2, 1'000ms);
  const auto b = w.share(0);
  CHECK_FALSE(w.granted(b));
  CHECK(w.run_until([&] { return w.holds(b); }, 2s));
  CHECK(w.error(writer) == errc::held);
  const auto gone = w.alone(2);
  const auto c = w.share(1);
  w.cancel(w.of(2), gone);
  CHECK(w.run_until([&] { return w.holds(c); }, 1s));
}

TEST_CASE("a semaphore has so many owners as permits, in the order in which they asked") {
  lock_nodes w(GENERATE(1, 3, 5));
  std::vector<engine::call_id> ids;
  for (std::size_t i = 0; i < 7; ++i) ids.push_back(w.permit(i, 3));
  for (std::size_t i = 0; i < ids.size(); ++i) {
    CHECK(w.held(ids) == std::min<std::size_t>(3, ids.size() - i));
    w.give_back(i, ids[i], "s");
  }
  const auto a = w.permit(0, 3);
  CHECK(w.error(w.permit(1, 4)) == errc::bad_argument);
  CHECK(w.error(w.ask_for(1, {"s", "", {}})) == errc::bad_argument);
  CHECK(w.error(w.ask_for(1, {"s", "", {}, false, true})) == errc::bad_argument);
  CHECK(w.error(w.permit(1, 1'001)) == errc::limit);
  w.give_back(0, a, "s");
  CHECK(w.holds(w.permit(1, 4)));
  CHECK(w.same_state());
}

TEST_CASE("what a dead node shared is free after its lease, and after its delay where it asked for one") {
  lock_nodes w(GENERATE(3, 5));
  const auto dead = (*w.leader() + 1) % w.size(), other = (dead + 1) % w.size();
  const auto delay = GENERATE(0ms, 10'000ms);
  REQUIRE(w.holds(w.permit(dead, 1, delay)));
  REQUIRE(w.holds(w.ask_for(dead, {"l", "", {}, false, false, 0, delay})));
  const auto permit = w.permit(other, 1), lock = w.alone(other);
  const auto died = w.now().steady;
  w.kill(dead);
  REQUIRE(w.run_until([&] { return w.held({permit, lock}) == 2; }, 60s));
  const auto took = w.now().steady - died;
  CHECK(took > 3s + delay);
  CHECK(took < lease + delay + 200ms);
  // What is given back is free at once.
  const auto mine = w.ask_for(other, {"m", "", {}, false, false, 0, 60'000ms});
  w.give_back(other, mine, "m");
  CHECK(w.holds(w.ask_for((other + 1) % w.size() == dead ? other : other + 1, {"m", "", {}})));
}

TEST_CASE("an owner who needs a longer delay gets a grant with one") {
  lock_nodes w(GENERATE(1, 3, 5));
  w.give_back(0, w.alone(0));
  const auto with_delay = [&] { return locks_in(*w[0].look().machine).all().at("l").holder->delay; };
  REQUIRE(with_delay() == 0ms);
  const auto a = w.ask_for(0, {"l", "", {}, true, false, 0, 7'000ms});
  REQUIRE(w.holds(a));
  CHECK(with_delay() == 7'000ms);
  w.give_back(0, a);
  const auto b = w.ask_for(0, {"l", "", {}, true, false, 0, 2'000ms});  // it has more than that
  CHECK(w.fence(b) == w.fence(a) + 1);
}

TEST_CASE("a node without a majority loses what it shares, and waits on when it is back") {
  lock_nodes w(GENERATE(3, 5));
  const auto off = (*w.leader() + 1) % w.size(), other = (off + 1) % w.size();
  const auto mine = w.permit(off, 1);
  const auto next = w.permit(other, 1);
  const auto waits = w.call(off, wire::acquire_lock{"s", "", {}, false, true, 1}, 60'000ms);
  w.run(100ms);
  w.cut(off);
  REQUIRE(w.run_until([&] { return w.answers(mine).over; }));
  CHECK(w.error(mine) == errc::lock_lost);
  CHECK_FALSE(w.granted(next));
  REQUIRE(w.run_until([&] { return w.holds(next); }));
  w.cut(off, false);
  REQUIRE(w.run_until([&] { return w.active(off); }));
  w.run(1s);
  CHECK_FALSE(w.granted(waits));
  w.give_back(other, next, "s");
  CHECK(w.run_until([&] { return w.holds(waits); }, 1s));
}

TEST_CASE("those who share are told of renewals, and their places end with them") {
  lock_nodes w(GENERATE(1, 3, 5));
  const auto a = w.permit(0, 1);
  w.run(4s);
  CHECK(w.answers(a).list.size() > 2);
  const auto b = w.permit(0, 1);
  w.cancel(0, a);  // it may believe in what it was told last
  w.run(1s);
  CHECK_FALSE(w.granted(b));
  CHECK(w.run_until([&] { return w.holds(b); }, 7s));
  const auto c = w.permit(0, 1), d = w.permit(0, 1);
  w.cancel(0, c);
  w.give_back(0, b, "s");
  CHECK(w.holds(d));
  const auto down = w.call(0, wire::passivate_node{0ms});
  REQUIRE(w.run_until([&] { return w.answers(d).over; }, 3s));
  CHECK(w.error(d) == errc::passive);
  CHECK(w.run_until([&] { return w.answers(down).over; }, 10s));
  CHECK(w.error(w.permit(0, 1)) == errc::passive);
  CHECK(w.list().empty());
}

TEST_CASE("a request that can't be met is refused alone") {
  lock_nodes w(1);
  const auto first = w.alone(0), second = w.alone(0);
  CHECK(w.error(w.ask_for(0, {"l", "", {}, false, false, 0, 100h})) == errc::bad_argument);
  CHECK(w.error(w.ask_for(0, {"l", "", {}, false, false, 3})) == errc::bad_argument);
  w.give_back(0, first);
  CHECK(w.holds(second));
}

TEST_CASE("an operator takes a lock or a permit away by its fence") {
  lock_nodes w(GENERATE(1, 3, 5));
  const bool shared = GENERATE(false, true);
  const auto name = std::string(shared ? "s" : "l");
  const auto a = shared ? w.permit(1, 1) : w.alone(1), b = shared ? w.permit(2, 1) : w.alone(2);
  const auto fence = w.fence(a);
  CHECK(refusal(w.ask(0, wire::break_lock{name, fence + (1 << 20)})) == errc::not_found);
  CHECK(w.holds(a));
  expect<wire::done>(w.ask(0, wire::break_lock{name, fence}));
  CHECK(w.run_until([&] { return w.answers(a).over && w.holds(b); }, 1s));
  CHECK(w.error(a) == errc::lock_lost);
  CHECK(w.fence(b) > fence);
  CHECK(refusal(w.ask(w.of(1), wire::release_lock{name, fence})) == errc::lock_lost);
  CHECK(refusal(w.ask(0, wire::break_lock{name, fence})) == errc::not_found);
  CHECK(w.holds(b));
  CHECK(w.same_state());
}

TEST_CASE("guarded appends and invalidations are for the present owner alone") {
  lock_nodes w(GENERATE(1, 3, 5));
  const auto a = w.alone(0), b = w.alone(1);
  const auto append = [&](std::size_t i, engine::call_id by) {
    return w.ask(w.of(i), wire::append_journal{"j", "", {{"t", "m"}}, machine::lock_guard{"l", w.fence(by)}});
  };
  const auto forget = [&](std::size_t i, engine::call_id by) {
    return w.ask(w.of(i), wire::invalidate_cache{"c", "k", false, 0, {}, machine::lock_guard{"l", w.fence(by)}});
  };
  CHECK(is<wire::appended>(append(0, a)));
  CHECK(is<wire::appended>(append(2, a)));
  CHECK(is<wire::done>(forget(2, a)));
  w.give_back(0, a);
  REQUIRE(w.run_until([&] { return w.holds(b); }, 1s));
  CHECK(is<wire::appended>(append(1, b)));
  CHECK(refusal(append(0, a)) == errc::lock_lost);
  CHECK(refusal(forget(0, a)) == errc::lock_lost);
  CHECK(is<wire::done>(forget(1, b)));
  CHECK(journals_in(*w[0].look().machine).all().at("j").count == 3);
}

TEST_CASE("an entry under way when its owner gives the lock back never comes behind the next owner") {
  lock_nodes w(GENERATE(1, 3, 5));
  const bool keeps = GENERATE(false, true);
  const auto a = w.ask_for(0, {"l", "", {}, keeps}), b = w.ask_for(0, {"l", "", 60'000ms, keeps});
  REQUIRE(w.holds(a));
  const machine::lock_guard by_a{"l", w.fence(a)};
  const auto append = w.call(0, wire::append_journal{"j", "", {{"t", "m"}}, by_a});
  if (keeps) {  // its client is asked who has it, when it may give it to nobody else any more
    const auto told = [&](auto what) {
      return std::ranges::any_of(w.answers(a).list, [](const auto& r) { return holds_alternative<decltype(what)>(r); });
    };
    REQUIRE(w.run_until([&] { return told(wire::lock_asked{}); }, 1s));
    CHECK(told(wire::lock_wanted{}));
    expect<wire::done>(w.ask(0, wire::tell_lock{{"l", by_a.fence, true, {}, "", 0}}));
  }
  REQUIRE(w.run_until([&] { return w.answers(append).over; }, 1s));
  REQUIRE(is<wire::appended>(w.take_answer(append)));
  w.give_back(0, a);
  REQUIRE(w.run_until([&] { return w.holds(b); }, 1s));
  CHECK(machine::grant_of(w.fence(b)) > machine::grant_of(w.fence(a)));
  CHECK(refusal(w.ask(0, wire::append_journal{"j", "", {{"t", "m"}}, by_a})) == errc::lock_lost);
}
