// Locks as the callers of one node see them: waiting, trying, giving back, and what becomes of a wait when the node,
// its majority or its session goes.
#include <algorithm>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct lock_world : active_nodes {
  using active_nodes::active_nodes;
  engine::call_id wait(std::size_t i, std::optional<std::chrono::milliseconds> how_long = {},
                       const std::string& name = "l") {
    const auto id = call(i, wire::acquire_lock{name, "", how_long});
    run(100ms);
    return id;
  }
  /// Acquires "l" with a lock delay of 20 s.
  engine::call_id hold_with_delay(std::size_t i, bool shared) {
    const auto id = call(i, wire::acquire_lock{"l", "", {}, false, shared, 0, 20s});
    REQUIRE(run_until([&] { return granted(id); }));
    return id;
  }
  bool granted(engine::call_id id) {
    return std::ranges::any_of(answers(id).list,
                               [](const auto& a) { return holds_alternative<wire::lock_granted>(a); });
  }
  std::uint64_t fence(engine::call_id id) {
    REQUIRE(granted(id));
    return get<wire::lock_granted>(answers(id).list.front()).fence;
  }
  std::optional<wire::response> release(std::size_t i, std::uint64_t fence) {
    auto r = ask(i, wire::release_lock{"l", fence});
    run(100ms);
    return r;
  }
};

/// A follower receives no renewals, and has less than half of its lease left.
struct late_renewal_world : lock_world {
  late_renewal_world() : lock_world(3), follower((*leader() + 1) % 3) {
    lose = [this](std::size_t, std::size_t to, const wire::peer_message& m) {
      return to == follower && holds_alternative<wire::keepalive_acks>(m);
    };
    REQUIRE(run_until([&] { return (*this)[follower].look().validity.steady - now().steady < 2'400ms; }));
  }
  bool is_in_log() const { return locks_in(*(*this)[follower].look().machine).all().contains("l"); }
  std::size_t follower;
};

}  // namespace

TEST_CASE("a lock has a name, and whoever gives it back needs its fence") {
  lock_world w(1);
  REQUIRE(refusal(w.ask(0, wire::acquire_lock{"", "", {}})) == errc::bad_name);
  const auto id = w.wait(0);
  REQUIRE(refusal(w.release(0, w.fence(id) + 1)) == errc::lock_lost);
  REQUIRE(refusal(w.ask(0, wire::release_lock{"m", w.fence(id)})) == errc::lock_lost);
  REQUIRE(is<wire::done>(w.release(0, w.fence(id))));
  REQUIRE(w.answers(id).over);
  REQUIRE(refusal(w.release(0, w.fence(id))) == errc::lock_lost);
}

TEST_CASE("who only tries is told by whom it is held, who waits so long is told then") {
  lock_world w(2);
  const auto fence = w.fence(w.wait(0));
  const auto tried = w.wait(1, 0ms);
  REQUIRE(refusal(w.answers(tried).list.front()) == errc::held);
  const auto waited = w.wait(1, 1'000ms);
  REQUIRE(w.answers(waited).list.empty());
  w.run(1s);
  REQUIRE(refusal(w.answers(waited).list.front()) == errc::held);
  REQUIRE_THAT(reason(w.answers(waited).list.front()),
               ContainsSubstring("l is held by the owner with fencing token " + std::to_string(fence)));
  // It waits no more: the lock is free when it is given back.
  REQUIRE(is<wire::done>(w.release(0, fence)));
  REQUIRE(w.granted(w.wait(0, 0ms)));
}

TEST_CASE("waiters get a lock in the order in which their nodes asked, but those that have gone") {
  lock_world w(3);
  const auto one = w.wait(0), gone = w.wait(1), two = w.wait(2), last = w.wait(0);
  w.cancel(1, gone);
  REQUIRE(is<wire::done>(w.release(0, w.fence(one))));
  REQUIRE(w.granted(two));
  REQUIRE(!w.granted(last));
  REQUIRE(is<wire::done>(w.release(2, w.fence(two))));
  REQUIRE(w.granted(last));
  REQUIRE(w.answers(gone).list.empty());
  REQUIRE(w.fence(one) < w.fence(two));
  REQUIRE(w.fence(two) < w.fence(last));
}

TEST_CASE("only so many locks are waited for and held on a node") {
  engine::options o;
  o.max_calls = 2;
  lock_world w(1, o);
  const auto id = w.wait(0);
  w.wait(0, {}, "m");
  REQUIRE(refusal(w.ask(0, wire::acquire_lock{"n", "", {}})) == errc::limit);
  REQUIRE(is<wire::done>(w.release(0, w.fence(id))));
  REQUIRE(w.granted(w.wait(0, {}, "n")));
}

TEST_CASE("a holder is told at each renewal until when it may believe, and no more when it has gone") {
  lock_world w(1);
  const auto id = w.wait(0);
  w.run(4s);
  const auto& list = w.answers(id).list;
  REQUIRE(list.size() > 2);
  for (std::size_t i = 2; i < list.size(); ++i)
    REQUIRE(get<wire::lock_renewed>(list[i]).deadline_raw_ns > get<wire::lock_renewed>(list[i - 1]).deadline_raw_ns);
  w.cancel(0, id);
  const auto before = list.size();
  w.run(2s);
  REQUIRE(w.answers(id).list.size() == before);
  // It is given back when the last deadline it was told is over.
  REQUIRE(locks_in(*w[0].look().machine).all().contains("l"));
  REQUIRE(w.run_until([&] { return !locks_in(*w[0].look().machine).all().contains("l"); }, 6s));
}

TEST_CASE("who shares a lock is told of a renewal in the same turn as who owns one") {
  lock_world w(3);
  const auto owner = w.wait(1);
  const auto sharer = w.call(1, wire::acquire_lock{"s", "", {}, false, true});
  REQUIRE(w.run_until([&] { return w.granted(sharer); }));
  const auto told = [&](engine::call_id id) { return w.answers(id).list.size(); };
  const auto owner_before = told(owner), sharer_before = told(sharer);
  std::size_t turns_behind = 0;
  w.took = [&](std::size_t, duration) { turns_behind += told(sharer) - sharer_before < told(owner) - owner_before; };
  w.run(8s);
  CHECK(told(owner) > owner_before + 2);
  CHECK(turns_behind == 0);
}

TEST_CASE("one that went away before its grant came leaves nothing held") {
  lock_world w(1);
  w.hold_disk(0);
  const auto id = w.call(0, wire::acquire_lock{"l", "", {}});
  w.cancel(0, id);
  w.release_disk(0);
  w.run(1s);
  REQUIRE(w.answers(id).list.empty());
  REQUIRE(!locks_in(*w[0].look().machine).all().contains("l"));
}

TEST_CASE("a pause of the node ends leases and timed waits, but no other wait") {
  lock_world w(3);
  const bool shared = GENERATE(false, true);
  const std::size_t at = GENERATE(0, 1, 2);
  const auto hold = w.wait((at + 1) % 3);
  SECTION("the waiters are queued") {}
  SECTION("their requests are on the way") {
    w.lose = [](std::size_t, std::size_t, const wire::peer_message&) { return true; };
  }
  SECTION("their requests wait for a quorum") {
    w.cut(at);
    w.run(1s);
  }
  const auto wait = w.call(at, wire::acquire_lock{"l", "", {}, false, shared});
  const auto timed = w.call(at, wire::acquire_lock{"l", "", 7s, false, shared});
  w.run(100ms);
  w.pass(8s);
  w.run(10ms);
  CHECK(refusal(w.answers(hold).list.back()) == errc::lock_lost);
  CHECK(w.answers(timed).over);
  w.lose = nullptr;
  w.cut(at, false);
  CHECK(w.run_until([&] { return w.granted(wait); }));
}

TEST_CASE("a request that is repeated after a pause leaves no second grant behind") {
  engine::options o;
  o.session_ttl = 60s;
  lock_world w(3, o);
  const auto leader = *w.leader(), at = (leader + 1) % 3;
  w.run(1s);
  w.lose = [at](std::size_t, std::size_t to, const wire::peer_message&) { return to == at; };
  const auto wait = w.call(at, wire::acquire_lock{"l", "", {}, false, GENERATE(false, true)});
  w.pass(8s);
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return w.granted(wait); }));
  const auto next = w.wait(leader);
  w.run(2s);
  CHECK(!w.granted(next));
  REQUIRE(is<wire::done>(w.release(at, w.fence(wait))));
  CHECK(w.run_until([&] { return w.granted(next); }, 1s));
}

TEST_CASE("the time without a quorum adds up between the pauses of a node") {
  lock_world w(3);
  w.wait(1);
  const auto wait = w.call(0, wire::acquire_lock{"l", "", {}, false, GENERATE(false, true)});
  w.run(100ms);
  w.cut(0);
  const auto replaceable = w.call(0, wire::get_replaceable{}, 10min);
  for (const int tried_seconds : {2, 4, 6}) {
    w.pass(1min);
    w.run(2s);
    CHECK(expect<wire::status_info>(w.ask(0, wire::get_status{})).without_quorum_ms / 1'000 ==
          static_cast<unsigned>(tried_seconds));
    CHECK(w.answers(replaceable).over == (tried_seconds > 3));
    REQUIRE(w.answers(wait).over == (tried_seconds > 5));
  }
  CHECK(refusal(w.answers(wait).list.back()) == errc::no_quorum);
}

TEST_CASE("a node that loses its majority loses its locks, and its waiters are told when they have waited enough") {
  lock_world w(3);
  const auto hold = w.wait(0), other = w.wait(1), behind = w.wait(0);
  w.cut(0);
  REQUIRE(w.run_until([&] { return w.answers(hold).over; }));
  REQUIRE(refusal(w.answers(hold).list.back()) == errc::lock_lost);
  REQUIRE(w.run_until([&] { return w.answers(behind).over; }));
  REQUIRE(refusal(w.answers(behind).list.back()) == errc::no_quorum);
  REQUIRE(w.run_until([&] { return w.granted(other); }));
}

TEST_CASE("a waiter waits on under its node's next session") {
  lock_world w(3);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  const auto hold = w.wait(leader);
  const auto waiter = w.call(i, wire::acquire_lock{"l", "", {}}, 60'000ms);
  w.run(200ms);
  const auto session = w[i].look().session;
  w.cut(i);
  REQUIRE(w.run_until([&] { return !w.active(i); }));
  w.cut(i, false);
  REQUIRE(w.run_until([&] { return w.active(i) && w[i].look().session != session; }));
  w.run(1s);
  REQUIRE(w.answers(waiter).list.empty());
  REQUIRE(is<wire::done>(w.release(leader, w.fence(hold))));
  REQUIRE(w.run_until([&] { return w.granted(waiter); }, 2s));
}

TEST_CASE("a grant is handed out only with half of the validity left, else after a renewal (etcd#11456)", "[lesson]") {
  lock_world w(3);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  const auto hold = w.wait(leader);
  const auto waiter = w.call(i, wire::acquire_lock{"l", "", {}}, 60'000ms);
  bool lost = true;
  w.lose = [&](std::size_t, std::size_t to, const wire::peer_message& m) {
    return lost && to == i && holds_alternative<wire::keepalive_acks>(m);
  };
  REQUIRE(w.run_until([&] { return w[i].look().validity.steady - w.now().steady < 2'400ms; }));
  const auto session = w[i].look().session;
  REQUIRE(is<wire::done>(w.release(leader, w.fence(hold))));
  REQUIRE(locks_in(*w[i].look().machine).all().at("l").holder->session == session);
  REQUIRE(!w.granted(waiter));
  bool renewed = false;
  SECTION("the session is renewed") { renewed = true; }
  SECTION("the session ends") {
    REQUIRE(w.run_until([&] { return w[i].look().session != session; }));
    REQUIRE(!w.granted(waiter));
  }
  lost = false;
  REQUIRE(w.run_until([&] { return w.granted(waiter); }));
  const auto& g = get<wire::lock_granted>(w.answers(waiter).list.front());
  REQUIRE((g.epoch == session) == renewed);
  REQUIRE(g.deadline_raw_ns - w.now().steady.time_since_epoch().count() > duration(2'400ms).count());
}

TEST_CASE("a stopping node tells its waiters, and those that hold") {
  lock_world w(2);
  const auto hold = w.wait(0);
  const auto waiter = w.wait(1), holder = w.wait(1, {}, "m");
  w.call(1, wire::stop_node{});
  REQUIRE(refusal(w.answers(waiter).list.back()) == errc::closed);
  REQUIRE(refusal(w.answers(holder).list.back()) == errc::closed);
  REQUIRE_THAT(reason(w.answers(holder).list.back()), ContainsSubstring("m is being released"));
  REQUIRE(refusal(w.ask(1, wire::acquire_lock{"n", "", {}})) == errc::closed);
  // A client that gives its lock back lets the node go at once.
  w.call(1, wire::release_lock{"m", w.fence(holder)});
  REQUIRE(w.run_until([&] { return w.end_of(1).has_value(); }, 2s));
  REQUIRE(w.granted(hold));
  w.run(100ms);
  REQUIRE(locks_in(*w[0].look().machine).all().at("l").waiters.empty());
}

TEST_CASE("what a node missed while its state was replaced is granted all the same") {
  engine::options o;
  o.compact_after_entries = 20;
  o.keep_entries = 4;
  o.session_ttl = std::chrono::milliseconds(60'000);
  lock_world w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  const auto hold = w.wait(leader);
  const auto waiter = w.call(i, wire::acquire_lock{"l", "", {}}, 60'000ms);
  w.run(200ms);
  w.cut(i);
  REQUIRE(is<wire::done>(w.release(leader, w.fence(hold))));
  for (int n = 0; n < 60; ++n) w.ask(leader, wire::append_journal{"orders", "", {{"t", "m"}}});
  REQUIRE(w.answers(waiter).list.empty());
  w.cut(i, false);
  REQUIRE(w.run_until([&] { return w.granted(waiter); }));
  REQUIRE(w.counted(i, "snapshot.installed") == 1);
}

TEST_CASE("the end of a wait of an earlier session is nothing to the next one") {
  engine::options o;
  o.max_kept_locks = 0;
  lock_world w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  const auto hold = w.wait(leader);
  const auto before = w.wait(i, {}, "m");
  const auto waiter = w.call(i, wire::acquire_lock{"l", "", {}}, 60'000ms);  // not the first request of its session
  w.run(200ms);
  REQUIRE(w.granted(before));
  w.cut(i);
  w.run(1s);
  REQUIRE(w.active(i));
  w.cancel(i, waiter);  // nobody can be told
  REQUIRE(w.run_until([&] { return !w.active(i); }));
  w.cut(i, false);
  REQUIRE(w.run_until([&] { return w.active(i); }));
  // No request of the next session is taken for the one that was withdrawn.
  for (int n = 0; n < 8; ++n) {
    const auto again = w.wait(i, {}, "n");
    REQUIRE(is<wire::done>(w.ask(i, wire::release_lock{"n", w.fence(again)})));
    REQUIRE(w.run_until([&] { return !locks_in(*w[leader].look().machine).all().contains("n"); }, 3s));
  }
  REQUIRE(is<wire::done>(w.release(leader, w.fence(hold))));
}

TEST_CASE("a wait that was withdrawn before the leader heard of it is over for its node too") {
  engine::options o;
  o.max_inflight_requests = 2;
  lock_world w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  bool lost = false;
  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message& m) {
    return from == i && holds_alternative<wire::forward>(m) && !std::exchange(lost, true);
  };
  const auto waiter = w.call(i, wire::acquire_lock{"l", "", {}}, 60'000ms);
  w.cancel(i, waiter);
  REQUIRE(lost);
  w.run(2s);
  REQUIRE(!locks_in(*w[leader].look().machine).all().contains("l"));
  // The window has room for others.
  REQUIRE(is<wire::appended>(w.ask(i, wire::append_journal{"orders", "", {{"t", "m"}}}, 3s)));
}

TEST_CASE("a lock is given back however many requests wait") {
  engine::options o;
  o.max_calls = 2;
  o.max_kept_locks = 0;
  o.session_ttl = std::chrono::milliseconds(60'000);
  lock_world w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  const auto hold = w.wait(i);
  w.cut(i);
  w.run(1s);
  for (int n = 0; n < 2; ++n) w.call(i, wire::append_journal{"orders", "", {{"t", "m"}}}, 30'000ms);
  REQUIRE(refusal(w.ask(i, wire::append_journal{"orders", "", {{"t", "m"}}})) == errc::limit);
  REQUIRE(is<wire::done>(w.release(i, w.fence(hold))));
  w.cut(i, false);
  REQUIRE(w.run_until([&] { return !locks_in(*w[leader].look().machine).all().contains("l"); }, 10s));
}

TEST_CASE("a crash that is known at once frees no lock before its holder's session is over") {
  lock_world w(3);
  const auto holder = (*w.leader() + 1) % 3, other = (*w.leader() + 2) % 3;
  const auto id = w.id(holder);
  const auto held = w.wait(holder);
  REQUIRE(w.granted(held));
  w.run(3s);
  const auto waiting = w.wait(other);
  const auto killed = w.now().steady;
  w.kill(holder);
  REQUIRE(w.run_until([&] { return w[other].look().members->find(id)->state == swim::member_state::unreachable; }, 2s));
  REQUIRE(!w.granted(waiting));
  REQUIRE(w.run_until([&] { return w.granted(waiting); }, 10s));
  REQUIRE(w.now().steady - killed > 3s);  // 5 s since its last renewal
}

TEST_CASE("a lock that its holder did not release is delayed, although the holder's node survives") {
  lock_world w(3);
  const auto held = w.hold_with_delay(0, GENERATE(false, true));
  SECTION("the client vanishes") { w.cancel(0, held); }
  SECTION("the node becomes passive without waiting for the delay") {
    REQUIRE(is<wire::done>(w.ask(0, wire::passivate_node{}, 6s)));
  }
  SECTION("the node stops without waiting for the delay") { REQUIRE(is<wire::done>(w.ask(0, wire::stop_node{}, 6s))); }
  SECTION("the quorum is lost for longer than the lease") {
    w.kill(1);
    w.kill(2);
    REQUIRE(w.run_until([&] { return w.answers(held).over; }));
    w.restart(1);
    w.restart(2);
    REQUIRE(w.run_until_active());
  }
  const auto next = w.wait(1);
  w.run(18s);
  CHECK(!w.granted(next));
  CHECK(w.run_until([&] { return w.granted(next); }, 10s));
}

TEST_CASE("a holder ends the lock delay by releasing the lock") {
  lock_world w(2);
  const auto held = w.hold_with_delay(0, GENERATE(false, true));
  REQUIRE(is<wire::done>(w.ask(0, wire::passivate_node{})));
  const auto next = w.wait(1);
  REQUIRE(!w.granted(next));
  REQUIRE(is<wire::done>(w.release(0, w.fence(held))));
  CHECK(w.granted(next));
}

TEST_CASE("a lock that is released just before its node stops is not delayed") {
  lock_world w(3);
  const auto leader = *w.leader(), follower = (leader + 1) % 3;
  const auto held = w.hold_with_delay(follower, GENERATE(false, true));
  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message&) { return from == follower; };
  const auto stop = w.calls(follower, {wire::release_lock{"l", w.fence(held)}, wire::stop_node{}}).back();
  w.run(100ms);
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return w.answers(stop).over; }));
  CHECK(w.granted(w.wait(leader)));
}

TEST_CASE("a grant that never reached its client is released at once, without a lock delay") {
  lock_world w(2);
  const auto unseen = w.hold_with_delay(0, GENERATE(false, true));
  const auto next = w.wait(GENERATE(0u, 1u));
  w.tell(0, engine::cancel_call{.id = unseen, .unanswered = true});
  w.run(100ms);
  CHECK(w.fence(next) > w.fence(unseen));
}

TEST_CASE("a lock delay starts when the node notices that the deadline has passed") {
  lock_world w(1);
  const auto held = w.hold_with_delay(0, GENERATE(false, true));
  const auto deadline = w[0].look().validity.steady;
  w.cancel(0, held);
  const auto next = w.wait(0);
  w.run(deadline - w.now().steady - 100ms);
  const auto session = w[0].look().session;
  w.pass(1s);
  w.run(19'900ms);
  REQUIRE(w[0].look().session == session);
  CHECK(!w.granted(next));
  CHECK(w.run_until([&] { return w.granted(next); }, 1s));
}

TEST_CASE("a release that follows the lapse of the session fails, even before the holder is notified") {
  lock_world w(1);
  const auto held = w.hold_with_delay(0, GENERATE(false, true));
  w.pass(10s);
  const engine::call_id release(1'000'000);
  w.tell(0, engine::wake{});
  w.tell(0, engine::call{release, wire::release_lock{"l", w.fence(held)}, {}});
  w.settle();
  w.run(100ms);
  CHECK(refusal(w.answers(release).list.at(0)) == errc::lock_lost);
  CHECK(refusal(w.answers(held).list.back()) == errc::lock_lost);
}

TEST_CASE("a thousand holders are notified of a renewal in one turn") {
  lock_world w(1);
  const bool shared = GENERATE(false, true);
  std::vector<wire::request> requests;
  for (int i = 1'000; i < 2'000; ++i)
    requests.emplace_back(wire::acquire_lock{std::to_string(i), "", {}, false, shared});
  const auto holders = w.calls(0, std::move(requests));
  REQUIRE(w.run_until([&] { return w.granted(holders.back()); }));
  const auto notified = [&](engine::call_id id) { return w.answers(id).list.size(); };
  const auto first_before = notified(holders.front()), last_before = notified(holders.back());
  std::size_t turns_behind = 0;
  w.took = [&](std::size_t, duration) {
    turns_behind += notified(holders.back()) - last_before < notified(holders.front()) - first_before;
  };
  w.run(4s);
  CHECK(notified(holders.back()) > last_before);
  CHECK(turns_behind == 0);
}

TEST_CASE("a stopping node notifies its holders before it refuses its waiters") {
  lock_world w(1);
  const bool shared = GENERATE(false, true);
  w.wait(0, {}, "busy");
  const auto waiters = w.calls(0, std::vector<wire::request>(600, wire::acquire_lock{"busy", "", {}, false, shared}));
  const auto held = w.hold_with_delay(0, shared);
  std::size_t turns_behind = 0;
  w.took = [&](std::size_t, duration) { turns_behind += w.answers(waiters.front()).over && !w.answers(held).over; };
  w.call(0, wire::stop_node{});
  REQUIRE(w.run_until([&] { return w.answers(waiters.back()).over && w.answers(held).over; }));
  CHECK(turns_behind == 0);
}

TEST_CASE("a cancelled call receives no response after a grant that never reached it") {
  lock_world w(1);
  const auto unseen = w.hold_with_delay(0, GENERATE(false, true));
  const auto responses = w.answers(unseen).list.size();
  w.tell(0, engine::cancel_call{.id = unseen, .unanswered = true});
  w.run(100ms);
  CHECK(w.answers(unseen).list.size() == responses);
}

TEST_CASE("the holder of a broken lock is told to stop its work") {
  lock_world w(1);
  const auto held = w.hold_with_delay(0, GENERATE(false, true));
  REQUIRE(is<wire::done>(w.ask(0, wire::break_lock{"l", w.fence(held)})));
  CHECK(refusal(w.answers(held).list.back()) == errc::lock_lost);
  CHECK_THAT(reason(w.answers(held).list.back()), ContainsSubstring("stop the work that it protects"));
}

TEST_CASE("a wait times out while its grant awaits a renewal") {
  late_renewal_world w;
  const auto waiter = w.call(w.follower, wire::acquire_lock{"l", "", 500ms, false, GENERATE(false, true)});
  w.run(100ms);
  REQUIRE(w.is_in_log());
  w.run(500ms);
  REQUIRE(w.answers(waiter).over);
  CHECK(refusal(w.answers(waiter).list.front()) == errc::held);
  CHECK_THAT(reason(w.answers(waiter).list.front()), ContainsSubstring("lease awaits a renewal"));
  w.lose = nullptr;
  CHECK(w.granted(w.wait(*w.leader())));
}

TEST_CASE("a lapse during the inquiry about a permit's name leaves only one request") {
  late_renewal_world w;
  w.lose = [&, late = w.lose](std::size_t from, std::size_t to, const wire::peer_message& m) {
    return holds_alternative<wire::lock_question>(m) || late(from, to, m);
  };
  const auto other = (w.follower + 1) % 3;
  REQUIRE(is<wire::done>(w.release(other, w.fence(w.wait(other)))));
  REQUIRE(w.run_until([&] { return w[w.follower].look().validity.steady - w.now().steady < 200ms; }));
  const auto waiter = w.call(w.follower, wire::acquire_lock{"l", "", {}, false, true, 3});
  w.run(50ms);
  w.cut(w.follower);
  REQUIRE(w.run_until([&] { return w.answers(waiter).over || !w[w.follower].violation().empty(); }));
  REQUIRE(w[w.follower].violation().empty());
  CHECK(refusal(w.answers(waiter).list.front()) == errc::no_quorum);
}

TEST_CASE("a waiter queues again if its grant is broken while it awaits a renewal") {
  late_renewal_world w;
  const auto waiter = w.call(w.follower, wire::acquire_lock{"l", "", {}, false, GENERATE(false, true)});
  w.run(100ms);
  REQUIRE(w.is_in_log());
  const auto& record = locks_in(*w[w.follower].look().machine).all().at("l");
  const auto broken = fence_of(record.holder ? *record.holder : record.sharers.front());
  // The node that has an exclusive grant would reply that nobody holds the lock.
  const auto loses_renewals = w.lose;
  w.lose = [&](std::size_t from, std::size_t to, const wire::peer_message& m) {
    return loses_renewals(from, to, m) || holds_alternative<wire::lock_question>(m);
  };
  REQUIRE(is<wire::done>(w.ask(*w.leader(), wire::break_lock{"l", broken})));
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return !w.answers(waiter).list.empty(); }));
  CHECK(w.fence(waiter) > broken);
}

TEST_CASE("a stopping node grants nothing to a waiter that it has yet to refuse") {
  lock_world w(1);
  const bool shared = GENERATE(false, true);
  const auto held = w.hold_with_delay(0, !shared);
  w.wait(0, {}, "busy");
  w.calls(0, std::vector<wire::request>(1'600, wire::acquire_lock{"busy", "", {}, false, shared}));
  const auto last = w.call(0, wire::acquire_lock{"l", "", {}, false, shared});
  w.run(100ms);
  w.calls(0, {wire::release_lock{"l", w.fence(held)}, wire::stop_node{}});
  REQUIRE(w.run_until([&] { return w.answers(last).over; }));
  CHECK(!w.granted(last));
}
