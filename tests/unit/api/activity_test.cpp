// Passive nodes, as a host sees them: states in order, the gate, work bound to it, caches that begin anew.
#include <atomic>
#include <future>
#include <thread>

#include "catch.hpp"
#include "nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

}  // namespace

TEST_CASE("a node that is passivated and activated tells its states in order, before the calls return") {
  one_node w;
  std::mutex mutex;
  std::vector<node_state> seen;
  const auto sub = w.n.on_state([&](node_state s) {
    const std::scoped_lock lock(mutex);
    seen.push_back(s);
  });
  w.n.passivate(0ms);
  CHECK(w.n.state() == node_state::passive);
  CHECK_FALSE(w.n.accepting_requests());
  CHECK_FALSE(w.n.ready());
  auto m = w.n.locks().get("x");
  CHECK(code_of([&] { m.lock(); }) == errc::passive);
  w.n.passivate(0ms);
  w.n.activate();
  w.n.activate();
  CHECK(w.n.state() == node_state::active);
  CHECK(w.n.accepting_requests());
  {
    const std::scoped_lock lock(mutex);
    CHECK(seen == std::vector{node_state::active, node_state::passivating, node_state::passive, node_state::activating,
                              node_state::active});
  }
  CHECK(w.n.wait_ready(patience));
  const std::scoped_lock hold(m);
  CHECK(m.held());
}

TEST_CASE("a run under way is asked to stop when the drain is over, and others come when the node is active") {
  one_node w;
  std::atomic<int> runs = 0;
  std::promise<void> begun;
  const auto runner = w.n.jobs().register_runner("r", [&](const job_run& r) {
    if (runs++ == 0) begun.set_value();
    std::promise<void> stopped;
    const std::stop_callback on_stop(r.stop, [&] { stopped.set_value(); });
    stopped.get_future().wait();
    return job_result{};
  });
  w.n.jobs().schedule_job("j", {.runner = "r", .when = interval{100ms, {}}});
  begun.get_future().wait();
  w.n.passivate(10ms);
  const int before = runs;
  w.n.activate();
  CHECK(eventually([&] { return runs.load(); }, at_least(before + 1)));
}

TEST_CASE("work bound to a node is taken while its gate is open") {
  one_node w;
  const auto run = w.n.bound_executor();
  std::promise<void> go;
  std::atomic<bool> done = false;
  run([&, wait = go.get_future().share()] {
    wait.wait();
    done = true;
  });
  std::thread other([&] {
    eventually([&] { return !w.n.accepting_requests(); });
    CHECK(code_of([&] { run([] {}); }) == errc::passive);
    go.set_value();
  });
  w.n.passivate(patience);
  other.join();
  CHECK(done);
  w.n.activate();
  std::promise<void> again;
  run([&] { again.set_value(); });
  again.get_future().wait();
  run([] { throw std::runtime_error("of the host"); });
  w.n.stop();
  CHECK(code_of([&] { run([] {}); }) == errc::closed);
}

TEST_CASE("a node that is being passivated serves its users until balancers know", "[timing]") {
  one_node w({.drain_delay = 200ms});
  const auto run = w.n.bound_executor();
  std::atomic<int> served = 0, refused = 0;
  std::atomic<bool> was_unready = false;
  std::thread balancer([&] {
    auto m = w.n.locks().get("x");
    while (w.n.accepting_requests()) try {
        const bool ready = w.n.ready();
        const std::scoped_lock hold(m);
        run([&] { ++served; });
        if (!ready && w.n.accepting_requests()) was_unready = true;
      } catch (const error& e) {  // it may close meanwhile
        if (w.n.accepting_requests() || e.code() != errc::passive) ++refused;
      }
  });
  w.n.passivate(patience);
  balancer.join();
  CHECK(was_unready);
  CHECK(served > 0);
  CHECK(refused == 0);
  CHECK(code_of([&] { w.n.locks().get("x").lock(); }) == errc::passive);
}

TEST_CASE("after an activation each value is loaded anew") {
  one_node w;
  std::atomic<int> loads = 0;
  auto c = w.n.caches().get<std::string, int>(
      "c", [&](const std::string&) { return ++loads; }, patient_cache);
  auto local = w.n.caches().get<std::string, int>("l", [&](const std::string&) { return ++loads; }, {.local = true});
  CHECK(*c.get("k") == 1);
  CHECK(*local.get("k") == 2);
  w.n.passivate(0ms);
  CHECK(*c.get("k") == 1);
  w.n.activate();
  CHECK_FALSE(c.peek("k"));
  CHECK(*c.get("k") == 3);
  CHECK(*local.get("k") == 4);
}

TEST_CASE("an activation takes as long as it is given, and no longer") {
  const temporary_directory home;
  auto n = start_node("a", home, {"127.0.0.1:1", "127.0.0.1:2"}, {.passive = true});  // founders that never come
  CHECK(code_of([&] { n.activate(50ms); }) == errc::timeout);
  CHECK_FALSE(n.accepting_requests());
}

TEST_CASE("values may use their cache when an activation destroys them") {
  struct curious {
    cache<std::string, std::shared_ptr<curious>>* in = nullptr;
    ~curious() {
      if (in != nullptr) in->peek("other");
    }
  };
  one_node w;
  auto c = w.n.caches().get<std::string, std::shared_ptr<curious>>(
      "c", [](const std::string&) { return std::make_shared<curious>(); });
  (*c.get("k"))->in = &c;
  w.n.passivate(0ms);
  w.n.activate();
  CHECK_FALSE(c.peek("k"));
}

TEST_CASE("a node that was passivated stays passive, whatever the options of its next start say") {
  const temporary_directory home;
  {
    auto n = start_node("a", home, {});
    CHECK(n.wait_ready(patience));
    n.passivate(0ms, passive_until::activated);
  }
  auto n = start_node("a", home, {});
  CHECK(eventually([&] { return n.state(); }, node_state::passive));
  CHECK_FALSE(n.accepting_requests());
  CHECK(eventually([&] { return n.owner_of("anything").empty(); }));
  n.activate();
  CHECK(n.wait_ready(patience));
  CHECK(eventually([&] { return n.owner_of("anything"); }, "a"));
}

TEST_CASE("a host that passivates its node before it ends is active after its next start") {
  const temporary_directory home;
  {
    auto n = start_node("a", home, {});
    CHECK(n.wait_ready(patience));
    n.passivate(0ms);
    CHECK(n.state() == node_state::passive);
  }
  auto n = start_node("a", home, {});
  CHECK(n.wait_ready(patience));
}

TEST_CASE("a node may start passive") {
  const temporary_directory home;
  auto n = start_node("a", home, {}, {.passive = true});
  CHECK(eventually([&] { return n.state(); }, node_state::passive));
  CHECK_FALSE(n.accepting_requests());
  n.activate();
  CHECK(n.wait_ready(patience));
}
