// Transactions whose queue entries have idempotency keys (docs/services/transactions.md).
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

machine::transaction_entry failing(std::string key, std::string queue = "q") {
  return {std::move(queue), {"t", "m", std::move(key)}, true};
}
machine::transaction_entry skipping(std::string key) { return {"q", {"t", "m", std::move(key)}}; }

/// Increments the key "n", and adds the entries.
wire::step_kv credit(std::vector<machine::transaction_entry> entries) {
  return {{.ops = {{machine::kv_action::add, "n", "", 1}}, .entries = std::move(entries)}};
}

std::string credited(nodes& w) { return expect<wire::kv_list>(w.ask(0, wire::get_kv{"n"})).values.at(0).value; }

}  // namespace

TEST_CASE("transactions: a used idempotency key fails the whole transaction, unless its entry is skipped") {
  active_nodes w(3);
  const auto id = expect<wire::kv_stepped>(w.ask(0, credit({failing("a")}))).ids.at(0);
  const auto repeated = w.ask(1, credit({failing("b"), skipping("a"), failing("a")}));
  REQUIRE(refusal(repeated) == errc::exists);
  CHECK(failure_in(repeated)->first == id);
  CHECK(refusal(w.ask(1, credit({failing("b"), failing("b")}))) == errc::bad_argument);
  CHECK(credited(w) == "1");
  const auto mixed = credit({skipping("a"), failing("b"), skipping("b"), failing("a", "other")});
  CHECK(expect<wire::kv_stepped>(w.ask(2, mixed)).ids == std::vector<std::uint64_t>{id, id + 1, id + 1, id + 2});
  CHECK(credited(w) == "2");
  CHECK(w.same_state());
}
