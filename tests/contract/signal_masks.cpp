// The signal mask with which the application's code runs on a node's threads.
#include <atomic>
#include <csignal>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <pthread.h>

#include "contract/c_nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using signal_set = std::set<int>;

signal_set blocked_signals() {
  sigset_t set{};
  ::pthread_sigmask(SIG_SETMASK, nullptr, &set);
  signal_set blocked;
  for (int s = 1; s < NSIG; ++s)
    if (::sigismember(&set, s) == 1) blocked.insert(s);
  return blocked;
}

/// Returns the result of `f`, which runs on a new thread that blocks exactly these signals.
auto on_thread_that_blocks(const signal_set& blocked, auto f) {
  const auto run = [&] {
    sigset_t set{};
    for (const int s : blocked) ::sigaddset(&set, s);
    ::pthread_sigmask(SIG_SETMASK, &set, nullptr);
    return f();
  };
  return std::async(std::launch::async, run).get();
}

signal_set mask_of_callback(const node& n) {
  mailbox<signal_set> seen;
  n.async_members().start([&](const auto&) { seen.put(blocked_signals()); });
  auto mask = seen.take();
  REQUIRE(n.wait_for_completions(patience));
  return mask;
}

/// Collects the masks with which each kind of code has run, except on the test's own thread. Thread-safe.
class observed_masks {
 public:
  void record(const std::string& kind) {
    if (std::this_thread::get_id() == test_thread_) return;
    const std::scoped_lock lock(mutex_);
    masks_[kind].insert(blocked_signals());
  }
  auto recorder(const char* kind) {
    return [this, kind](const auto&...) { record(kind); };
  }
  /// Waits until this kind of code has run, and checks all its masks. The log function also has SIGPIPE blocked.
  void check(const std::string& kind, signal_set expected) {
    INFO(kind);
    if (kind == "log") expected.insert(SIGPIPE);
    REQUIRE(eventually([&] { return !of(kind).empty(); }));
    CHECK(of(kind) == std::set<signal_set>{expected});
  }

 private:
  std::set<signal_set> of(const std::string& kind) {
    const std::scoped_lock lock(mutex_);
    return masks_[kind];
  }
  const std::thread::id test_thread_ = std::this_thread::get_id();
  std::mutex mutex_;
  std::map<std::string, std::set<signal_set>> masks_;
};

/// A node that was started by another thread than the test's, with another mask.
struct masked_node {
  const signal_set mask{SIGUSR1, SIGTERM};
  observed_masks seen;
  temporary_directory home;
  node n = on_thread_that_blocks(mask, [this] { return start_node("a", home, {}, {.log = seen.recorder("log")}); });

  masked_node() { REQUIRE(n.wait_ready(patience)); }
  void check(const std::string& kind) { seen.check(kind, mask); }
};

/// Returns the names of the library's threads that do not block `signal`.
std::set<std::string> threads_that_accept(int signal) {
  std::set<std::string> names;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(task.path() / "status");
    std::string word, name;
    status >> word >> name;
    while (status >> word && word != "SigBlk:") continue;
    std::uint64_t set = 0;
    if (status >> std::hex >> set && name.starts_with("coterie-") && (set >> (signal - 1) & 1) == 0) names.insert(name);
  }
  return names;
}

}  // namespace

TEST_CASE("callbacks, tasks and the log function get the signal mask of the thread that started the node") {
  masked_node w;
  const auto states = w.n.on_state(w.seen.recorder("listener"));
  w.n.async_members().start(w.seen.recorder("completion"));
  w.n.bound_executor()(w.seen.recorder("task"));
  for (const auto* kind : {"listener", "completion", "task", "log"}) w.check(kind);
}

TEST_CASE("runners, handlers and leaders get the signal mask of the thread that started the node") {
  masked_node w;
  const auto runner = w.n.jobs().register_runner("r", [&](const job_run& run) {
    w.seen.record(run.job);
    return job_result{};
  });
  w.n.jobs().schedule_job("cluster-job", {.runner = "r", .when = interval{100ms}});
  w.n.jobs().schedule_job("local-job", {.runner = "r", .when = interval{100ms}, .mode = run_mode::local});
  auto tasks = w.n.open_queue("tasks");
  const auto worker = tasks.work([&](const queue_entry&, const std::stop_token&, const progress&) {
    w.seen.record("handler");
    return work_result::done();
  });
  tasks.add(queue_item{"t", "m"});
  const auto candidate = w.n.election("e").campaign(w.seen.recorder("leader"));
  for (const auto* kind : {"cluster-job", "local-job", "handler", "leader"}) w.check(kind);
}

TEST_CASE("stop callbacks and index feeds get the signal mask of the thread that started the node") {
  masked_node w;
  auto mutex = w.n.locks().get("l");
  const std::scoped_lock held(mutex);
  const std::stop_callback on_loss(mutex.lost(), w.seen.recorder("stop callback"));
  w.n.locks().break_lock("l", mutex.fence());
  auto edits = w.n.open_journal("edits");
  const auto position = [&] {
    w.seen.record("position");
    return 0U;
  };
  const index_feed feed(edits, {position, w.seen.recorder("add"), w.seen.recorder("rebuild")});
  edits.append({.type = "saved", .message = "home"});
  for (const auto* kind : {"stop callback", "position", "rebuild", "add"}) w.check(kind);
}

TEST_CASE("a cache's refreshes and destructors get the signal mask of the thread that started the node") {
  std::atomic<int> loads = 0;
  masked_node w;
  const auto load = [&](int key) {
    ++loads;
    w.seen.record("refresh");
    return key;
  };
  auto refreshed = w.n.caches().local<int, int>("refreshed", load, {.max_entries = 1, .refresh_after_write = 1ms});
  REQUIRE(eventually([&] { return *refreshed.get(1) == 1 && loads > 1; }));
  auto expiring = w.n.caches().local<int, std::shared_ptr<void>>("expiring", {}, {.expire_after_write = 1ms});
  expiring.put(1, {nullptr, w.seen.recorder("destructor")});
  for (const auto* kind : {"refresh", "destructor"}) w.check(kind);
}

TEST_CASE("C callbacks get the signal mask of the thread that started the node") {
  const signal_set mask{SIGUSR2};
  observed_masks seen;
  const temporary_directory home;
  const c_options o(coterie_options_new());
  for (const auto& [name, value] : {std::pair{"bind", "127.0.0.1:0"},
                                    {"data", home.path().c_str()},
                                    {"bootstrap", "single"},
                                    {"session-ttl", "60s"},
                                    {"call-timeout", "60s"}})
    REQUIRE(coterie_options_set(o.get(), name, value) == COTERIE_OK);
  const auto log = [](void* to, const char*) { static_cast<observed_masks*>(to)->record("log"); };
  REQUIRE(coterie_options_on_log(o.get(), log, &seen) == COTERIE_OK);
  coterie_node* started = nullptr;
  REQUIRE(on_thread_that_blocks(mask, [&] { return coterie_node_start(o.get(), &started); }) == COTERIE_OK);
  const c_node n(started);
  REQUIRE(number_of(coterie_node_wait_ready(started, 60'000)) == 1);

  const auto listen = [](void* to, int) { static_cast<observed_masks*>(to)->record("listener"); };
  const auto handle = [](void* to, const coterie_item*, const coterie_stop*, char*) -> int {
    static_cast<observed_masks*>(to)->record("handler");
    return COTERIE_DONE;
  };
  coterie_subscription *watch = nullptr, *worker = nullptr;
  REQUIRE(coterie_node_watch_state(started, listen, &seen, &watch) == COTERIE_OK);
  REQUIRE(coterie_queue_work(started, "q", 1, handle, &seen, &worker) == COTERIE_OK);
  succeeds(coterie_queue_add(started, "q", "t", "m", 1, nullptr, nullptr, 0));
  for (const auto* kind : {"log", "listener", "handler"}) seen.check(kind, mask);
  for (auto* s : {watch, worker}) coterie_subscription_free(s);
}

TEST_CASE("each node keeps its own signal mask, and a node that a callback starts inherits it") {
  masked_node w;
  const auto other = on_thread_that_blocks({SIGHUP}, [&] { return start_node("b", w.home, {}); });
  mailbox<node> started;
  w.n.bound_executor()([&] { started.put(start_node("c", w.home, {})); });
  const auto nested = started.take();
  CHECK(mask_of_callback(w.n) == w.mask);
  CHECK(mask_of_callback(other) == signal_set{SIGHUP});
  CHECK(mask_of_callback(nested) == w.mask);
}

TEST_CASE("a callback never has a synchronous signal blocked") {
  const temporary_directory home;
  const auto n = on_thread_that_blocks({SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGINT},
                                       [&] { return start_node("a", home, {}); });
  CHECK(mask_of_callback(n) == signal_set{SIGINT});
}

TEST_CASE("a node's threads block signals again when they are idle") {
  mailbox<bool> may_return;
  masked_node w;
  w.n.bound_executor()([&] { may_return.take(); });
  REQUIRE(eventually([] { return threads_that_accept(SIGHUP).contains("coterie-run"); }));
  may_return.put(true);
  CHECK(mask_of_callback(w.n) == w.mask);
  w.check("log");
  CHECK(eventually([] { return threads_that_accept(SIGHUP); }, std::set<std::string>{}));
}
