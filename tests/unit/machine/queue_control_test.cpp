// Queues in an incident: failing entries and workers, limits, timeouts, bulk changes, results and transactions.
#include "catch.hpp"
#include "services/kv/kv.hpp"
#include "services/transactions/types.hpp"
#include "unit/machine/queue_world.hpp"

using namespace coterie;
using namespace coterie::machine;
using namespace coterie::machine::queue_tests;

TEST_CASE("queues: an entry that kills its worker runs alone before it is dead-lettered", "[queues]") {
  const auto level = GENERATE(level_with::queues, level_with::queue_control);
  queue_world w({}, level);
  w.add(std::vector(32, plain()));
  ids together;
  for (int i = 0; i < 5; ++i) {
    auto worker = w.open(2);
    w.work(worker, 32);
    w.restart();
    together.push_back(std::exchange(w.given, {}).size());
    w.expire(worker);
  }
  const bool isolates = level == level_with::queue_control;
  CHECK(together == (isolates ? ids{32, 32, 8, 2, 1} : ids(5, 32)));
  w.work(w.c, 32);
  CHECK(w.drain().size() == (isolates ? 31 : 0));
}

TEST_CASE("queues: one busy worker drains for a suspect entry while the others continue", "[queues]") {
  limits max;
  max.losses = 2;
  queue_world w(max);
  auto other = w.open(2);
  w.work(w.c, 2);
  w.add(std::vector(8, plain()));
  w.work(other, 3);
  w.end(w.c, 1, work_outcome::lost);
  w.end(other, 3);
  CHECK(w.given_ids() == ids{2, 4, 5, 6});
  SECTION("its last handler returns") {
    w.end(w.c, 2);
    CHECK(w.given_ids() == ids{4, 5, 6, 1});
    w.end(w.c, 1);
    CHECK(w.given_ids() == ids{4, 5, 6, 7, 8});
  }
  SECTION("its last handler hangs") {
    w.restart();
    w.advance(30s);
    w.end(w.c, 7);
    CHECK(w.given_ids() == ids{2, 4, 5, 6, 8});
  }
}

TEST_CASE("queues: a retry waits for a busy worker at which it has not failed, but not forever", "[queues]") {
  queue_world w;
  auto healthy = w.open(2);
  w.send(queue_set{"q", {.pause = 0ms}});
  w.work(healthy, 1);
  w.add({plain(), plain()});
  w.work(w.c, 8);
  w.end(w.c, 2, work_outcome::failed);
  w.advance(29s);
  w.add({plain()});
  w.restart();
  w.load();
  CHECK(w.given_ids() == ids{1, 3});
  const bool becomes_free = GENERATE(true, false);
  becomes_free ? void(w.end(healthy, 1)) : w.advance(1s);
  CHECK(w.given.back().id == 2);
  CHECK(w.given.back().session == (becomes_free ? healthy : w.c).epoch);
}

TEST_CASE("queues: after an outage, retries do not all wait for the slowest worker", "[queues]") {
  queue_world w;
  auto slow = w.open(2);
  w.send(queue_set{"q", {.pause = 0ms}});
  w.work(slow, 1);
  w.add(std::vector(50, plain()));
  w.work(w.c, 100);
  for (std::uint64_t id = 2; id <= 50; ++id) w.end(w.c, id, work_outcome::failed);
  w.advance(20s);
  w.end(slow, 1);
  w.advance(11s);
  CHECK(w.given_ids() == ids{2, 3});
  w.end(w.c, 3);
  CHECK(w.given.size() == 48);
}

TEST_CASE("queues: a pause and a concurrency limit apply to all workers, and survive a declaration", "[queues]") {
  queue_world w;
  auto other = w.open(2);
  w.work(w.c, 5);
  w.work(other, 5);
  w.send(queue_control{.queue = "q", .paused = true, .max_concurrency = 3});
  w.send(queue_set{"q"});
  w.restart();
  w.add(std::vector(6, plain()));
  CHECK(w.given.empty());
  w.send(queue_control{.queue = "q", .paused = false});
  w.end(w.c, 1);
  CHECK(w.given_ids() == ids{2, 3, 4});
}

TEST_CASE("queues: no period has more deliveries than the rate limit", "[queues]") {
  queue_world w;
  w.work(w.c, 100);
  w.send(queue_control{.queue = "q", .rate_limit = 3});
  w.add({plain()});
  w.pass(900ms);
  w.add(std::vector(6, plain()));
  w.restart();
  for (int i = 0; i < 200; ++i) w.advance(10ms);
  ids times;
  for (const auto& card : w.given) times.push_back((card.details.started - w.given[0].details.started) / 1ms);
  CHECK(times == ids{0, 900, 900, 1'010, 1'910, 1'910, 2'020});
}

TEST_CASE("queues: a timeout counts as an attempt and fences off the late result", "[queues]") {
  queue_world w;
  w.send(queue_set{"q", {.pause = 0ms}});
  w.work(w.c, 1);
  const bool has_own_timeout = GENERATE(true, false), hangs = GENERATE(true, false);
  w.add({{.handler_timeout = has_own_timeout ? 2s : 0s}});
  w.send(queue_control{.queue = "q", .handler_timeout = has_own_timeout ? 1s : 2s});
  const auto fence = w.given.at(0).fence;
  w.advance(2s);
  CHECK(w.q().is_current(1, fence));
  w.advance(1ms);
  CHECK(w.seen<entry_stopped>().at(0).fence == fence);
  CHECK(w.send(step_kv{.delivery = delivery_guard{"q", 1, fence, true}}).code == errc::lock_lost);
  w.restart();
  w.confirm_stop(1);
  w.advance(hangs ? 5'001ms : 5'000ms);
  w.advance(hangs ? 1ms : 0ms);
  CHECK(w.q().deliveries().find(w.c.epoch)->stopping.contains(fence));
  w.restart();
  CHECK(state_of(*w.q().lanes().find(1)) == (hangs ? entry_state::ready : entry_state::active));
  CHECK(w.given.size() == 1);  // the handler still occupies the only slot
  w.end(w.c, 1);
  w.advance(1ms);
  CHECK(w.given.at(0).attempt == 2);
  CHECK(w.given.at(0).error == "the handler timed out after 2000 ms");
  CHECK(w.q().record().totals.done == 0);
  CHECK(w.q().record().totals.timed_out == 1);
  CHECK(w.q().record().detached.empty());
}

TEST_CASE("queues: a crash is never a timeout", "[queues]") {
  queue_world w;
  w.add({{.handler_timeout = 1s, .attempts = 1}});
  w.work(w.c, 1);
  const auto before_timeout = w.index;
  w.advance(2s);
  w.send(queue_confirm_stop{"q", {1}, before_timeout});
  w.restart();
  w.advance(1h);
  CHECK(state_of(*w.q().lanes().find(1)) == entry_state::active);
  std::uint32_t losses = 1;
  SECTION("the session expires") { w.expire(w.c); }
  SECTION("its node reports that the worker is gone") { w.end(w.c, 1, work_outcome::lost); }
  SECTION("the session is closed before the handler has started") {
    w.send(close_session{w.c.epoch});
    losses = 0;
  }
  const auto* card = w.q().lanes().find(1);
  REQUIRE(card != nullptr);
  CHECK(card->attempt == 1);
  CHECK(card->losses == losses);
  CHECK(w.q().record().totals.timed_out == 0);
  CHECK(w.q().record().failure_streak == losses);
}

TEST_CASE("queues: below level 7, a timeout needs no confirmation", "[queues]") {
  queue_world w({}, level_with::confirmed_timeouts - 1);
  w.add({{.handler_timeout = 1s, .attempts = 1}});
  w.work(w.c, 1);
  w.advance(2s);
  w.advance(6s);
  CHECK(w.q().record().aside.count == 1);
  CHECK(w.q().record().totals.timed_out == 1);
}

TEST_CASE("queues: a worker replaces the timeout and the attempts of its entry", "[queues]") {
  queue_world w;
  w.add({{.handler_timeout = 1s, .attempts = 1}});
  w.work(w.c, 1);
  const queue_set_delivery change{"q", 1, w.given.at(0).fence, 60s, 2};
  const auto late = GENERATE(0s, 2s);  // The old timeout may have passed.
  w.advance(late);
  CHECK(w.send(queue_set_delivery{"q", 1, change.fence + 1}).code == errc::lock_lost);
  CHECK(w.send(change).ok());
  w.restart();
  w.advance(60s - late);
  CHECK(w.q().is_current(1, change.fence));
  w.advance(1ms);
  CHECK(!w.q().is_current(1, change.fence));
  w.given.clear();
  w.send(queue_end{"q", {{1, change.fence, work_outcome::failed, "stopped", 5ms}}});
  w.advance(6ms);  // The worker's backoff applies, and not the queue's.
  REQUIRE(w.given.size() == 1);
  CHECK(w.given.at(0).attempt == 2);
  CHECK(w.given.at(0).details.handler_timeout == 60s);
  w.send(w.change_for(entry_action::cancel, {1}));
  CHECK(w.send(queue_set_delivery{"q", 1, w.given.at(0).fence}).code == errc::lock_lost);
}

TEST_CASE("queues: a purged group stays blocked until its handler ends or its session expires", "[queues]") {
  queue_world w(few_cards());
  auto worker = w.open(2);
  w.work(worker, 1);
  w.add(std::vector(6, in_group("a")));
  w.work(w.c, 5);
  CHECK(w.send(w.change_for(entry_action::purge, {6, 5, 4, 3, 2, 1})) == changed({6, 5, 4, 3, 2, 1}));
  CHECK(w.send(w.change_for(entry_action::cancel, {1})) == changed({}));
  w.add({in_group("a")});
  const auto added = w.now;
  w.restart();
  w.advance(1h);
  CHECK(w.given_ids() == ids{1});
  CHECK(w.q().lanes().longest_blocked()->since == added);
  if (GENERATE(true, false)) {
    w.end(worker, 1, work_outcome::failed);
  } else {
    w.given.clear();
    w.expire(worker);
    w.noted({});
  }
  CHECK(w.drain() == ids{7});
  CHECK(w.q().record().totals.cancelled == 1);
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: a bulk change skips entries that have moved since they were read", "[queues]") {
  queue_world w(few_cards());
  w.add(std::vector(3, delayed(1h)));
  const auto retry = w.change_for(entry_action::retry, {1, 2, 3});
  CHECK(w.send(w.change_for(entry_action::purge, {2})) == changed({2}));
  CHECK(w.send(retry) == changed({1}, 2));
  auto purge = w.change_for(entry_action::purge, {3, 1});
  purge.states = bit_of(entry_state::delayed);
  CHECK(w.send(w.change_for(entry_action::retry, {3})) == changed({3}));
  CHECK(w.send(purge) == changed({}));
  w.work(w.c, 1);
  CHECK(w.drain() == ids{1, 3});
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: a purge that must read a page again reports an active entry once", "[queues]") {
  queue_world w;
  w.send(queue_control{.queue = "q", .result_ttl = 1h});
  w.work(w.c, 2);
  w.add({in_group("a"), in_group("b"), in_group("a")});
  const auto first_page = w.change_for(entry_action::purge, {3, 2, 1});
  w.end(w.c, 2);
  CHECK(w.send(first_page) == changed({3}, 2));
  w.end(w.c, 1);
  CHECK(w.send(w.change_for(entry_action::purge, {2, 1})) == changed({2, 1}));
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: removing an entry releases its key only while that entry has it", "[queues]") {
  queue_world w;
  w.add({with_key("k")});
  CHECK(w.send(queue_release_key{"q", "k"}) == done(1));
  CHECK(w.add({with_key("k")}) == done(2, 2));
  w.send(queue_change{.queue = "q", .action = entry_action::purge, .targets = {{1, {}, "k"}}});
  CHECK(w.add({with_key("k")}).ids == ids{2});
  w.send(queue_change{.queue = "q", .action = entry_action::purge, .targets = {{2, {}, "k"}}});
  CHECK(w.add({with_key("k")}) == done(3, 3));
}

TEST_CASE("queues: a purge releases the key of a cancelled entry whose handler is still running", "[queues]") {
  queue_world w;
  w.work(w.c, 1);
  w.add({with_key("k")});
  CHECK(w.send(w.change_for(entry_action::cancel, {1})) == changed({1}));
  CHECK(w.send(queue_change{.queue = "q", .action = entry_action::purge, .targets = {{1, {}, "k"}}}) == changed({}));
  CHECK(w.add({with_key("k")}) == done(2, 2));
}

TEST_CASE("queues: results are kept for their TTL, within a limit", "[queues]") {
  auto max = few_cards();
  max.finished_entries = 10;
  queue_world w(max);
  w.send(queue_control{.queue = "q", .result_ttl = 1min});
  w.work(w.c, 1);
  w.add(std::vector(11, plain()));
  w.drain();
  CHECK_FALSE(w.filed(2));
  w.restart();
  w.advance(1min);
  CHECK(w.filed(3).value().details.result == "why");
  CHECK(w.order(w.order_for(3, entry_order::remove)) == order_outcome::nothing);
  w.add({plain()});
  w.send(queue_end{"q", {{12, w.given.at(0).fence, work_outcome::done, std::string(max.result_bytes + 1, 'x')}}});
  w.advance(1s);
  CHECK(w.q().record().finished.count == 1);
  CHECK(state_of(w.filed(12).value()) == entry_state::completed);
  CHECK(w.filed(12)->error.starts_with("the result was discarded"));
  w.advance(1min);
  CHECK(w.rows() + w.q().record().bytes + w.q().record().finished_bytes == 0);
}

TEST_CASE("transactions: keys, queues, journals and the delivery change together or not at all", "[queues]") {
  limits max;
  max.queues = 2;
  max.journals = 1;
  queue_world w(max);
  w.send(queue_set{"q", {.most_entries = 2}});
  w.work(w.c, 1);
  w.add({plain()});
  const step_kv whole{.ops = {{kv_action::add, "n", "", 5}},
                      .entries = {{"r", with_key("k")}, {"q", plain()}, {"r", plain()}, {"r", with_key("k")}},
                      .appends = {{"j", "t", "m"}},
                      .delivery = delivery_guard{"q", 1, w.given.at(0).fence, true}};
  std::vector broken(7, whole);
  ++broken[0].delivery->fence;
  broken[1].conditions.push_back({"n", 1});
  broken[2].entries.push_back({"q", plain()});
  broken[3].entries.push_back({"s", plain()});
  broken[4].appends.push_back({"k", "t", "m"});
  broken[5].appends.push_back({"j", "t", std::string(3'000, 'x')});
  broken[6].ops.insert(broken[6].ops.begin(), {kv_action::put, "n", "no number"});
  // A refusal's value2 is 0, or 1 plus its limit_kind.
  ids kinds;
  for (const auto& s : broken) kinds.push_back(w.send(s).value2);
  CHECK(kinds == ids{0, 0, 1, 3, 3, 2, 0});
  CHECK(kv_in(w.m).all().empty());
  CHECK(queues_in(w.m).all().size() == 1);
  CHECK(w.send(whole).ids == ids{5, 2, 4, 3, 2, 1});
  CHECK(w.send(whole).code == errc::lock_lost);
  w.restart();
  CHECK(w.given_ids() == ids{1});
  w.end(w.c, 1, work_outcome::failed);
  CHECK(w.drain() == ids{4});
  CHECK(w.rows() == 4);  // a card and a text for each entry of the other queue

  queue_world old({}, level_with::queues);
  CHECK(old.send(step_kv{.entries = {{"q", plain()}}}).code == errc::unavailable);
}

TEST_CASE("transactions: in a log below its feature level, a used idempotency key only skips its entry", "[queues]") {
  queue_world w({}, level_with::failing_duplicates - 1);
  const step_kv step{.entries = {{"q", with_key("k"), true}}};
  const auto first = w.send(step);
  REQUIRE(first.ok());
  CHECK(w.send(step).ids == first.ids);
  w.duty(raise_level{level_with::failing_duplicates});
  CHECK(w.send(step).code == errc::exists);
}

TEST_CASE("queues: removing an entry invalidates only the reads of that entry", "[queues]") {
  queue_world w(few_cards());
  w.add(std::vector(6, delayed(1s)));
  w.pass(2s);
  const auto load = w.read_later();
  const auto purge = w.change_for(entry_action::purge, {5, 4, 3});
  const auto removal = w.order_for(6, entry_order::remove);
  REQUIRE(w.send(w.change_for(entry_action::cancel, {3})) == changed({3}));
  w.restart();
  SECTION("while the queue remembers the removal") {
    CHECK(w.send(purge) == changed({5, 4}, 3));
    CHECK(w.order(removal) == order_outcome::done);
    CHECK(w.duty(load) == done(1));
    CHECK(w.q().lanes().due() == 2);
  }
  SECTION("but all earlier reads once it has forgotten it") {
    w.pass(w.max.removal_keep + 1s);
    w.duty(queue_tick{"q"});
    CHECK(w.disk.all<queue_removal>().empty());
    CHECK(w.send(purge) == changed({}, 5));
    w.duty(load);
    CHECK(w.q().lanes().due() == 0);
    w.work(w.c, 1);
    CHECK(w.drain() == ids{1, 2, 4, 5, 6});
  }
}

TEST_CASE("queues: a cancelled entry keeps its handler timeout", "[queues]") {
  const auto level = GENERATE(level_with::queue_control, level_with::cancelled_timeouts);
  queue_world w({}, level);
  w.send(queue_control{.queue = "q", .max_concurrency = 1, .handler_timeout = 1s});
  w.add({plain(), plain()});
  w.work(w.c, 8);
  w.advance(GENERATE(0s, 2s));  // before or after the timeout
  w.send(w.change_for(entry_action::cancel, {1}));
  w.restart();
  w.advance(4s);
  CHECK(w.given_ids() == ids{1});
  w.advance(3s);
  const bool recovers = level == level_with::cancelled_timeouts;
  CHECK(w.given_ids() == (recovers ? ids{1, 2} : ids{1}));
  CHECK(w.q().deliveries().find(w.c.epoch)->stopping.size() == 1);
  CHECK(w.q().record().totals.cancelled == (recovers ? 1 : 0));
}

TEST_CASE("queues: an outage postpones a delay, but neither not_before nor past times", "[queues]") {
  queue_world w;
  const auto begin = w.now;
  const auto load_scheduled = [&] {
    w.noted(w.duty(w.read({{entry_place::scheduled}, w.q().record().scheduled.from, w.max.line_cards})));
  };
  w.send(queue_control{.queue = "q", .result_ttl = 24h});
  w.work(w.c, 8);
  w.add({{.not_before = begin - 1h}, {.not_before = begin + 1h}, {.not_before = begin + 3h}, delayed(1h)});
  w.pass(1s);
  w.end(w.c, 1);
  load_scheduled();
  CHECK(w.given.empty());

  w.restart();
  w.pass(2h);
  w.duty(set_time{w.now, 2h});
  load_scheduled();
  CHECK(w.given_ids() == ids{2});
  CHECK(w.given.front().due_stamp == begin + 1h);
  CHECK(queues_in(w.m).scheduled().at("q") == begin + 3h);
  CHECK(w.q().record().later.count == 1);
  const auto finished = *w.filed(1);
  CHECK((finished.due_stamp == begin && finished.details.started_stamp == begin));
  CHECK(finished.details.decided_stamp == begin + 1s);

  CHECK(w.send(w.change_for(entry_action::retry, {3})) == changed({3}));
  CHECK(w.given_ids() == ids{2, 3});
  CHECK(w.add({{.delay = 1s, .not_before = begin}}).code == errc::bad_argument);
  CHECK(w.add({{.expires = 1s, .not_before = w.now + 2s}}).code == errc::bad_argument);
}
