// How the driver's warnings reach the engine and the log.
#include "runtime/warning_list.hpp"

#include "support/catch.hpp"

using coterie::runtime::warning_list;

TEST_CASE("warnings are reported only when they change, and each is logged once") {
  using coterie::wire::conditions;
  const auto a = coterie::wire::make_condition("cpu_throttled", "a", "x");
  const auto b = coterie::wire::make_condition("credentials_not_loaded", "b", "y");
  warning_list list;
  CHECK_FALSE(list.set(warning_list::source::cpu, {}));
  CHECK(list.set(warning_list::source::cpu, {a}));
  CHECK_FALSE(list.set(warning_list::source::cpu, {a}));
  const auto more = list.set(warning_list::source::key_file, {b}).value();
  CHECK(more.now.all == conditions{b, a});
  CHECK(more.added == std::vector<std::string>{"b: y"});
  CHECK(list.set(warning_list::source::cpu, {}).value().now.all == conditions{b});
}
