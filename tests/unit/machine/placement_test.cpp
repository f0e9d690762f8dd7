// Which node begins which run, from feature level 4 on, and what comes of runs that are cut off
// (docs/services/jobs.md).
#include "catch.hpp"
#include "world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct placed_world : world {
  explicit placed_world(limits l = {}) : world(l) { duty(raise_level{4}); }

  answer add(std::string id, calendar::schedule when, std::function<void(job_config&)> change = {}) {
    job_config c{.runner = "r", .when = std::move(when), .params = {}};
    if (change) change(c);
    return duty(schedule_job{std::move(id), std::move(c), false, {}, {}});
  }
  answer add_once(std::string id, std::function<void(job_config&)> change = {}) {
    return add(std::move(id), calendar::once_schedule{}, std::move(change));
  }
  void begin_due(milliseconds later = 1ms) {
    pass(later);
    do_duties();
  }
  std::size_t runs_of(const client& c) const {
    std::size_t n = 0;
    for (const auto& [id, j] : jobs_in(m).all())
      for (const auto& r : j.running) n += r.session == c.epoch;
    return n;
  }
  answer end(client& c, const std::string& id, outcome what = outcome::success, bool cut_off = false) {
    const auto run = job(id).running.at(0);
    return ask(c, finish_run{id, run.fence, what, "", run.claimed, 1ms, {}, cut_off});
  }
  client& owner(client& a, client& b, const std::string& id) {
    return job(id).running.at(0).session == a.epoch ? a : b;
  }
};

calendar::schedule every(milliseconds d) { return calendar::interval_schedule{d, {}}; }

}  // namespace

TEST_CASE("placement: a run goes to the node with the most free places, and nobody owns a job between its times") {
  placed_world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  for (int i = 0; i < 20; ++i) w.add_once(fmt::format("j{}", i));
  w.begin_due();
  CHECK(w.runs_of(a) == 10);
  CHECK(w.runs_of(b) == 10);
  auto c = w.open_with_runner(3);  // one that comes later gets its share at once
  for (int i = 0; i < 9; ++i) w.add_once(fmt::format("k{}", i));
  w.begin_due();
  CHECK(w.runs_of(c) == 9);
  for (const auto& [id, j] : jobs_in(w.m).all()) CHECK_FALSE(j.owner);
  CHECK(w.duty(assign_job{"j0", 1, a.epoch}).code == errc::not_owner);
}

TEST_CASE("placement: without a free place a time waits for the first one, and holds up no other runner's jobs") {
  placed_world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  w.ask(a, set_places{1, {}});
  w.ask(b, set_places{2, {"other"}});
  w.ask(b, register_runner{"other"});
  for (int i = 0; i < 5; ++i) w.add_once(fmt::format("j{}", i));
  w.begin_due();
  CHECK(w.runs_of(a) == 1);
  CHECK(w.runs_of(b) == 2);
  std::vector<std::string> waiting;
  for (const auto& [id, j] : jobs_in(w.m).all())
    if (j.next) waiting.push_back(id);
  REQUIRE(waiting.size() == 2);
  CHECK(waits_for_slot(w.m, w.job(waiting[0]), w.now + 2s));
  CHECK(w.m.duties(w.look(w.now), 10).waiting.size() == 1);
  for (int i = 0; i < 3; ++i) w.add_once(fmt::format("k{}", i), [](job_config& c) { c.runner = "other"; });
  w.begin_due();
  CHECK(w.runs_of(b) == 5);  // these take no places

  for (const auto& [id, j] : jobs_in(w.m).all())
    if (!j.running.empty() && j.running[0].session == a.epoch) {
      w.end(a, id);
      break;
    }
  w.do_duties();
  CHECK(w.runs_of(a) == 1);
  CHECK(w.job(waiting[0]).next.has_value() != w.job(waiting[1]).next.has_value());
}

TEST_CASE("placement: what waited for a place alone is on time, whatever the job says of missed times") {
  placed_world w;
  auto a = w.open_with_runner(1);
  w.ask(a, set_places{1, {}});
  w.add_once("long");
  w.begin_due();
  w.add_once("j", [](job_config& c) { c.on_misfire = misfire_policy::skip; });
  std::map<std::string, wall_time, std::less<>> since;
  for (int i = 0; i < 3; ++i) {
    w.pass(500ms);
    auto o = w.look(w.now);
    o.waiting = &since;
    const auto due = w.m.duties(o, 10);
    CHECK(due.commands.empty());
    REQUIRE(due.waiting.size() == 1);
    since.try_emplace(due.waiting.begin()->first, w.now - 500ms);  // when it last had nothing to do
  }
  w.end(a, "long");
  w.pass(1s);
  auto o = w.look(w.now);
  o.waiting = &since;
  for (const auto& c : w.m.duties(o, 10).commands) w.duty(c);
  CHECK(w.job("j").running.size() == 1);
}

TEST_CASE("placement: only nodes with the tags that a job asks for") {
  placed_world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  const std::map<node_id, std::map<std::string, std::string>> tags{{node(1), {{"disk", "big"}}}, {node(2), {}}};
  const auto begin = [&] {
    w.pass(1ms);
    auto o = w.look(w.now);
    o.tags = &tags;
    for (const auto& c : w.m.duties(o, 64).commands) w.duty(c);
  };
  for (int i = 0; i < 3; ++i) w.add_once(fmt::format("j{}", i), [](job_config& c) { c.tags["disk"] = "big"; });
  begin();
  CHECK(w.runs_of(a) == 3);
  CHECK(w.runs_of(b) == 0);
  w.add_once("nowhere", [](job_config& c) { c.tags["disk"] = "small"; });
  begin();
  CHECK(w.job("nowhere").running.empty());
}

TEST_CASE("placement: a run that its node gives back, or that fails, goes to another one") {
  placed_world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  const auto what = GENERATE(outcome::unavailable, outcome::failed);
  w.add_once("j", [](job_config& c) {
    c.retries = 1;
    c.retry_pause = 0ms;
  });
  w.begin_due();
  auto& first = w.owner(a, b, "j");
  auto& other = first.epoch == a.epoch ? b : a;
  for (int i = 0; i < 5; ++i) w.add_once(fmt::format("busy{}", i));  // also when that one has more to do
  w.begin_due();
  w.end(first, "j", what);
  w.begin_due();
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.job("j").running[0].session == other.epoch);
  CHECK(w.job("j").running[0].attempt == 2);
}

TEST_CASE("placement: each node tries a run before any tries it again") {
  placed_world w;
  std::vector all{w.open_with_runner(1), w.open_with_runner(2), w.open_with_runner(3)};
  w.ask(all[2], set_places{1, {}});
  const auto what = GENERATE(outcome::unavailable, outcome::failed);
  w.add_once("j", [](job_config& c) {
    c.retries = 3;
    c.retry_pause = 0ms;
  });
  std::set<session_epoch> tried;
  for (std::size_t i = 0; i < all.size(); ++i) {
    w.begin_due(i == 0 ? 1ms : 10s);
    const auto at = w.job("j").running.at(0).session;
    tried.insert(at);
    for (auto& c : all)
      if (c.epoch == at) w.end(c, "j", what);
  }
  CHECK(tried.size() == all.size());
}

TEST_CASE("placement: where no node is able to begin a run it is tried again, ever more seldom") {
  placed_world w;
  auto a = w.open_with_runner(1);
  w.add_once("j");
  w.begin_due();
  int attempts = 0;
  for (const auto end = w.now + 60s; w.now < end; w.pass(100ms)) {
    w.do_duties();
    if (w.job("j").running.empty()) continue;
    ++attempts;
    w.end(a, "j", outcome::unavailable);
  }
  CHECK(attempts > 4);
  CHECK(attempts < 12);
}

TEST_CASE("placement: while a node that stops in order has the runner, its times wait") {
  placed_world w;
  auto a = w.open_with_runner(1);
  w.add("j", every(10s));
  w.ask(a, set_activity{false, true});
  w.pass(2h);
  CHECK(w.duties(w.now, 10).empty());
  w.ask(a, close_session{a.epoch});
  CHECK(w.duties(w.now, 10).size() == 1);  // The times that are older than catch_up are recorded.
}

TEST_CASE("cut off: what the cluster interrupted is lost and repeated, what a person did is not") {
  placed_world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  w.add_once("j", [](job_config& c) { c.rerun_if_lost = true; });
  w.begin_due();
  const auto fence = w.job("j").running[0].fence;
  auto& first = w.owner(a, b, "j");
  SECTION("it was stopped") {
    const auto what = GENERATE(outcome::aborted, outcome::failed);
    w.end(first, "j", what, true);
    CHECK(w.job("j").last_outcome == outcome::lost);
    w.begin_due();
    REQUIRE(w.job("j").running.size() == 1);
    CHECK(w.job("j").running[0].session != first.epoch);
    CHECK(w.job("j").running[0].fence > fence);
  }
  SECTION("it came to its end all the same") {
    w.end(first, "j", outcome::success, true);
    CHECK(w.job("j").last_outcome == outcome::success);
    CHECK(w.job("j").owed.empty());
  }
  SECTION("a person cancelled it") {
    w.duty(order_job{"j", job_order::cancel});
    w.end(first, "j", outcome::aborted, true);
    CHECK(w.job("j").last_outcome == outcome::aborted);
    CHECK(w.job("j").owed.empty());
  }
}

TEST_CASE("cut off: the repetition does not wait for the newer times that another job makes up for") {
  placed_world w;
  auto a = w.open_with_runner(1);
  w.ask(a, set_places{1, {}});
  w.add_once("old", [](job_config& c) { c.rerun_if_lost = true; });
  w.begin_due();
  w.add("many", every(100ms), [](job_config& c) {
    c.on_misfire = misfire_policy::fire_all;
    c.on_overlap = overlap_policy::allow;
  });
  w.pass(3s);
  w.end(a, "old", outcome::aborted, true);
  w.begin_due();
  CHECK(w.job("old").running.size() == 1);
  CHECK(w.job("many").running.empty());
}

TEST_CASE("fire_all: each missed time runs, one behind the other, the oldest first") {
  placed_world w;
  const auto policy = GENERATE(overlap_policy::skip, overlap_policy::queue_one, overlap_policy::cancel_running);
  const auto start = w.now;
  w.add("j", every(10s), [&](job_config& c) {
    c.on_misfire = misfire_policy::fire_all;
    c.on_overlap = policy;
  });
  w.pass(55s);
  auto a = w.open_with_runner(1);
  std::vector<milliseconds> ran;
  for (int i = 0; i < 5; ++i) {
    w.do_duties();
    REQUIRE(w.job("j").running.size() == 1);
    ran.push_back(w.job("j").running[0].scheduled - start);
    w.pass(100ms);
    w.end(a, "j");
  }
  CHECK(ran == std::vector<milliseconds>{10s, 20s, 30s, 40s, 50s});
  w.do_duties();
  CHECK(w.job("j").running.empty());
  for (const auto& run : w.history()) CHECK(run.what == outcome::success);
}

TEST_CASE("once: a time that has just come runs at once, an older one is refused, and none comes twice") {
  placed_world w;
  auto a = w.open_with_runner(1);
  const auto at = [&](milliseconds ago) { return calendar::once_schedule{w.now - ago}; };
  const auto when = GENERATE(0ms, 1ms, 30min);
  const auto past = at(when);
  CHECK(w.add("j", past).ok());
  w.begin_due();
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.add("late", at(2h)).code == errc::bad_argument);
  w.end(a, "j");
  job_config other{.runner = "r", .when = past, .params = {{"n", job_param(true)}}};
  CHECK(w.duty(schedule_job{"j", other, true, {}, {}}).ok());
  w.begin_due(10s);
  CHECK(w.job("j").running.empty());
}

TEST_CASE("done: a job that never runs again goes after a while, or when another one needs its place") {
  limits l;
  l.jobs = 3;
  placed_world w(l);
  auto a = w.open_with_runner(1);
  w.add("always", every(1h));
  w.add_once("one", [](job_config& c) { c.keep = 10min; });
  w.add_once("two");
  CHECK(w.add_once("three").code == errc::limit);
  w.begin_due();
  w.end(a, "one");
  w.end(a, "two");
  SECTION("after a while") {
    w.begin_due(9min);
    CHECK(jobs_in(w.m).all().size() == 3);
    CHECK(w.m.next_duty(w.now) <= w.now + 1min + 1s);
    w.begin_due(1min);
    CHECK_FALSE(jobs_in(w.m).all().contains("one"));
    CHECK(jobs_in(w.m).all().size() == 2);
    for (const auto& run : w.history()) CHECK(run.job == "two");
  }
  SECTION("for another") {
    CHECK(w.add_once("three").ok());
    CHECK(w.add_once("four").ok());
    CHECK(jobs_in(w.m).all().size() == 3);
    CHECK(jobs_in(w.m).all().contains("always"));
    CHECK(w.add_once("five").code == errc::limit);
  }
}

TEST_CASE("placement: jobs that had owners lose them with the level, also after a restart") {
  world w;
  auto a = w.open_with_runner(1);
  w.duty(schedule_job{"j", {.runner = "r", .when = every(10s), .params = {}}, false, {}, {}});
  w.do_old_duties();
  REQUIRE(w.job("j").owner == a.epoch);
  w.duty(raise_level{4});
  CHECK_FALSE(w.job("j").owner);
  coterie::machine::machine again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  w.pass(10s);
  w.do_duties();
  CHECK(w.job("j").running.size() == 1);
}
