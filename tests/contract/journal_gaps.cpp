// Gaps and duplicate appends as a C++ application sees them (docs/services/journals.md).
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

template <class T>
T value_of(async_call<T> call) {
  mailbox<call_result<T>> done;
  std::move(call).start([&](call_result<T> r) { done.put(std::move(r)); });
  return std::move(done.take().value());
}

}  // namespace

TEST_CASE("a program is told of a gap again unless it has asked for the next batch") {
  const bool is_asynchronous = GENERATE(false, true);
  temporary_directory home;
  std::unique_ptr<node> n;
  const auto restart = [&] {
    n.reset();
    n = std::make_unique<node>(start_node("a", home, {}));
    REQUIRE(n->wait_ready(patience));
  };
  const auto orders = [&] { return n->open_journal("orders"); };
  const auto process = [&] {
    if (!is_asynchronous) return orders().process(10, [](std::span<const journal_entry>) { return processed::all(); });
    return value_of(value_of(orders().async_take(10)).async_finish(processed::all()));
  };
  restart();
  orders().append(journal_item{});
  REQUIRE(process() == 1);
  orders().append(journal_item{});
  orders().set_retention(1s);
  REQUIRE(eventually([&] { return orders().size(); }, 0u));
  orders().set_retention(1h);
  CHECK(code_of(process) == errc::retention_gap);
  restart();
  CHECK(code_of(process) == errc::retention_gap);
  orders().append(journal_item{});
  CHECK(process() == 1);
  restart();
  CHECK(process() == 0);
}

TEST_CASE("a longer batch under a known key throws the stored ids") {
  one_node w;
  auto orders = w.n.open_journal("orders");
  const auto once = append_options().idempotency_key("outbox-1");
  const auto ids = orders.append(std::vector<journal_item>(3), once);
  try {
    orders.append(std::vector<journal_item>(5), once);
    FAIL("the append succeeded");
  } catch (const duplicate_entry_error& e) {
    CHECK(e.id() == ids.front());
    CHECK(e.last_id() == ids.back());
  }
  CHECK(orders.size() == 3);
  CHECK(code_of([&] { orders.remove_consumer(""); }) == errc::bad_name);
}
