// What hosts do that have a node in their process: signals, forks, exits, exceptions, plugins, an event loop and
// libraries of their own, no descriptors left, and options and arguments that make no sense. Each case runs in a
// process of its own.
//   guest_host PLUGIN [CASE...]
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <unistd.h>

#include <asio.hpp>

#include <coterie/coterie.hpp>

#include "../support/eventually.hpp"
#include "../support/log_file.hpp"

namespace {
std::atomic<int> strange_calls = 0;
}

#if ISOLATED
// These stand for other versions of the node's libraries, which the application exports.
namespace rocksdb {
enum CompressionType : unsigned char { kNoCompression = 0 };
std::vector<CompressionType> GetSupportedCompressions();
std::vector<CompressionType> GetSupportedCompressions() {
  ++strange_calls;
  return {};
}
}  // namespace rocksdb
// Isolation from another OpenSSL needs RTLD_DEEPBIND, which the sanitizers do not support.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
extern "C" int OPENSSL_init_crypto(std::uint64_t, const void*);
extern "C" int OPENSSL_init_crypto(std::uint64_t, const void*) {
  ++strange_calls;
  return 1;
}
extern "C" void* EVP_MD_CTX_new();
extern "C" void* EVP_MD_CTX_new() {
  ++strange_calls;
  return nullptr;
}
#endif
#endif

namespace {

using namespace std::chrono_literals;
using namespace coterie::test;
using coterie::ms;
namespace fs = std::filesystem;

std::string plugin;

[[noreturn]] void fail(const std::string& why) {
  std::printf("  %s\n", why.c_str());
  std::fflush(stdout);
  ::_exit(1);
}
void check(bool ok, const std::string& what) {
  if (!ok) fail(what);
}

fs::path new_home() {
  std::string name = fs::temp_directory_path() / "guest-XXXXXX";
  check(::mkdtemp(name.data()) != nullptr, "no folder can be made");
  return name;
}

/// Returns the settings of a single node, which logs into a file and also to `on_message`.
coterie::node_settings single(const fs::path& home = new_home(),
                              std::function<void(const std::string&)> on_message = {}) {
  coterie::node_settings s;
  s.set("bind", "127.0.0.1:0")
      .set("data", home)
      .set("bootstrap", "single")
      .set("session-ttl", 60s)
      .set("call-timeout", 60s);
  return s.on_log_message([file = log_file(home.string() + ".log"), also = std::move(on_message)](
                              coterie::log_severity severity, const std::string& message) {
    file(severity, message);
    if (also) also(message);
  });
}
coterie::node ready(const coterie::node_settings& settings = single()) {
  auto n = coterie::node::start(settings);
  check(n.wait_ready(patience), "the node is not ready");
  return n;
}

/// How a child ended: empty when in order.
std::string end_of(pid_t child, std::chrono::seconds within = patience) {
  int status = 0;
  try {
    eventually([&] { return ::waitpid(child, &status, WNOHANG); }, child, within);
  } catch (const std::runtime_error&) {
    ::kill(child, SIGKILL);
    ::waitpid(child, &status, 0);
    return "still there after " + std::to_string(within.count()) + " s";
  }
  if (WIFSIGNALED(status)) return std::string("ended by ") + ::strsignal(WTERMSIG(status));
  return WEXITSTATUS(status) == 0 ? "" : "exit status " + std::to_string(WEXITSTATUS(status));
}

// ---- signals -------------------------------------------------------------------------------------------------------

/// By a shell that ends itself: it goes on when it takes no signals.
void check_programs(const char* where) {
  const int status = std::system("kill $$; exit 1");
  check(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM,
        std::string("a program that is started by ") + where + " takes no signals");
}

void starts_programs() {
  std::atomic<int> done = 0;
  auto node = ready();
  const auto states = node.on_state([&](coterie::node_state) {
    check_programs("a callback");
    ++done;
  });
  const auto runner = node.jobs().register_runner("r", [&](const coterie::job_run&) {
    check_programs("a job");
    ++done;
    return coterie::job_result{};
  });
  node.jobs().schedule_job("j", {.runner = "r", .when = coterie::interval{100ms, {}}});
  node.bound_executor()([&] {
    check_programs("work of the node");
    ++done;
  });
  eventually([&] { return done.load(); }, at_least(3));
}

void handles_crashes() {
  std::signal(SIGSEGV, [](int) { ::_exit(0); });
  auto node = ready();
  const auto states = node.on_state([](coterie::node_state) { *reinterpret_cast<volatile int*>(8) = 1; });
  std::this_thread::sleep_for(60s);
  fail("the handler was not called");
}

// ---- processes -----------------------------------------------------------------------------------------------------

void forks() {
  auto node = ready();
  auto mutex = node.locks().get("mine");
  mutex.lock();
  auto orders = node.open_journal("orders");
  const auto heard = node.messages().listen("c", [](const auto&) {});
  const pid_t child = ::fork();
  if (child == 0) {
    const auto closed = [](auto call) {
      std::error_code ec;
      call(ec);
      return ec == coterie::errc::closed;
    };
    check(!mutex.held(), "the child believes that it has the parent's lock");
    check(node.state() == coterie::node_state::stopped, "the child's node looks alive");
    check(closed([&](auto& ec) { orders.append({"t", "x"}, {}, ec); }), "append is not closed");
    check(closed([&](auto& ec) { node.members(ec); }), "members is not closed");
    check(closed([&](auto& ec) { node.locks().get("other").lock(ec); }), "lock is not closed");
    check(closed([&](auto& ec) { node.messages().publish("c", "x", ec); }), "publish is not closed");
    check(closed([&](auto& ec) { node.leave(1s, ec); }), "leave is not closed");
    check(!node.wait_ready(1h), "the child's node is ready");
    node.stop();
    std::exit(0);
  }
  const auto end = end_of(child);
  check(end.empty(), "the child: " + end);
  check(mutex.held() && orders.append({"t", "x"}) > 0, "the parent's node suffers");
  mutex.unlock();
}

void forks_in_a_visit() {
  auto node = ready();
  auto cache = node.caches().get<int, std::string>("c", [](int n) { return std::string(n, 'x'); }, {.max_entries = 9});
  cache.get(100);
  const pid_t child = cache.visit(100, [&](const std::string& value) {
    cache.remove(100);
    cache.get(100);
    const pid_t forked = ::fork();
    check(value == std::string(100, 'x'), "the value is gone");
    return forked;
  });
  if (child == 0) try {
      cache.visit(100, [](const auto&) { fail("the child has values that nobody keeps up to date"); });
    } catch (const std::system_error& e) {
      std::exit(e.code() == coterie::errc::closed ? 0 : 1);
    }
  const auto end = end_of(child);
  check(end.empty(), "the child: " + end);
}

void stands_still() {
  const coterie::cache_settings settings{.max_entries = 9, .max_staleness = 500ms};
  std::array<int, 2> ends{};
  check(::pipe(ends.data()) == 0, "no pipe");
  const pid_t child = ::fork();
  if (child == 0) {
    std::array<char, 64> seed{};
    ::close(ends[1]);
    check(::read(ends[0], seed.data(), seed.size() - 1) > 0, "no address");
    int stored = 1;
    coterie::node_settings joining;
    joining.set("name", "other").set("seeds", seed.data()).set("bind", "127.0.0.1:0").set("data", new_home());
    auto other = ready(joining);
    auto cache = other.caches().get<int, int>(
        "c", [&](int) { return stored; }, settings);
    eventually([&] { return cache.get(1), cache.stats().hits; }, at_least(1));
    ::raise(SIGSTOP);
    stored = 2;
    check(cache.visit(1, std::identity()) == 2, "it is given a value that was removed meanwhile");
    ::_exit(0);
  }
  auto node = ready();
  auto mine = node.caches().get<int, int>("c", std::identity(), settings);
  std::ignore = ::write(ends[1], node.address().data(), node.address().size());
  int status = 0;
  check(::waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status), "the child does not stop");
  mine.remove(1);
  std::this_thread::sleep_for(600ms);
  ::kill(child, SIGCONT);
  const auto end = end_of(child);
  check(end.empty(), "the child: " + end);
}

fs::path report;  // of a child
std::optional<std::ofstream> written;

/// A worker goes on without exec, and ends as any other program. Meanwhile the node starts again where it was.
void has_workers() {
  std::atexit([] {
    if (!report.empty()) std::ofstream(report += ".handler") << "ran";
  });
  const auto home = new_home();
  auto o = single(home);
  std::array<int, 2> ends{};
  check(::pipe(ends.data()) == 0, "no pipe");
  pid_t worker = 0;
  {
    const auto node = ready(o);
    o.set("bind", node.address());
    worker = ::fork();
    if (worker == 0) {
      ::close(ends[1]);
      char end = 0;
      std::ignore = ::read(ends[0], &end, 1);
      report = home / "report";
      written.emplace(report) << "what the worker found";
      std::exit(0);
    }
  }
  const auto again = ready(o);
  ::close(ends[1]);
  const auto end = end_of(worker);
  check(end.empty(), "the worker: " + end);
  if (ISOLATED == 0) return;  // The child then skips earlier exit handlers, as docs/how-to/install.md states.
  check(fs::file_size(home / "report") > 0, "a global stream of the worker was not written");
  check(fs::exists(home / "report.handler"), "an exit handler of the worker was not called");
}

void runs_programs() {
  const auto inherited = [] { return std::system("exit $(ls /proc/self/fd | wc -l)"); };
  const int before = inherited();
  const auto node = ready();
  for (int i = 0; i < 20; ++i) check(inherited() == before, "a program inherits descriptors of the node");
}

std::optional<coterie::node> global;

void keeps_its_node_in_a_global() {
  global.emplace(ready());
  global->open_journal("orders").append({"t", "x"});
  std::exit(0);
}

void exits_in_a_callback() {
  global.emplace(ready());
  const auto states = global->on_state([](coterie::node_state) { std::exit(0); });
  std::this_thread::sleep_for(patience);
  fail("it goes on");
}

/// A node that fails the case if it waits in vain for one of the host's threads.
coterie::node strict_node() {
  return ready(
      single(new_home(), [](const std::string& line) { check(line.find("left running") == line.npos, line); }));
}

/// Each of these has `f` called in another kind of callback, and may keep a subscription in its second argument.
using callback_site = void (*)(coterie::node&, coterie::subscription&, void (*f)());

void in_state_callback(coterie::node& node, coterie::subscription&, void (*f)()) {
  node.on_state([f](coterie::node_state) { f(); }).detach();
}

void in_term(coterie::node& node, coterie::subscription&, void (*f)()) {
  node.election("e").campaign([f](const auto&...) { f(); }).detach();
}

void in_bound_executor(coterie::node& node, coterie::subscription&, void (*f)()) { node.bound_executor()(f); }

void in_queue_handler(coterie::node& node, coterie::subscription&, void (*f)()) {
  auto queue = node.open_queue("q");
  queue.work([f](const auto&...) { return f(), coterie::work_result::done(); }).detach();
  std::error_code closed;
  queue.add({.type = "t"}, closed);
}

/// Returns the fencing token once the node leads.
std::uint64_t lead_with_stop_callback(coterie::node& node, coterie::subscription& kept, void (*f)()) {
  static std::atomic<std::uint64_t> fence = 0;
  kept = node.election("e").campaign([f](const coterie::held_lock& term, const std::stop_token& stop) noexcept {
    const std::stop_callback on_stop(stop, f);
    fence = term.fence;
    eventually([&] { return stop.stop_requested(); });
  });
  eventually([] { return fence != 0; });
  return fence;
}

void when_deposed(coterie::node& node, coterie::subscription& kept, void (*f)()) {
  std::error_code closed;
  node.locks().break_lock("e", lead_with_stop_callback(node, kept, f), closed);
}

void when_withdrawn(coterie::node& node, coterie::subscription& kept, void (*f)()) {
  lead_with_stop_callback(node, kept, f);
  kept = {};
}

void during_stop(coterie::node& node, coterie::subscription& kept, void (*f)()) {
  lead_with_stop_callback(node, kept, f);
  node.stop();
}

/// These static objects are destroyed before the exit handler that the node registers when it starts.
template <callback_site Site>
void exits() {
  static auto node = strict_node();
  static coterie::subscription kept;
  Site(node, kept, [] { std::exit(0); });
  for (;;) ::pause();
}

/// CPython does this to threads that are inside a callback when the interpreter shuts down.
void ends_threads_in_callbacks() {
  static std::atomic<int> calls = 0;
  auto node = strict_node();
  coterie::subscription kept;
  for (const auto site : {in_term, in_bound_executor, in_queue_handler, in_state_callback})
    site(node, kept, [] {
      ++calls;
      ::pthread_exit(nullptr);
    });
  eventually([] { return calls.load(); }, at_least(4));
  eventually([&] { return !node.election("e").leader(); });
  node.stop();
  check(calls == 4, "a callback was called again after it had ended its thread");
}

void starts_a_node_in_a_child() {
  ready().stop();
  const pid_t child = ::fork();
  if (child == 0) {
    auto node = ready();
    const std::string value(1 << 20, 'x');
    for (int i = 0; i < 80; ++i) node.kv().put(std::to_string(i), value);  // more than fits without a flush
    node.stop();
    std::exit(0);
  }
  const auto end = end_of(child, 100s);
  check(end.empty(), "the child: " + end);
}

// ---- descriptors ---------------------------------------------------------------------------------------------------

std::vector<int> open_all(std::size_t most) {
  std::vector<int> all;
  for (int fd = 0; all.size() < most && (fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0;) all.push_back(fd);
  return all;
}

void selects_among_many_descriptors() {
  std::array<int, 2> ends{};
  check(::pipe(ends.data()) == 0, "no pipe");
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, 4'096);
  ::setrlimit(RLIMIT_NOFILE, &limit);
  const auto low = open_all(1'200);  // from here on numbers are too high for select()
  const auto node = ready();
  rlimit now{};
  ::getrlimit(RLIMIT_NOFILE, &now);
  check(now.rlim_cur == limit.rlim_cur, "the node has changed the limit");
  check(::write(ends[1], "x", 1) == 1, "no write");
  fd_set set;
  FD_ZERO(&set);
  FD_SET(ends[0], &set);
  timeval timeout{5, 0};
  check(::select(ends[0] + 1, &set, nullptr, nullptr, &timeout) == 1, "select does not work");
}

void runs_out_of_descriptors() {
  const rlimit limit{256, 256};
  ::setrlimit(RLIMIT_NOFILE, &limit);
  auto node = ready();
  auto orders = node.open_journal("orders");
  const auto all = open_all(1'000);
  const std::string text(2'000, 'x');
  const std::vector<coterie::journal_item> many(200, {"t", text});
  for (int i = 0; i < 200; ++i) orders.append(many);  // 80 MB: more than a log segment, and than is kept in memory
  check(node.state() == coterie::node_state::active, "the node is over: " + node.end_reason());
  for (const int fd : all) ::close(fd);
  check(orders.append({"t", "x"}) > 0, "it does not go on");
}

/// Unlike descriptors that the host holds, a limit of three also makes the node's spare ones useless.
void waits_for_descriptors() {
  rlimit usual{};
  ::getrlimit(RLIMIT_NOFILE, &usual);
  const rlimit none{3, usual.rlim_max};
  for (const bool stops : {false, true}) {
    std::atomic<bool> is_waiting = false;
    const auto o = single(new_home(), [&](const std::string& line) {
      if (line.find("waiting for a file descriptor") != line.npos) is_waiting = true;
    });
    std::optional node(ready(o));
    ::setrlimit(RLIMIT_NOFILE, &none);
    int acknowledged = 0;
    std::error_code code;
    std::thread writer([&, kv = node->kv()]() mutable {
      const std::string value(500'000, 'x');
      for (int i = 0; i < 50 && !code; ++i) {  // more than a log segment
        kv.put(std::to_string(i), value, {}, code);
        if (!code) ++acknowledged;
      }
    });
    eventually([&] { return is_waiting || !node->end_reason().empty(); });
    check(is_waiting, "the node is over: " + node->end_reason());
    if (stops) node->stop(0ms);
    ::setrlimit(RLIMIT_NOFILE, &usual);
    writer.join();
    check(stops || !code, "a write fails: " + code.message());
    node.reset();
    node.emplace(ready(o));
    for (int i = 0; i < acknowledged; ++i) check(node->kv().get(std::to_string(i)).has_value(), "a write is lost");
  }
}

// ---- code of the host ----------------------------------------------------------------------------------------------

void throws_everywhere() {
  std::atomic<int> thrown = 0;
  const auto burst = [&thrown](const auto&...) {
    if (++thrown % 2 == 0) throw std::runtime_error("of the host");
    throw 42;
  };
  auto o = single();
  std::atomic<int> calls = 0;
  o.on_log_message(burst);
  o.run_callbacks_on([&calls](std::function<void()> f) {
    if (++calls % 3 == 0) throw 42;
    std::thread(std::move(f)).detach();
  });
  auto node = ready(o);
  const auto states = node.on_state(burst);
  const auto heard = node.messages().listen("c", burst);
  const auto events = node.locks().on_event(burst);
  const auto runner = node.jobs().register_runner("r", [&](const coterie::job_run&) -> coterie::job_result {
    burst();
    return coterie::job_result::success("");
  });
  node.jobs().schedule_job("j", {.runner = "r", .when = coterie::interval{100ms, {}}});
  auto orders = node.open_journal("orders");
  for (int i = 0; i < 20; ++i) {
    orders.append({"t", "x"});
    try {
      orders.process(9, [&](const auto&) -> coterie::processed { throw 42; });
    } catch (...) {  // its own
    }
    node.locks().get("l").async_lock().start([&](const auto&) { burst(); });
    std::this_thread::sleep_for(20ms);
  }
  eventually([&] { return thrown.load(); }, at_least(6));
  check(node.state() == coterie::node_state::active, "the node is over: " + node.end_reason());
}

/// Without a log it is told all the same.
void has_no_log() {
  const auto place = new_home() / "said";
  check(std::freopen(place.c_str(), "w", stderr) != nullptr, "standard error can't be a file");
  const auto said = [&](const char* what) {
    std::ifstream in(place);
    const std::string all(std::istreambuf_iterator<char>(in), {});
    return all.find(what) != all.npos;
  };
  auto o = single();
  o.on_log_message(nullptr);
  auto node = ready(o);
  const auto states = node.on_state([](coterie::node_state) { throw std::runtime_error("of the host"); });
  eventually([&] { return said("a callback threw: of the host"); });
  const auto alone = coterie::node::start(
      coterie::node_settings().set("seeds", "127.0.0.1:1").set("bind", "127.0.0.1:0").set("data", new_home()));
  eventually([&] { return alone.wait_ready(100ms) || said("127.0.0.1:1"); });
}

std::string page_of(const std::string& at, const char* path) {
  asio::ip::tcp::iostream s(at.substr(0, at.rfind(':')), at.substr(at.rfind(':') + 1));
  s << "GET " << path << " HTTP/1.0\r\n\r\n" << std::flush;
  return {std::istreambuf_iterator<char>(s), {}};
}

void has_such_libraries_of_its_own() {
  auto o = single();
  { const auto node = ready(o); }
  o.set("http", "127.0.0.1:0");
  const auto node = ready(o);
  check(page_of(node.http_address(), "/metrics").find("\ncoterie_") != std::string::npos, "there are no metrics");
  check(strange_calls == 0, "the node calls the host's libraries");
}

void has_a_loop_of_its_own() {
  asio::io_context loop;
  asio::steady_timer timer(loop, 50ms);
  bool called = false;
  timer.async_wait([&](std::error_code) { called = true; });
  loop.run();
  const auto node = ready();
  loop.restart();
  timer.expires_after(50ms);
  timer.async_wait([&](std::error_code) { called = true; });
  loop.run();
  check(called, "the host's timer does not work");
}

void loads_a_plugin() {
  for (int i = 0; i < 3; ++i) {
    void* p = ::dlopen(plugin.c_str(), RTLD_NOW | RTLD_LOCAL);
    check(p != nullptr, "the plugin can't be loaded");
    const auto serve = reinterpret_cast<bool (*)(const char*)>(::dlsym(p, "serve"));
    check(serve != nullptr && serve(new_home().c_str()), "the plugin's node does not work");
    ::dlclose(p);
  }
}

// ---- nonsense ------------------------------------------------------------------------------------------------------

class nonsense {
 public:
  explicit nonsense(unsigned seed) : random_(seed) {}
  bool chance(int percent) { return static_cast<int>(random_() % 100) < percent; }
  template <class T>
  T one_of(const std::vector<T>& all) {
    return all[random_() % all.size()];
  }
  std::string text() {
    return one_of<std::string>({"",
                                "a",
                                "127.0.0.1:0",
                                "no such host.",
                                "[::1",
                                "::1",
                                "a:b:c",
                                "host:99999",
                                "-x",
                                "\xff\xfe",
                                std::string("a\0b", 3),
                                "two\nlines",
                                "ä",
                                std::string(255, 'x'),
                                std::string(256, 'x'),
                                std::string(70'000, 'x'),
                                "/",
                                "..",
                                "* * * * *",
                                "~/x"});
  }
  ms time() { return one_of<ms>({0ms, -1ms, 1ms, 999ms, 5s, 200s, ms::max(), ms::min()}); }
  unsigned number() { return one_of<unsigned>({0, 1, 2, 3, 5, 7, 9, 64, 65, ~0u}); }

 private:
  std::mt19937 random_;
};

/// It works, or it throws what can be understood.
void tried(const std::string& what, const std::function<void()>& f) {
  try {
    f();
  } catch (const coterie::error& e) {
    const std::string said = e.what();
    if (said.size() < 5) fail(what + " says: " + said);
  } catch (const std::exception& e) {
    fail(what + " throws no coterie::error: " + e.what());
  }
}

void takes_any_options() {
  nonsense r(7);
  for (int i = 0; i < 300; ++i) {
    const auto home = new_home();
    auto o = single(home);
    // A refused value changes nothing, so the start still tries the others.
    const auto set = [&](int percent, const char* name, const auto& value) {
      if (r.chance(percent)) tried("node_settings::set", [&] { o.set(name, value); });
    };
    set(15, "name", r.text());
    set(15, "cluster", r.text());
    set(20, "seeds", r.text());
    set(10, "bind", r.one_of<std::string>({"", "127.0.0.1:0", "127.0.0.1:x", "[::1]:0", "0.0.0.0:0", "::"}));
    set(10, "advertise", r.text());
    set(10, "data", r.one_of<fs::path>({"", "/dev/null", "/proc/x", std::string("a\0b", 3)}));
    set(5, "key", r.text());
    set(20, "tag", std::map<std::string, std::string>{{r.text(), r.text()}});
    set(10, "session-ttl", r.time());
    set(30, "bootstrap", false);
    set(10, "gossip-only", true);
    set(10, "rejoin", true);
    for (const auto* name : {"max-voters", "standbys", "relay-fan-out"}) set(10, name, r.number());
    tried("node::start", [&] { coterie::node::start(o).stop(0ms); });
    fs::remove_all(home);
  }
}

void takes_any_arguments() {
  auto node = ready();
  nonsense r(8);
  for (int i = 0; i < 500; ++i) {
    const auto a = r.text(), b = r.text();
    const auto t = r.time();
    tried("try_lock_for", [&] {
      auto m = node.locks().get(a, {b});
      if (m.try_lock_for(t)) m.unlock();
    });
    tried("open_journal", [&] {
      auto j = node.open_journal(a, r.chance(50) ? std::optional(t) : std::nullopt);
      j.append({b, a}, coterie::append_options().idempotency_key(r.chance(50) ? b : ""));
      j.process(r.number(), [](auto) { return coterie::processed::all(); });
    });
    tried("schedule_job", [&] {
      const auto when = r.one_of<coterie::schedule>(
          {coterie::cron_schedule{b, r.chance(50) ? "UTC" : a}, coterie::interval{t, {}}, coterie::once{}});
      node.jobs().schedule_job(a, {.runner = b, .when = when, .catch_up = t});
      node.jobs().history(a, r.number());
    });
    tried("publish", [&] { node.messages().publish(a, b); });
    tried("listen", [&] { const auto s = node.messages().listen(a, [](const auto&) {}); });
    tried("set_tags", [&] { node.set_tags({{a, b}}, {a}); });
    tried("stale_list", [&] { node.locks().stale_list(t); });
    tried("wait_ready", [&] { node.wait_ready(t); });
  }
  check(node.state() == coterie::node_state::active, "the node is over: " + node.end_reason());
  tried("stop", [&] { node.stop(ms::max()); });
}

struct one_case {
  const char* name;
  void (*run)();
  /// A forked child, and an exit from a callback, cannot destroy the node's objects, so the leak check is off.
  bool abandons_memory = false;
};
bool ignores_leaks = false;
constexpr std::array<one_case, 28> cases{{
    {"starts programs", starts_programs},
    {"handles crashes", handles_crashes},
    {"forks", forks, true},
    {"forks in a visit", forks_in_a_visit, true},
    {"stands still", stands_still},
    {"has workers", has_workers, true},
    {"runs programs", runs_programs},
    {"keeps its node in a global", keeps_its_node_in_a_global},
    {"exits in a callback", exits_in_a_callback, true},
    {"exits in a callback of a static node", exits<in_state_callback>, true},
    {"exits in a term", exits<in_term>, true},
    {"exits on the bound executor", exits<in_bound_executor>, true},
    {"exits in a queue handler", exits<in_queue_handler>, true},
    {"exits when it is deposed", exits<when_deposed>, true},
    {"exits when it withdraws", exits<when_withdrawn>, true},
    {"exits during stop", exits<during_stop>, true},
    {"ends threads in callbacks", ends_threads_in_callbacks},
    {"starts a node in a child", starts_a_node_in_a_child, true},
    {"selects among many descriptors", selects_among_many_descriptors},
    {"runs out of descriptors", runs_out_of_descriptors},
    {"waits for descriptors", waits_for_descriptors},
    {"throws everywhere", throws_everywhere},
    {"has no log", has_no_log},
    {"has such libraries of its own", has_such_libraries_of_its_own},
    {"has a loop of its own", has_a_loop_of_its_own},
    {"loads a plugin", loads_a_plugin},
    {"takes any options", takes_any_options},
    {"takes any arguments", takes_any_arguments},
}};

}  // namespace

// NOLINTNEXTLINE(bugprone-reserved-identifier): LeakSanitizer calls it
extern "C" int __lsan_is_turned_off();
extern "C" int __lsan_is_turned_off() { return ignores_leaks; }

int main(int argc, char** argv) {
  if (argc < 2) return 2;
  plugin = argv[1];
  const std::vector<std::string> wanted(argv + 2, argv + argc);
  const auto place = new_home();  // all that the cases leave
  ::setenv("TMPDIR", place.c_str(), 1);
  ::setenv("XDG_RUNTIME_DIR", place.c_str(), 1);
  std::fprintf(stderr, "logs: %s\n", place.c_str());
  int failed = 0;
  for (const auto& c : cases) {
    if (!wanted.empty() && std::find(wanted.begin(), wanted.end(), c.name) == wanted.end()) continue;
#ifdef __SANITIZE_ADDRESS__
    if (c.run == runs_out_of_descriptors || c.run == waits_for_descriptors) {
      std::printf("skipped a host that %s: UBSan's own checks need descriptors\n", c.name);
      continue;
    }
#endif
    std::fflush(stdout);
    const pid_t child = ::fork();
    if (child == 0) {
      ignores_leaks = c.abandons_memory;
      c.run();
      return 0;
    }
    const auto end = end_of(child, 600s);  // With TSan, the longest case takes minutes on a busy machine.
    std::printf("%s a host that %s%s%s\n", end.empty() ? "ok    " : "failed", c.name, end.empty() ? "" : ": ",
                end.c_str());
    failed += !end.empty();
  }
  std::error_code ignored;
  if (failed == 0) fs::remove_all(place, ignored);
  std::printf("%d failed\n", failed);
  return failed == 0 ? 0 : 1;
}
