// The company's embedding application. Its node takes its settings from the COTERIE_NODE_* variables. For each day that
// it reads from standard input, it takes that day's orders, and prints how many it has indexed so far.
#include <coterie/coterie.hpp>

#include <iostream>
#include <mutex>
#include <string>

using namespace std::chrono_literals;

namespace {

constexpr int orders_per_day = 10;  // company.py has the same value.
constexpr auto timeout = 120s;

/// Prints a line in each run, and fails in every tenth run of the night.
coterie::job_result report(const coterie::job_run& run) {
  const auto minutes = run.scheduled.time_since_epoch() / 1min;
  const bool fails = minutes % 100 < 10 && run.scheduled < std::chrono::system_clock::now() - 12h;
  auto result = fails ? coterie::job_result::failed("no orders") : coterie::job_result::success();
  result.output = "reported minute " + std::to_string(minutes) + "\n";
  return result;
}

coterie::work_result bill(const coterie::queue_delivery& entry, const std::stop_token&, const coterie::progress&) {
  if (entry.attempt == 1 && entry.message.ends_with('0')) return coterie::work_result::retry("the bank is busy", 1ms);
  return coterie::work_result::done_with("billed " + entry.message);
}

void take_order(coterie::node& node, const std::string& order) {
  auto mutex = node.locks().get(order);
  const std::scoped_lock lock(mutex);
  node.kv().put_with_ttl("carts/" + order, std::string(200, 'c'), 72h);
  node.open_journal("orders").append({.type = "created", .message = order});
  node.open_queue("bills").add({.type = "bill", .message = order, .key = order, .group = order});
}

}  // namespace

int main() {
  const auto log = [](coterie::log_severity, const std::string& line) { std::cerr << line + "\n"; };
  auto node = coterie::node::start(coterie::node_settings().read_environment().on_log_message(log));
  if (!node.wait_ready(timeout)) return 1;
  const auto runner = node.jobs().register_runner("report", report);
  const auto worker = node.open_queue("bills").work(bill, 2);
  auto prices = node.caches().get<std::string, std::string>(
      "prices", [](const std::string& key) { return key + std::string(200, 'p'); }, {.expire_after_write = 12h});
  auto orders = node.open_journal("orders");
  std::size_t indexed = 0;
  for (std::string day; std::getline(std::cin, day);) {
    if (!node.wait_ready(timeout)) return 1;
    for (int i = 0; i < orders_per_day; ++i) {
      const auto order = "order." + day + "." + std::to_string(i);
      take_order(node, order);
      if (prices.get(order) && i % 2 == 0) prices.remove(order);
    }
    if (!orders.wait_visible(timeout)) return 1;
    indexed += orders.process(100, [](auto) { return coterie::processed::all(); });
    std::cout << indexed << '\n' << std::flush;
  }
}
