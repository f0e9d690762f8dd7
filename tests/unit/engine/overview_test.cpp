// What the services of the whole cluster do, as any node tells it.
#include "node/protocol.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

struct world : job_world {
  using job_world::job_world;
  wire::services_info look(std::size_t i) { return expect<wire::services_info>(ask(i, wire::get_services{})); }
};

std::uint64_t behind(const wire::services_info& s, const std::string& node) {
  for (const auto& c : s.first_journals.at(0).cursors)
    if (c.node == node) return c.behind;
  return ~0ull;
}

}  // namespace

TEST_CASE("any node tells how far all nodes are, once they were asked") {
  world w(3);
  for (int i = 0; i < 3; ++i) w.ask(0, wire::append_journal{"orders", "", {{"t", "m"}}});
  const auto batch = expect<wire::entries>(w.ask(1, wire::begin_process{"orders", 2}));
  REQUIRE(is<wire::done>(w.ask(1, wire::end_process{"orders", batch.token, batch.list.back().id})));
  w.call(2, wire::register_cache{"users"});
  CHECK(w.look(0).heard.size() == 1);  // the others are asked by that
  w.run(100ms);
  const auto s = w.look(0);
  REQUIRE(s.journals == 1);
  CHECK(s.first_journals.at(0).retained == 3);
  CHECK(behind(s, "b") == 1);
  REQUIRE(s.first_caches.size() == 1);
  CHECK(s.first_caches[0].node == "c");
  CHECK(s.heard.at("a") == 0);
  CHECK(s.heard.at("c") == 100);
  // Nobody asks while nobody looks, and what was said long ago is not told for ever.
  w.kill(1);
  w.run(61s);
  w.look(0);
  w.run(100ms);
  const auto later = w.look(0).heard;
  CHECK_FALSE(later.contains("b"));
  CHECK(later.contains("c"));
}

TEST_CASE("jobs that run come first, then those that are due next, and none shows its parameters") {
  world w;
  const auto runner = w.runner();
  w.schedule("a-late", 1h);
  w.schedule("b-soon", 1min);
  w.schedule("c-runs", 1s);
  const auto run = w.first_run(runner);
  REQUIRE(run.run.job == "c-runs");
  const auto now = w.look(0);
  REQUIRE(now.jobs == 3);
  std::vector<std::string> ids;
  for (const auto& j : now.next_jobs) ids.push_back(j.job.id);
  CHECK(ids == std::vector<std::string>{"c-runs", "b-soon", "a-late"});
  CHECK(now.last_runs.empty());
  w.finish(run);
  const auto then = w.look(0);
  REQUIRE(then.last_runs.size() == 1);
  CHECK(then.last_runs[0].node == "a");
  CHECK(then.last_runs[0].run.what == machine::outcome::success);
}

TEST_CASE("locks for which somebody waits come first") {
  world w(2);
  for (const auto* name : {"a", "b", "c"}) w.call(0, wire::acquire_lock{name, {}, {}});
  w.run(100ms);
  w.call(1, wire::acquire_lock{"c", {}, {}});
  w.run(100ms);
  const auto s = w.look(0);
  REQUIRE(s.locks == 3);
  REQUIRE(s.top_locks.size() == 3);
  CHECK(s.top_locks[0].name == "c");
  CHECK(s.top_locks[0].waiters == 1);
  CHECK(s.top_locks[1].name == "a");
}
