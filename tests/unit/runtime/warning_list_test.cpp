// How the driver's warnings reach the engine.
#include "runtime/warning_list.hpp"

#include "support/catch.hpp"

using coterie::runtime::warning_list;

TEST_CASE("warnings are reported only when they change") {
  using coterie::wire::conditions;
  const auto a = coterie::wire::make_condition("cpu_throttled", "a", "x");
  const auto b = coterie::wire::make_condition("credentials_not_loaded", "b", "y");
  std::vector<conditions> reports;
  warning_list list([&](const coterie::engine::local_conditions& c) { reports.push_back(c.all); });
  list.set(warning_list::source::cpu, {});
  list.set(warning_list::source::cpu, {a});
  list.set(warning_list::source::cpu, {a});
  list.set(warning_list::source::key_file, {b});
  list.set(warning_list::source::cpu, {});
  CHECK(reports == std::vector<conditions>{{a}, {b, a}, {b}});
}
