// Queues: who gets which entry, how entries end, what is in memory, and loads that come late.
#include <set>

#include "catch.hpp"
#include "unit/machine/queue_world.hpp"

using namespace coterie;
using namespace coterie::machine;
using namespace coterie::machine::queue_tests;

TEST_CASE("queues: an entry goes to who has most free places, and of equals to who waited longest", "[queues]") {
  queue_world w;
  auto other = w.open(2);
  w.work(w.c, 1);
  w.work(other, 2);
  w.add({plain(), plain(), plain(), plain()});
  REQUIRE(w.given_ids() == ids{1, 2, 3});
  CHECK(w.given[0].session == other.epoch);
  CHECK(w.given[1].session == w.c.epoch);
  CHECK(w.given[2].session == other.epoch);
  CHECK(w.given[0].fence < w.given[1].fence);
  CHECK(w.given[1].fence < w.given[2].fence);
  w.restart();
  w.end(w.c, 2);
  CHECK(w.given.back().id == 4);
  CHECK(w.given.back().session == w.c.epoch);
}

TEST_CASE("queues: an end counts only with the session and the fence of the taking", "[queues]") {
  queue_world w;
  auto other = w.open(2);
  w.work(w.c, 1);
  w.add({plain()});
  const auto first = w.given.at(0).fence;
  CHECK(w.ask(other, queue_end{"q", {{1, first}}}).code == errc::lock_lost);
  w.end(w.c, 1, work_outcome::handed_back);
  CHECK(w.given.at(0).fence > first);
  CHECK(w.given.at(0).attempt == 1);
  CHECK(w.ask(w.c, queue_end{"q", {{1, first}}}).code == errc::lock_lost);
  CHECK(w.end(w.c, 1) == done(1));
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: a passive session gets nothing until it is active", "[queues]") {
  queue_world w;
  w.work(w.c, 1);
  w.ask(w.c, set_activity{false});
  w.add({plain()});
  CHECK(w.given.empty());
  w.noted(w.ask(w.c, set_activity{true}));
  CHECK(w.given_ids() == ids{1});
}

TEST_CASE("queues: what is lost with its node five times is put aside; a closed session loses nothing", "[queues]") {
  queue_world w;
  w.add({plain()});
  for (int i = 0; i < 10; ++i) {
    auto worker = w.open(2);
    w.work(worker, 1);
    REQUIRE(std::exchange(w.given, {}).size() == 1);
    i < 5 ? w.duty(close_session{worker.epoch}) : w.expire(worker);
  }
  CHECK(w.seen<entry_put_aside>().at(0).error == "its node was lost, 5 times");
  CHECK(w.q().record().aside.count == 1);
}

TEST_CASE("queues: nine of ten takings go by priority, the tenth to what is due longest", "[queues]") {
  queue_world w(few_cards());
  w.add({plain(0), plain(0), plain(5)});
  w.pass(1ms);
  w.add(std::vector(20, plain(9)));
  w.work(w.c, 1);
  CHECK(w.drain() == ids{4, 5, 6, 7, 8, 9, 10, 11, 12, 1, 13, 14, 15, 16, 17, 18, 19, 20, 21, 2, 22, 23, 3});
}

TEST_CASE("queues: pauses double up to the longest, give or take a fifth", "[queues]") {
  const queue_options o;
  std::set<milliseconds> first;
  for (std::uint64_t id = 1; id < 200; ++id) {
    first.insert(pause_after(o, id, 1));
    CHECK(std::chrono::abs(pause_after(o, id, 4) - 80s) <= 16s);
    CHECK(std::chrono::abs(pause_after(o, id, 1'000'000) - 1h) <= 12min);
  }
  CHECK(*first.begin() == 8s);
  CHECK(*first.rbegin() == 12s);
}

TEST_CASE("queues: a group waits for the retry of its head, and goes on when that is aside", "[queues]") {
  queue_world w(few_cards());
  w.ask(w.c, queue_set{"q", {.attempts = 2}});
  w.work(w.c, 10);
  w.add({in_group("a"), in_group("a", 9), in_group("a"), in_group("a"), in_group("a"), in_group("b")});
  w.end(w.c, 1, work_outcome::failed);
  w.restart();
  CHECK(w.drain() == ids{6});
  w.pass(13s);
  w.load();
  REQUIRE(w.given_ids() == ids{1});
  CHECK(w.given[0].attempt == 2);
  CHECK(w.given[0].error == "why");
  w.end(w.c, 1, work_outcome::failed);
  CHECK(w.drain() == ids{2, 3, 4, 5});
  CHECK(w.order(w.order_for(1, entry_order::retry)) == order_outcome::done);
  CHECK(w.given.at(0).attempt == 1);
  CHECK(w.drain() == ids{1});
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: with too many groups that wait no further one begins, and all go on in the end", "[queues]") {
  auto max = few_cards();
  max.groups = 2;
  queue_world w(max);
  w.work(w.c, 10);
  w.add({in_group("a"), in_group("b"), in_group("c"), in_group("a")});
  w.end(w.c, 1, work_outcome::failed);
  w.end(w.c, 2, work_outcome::failed);
  w.add({plain(5)});
  CHECK(w.drain() == ids{5});
  w.pass(13s);
  auto rest = w.drain();
  std::ranges::sort(rest);
  CHECK(rest == ids{1, 2, 3, 4});
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: memory does not grow with what waits", "[queues]") {
  queue_world w(few_cards());
  const auto groups = GENERATE(0, 3, 1'000);
  std::vector<queue_item> items;
  for (int i = 0; i < 1'000; ++i) items.push_back(in_group(groups == 0 ? "" : fmt::format("g{}", i % groups)));
  w.add(items);
  w.add(std::vector(1'000, delayed(1h)));
  w.load();
  CHECK(w.q().lanes().in_memory().size() <= 9);
  CHECK(w.disk.all<queue_group>().size() <= 4);
  w.restart();
  w.work(w.c, 1);
  const auto all = w.drain();
  CHECK(all.size() == 1'000);
  std::map<std::string, std::uint64_t> last;
  CHECK(std::ranges::all_of(all, [&](auto id) { return std::exchange(last[items.at(id - 1).group], id) < id; }));
}

TEST_CASE("queues: an entry that is done before the state is written costs no row", "[queues]") {
  queue_world w;
  w.work(w.c, 1);
  const auto apply = [&](command_body b) {
    return w.m.apply(++w.index, w.term, {w.c.epoch, ++w.c.seq, {}, w.now, std::move(b)}).happened;
  };
  const auto taken = get<entry_taken>(apply(queue_add{"q", {in_group("a")}}).at(0));
  CHECK(taken.text->message == "m");
  apply(queue_end{"q", {{1, taken.card.fence}}});
  std::string classes;
  for (const auto& write : w.m.take_writes()) classes += class_of(write);
  CHECK(classes == "gsu");
}

TEST_CASE("queues: a load is void when a card has left its lane since it was read", "[queues]") {
  queue_world w(few_cards());
  w.add(std::vector(8, plain()));
  w.work(w.c, 4);
  const auto read = w.read(w.q().lanes().wanted_loads(w.max, 1).at(0));
  w.add({plain()});
  SECTION("by a removal") {
    CHECK(w.order(w.order_for(5, entry_order::remove)) == order_outcome::done);
    w.duty(read);
    CHECK(w.q().lanes().find(5) == nullptr);
    CHECK(w.drain() == ids{1, 2, 3, 4, 6, 7, 8, 9});
  }
  SECTION("by the same load of another leader, which also voids the removal of its cards, and of no other") {
    const auto loaded = w.order_for(8, entry_order::remove), behind = w.order_for(9, entry_order::remove);
    w.add({plain()});
    CHECK(w.duty(read) == done(1));
    CHECK(w.duty(read) == done(0));
    for (std::uint64_t id = 1; id <= 8; ++id) w.end(w.c, id);
    CHECK(w.order(loaded) == order_outcome::moved);
    CHECK(w.order(behind) == order_outcome::done);
    CHECK(w.order(behind) == order_outcome::moved);
    CHECK(w.drain() == ids{10});
  }
  SECTION("with its queue") {
    CHECK(w.ask(w.c, queue_drop{"q"}).code == errc::held);
    w.work(w.c, 0);
    for (const auto id : w.given_ids()) w.end(w.c, id);
    CHECK(w.ask(w.c, queue_drop{"q"}) == done(1));
    CHECK(w.rows() == 0);
    w.add(std::vector(8, plain()));
    CHECK(w.duty(read) == done(0));
    w.work(w.c, 1);
    CHECK(w.drain() == ids{10, 11, 12, 13, 14, 15, 16, 17});
  }
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: none is due before its time, and none is missed that came while the leader read", "[queues]") {
  queue_world w;
  w.work(w.c, 10);
  w.add({delayed(1s), delayed(1h)});
  w.pass(1s);
  CHECK(w.drain().empty());
  w.pass(1ms);
  const auto read = w.read_later();
  w.add({delayed(1min)});
  w.noted(w.duty(read));
  CHECK(w.drain() == ids{1});
  w.pass(61s);
  CHECK(w.drain() == ids{3});
  w.pass(24h);
  w.duty(set_time{w.now, 24h});  // a clock leaps: no time has passed
  w.noted(w.duty(w.read_later()));
  CHECK(w.given.empty());
}

TEST_CASE("queues: a clock jump shortens no backoff, expiry or deduplication window", "[queues]") {
  queue_world w;
  const auto is_over = GENERATE(false, true);
  const auto jump_and_pass = [&](milliseconds period) {
    w.pass(24h);
    REQUIRE(w.duty(set_time{w.now, 24h}).ok());
    w.pass(is_over ? period + 1ms : period - 1ms);
    w.do_duties();
  };
  SECTION("backoff") {
    w.work(w.c, 1);
    w.add({plain()});
    w.end(w.c, 1, work_outcome::failed);
    jump_and_pass(pause_after(queue_options{}, 1, 1));
    w.noted(w.duty(w.read_later()));
    CHECK(w.given.size() == (is_over ? 1 : 0));
  }
  SECTION("expiry") {
    w.add({{.expires = 1min}});
    jump_and_pass(1min);
    w.work(w.c, 1);
    CHECK(w.given.size() == (is_over ? 0 : 1));
  }
  SECTION("deduplication window") {
    w.add({with_key("a")});
    jump_and_pass(10min);
    CHECK(w.add({with_key("a"), with_key("a")}).ids == (is_over ? ids{2, 2} : ids{1, 1}));
  }
}

TEST_CASE("queues: an entry whose turn comes after its end is not begun", "[queues]") {
  queue_world w;
  w.add({{.group = "a", .expires = 1s}, {.group = "a", .expires = 1min}});
  w.pass(2s);
  w.work(w.c, 1);
  CHECK(w.drain() == ids{2});
  CHECK(w.q().record().totals.expired == 1);
}

TEST_CASE("queues: remove takes an entry wherever it waits, and not from its worker", "[queues]") {
  queue_world w(few_cards());
  w.work(w.c, 1);
  w.add(std::vector(6, in_group("a")));
  w.add({delayed(1h)});
  CHECK(w.ask(w.c, w.order_for(1, entry_order::remove)).code == errc::held);
  CHECK(w.order(w.order_for(7, entry_order::retry)) == order_outcome::nothing);
  w.end(w.c, 1, work_outcome::failed);
  for (const auto id : {2, 4, 7, 1}) CHECK(w.order(w.order_for(id, entry_order::remove)) == order_outcome::done);
  CHECK(w.drain() == ids{3, 5, 6});
  CHECK(w.q().record().bytes == 0);
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: a key gives the same entry while it is remembered, done or not", "[queues]") {
  auto max = few_cards();
  max.queue_keys = 2;
  queue_world w(max);
  w.work(w.c, 10);
  CHECK(w.add({with_key("a")}) == done(1, 1));
  w.drain();
  w.restart();
  CHECK(w.add({plain(), with_key("a"), with_key("b"), with_key("b")}).ids == ids{2, 1, 3, 3});
  CHECK(w.add({with_key("c")}).code == errc::limit);
  CHECK(w.add({with_key("a")}).ids == ids{1});
  w.pass(10min + 1ms);
  CHECK(w.m.next_duty(w.now) == w.now + 999ms);
  w.pass(1s);
  w.do_duties();
  CHECK(w.disk.all<queue_key>().empty());
  CHECK(w.add({with_key("a")}) == done(4, 4));
}

TEST_CASE("queues: keys go with their queue, however many there are", "[queues]") {
  const auto level = GENERATE(level_with::queues, level_with::atomic_queue_drops);
  queue_world w({}, level);
  std::vector<queue_item> items(10'000);
  for (std::size_t i = 0; i < items.size(); ++i) items[i].key = std::to_string(i);
  w.add(items);
  w.add({with_key("a")});
  w.ask(w.c, queue_add{"r", {with_key("a")}});
  if (level < level_with::atomic_queue_drops) CHECK(w.ask(w.c, queue_drop{"q"}).code == errc::unavailable);
  CHECK(w.ask(w.c, queue_drop{"q"}) == done(1));
  CHECK(w.disk.all<queue_key>().size() == 1);
  CHECK(w.add({with_key("a")}) == done(10'003, 10'003));
  w.do_duties();
  CHECK(queues_in(w.m).next_forget() > w.now);
  w.restart();
  CHECK(w.add({with_key("a"), with_key("0")}).ids == ids{10'003, 10'004});
}

TEST_CASE("queues: a hyphen in a name needs its feature level", "[queues]") {
  queue_world old({}, level_with::queues);
  CHECK(old.ask(old.c, queue_set{"q-r"}).code == errc::unavailable);
  CHECK(old.ask(old.c, queue_add{"q-r", {plain()}}).code == errc::unavailable);
  CHECK(old.ask(old.c, queue_work{"q-r", 1}).code == errc::unavailable);
  CHECK(queues_in(old.m).find("q-r") == nullptr);

  queue_world w({}, level_with::queue_hyphens);
  w.add({plain()});
  CHECK(w.ask(w.c, queue_add{"q-r", {plain()}}).ok());
  CHECK(w.ask(w.c, queue_drop{"q"}) == done(1));
  w.restart();
  REQUIRE(queues_in(w.m).find("q-r") != nullptr);
  CHECK(queues_in(w.m).find("q-r")->record().entries == 1);
}

TEST_CASE("queues: a queue at its key quota leaves room for others", "[queues]") {
  limits max;
  max.queue_keys = 100;
  const auto level = GENERATE(level_with::queues, level_with::queue_quotas);
  queue_world w(max, level);
  ids counts;
  for (const auto* name : {"q", "r", "s"}) {
    auto& n = counts.emplace_back();
    while (w.ask(w.c, queue_add{name, {with_key(std::to_string(n))}}).ok()) ++n;
  }
  CHECK(counts == (level == level_with::queues ? ids{100, 0, 0} : ids{100, 20, 4}));
}

TEST_CASE("queues: a changed key window applies to existing keys", "[queues]") {
  const auto level = GENERATE(level_with::queues, level_with::queue_quotas);
  queue_world w({}, level);
  w.add({with_key("old")});
  w.ask(w.c, queue_add{"r", {with_key("other")}});
  w.pass(5min);
  w.add({with_key("new")});
  w.ask(w.c, queue_set{"q", {.key_window = 24h}});
  w.ask(w.c, queue_set{"q", {.key_window = 1min}});
  w.restart();
  w.do_duties();
  if (level == level_with::queues) {
    CHECK(w.disk.all<queue_key>().size() == 3);
    return;
  }
  CHECK(w.disk.all<queue_key>().size() == 2);
  w.pass(1min);
  CHECK(w.add({with_key("old"), with_key("new")}).ids == ids{4, 3});
  w.pass(1ms);
  CHECK(w.add({with_key("old"), with_key("new")}).ids == ids{4, 5});
  w.pass(62s);
  w.do_duties();
  CHECK(w.disk.all<queue_key>().size() == 1);
}

TEST_CASE("queues: the log is stamped while an entry is delayed or may expire", "[queues]") {
  queue_world w;
  const auto start = w.now;
  const auto stamped_after_40s = [&](queue_item item) {
    w.add({std::move(item)});
    w.restart();
    for (int i = 0; i < 40; ++i) {
      w.pass(1s);
      w.do_duties();
    }
    return w.m.lived() - start;
  };
  SECTION("delayed") { CHECK(stamped_after_40s(delayed(45s)) == 40s); }
  SECTION("expiring") { CHECK(stamped_after_40s({.expires = 15s}) == 20s); }
  SECTION("neither") { CHECK(stamped_after_40s(plain()) == 0s); }
}

TEST_CASE("queues: removed entries report their size to the disk, and a small queue erases no range", "[queues]") {
  queue_world w;
  w.add({{.message = std::string(50'000, 'x'), .key = "k", .group = "g"}, in_group("g")});
  const bool drops = GENERATE(false, true);
  command removal{{}, {}, {}, w.now, queue_order{"q", 1, entry_order::remove}};
  if (drops) removal.body = queue_drop{"q"};
  REQUIRE(w.m.apply(++w.index, w.term, removal).result.ok());
  const auto writes = w.m.take_writes();
  std::size_t freed = 0;
  for (const auto& x : writes) {
    CHECK_FALSE(std::holds_alternative<erase_range>(x));
    if (const auto* e = std::get_if<coterie::machine::erase>(&x)) freed += e->frees;
  }
  CHECK(freed / 1'000 == 50);
  w.disk.carry_out(writes);
  CHECK(w.rows() == (drops ? 0 : 3));
  w.restart();
}

TEST_CASE("queues: a worker is served again when a newer session of its node ends unused", "[queues]") {
  queue_world w;
  w.work(w.c, 1);
  const auto unused = w.open(1);
  w.add({plain()});
  CHECK(w.given.empty());
  w.noted(w.duty(close_session{unused.epoch}));
  CHECK(w.given_ids() == ids{1});
}

TEST_CASE("queues: a full one takes nothing of an add, and what is aside counts", "[queues]") {
  limits max;
  max.queues = 1;
  queue_world w(max);
  w.ask(w.c, queue_set{"q", {.most_entries = 3, .most_bytes = 10}});
  w.work(w.c, 1);
  w.add({plain(), plain()});
  w.end(w.c, 1, work_outcome::refused);
  CHECK(w.add({plain(), plain()}).code == errc::limit);
  CHECK(w.add({{.message = "1234567"}}).code == errc::limit);
  CHECK(w.add({{.message = "123456"}}) == done(3, 3));
  CHECK(w.ask(w.c, queue_add{"another", {plain()}}).code == errc::limit);
}

TEST_CASE("queues: wrong arguments change nothing", "[queues]") {
  queue_world w;
  CHECK(w.add({}).code == errc::bad_argument);
  CHECK(w.add({plain(10)}).code == errc::bad_argument);
  CHECK(w.add({delayed(-1ms)}).code == errc::bad_argument);
  CHECK(w.add({{.delay = 2s, .expires = 1s}}).code == errc::bad_argument);
  CHECK(w.add({{.message = "\xff"}}).code == errc::bad_argument);
  CHECK(w.add({{.message = std::string((1u << 20) + 1, 'x')}}).code == errc::limit);
  CHECK(w.add({in_group(std::string("a\0b", 3))}).code == errc::bad_name);
  CHECK(w.ask(w.c, queue_add{"Mail", {plain()}}).code == errc::bad_name);
  CHECK(w.ask(w.c, queue_set{"q", {.attempts = 0}}).code == errc::bad_argument);
  CHECK(w.ask(w.c, queue_work{"q", 1'001}).code == errc::limit);
  CHECK(queues_in(w.m).all().empty());
  world before;
  auto old = before.open(1);
  CHECK(before.ask(old, queue_add{"q", {plain()}}).code == errc::unavailable);
}
