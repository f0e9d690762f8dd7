// The rack's embedded application. It competes with service_load.py through the asynchronous C++ calls, cancels some of
// them, and prints the notes that service_checks.py reads. It stops when its standard input ends.
//
//   service_host DATA BIND SESSION_TTL_SECONDS SEED_ADDRESS...
#include <coterie/coterie.hpp>

#include <future>
#include <iostream>
#include <random>
#include <syncstream>
#include <thread>

#include <fmt/format.h>

using namespace std::chrono_literals;

namespace {

// service_checks.py has the same values.
constexpr int accounts = 8;
constexpr auto lock_delay = 1s, break_notice = 20s;

std::int64_t now() { return std::chrono::steady_clock::now().time_since_epoch() / 1ns; }
void note(const std::string& fields) { std::osyncstream(std::cout) << '{' << fields << '}' << std::endl; }

int below(int limit) {
  thread_local std::minstd_rand random(std::random_device{}());
  return std::uniform_int_distribution(0, limit - 1)(random);
}

/// Waits for a call, and cancels it after the timeout. A second completion would throw, and a missing one would hang.
template <class T>
coterie::call_result<T> finish(coterie::async_call<T> call, coterie::ms timeout = 10s) {
  std::promise<coterie::call_result<T>> promise;
  auto result = promise.get_future();
  const auto pending = std::move(call).start([p = std::move(promise)](auto r) mutable { p.set_value(std::move(r)); });
  if (result.wait_for(timeout) != std::future_status::ready) pending.cancel();
  return result.get();
}

const char* outcome_of(std::error_code code) {
  if (!code) return "done";
  return code == coterie::errc::indeterminate || code == std::errc::operation_canceled ? "unknown" : "refused";
}

/// Holds on for this long or until the lease is lost, and returns the last moment at which it was held.
std::int64_t keep(const coterie::lock_lease& lease, coterie::ms time) {
  std::int64_t certain = 0;
  for (auto t = now(), end = t + time / 1ns; lease.held() && certain < end; t = now()) {
    certain = t;
    std::this_thread::sleep_for(5ms);
  }
  return certain;
}

void hold(coterie::node& node, const char* name, coterie::ms delay, coterie::ms timeout) {
  auto got = finish(node.locks().get(name, {.lock_delay = delay}).async_lock(), timeout);
  if (!got) return;
  const auto from = now(), to = keep(got.value(), 50ms + delay);
  const bool releases = got.value().held();
  note(fmt::format(R"("what": "hold", "node": "host", "key": "{}", "fence": {}, "from": {}, "to": {}, "released": {})",
                   name, got.value().fence(), from, to, releases));
  if (!releases) std::this_thread::sleep_for(delay);  // Destroying the lease would count as a release.
}

void lock_and_break(coterie::node& node) {
  auto got = finish(node.locks().get("broken").async_lock());
  if (!got) return;
  const coterie::held_lock guard{"broken", got.value().fence()};
  if (!finish(node.locks().async_break_lock("broken", guard.fence))) return;
  const auto at = now();
  const auto write = finish(node.kv().async_put("fenced", "", {.only_with = guard}));
  note(fmt::format(R"("what": "break", "node": "host", "at": {}, "write": "{}", "to": {})", at,
                   outcome_of(write.code()), keep(got.value(), break_notice + 1s)));
}

void write(coterie::node& node, const std::string& id) {
  const auto timeout = below(4) == 0 ? 1ms : 10'000ms;
  const auto account = fmt::format("bank/{}", 1 + below(accounts - 1));
  coterie::kv_transaction step;
  step.add("bank/0", -1).add(account, 1).put("receipt/" + id, "").add("transfers", 1);
  auto done = finish(node.kv().async_commit(step), timeout);
  note(fmt::format(R"("what": "transfer", "id": "{}", "moves": {{"bank/0": -1, "{}": 1}}, )"
                   R"("outcome": "{}", "at": {}, "revision": {})",
                   id, account, outcome_of(done.code()), now(), done ? done.value().value().revision : 0));
  const coterie::queue_item item{.message = id, .key = id, .group = "host"};
  const auto added = finish(node.open_queue("work").async_add(item), timeout);
  note(fmt::format(R"("what": "add", "id": "{}", "outcome": "{}")", id, outcome_of(added.code())));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 5) return 2;
  coterie::node_settings settings;
  settings.set("name", "host").set("bind", argv[2]).set("data", argv[1]).set("insecure", true).set("non-voter", true);
  settings.set("session-ttl", std::chrono::seconds(std::stoi(argv[3])));
  auto node = coterie::node::start(settings.set("seeds", std::vector<std::string>(argv + 4, argv + argc)));
  std::vector<std::jthread> threads;
  const auto repeat = [&](auto action) {
    threads.emplace_back([action](const std::stop_token& stop) mutable {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms * below(500))) action();
    });
  };
  repeat([&, count = 0]() mutable { write(node, fmt::format("host-{}", ++count)); });
  repeat([&] { hold(node, "delayed", lock_delay, 10s); });
  for (int i = 0; i < 2; ++i) {  // The next holder is often in the same process.
    repeat([&] { hold(node, "plain", 0ms, 1ms * below(1'000)); });
    repeat([&] { lock_and_break(node); });
  }
  std::cin.get();
  for (auto& thread : threads) thread.request_stop();
}
