// Queues as hosts see them (docs/services/queues.md), in clusters of 1, 3 and 5 nodes.
#include <algorithm>
#include <array>
#include <atomic>
#include <map>
#include <set>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using steady = std::chrono::steady_clock;
using turn = std::function<void()>;

void wait_for_stop(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
}

/// Nodes that all vote, and come back at their addresses: all of 127.0.0.0/8 is this machine. To start them is most of
/// a test's time, so scenes share them, each with a queue of its own.
struct cluster {
  temporary_directory home;
  std::vector<std::string> at;
  std::vector<node> list;
  const ms lease;
  std::string name = "q";  ///< of the present scene's queue

  /// With the usual lease no entry moves by it in a test's time.
  explicit cluster(std::size_t n, ms session_ttl = longest_ttl) : lease(session_ttl) {
    std::random_device random;
    const auto net = "127." + std::to_string(random() % 250 + 1) + "." + std::to_string(random() % 250 + 1) + ".";
    while (at.size() < n) at.push_back(net + std::to_string(at.size() + 1));
    start_all();
  }
  ~cluster() { crash(); }
  node& operator[](std::size_t i) { return list[i]; }
  std::size_t size() const { return at.size(); }

  node start(std::size_t i) const {
    return start_node({static_cast<char>('a' + i)}, home, size() == 1 ? std::vector<std::string>() : at,
                      {.bind = at[i], .session_ttl = lease});
  }
  void start_all() {
    list.clear();
    while (list.size() < size()) list.push_back(start(list.size()));
    for (auto& n : list) REQUIRE(n.wait_ready(patience));
  }
  void crash() {
    for (auto& n : list) n.stop(0ms);
  }
  void play(const std::string& title, void (&scene)(cluster&)) {
    INFO(title << ", on " << size() << " nodes");
    name += 'q';
    scene(*this);
  }
};

struct taking : queue_entry {
  std::size_t node = 0;
  steady::time_point at{};
};

/// Handlers that note what they are given.
struct takings : mailbox<taking> {
  using deed = std::function<work_result(const queue_entry&, const std::stop_token&)>;
  work_handler by(std::size_t node, deed then = {}) {
    return [this, node, then](const queue_entry& e, const std::stop_token& stop, const progress&) {
      put({e, node, steady::now()});
      return then ? then(e, stop) : work_result::done();
    };
  }
  std::vector<subscription> on_all(cluster& w, std::uint32_t at_a_time, const deed& then = {}) {
    std::vector<subscription> all;
    for (auto& n : w.list) all.push_back(n.open_queue(w.name).work(by(all.size(), then), at_a_time));
    return all;
  }
};

work_result until_stopped(const queue_entry&, const std::stop_token& stop) {
  wait_for_stop(stop);
  return work_result::retry("stopped");
}

bool comes_to(const queue& q, auto count, std::uint64_t n,
              std::source_location caller = std::source_location::current()) {
  // It keeps waiting while the count approaches n, because thousands of entries take long under a sanitizer.
  auto distance = ~std::uint64_t{0};
  const auto approaches = [&](std::uint64_t now) {
    const auto left = std::max(now, n) - std::min(now, n);
    return left < std::exchange(distance, std::min(left, distance));
  };
  // NOLINTNEXTLINE(bugprone-infinite-loop): `approaches` updates the distance.
  while (distance != 0) eventually([&] { return std::invoke(count, q.details()); }, approaches, patience, caller);
  return true;
}

/// Their messages are their numbers.
std::vector<queue_item> numbered(std::size_t n, const queue_item& like = {}) {
  std::vector<queue_item> items(n, like);
  for (std::size_t i = 0; i < n; ++i) items[i].message += std::to_string(i);
  return items;
}

void no_entry_waits_behind_a_long_one(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name);
  const std::uint32_t each = w.size() == 1 ? 3 : 1;
  const auto places = each * w.size();
  const auto workers = taken.on_all(w, each, [](const queue_entry& e, const std::stop_token& stop) {
    return e.type == "long" ? until_stopped(e, stop) : work_result::done();
  });
  REQUIRE(comes_to(q, &queue_info::places, places));

  q.add(numbered(places - 1, {.type = "long"}));
  std::set<std::size_t> busy;
  for (std::size_t i = 1; i < places; ++i) busy.insert(taken.take().node);
  CHECK(busy.size() == std::max<std::size_t>(w.size() - 1, 1));

  const auto ids = q.add(numbered(20, {.type = "short", .group = "g", .priority = 7, .expires = 1h}));
  std::uint64_t fence = 0;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const auto t = taken.take();
    CHECK((t.id == ids[i] && t.message == std::to_string(i) && t.attempt == 1 && t.error.empty()));
    CHECK((t.type == "short" && t.group == "g" && t.priority == 7 && t.expires == 1h && t.created > wall_time()));
    CHECK(std::exchange(fence, t.fence) < t.fence);
    CHECK((w.size() == 1 || !busy.contains(t.node)));
  }
  REQUIRE(comes_to(q, &queue_info::done, 20));
  const auto info = w.list.back().open_queue(w.name).details();
  CHECK((info.length == 0 && info.active() == places - 1 && info.added == 19 + places && info.rate > 0));
}

void urgent_entries_starve_no_other(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name);
  const auto humble = q.add({.priority = 0});
  q.add(numbered(3, {.priority = 9}));
  const auto worker =
      w.list.back().open_queue(w.name).work(taken.by(0, [&](const queue_entry&, const std::stop_token&) {
        q.add({.priority = 9});
        return work_result::done();
      }));
  for (int i = 0; i < 9; ++i) CHECK(taken.take().priority == 9);
  CHECK(taken.take().id == humble);
}

void failures_outlive_rolling_restarts(cluster& w) {
  const std::size_t many = w.size() == 3 ? 10'000 : 2'000;
  takings taken;
  const auto ids = w[0].open_queue(w.name, queue_options{.pause = 50ms}).add(numbered(many));
  std::vector<subscription> workers;
  for (auto& n : w.list) {
    const auto fail_once = [](const queue_entry& e, const std::stop_token& stop, const progress&) {
      return e.attempt == 1 ? work_result::retry("no " + e.message) : until_stopped(e, stop);
    };
    workers.push_back(n.open_queue(w.name).work(fail_once, 100));
  }
  REQUIRE(comes_to(w[0].open_queue(w.name), &queue_info::failed, many));

  for (std::size_t i = 0; i < w.size(); ++i) {
    w[i].stop();
    w[i] = w.start(i);
    REQUIRE(w[i].wait_ready(patience));
    workers[i] = w[i].open_queue(w.name).work(taken.by(i), 100);
  }
  std::set<std::uint64_t> second;
  for (std::size_t i = 0; i < many; ++i)
    if (const auto t = taken.take(); t.attempt == 2 && t.error == "no " + t.message) second.insert(t.id);
  CHECK(std::equal(second.begin(), second.end(), ids.begin(), ids.end()));
  const auto q = w[0].open_queue(w.name);
  REQUIRE(comes_to(q, &queue_info::done, many));
  CHECK((q.details().failed == many && q.details().bytes == 0 && taken.size() == 0));
}

void a_full_queue_refuses(cluster& w) {
  auto mutex = w.list.back().locks().get("l");
  const std::scoped_lock held(mutex);
  const queue_options options{.most_entries = 2'000, .most_bytes = 100'000, .warn_length = 1'000};
  w[0].open_queue(w.name, options);
  auto q = w.list.back().open_queue(w.name);
  CHECK(thrown([&] { q.add({.message = std::string(100'001, 'x')}); }).says("is full"));
  CHECK(q.details().warning.empty());
  const auto ids = q.add(numbered(1'999));
  CHECK(code_of([&] { q.add(numbered(2)); }) == errc::limit);
  const auto last = q.add({.key = "last"});
  CHECK(code_of([&] { q.add({.message = "more"}); }) == errc::limit);
  CHECK(q.add({.key = "last"}) == last);
  const auto info = q.details();
  CHECK((info.options == options && info.length == 2'000 && info.ready() == 2'000 && !info.warning.empty()));
  CHECK(eventually([&] { return q.details().oldest > 0ms; }));

  CHECK(mutex.held());
  CHECK_FALSE(code_of([&] { w[0].open_queue("other").add({.message = "room"}); }));
  CHECK(q.remove(ids.back()));
  CHECK_FALSE(code_of([&] { q.add({.message = "more"}); }));
}

void groups_keep_their_order(cluster& w) {
  constexpr std::size_t groups = 6, each = 30;
  takings taken;
  std::array<std::atomic<int>, groups> inside{};
  std::atomic<bool> overlapped = false;
  auto q = w[0].open_queue(w.name, queue_options{.pause = 1ms});
  const auto stuck = q.add(numbered(2, {.type = "stuck", .group = "0"}));
  auto items = numbered((groups - 1) * each);
  for (std::size_t i = 0; i < items.size(); ++i) items[i].group = std::to_string(1 + i % (groups - 1));
  const auto ids = q.add(items);

  const auto workers = taken.on_all(w, 4, [&](const queue_entry& e, const std::stop_token&) {
    auto& count = inside.at(std::stoul(e.group));
    if (++count > 1) overlapped = true;
    std::this_thread::yield();
    --count;
    if (e.id == stuck[0]) return work_result::retry("not now", 1h);
    return e.id % 7 == 0 && e.attempt < 3 ? work_result::retry("again") : work_result::done();
  });
  std::map<std::string, std::vector<std::uint64_t>> expected{{"0", {stuck[0]}}}, seen;
  for (std::size_t i = 0; i < ids.size(); ++i)
    for (int n = ids[i] % 7 == 0 ? 3 : 1; n > 0; --n) expected[items[i].group].push_back(ids[i]);
  for (const auto& [group, list] : expected)
    for (std::size_t i = 0; i < list.size(); ++i) {
      const auto t = taken.take();
      seen[t.group].push_back(t.id);
    }
  CHECK((seen == expected));
  REQUIRE(comes_to(q, &queue_info::done, ids.size()));
  REQUIRE(comes_to(q, &queue_info::delayed, 1));
  CHECK((q.details().blocked() == 1 && q.details().length == 2 && taken.size() == 0 && !overlapped));
  CHECK(q.remove(stuck[0]));
  CHECK(taken.take().id == stuck[1]);
}

void keys_add_once(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name), there = w.list.back().open_queue(w.name);
  const auto id = q.add({.message = "first", .key = "k"});
  const auto ids = there.add(std::vector<queue_item>{{.key = "new"}, {.key = "k"}, {.key = "new"}, {}});
  CHECK((ids.size() == 4 && ids[1] == id && ids[0] == ids[2] && std::set(ids.begin(), ids.end()).size() == 3));
  const auto worker = there.work(taken.by(0));
  const auto first = taken.take();
  CHECK((first.message == "first" && first.key == "k"));
  REQUIRE(comes_to(q, &queue_info::done, 3));
  CHECK((there.add({.key = "k"}) == id && q.details().added == 3));

  auto brief = w[0].open_queue("brief", queue_options{.key_window = 20ms});
  const auto other = brief.add({.key = "k"});
  CHECK(other != id);
  CHECK(eventually([&] { return brief.add({.key = "k"}) != other; }));
}

void absolute_times_and_long_backoffs_hold(cluster& w) {
  takings taken;
  auto q = w.list.back().open_queue(w.name, queue_options{.pause = 24h});
  CHECK(q.details().options.longest_pause == 24h);
  CHECK(code_of([&] { w[0].open_queue(w.name, queue_options{.pause = 24h, .longest_pause = 1min}); }) ==
        errc::bad_argument);

  const auto now = std::chrono::floor<ms>(std::chrono::system_clock::now());
  const auto id = q.add({.message = "tomorrow"}, add_options().not_before(now + 24h));
  CHECK(q.entry(id)->due == now + 24h);
  q.add({.message = "past"}, add_options().not_before(wall_time()));
  q.add({.message = "soon"}, add_options().not_before(now + 50ms));
  const auto worker =
      q.work(taken.by(0, [](const queue_entry&, const std::stop_token&) { return work_result::done(); }));
  CHECK(taken.take().message == "past");
  CHECK(taken.take().message == "soon");
  CHECK(q.details().delayed() == 1);
}

void nothing_comes_early(cluster& w) {
  takings taken;
  auto q = w.list.back().open_queue(w.name, queue_options{.attempts = 4, .pause = 30ms});
  q.add({.message = "expired", .expires = 1ms});
  q.add({.message = "next year", .delay = 365 * 24h});
  q.add({.message = "soon", .delay = 5ms});
  REQUIRE(comes_to(q, &queue_info::delayed, 1));
  const auto worker = q.work(taken.by(0, [](const queue_entry& e, const std::stop_token&) {
    return e.message == "soon" ? work_result::done() : work_result::retry("no");
  }));
  CHECK(taken.take().message == "soon");
  CHECK(q.details().expired == 1);

  auto before = steady::now();
  q.add({.message = "fails", .delay = 100ms});
  std::uint64_t attempt = 0;
  for (const auto least : {100ms, 24ms, 48ms, 96ms}) {
    const auto t = taken.take();
    CHECK((t.message == "fails" && t.attempt == ++attempt));
    CHECK(t.at - std::exchange(before, t.at) >= least);
  }
  REQUIRE(comes_to(q, &queue_info::dead, 1));
  CHECK((q.details().delayed() == 1 && q.details().failed == 4 && taken.size() == 0));
}

void what_failed_is_aside(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name, queue_options{.attempts = 2, .pause = 1h});
  const auto ids = q.add(std::vector<queue_item>{{.type = "refused"}, {.type = "failed"}, {.type = "odd"}});
  auto worker =
      w.list.back().open_queue(w.name).work([](const queue_entry& e, const std::stop_token&, const progress&) {
        if (e.type == "refused") return work_result::reject(std::string(999, 'x') + "\u00e4");
        if (e.attempt == 1) return work_result::retry("first", -1ms);
        if (e.type == "odd") throw 1;
        throw std::runtime_error("second, after " + e.error);
      });
  REQUIRE(comes_to(q, &queue_info::dead, 3));
  worker = {};
  const auto aside = q.dead_letters();
  REQUIRE(aside.size() == 3);
  CHECK((aside[0].id == ids[0] && aside[0].type == "refused" && aside[0].attempt == 1));
  CHECK(aside[0].error == std::string(999, 'x'));
  CHECK((aside[1].error == "second, after first" && aside[1].attempt == 2 && !aside[2].error.empty()));
  CHECK((q.dead_letters(ids[0], 1).size() == 1 && q.dead_letters(ids[0], 1).at(0).id == ids[1]));

  CHECK(q.remove(ids[0]));
  CHECK_FALSE((q.remove(ids[0]) || q.retry_now(ids[0])));
  worker = q.work(taken.by(0, until_stopped));
  CHECK(q.retry_now(ids[1]));
  const auto again = taken.take();
  CHECK((again.id == ids[1] && again.attempt == 1));
  CHECK_FALSE(q.retry_now(ids[1]));
  CHECK(code_of([&] { q.remove(ids[1]); }) == errc::held);
  CHECK(code_of([&] { q.drop(); }) == errc::held);

  worker = {};
  REQUIRE((comes_to(q, &queue_info::active, 0) && comes_to(q, &queue_info::places, 0)));
  CHECK(q.drop());
  CHECK_FALSE(q.drop());
  CHECK((q.details().length == 0 && q.details().options == queue_options() && q.dead_letters().empty()));
  worker = q.work(taken.by(0));
  const auto id = q.add({.type = "new"});
  const auto fresh = taken.take();
  CHECK((fresh.id == id && fresh.fence > again.fence));
}

void a_backlog_comes_whole(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name);
  auto items = numbered(2'200, {.message = std::string(4'000, 'm')});
  for (const std::size_t i : {0, 1'100, 2'199}) items[i].message.resize(1U << 20, 'l');
#ifdef __SANITIZE_THREAD__  // TSan takes longer than an election timeout to copy all items.
  const std::size_t per_add = 100;
#else
  const std::size_t per_add = items.size();
#endif
  std::vector<std::uint64_t> ids;
  while (ids.size() < items.size())
    for (const auto id : q.add(std::span(items).subspan(ids.size(), per_add))) ids.push_back(id);
  const auto refuse = [](const queue_entry&, const std::stop_token&) { return work_result::reject("no"); };
  const auto worker = w.list.back().open_queue(w.name).work(taken.by(0, refuse), 50);
  std::map<std::uint64_t, taking> by_fence;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    auto t = taken.take();
    by_fence[t.fence] = t;
  }
  std::size_t right = 0;
  for (const auto& [fence, t] : by_fence) right += t.id == ids[right] && t.message == items[right].message;
  CHECK(right == ids.size());

  REQUIRE(comes_to(q, &queue_info::dead, ids.size()));
  right = 0;
  for (const auto& e : q.dead_letters(0, 3'000)) right += e.id == ids.at(right) && e.message == items[right].message;
  CHECK(right == ids.size());
}

void ends_hand_back(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name, queue_options{.attempts = 1});
  auto& last = w.list.back();
  const auto work_on = [&](std::size_t i) { return w[i].open_queue(w.name).work(taken.by(i, until_stopped)); };
  const auto id = q.add({.message = "long"});
  std::uint64_t fence = 0;
  const auto comes_to_node = [&](std::size_t i) {
    const auto t = taken.take();
    return t.node == i && t.id == id && t.attempt == 1 && t.error.empty() && std::exchange(fence, t.fence) < t.fence;
  };
  auto here = work_on(0);
  CHECK(comes_to_node(0));
  const auto there = work_on(w.size() - 1);
  here = {};
  CHECK(comes_to_node(w.size() - 1));

  last.passivate(0ms);
  REQUIRE(comes_to(q, &queue_info::ready, 1));
  CHECK(taken.size() == 0);
  last.activate();
  CHECK(comes_to_node(w.size() - 1));

  if (w.size() == 1) return;
  here = work_on(0);
  last.stop();
  CHECK(comes_to_node(0));
  CHECK(q.details().failed == 0);
  last = w.start(w.size() - 1);
  REQUIRE(last.wait_ready(patience));
}

void a_refused_lock_uses_no_attempt(cluster& w) {
  takings taken;
  auto q = w[0].open_queue(w.name, queue_options{.attempts = 1});
  auto page = w[0].locks().get(w.name);
  std::unique_lock held(page);
  const auto wait_for_lock = [&](const queue_entry& e, const std::stop_token&) {
    if (e.message == "no drain") throw std::system_error(errc::passive);
    try {
      const std::scoped_lock lock(page);
    } catch (const std::system_error&) {
      if (e.message == "refusal") throw;
      if (e.message == "cause") std::throw_with_nested(std::runtime_error("cannot edit the page"));
      throw std::runtime_error("another failure");
    }
    return work_result::done();
  };
  const auto worker = q.work(taken.by(0, wait_for_lock), 4);
  for (const auto* message : {"no drain", "refusal", "cause", "other"}) {
    q.add({.message = message});
    taken.take();
  }
  REQUIRE(comes_to(q, &queue_info::dead, 1));
  std::jthread drain([&] { w[0].passivate(patience); });
  CHECK(comes_to(q, &queue_info::active, 0));
  CHECK((q.details().ready() == 2 && q.details().dead() == 2));
  held.unlock();
  drain.join();
  w[0].activate();
  CHECK(comes_to(q, &queue_info::done, 2));
}

void entries_outlive_a_crash_of_all(cluster& w) {
  takings taken;
  const queue_options options{.attempts = 3};
  auto q = w[0].open_queue(w.name, options);
  const auto refused = q.add({.key = "k"});
  {
    const auto worker = q.work([](const auto&, const auto&, const auto&) { return work_result::reject("no"); });
    REQUIRE(comes_to(q, &queue_info::dead, 1));
  }
  REQUIRE(comes_to(q, &queue_info::places, 0));
  q.add({.delay = 1h});
  const auto ids = q.add(numbered(20, {.group = "g"}));
  w.crash();
  CHECK(code_of([&] { q.add({.message = "late"}); }) == errc::closed);
  w.start_all();

  q = w.list.back().open_queue(w.name);
  const auto info = q.details();
  CHECK((info.options == options && info.ready() == 1 && info.blocked() == 19 && info.delayed() == 1));
  CHECK((q.dead_letters().at(0).error == "no" && q.add({.key = "k"}) == refused));
  const auto workers = taken.on_all(w, 2);
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const auto t = taken.take();
    CHECK((t.id == ids[i] && t.message == std::to_string(i)));
  }
}

void workers_come_and_go(cluster& w) {
  takings taken;
  auto q = w.list.back().open_queue(w.name, queue_options{.attempts = 1});
  const auto ids = q.add(numbered(1'500));
  std::set<std::uint64_t> done;
  for (int round = 0; round < 30 && done.size() < ids.size(); ++round) {
    {
      const auto worker = q.work(taken.by(0), 16);
      if (round % 2 == 0) done.insert(taken.take().id);
    }
    while (taken.size() > 0) REQUIRE(done.insert(taken.take().id).second);
  }
  const auto worker = q.work(taken.by(0), 16);
  while (done.size() < ids.size()) REQUIRE(done.insert(taken.take().id).second);
  CHECK(comes_to(q, &queue_info::done, ids.size()));
}

void entries_wait_for_the_executor(cluster& w) {
  takings taken;
  mailbox<turn> turns;
  auto q = w[0].open_queue(w.name, queue_options{.attempts = 1});
  const executor by_hand = [&](turn t) { turns.put(std::move(t)); };
  auto worker = q.work(taken.by(0), 2, by_hand);
  const auto ids = q.add(numbered(3));
  const auto first = turns.take(), second = turns.take();
  CHECK((q.details().active() == 2 && taken.size() == 0 && turns.size() == 0));
  first();
  CHECK((taken.size() == 1 && taken.take().id == ids[0]));
  const auto third = turns.take();

  worker = {};
  REQUIRE(comes_to(q, &queue_info::ready, 2));
  second();
  third();
  worker = q.work(taken.by(0), 1, by_hand);
  const auto fourth = turns.take();
  w[0].passivate(0ms);
  REQUIRE(comes_to(q, &queue_info::ready, 2));
  fourth();
  CHECK((taken.size() == 0 && q.details().failed == 0));

  worker = q.work(taken.by(0), 1, [](const turn&) { throw std::runtime_error("no threads"); });
  w[0].activate();
  REQUIRE(comes_to(q, &queue_info::dead, 2));
  CHECK(q.dead_letters().at(0).error.ends_with("no threads"));
}

void a_handler_tells_and_waits(cluster& w) {
  mailbox<std::error_code> codes;
  mailbox<subscription> own;
  const auto kept = std::make_shared<int>();
  auto q = w[0].open_queue(w.name);
  auto worker = q.work([&, kept](const queue_entry&, const std::stop_token& stop, const progress& tell) {
    codes.put(code_of([&] { w[0].kv().put("k", "v"); }));
    codes.put(code_of([&] { w[0].stop(); }));
    for (int i = 1; i <= 100'000; ++i) tell(std::to_string(i));
    std::ignore = own.take();
    return stop.stop_requested() ? work_result::done() : work_result::reject("no stop");
  });
  const auto id = q.add({.message = "m"});
  CHECK_FALSE(codes.take());
  CHECK(codes.take() == errc::in_callback);
  CHECK(eventually([&] {
    const auto here = q.details().here;
    return here.size() == 1 && here[0].id == id && here[0].progress == "100000";
  }));
  own.put(std::move(worker));
  CHECK(comes_to(q, &queue_info::done, 1));
  CHECK(eventually([&] { return kept.use_count() == 1 && q.details().here.empty(); }));
}

void ends_wait_for_handlers(cluster& w) {
  takings taken;
  std::atomic<int> returned = 0;
  auto q = w[0].open_queue(w.name);
  q.add(numbered(8));
  const auto slow_to_end = [&](const queue_entry& e, const std::stop_token& stop) {
    auto r = until_stopped(e, stop);
    std::error_code ec;
    for (int i = 0; i < 5; ++i) w[0].kv().put("k", "v", {}, ec);
    ++returned;
    return r;
  };
  auto worker = q.work(taken.by(0, slow_to_end), 4);
  for (int i = 0; i < 4; ++i) taken.take();
  worker = {};
  CHECK((returned == 4 && taken.size() == 0));
  worker = q.work(taken.by(0, slow_to_end), 4);
  for (int i = 0; i < 4; ++i) taken.take();
  w[0].stop();
  CHECK(returned == 8);
  CHECK(code_of([&] { std::ignore = q.work(taken.by(0)); }) == errc::closed);
}

void nonsense_is_refused(cluster& w) {
  takings taken;
  std::error_code ec;
  w[0].open_queue("No Queue", {}, ec);
  CHECK(ec == errc::bad_name);
  for (const auto& o : {queue_options{.attempts = 0}, {.pause = -1ms}, {.key_window = ms::max()}, {.most_entries = 0}})
    CHECK(code_of([&] { w[0].open_queue(w.name, o); }) == errc::bad_argument);

  auto q = w[0].open_queue(w.name);
  const auto refusal = [&](const std::vector<queue_item>& items) { return (q.add(items, ec), ec); };
  CHECK(refusal({{}, {.priority = 10}}) == errc::bad_argument);
  CHECK(refusal({{.delay = -1ms}}) == errc::bad_argument);
  CHECK(refusal({{.expires = -1ms}}) == errc::bad_argument);
  CHECK(refusal({{.message = "\xff"}}) == errc::bad_argument);
  CHECK(refusal({{.key = "a\n"}}) == errc::bad_name);
  CHECK(refusal({{.group = std::string(256, 'g')}}) == errc::bad_name);
  CHECK(refusal({{.message = std::string((1U << 20) + 1, 'm')}}) == errc::limit);
  CHECK(refusal(numbered(10'001)) == errc::limit);
  CHECK(refusal(numbered(25, {.message = std::string((1U << 20) - 2, 'm')})) == errc::limit);
  CHECK_FALSE(refusal({}));
  CHECK_FALSE((q.retry_now(1) || q.remove(1) || q.drop() || q.details().added > 0));

  const auto refusal_of_work = [&](const work_handler& f, std::uint32_t n) { return (void(q.work(f, n, {}, ec)), ec); };
  CHECK(refusal_of_work({}, 1) == errc::bad_argument);
  CHECK(refusal_of_work(taken.by(0), 0) == errc::bad_argument);
  CHECK(refusal_of_work(taken.by(0), 1'001) == errc::limit);
  const auto most = q.work(taken.by(0), 999), rest = q.work(taken.by(0), 1);
  CHECK(refusal_of_work(taken.by(0), 1) == errc::limit);
  CHECK(comes_to(q, &queue_info::places, 1'000));
}

void play_graceful_stops(cluster& w) {
  w.play("the end of a worker, a passivation and a stop hand an entry back at once, and that is no attempt",
         ends_hand_back);
  w.play("many entries fail at once, and each is tried once more through rolling restarts",
         failures_outlive_rolling_restarts);
}

}  // namespace

TEST_CASE("queues keep their promises") {
  cluster w(GENERATE(as<std::size_t>(), 1, 3, 5));
  w.play("entries go to the nodes that have room, and none waits behind a long one", no_entry_waits_behind_a_long_one);
  w.play("urgent entries go first, and without end they starve no other", urgent_entries_starve_no_other);
  w.play("a full queue refuses all of a batch, and the node's locks and other queues go on", a_full_queue_refuses);
  w.play("the entries of a group go one after the other, also across retries, while other groups go on",
         groups_keep_their_order);
  w.play("a key adds one entry within its window, done or not, on whichever node", keys_add_once);
  w.play("nothing comes before its time or after its end, and pauses grow", nothing_comes_early);
  w.play("absolute times and long backoffs hold", absolute_times_and_long_backoffs_hold);
  w.play("what failed for good is aside with its error, until it is retried or removed", what_failed_is_aside);
  w.play("a backlog beyond what memory holds comes whole and in order, and so does the list of what is aside",
         a_backlog_comes_whole);
  w.play("workers that come and go strand no entry, and do none twice", workers_come_and_go);
  if (w.size() == 1) play_graceful_stops(w);
  w.play("entries, their order, keys and options outlive a crash of all nodes", entries_outlive_a_crash_of_all);
}

// A node can neither report its work nor close its session if it stops during a Raft election.
TEST_CASE("graceful stops neither delay nor repeat an entry", "[timing]") {
  cluster w(GENERATE(as<std::size_t>(), 3, 5));
  play_graceful_stops(w);
}

TEST_CASE("the entry of a crashed node goes to another, and a worker without a majority is told to stop", "[timing]") {
  takings taken;
  mailbox<std::uint64_t> stopped;
  cluster w(3, 2s);
  const auto long_one = [&](const queue_entry& e, const std::stop_token& stop) {
    wait_for_stop(stop);
    stopped.put(e.fence);
    return work_result::done();
  };
  auto q = w[0].open_queue("q", queue_options{.attempts = 1});
  const auto crashes = w[2].open_queue("q").work(taken.by(2, long_one));
  q.add({.message = "long"});
  const auto first = taken.take();
  const auto stays = q.work(taken.by(0, long_one));
  w[2].stop(0ms);
  CHECK(stopped.take() == first.fence);
  const auto second = taken.take();
  CHECK((second.node == 0 && second.id == first.id && second.attempt == 1 && second.fence > first.fence));

  w[1].stop(0ms);
  CHECK(stopped.take() == second.fence);
  CHECK(eventually(
      [&] {
        const call_within limit(100ms);
        return code_of([&] { q.add({.message = "alone"}); });
      },
      errc::no_quorum));
}

TEST_CASE("workers of queues in their host") {
  cluster w(1);
  w.play("on an executor entries wait for their turn, and those that were stopped meanwhile never begin",
         entries_wait_for_the_executor);
  w.play("a handler tells its progress, may wait and end its own subscription, but not its node",
         a_handler_tells_and_waits);
  w.play("arguments of queues that make no sense are refused", nonsense_is_refused);
  w.play("an entry whose handler throws a drain's refusal of a lock is requeued", a_refused_lock_uses_no_attempt);
  w.play("the end of a subscription waits for its handlers, and so does that of the node", ends_wait_for_handlers);
}
