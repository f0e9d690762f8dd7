// Compiled rules: what the system's files say, against the C library's localtime; and damaged ones.
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/random.hpp"
#include "catch.hpp"
#include "clock_on_the_wall.hpp"
#include "folder.hpp"
#include "zones/database.hpp"
#include "zones/tzif.hpp"

namespace coterie::zones {
namespace {

using std::chrono::hours;
using std::chrono::seconds;
using std::chrono::sys_seconds;

result<calendar::zone_rules> read(const std::string& file) { return read_tzif("Test/Zone", as_bytes(file)); }

TEST_CASE("every zone of the system is as the C library has it") {
  const auto zones = load(system_folder());
  if (zones.rules.empty()) {
    WARN("skipped: there is no tzdata here");
    return;
  }
  CHECK(zones.rules.size() > 300);
  rng r(1);
  const auto first = std::chrono::sys_days(std::chrono::year(1970) / 1 / 2),
             end = std::chrono::sys_days(std::chrono::year(2199) / 12 / 30);
  std::size_t differ = 0;
  for (const auto& [name, rules] : zones.rules) {
    if (!std::filesystem::exists(system_folder() / name)) continue;  // a former name, which the library lacks
    const clock_on_the_wall wall(name);
    const auto same = [&](sys_seconds t) {
      if (rules->offset_at(t) == wall.offset(t)) return;
      if (++differ < 10)
        FAIL_CHECK(name << " at " << t.time_since_epoch().count() << ": " << rules->offset_at(t).count() << " and "
                        << wall.offset(t).count());
    };
    for (const auto& t : rules->transitions) {
      same(t.at - seconds(1));
      same(t.at);
    }
    for (int i = 0; i < 200; ++i)
      same(first + seconds(r.below(static_cast<std::uint64_t>((end - first) / seconds(1)))));
  }
  CHECK(differ == 0);
}

TEST_CASE("a rule goes on behind what a file lists") {
  const auto zone = read(tzif_of("CET-1CEST,M3.5.0,M10.5.0/3", 3'600));
  REQUIRE(zone);
  CHECK(zone->well_formed());
  CHECK(zone->digest != 0);
  CHECK(zone->offset_at(std::chrono::sys_days(std::chrono::year(1970) / 7 / 1)) == hours(2));
  CHECK(zone->offset_at(std::chrono::sys_days(std::chrono::year(2199) / 7 / 1)) == hours(2));
  CHECK(zone->offset_at(std::chrono::sys_days(std::chrono::year(2199) / 12 / 31)) == hours(1));
  const auto fixed = read(tzif_of("<+04>-4", 4 * 3'600));
  REQUIRE(fixed);
  CHECK(fixed->transitions.empty());
  CHECK(fixed->initial_offset == hours(4));
  const auto all_summer = read(tzif_of("EST5EDT,0/0,J365/25", -5 * 3'600));
  REQUIRE(all_summer);
  CHECK(all_summer->transitions.empty());
  CHECK(all_summer->initial_offset == -hours(4));
}

TEST_CASE("damaged files are refused") {
  const auto good = tzif_of("UTC0", 0);
  REQUIRE(read(good));
  CHECK(read(good + "more"));
  for (std::size_t size = 0; size < good.size(); ++size) {
    INFO(size);
    CHECK_FALSE(read(good.substr(0, size)));
  }
  CHECK_FALSE(read(tzif_of("nonsense", 0)));
  CHECK_FALSE(read(tzif_of("UTC0", 100'000)));  // more than a day
  auto leaps = good;
  leaps[54 + 31] = 1;  // of the second header
  const auto refused = read(leaps);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message ==
        "time zone Test/Zone counts leap seconds, which coterie does not support: use the zone name without the prefix "
        "'right/'");
  CHECK(read(std::string(300'000, 'x')).error().message ==
        "the rules of time zone Test/Zone are damaged: install tzdata again");
}

}  // namespace
}  // namespace coterie::zones
