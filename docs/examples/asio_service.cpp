// A service on a single io_context. It counts visitors concurrently, watches a key, and writes a report on only one
// node of the cluster. The event loop never blocks on the cluster. See docs/how-to/async.md.
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <string>

#include <coterie/asio.hpp>

#include <asio/co_spawn.hpp>
#include <asio/experimental/awaitable_operators.hpp>
#include <asio/io_context.hpp>
#include <asio/redirect_error.hpp>
#include <asio/steady_timer.hpp>

using namespace std::chrono_literals;
using asio::use_awaitable;

namespace {

constexpr int visitors = 1'000;

asio::awaitable<void> visit(coterie::node& node) { co_await node.kv().async_add("visits", 1, use_awaitable); }

// Writes the report periodically. The writes are fenced, so they fail once another node holds the lock.
asio::awaitable<void> report(coterie::node& node, coterie::held_lock mine) {
  asio::steady_timer pause(co_await asio::this_coro::executor);
  const coterie::kv_options only_while_mine{.only_with = std::move(mine)};
  try {
    for (;;) {
      const auto visits = co_await node.kv().async_get("visits", use_awaitable);
      if (visits) co_await node.kv().async_put("report", visits->value, only_while_mine, use_awaitable);
      pause.expires_after(20ms);
      co_await pause.async_wait(use_awaitable);
    }
  } catch (const std::system_error& e) {  // After an exception, `||` would keep waiting for the other operand.
    std::cerr << "no report: " << e.what() << '\n';
  }
}

// Completes when the lease expires, which happens before another node can acquire the lock.
asio::awaitable<void> loss_of(const coterie::lock_lease& lease) {
  asio::steady_timer end(co_await asio::this_coro::executor);
  while (lease.held()) {
    end.expires_after(lease.lease_left());
    co_await end.async_wait(use_awaitable);
  }
}

asio::awaitable<void> report_on_one_node(coterie::node& node) {
  using namespace asio::experimental::awaitable_operators;
  auto lock = node.locks().get("reporter");
  asio::steady_timer pause(co_await asio::this_coro::executor);
  for (std::error_code error; error != coterie::errc::closed;) {
    auto lease = co_await lock.async_lock(asio::redirect_error(use_awaitable, error));
    if (!error) {
      auto work = report(node, lease.guard());
      co_await (std::move(work) || loss_of(lease));
      lease.release();
    }
    pause.expires_after(1s);  // Back off: there may be no quorum, or the node may be passive.
    co_await pause.async_wait(use_awaitable);
  }
}

void rethrow(const std::exception_ptr& e) {
  if (e) std::rethrow_exception(e);
}

void serve(const std::filesystem::path& home) {
  coterie::node_settings settings;
  settings.set("name", "a").set("bind", "127.0.0.1:0").set("data", home).set("bootstrap", "single");
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(20s)) throw std::runtime_error("the node is not ready");
  asio::io_context io;
  const auto on_report = [&](const coterie::kv_change& change) {
    std::cout << change.value << " visits\n";
    if (change.value == std::to_string(visitors)) io.stop();
  };
  const auto watch = node.kv().watch("report", {}, on_report, coterie::on(io.get_executor()));
  asio::co_spawn(io, report_on_one_node(node), rethrow);
  for (int i = 0; i < visitors; ++i) asio::co_spawn(io, visit(node), rethrow);
  io.run();
}

}  // namespace

int main() try {
  std::string home = std::filesystem::temp_directory_path() / "coterie-asio-XXXXXX";
  if (mkdtemp(home.data()) == nullptr) return 1;
  serve(home);
  std::filesystem::remove_all(home);
} catch (const std::exception& e) {
  std::cerr << e.what() << '\n';
  return 1;
}
