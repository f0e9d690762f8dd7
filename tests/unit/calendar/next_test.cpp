// Which instants expressions mean: calendar forms, bounds, daylight saving. Times are written out by hand.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "calendar/expression.hpp"
#include "catch.hpp"
#include "zones.hpp"

namespace coterie::calendar {
namespace {

using times = std::vector<std::string>;

/// The next `n` times after a UTC time, as local texts.
times next_times(const char* text, const std::string& after, std::size_t n, const zone_rules& zone = zone_rules::utc(),
                 dst_policy policy = {}) {
  const auto parsed = expression::parse(text);
  INFO(text);
  REQUIRE(parsed);
  times out;
  wall_time at = utc(after);
  while (out.size() < n) {
    const auto next = parsed->next(at, zone, policy);
    if (!next) break;
    REQUIRE(*next > at);
    out.push_back(local_text(*next, zone));
    if (zone.transitions.empty() && zone.initial_offset.count() == 0) out.back().resize(19);
    at = *next;
  }
  return out;
}

std::string only(const times& all) { return all.empty() ? "never" : all.front(); }

TEST_CASE("Quartz's examples") {
  const std::string thursday = "2026-01-01 00:00:00";
  const auto next = [&](const char* text) { return only(next_times(text, thursday, 1)); };
  CHECK(next("0 0 12 * * ?") == "2026-01-01 12:00:00");
  CHECK(next("0 15 10 ? * *") == "2026-01-01 10:15:00");
  CHECK(next("0 15 10 * * ? 2005") == "never");
  CHECK(next("0 15 10 * * ? 2027") == "2027-01-01 10:15:00");
  CHECK(next("0 10,44 14 ? 3 WED") == "2026-03-04 14:10:00");
  CHECK(next("0 15 10 ? * MON-FRI") == "2026-01-01 10:15:00");
  CHECK(next("0 15 10 15 * ?") == "2026-01-15 10:15:00");
  CHECK(next("0 15 10 L * ?") == "2026-01-31 10:15:00");
  CHECK(next("0 15 10 L-2 * ?") == "2026-01-29 10:15:00");
  CHECK(next("0 15 10 ? * 6L") == "2026-01-30 10:15:00");
  CHECK(next("0 /15 10 * * ?") == next("0 */15 10 * * ?"));
  CHECK(next("0 0 0 ? * */7") == next("0 0 0 ? * SUN"));
  CHECK(next("0 0 0 1 */12 ?") == next("0 0 0 1 JAN ?"));
  CHECK(next("0 15 10 ? * 6#3") == "2026-01-16 10:15:00");
  CHECK(next("0 11 11 11 11 ?") == "2026-11-11 11:11:00");
  CHECK(next("0 0 0 ? * L") == "2026-01-03 00:00:00");
  CHECK(next_times("0 0 0/4 * * ?", "2025-12-31 23:59:59", 7) ==
        times{"2026-01-01 00:00:00", "2026-01-01 04:00:00", "2026-01-01 08:00:00", "2026-01-01 12:00:00",
              "2026-01-01 16:00:00", "2026-01-01 20:00:00", "2026-01-02 00:00:00"});
  CHECK(next_times("0 0 12 1/5 * ?", "2026-02-25 00:00:00", 3) ==
        times{"2026-02-26 12:00:00", "2026-03-01 12:00:00", "2026-03-06 12:00:00"});
  CHECK(next_times("0 0/5 14,18 * * ?", "2026-01-01 14:50:00", 3) ==
        times{"2026-01-01 14:55:00", "2026-01-01 18:00:00", "2026-01-01 18:05:00"});
}

TEST_CASE("strictly after, to the millisecond") {
  const auto each = expression::parse("* * * * * ?").value();
  const auto zone = zone_rules::utc();
  const wall_time noon = utc("2026-05-05 12:00:00");
  CHECK(each.next(noon, zone) == noon + 1s);
  CHECK(each.next(noon - 1ms, zone) == noon);
  CHECK(each.next(noon + 1ms, zone) == noon + 1s);
  CHECK(each.next(noon + 999ms, zone) == noon + 1s);
}

TEST_CASE("weekday forms stay inside their month") {
  // 2026: 1 February is a Sunday, 1 August a Saturday, 31 January a Saturday, 31 May a Sunday.
  const auto next = [](const char* text, const char* after) { return only(next_times(text, after, 1)).substr(0, 10); };
  CHECK(next("0 0 0 1W 2 ?", "2026-01-01") == "2026-02-02");
  CHECK(next("0 0 0 1W 8 ?", "2026-01-01") == "2026-08-03");
  CHECK(next("0 0 0 31W 1 ?", "2026-01-01") == "2026-01-30");
  CHECK(next("0 0 0 31W 5 ?", "2026-01-01") == "2026-05-29");
  CHECK(next("0 0 0 LW 1 ?", "2026-01-01") == "2026-01-30");
  CHECK(next("0 0 0 LW 5 ?", "2026-01-01") == "2026-05-29");
  CHECK(next("0 0 0 LW 6 ?", "2026-01-01") == "2026-06-30");
  CHECK(next("0 0 0 15W 3 ?", "2026-01-01") == "2026-03-16");  // a Sunday
  CHECK(next("0 0 0 15W 8 ?", "2026-01-01") == "2026-08-14");  // a Saturday
  CHECK(next("0 0 0 L-30W 8 ?", "2026-01-01") == "2026-08-03");
  CHECK(next("0 0 0 L-1W 1 ?", "2026-01-01") == "2026-01-30");
  CHECK(next("0 0 0 31W 4 ?", "2026-01-01") == "never");
  CHECK(next_times("0 0 0 L-30 * ?", "2026-01-01 00:00:00", 3) ==
        times{"2026-03-01 00:00:00", "2026-05-01 00:00:00", "2026-07-01 00:00:00"});
}

TEST_CASE("the fifth weekday, the last weekday, and lists that mix the forms") {
  CHECK(next_times("0 0 0 ? * MON#5", "2026-01-01", 3) ==
        times{"2026-03-30 00:00:00", "2026-06-29 00:00:00", "2026-08-31 00:00:00"});
  CHECK(next_times("0 0 0 ? 2 SUNL,SUN#1", "2026-01-01", 3) ==
        times{"2026-02-01 00:00:00", "2026-02-22 00:00:00", "2027-02-07 00:00:00"});
  CHECK(next_times("0 0 0 1,15W,L,L-3W 3 ?", "2026-01-01", 5) == times{"2026-03-01 00:00:00", "2026-03-16 00:00:00",
                                                                       "2026-03-27 00:00:00", "2026-03-31 00:00:00",
                                                                       "2027-03-01 00:00:00"});
  CHECK(next_times("0 0 0 ? 1 TUE,6#1,5L", "2026-01-01", 6) == times{"2026-01-02 00:00:00", "2026-01-06 00:00:00",
                                                                     "2026-01-13 00:00:00", "2026-01-20 00:00:00",
                                                                     "2026-01-27 00:00:00", "2026-01-29 00:00:00"});
}

TEST_CASE("leap years") {
  CHECK(next_times("0 0 0 29 2 ?", "2026-01-01", 2) == times{"2028-02-29 00:00:00", "2032-02-29 00:00:00"});
  CHECK(next_times("0 0 0 29 2 ?", "2096-03-01", 1) == times{"2104-02-29 00:00:00"});  // 2100 has none
  CHECK(next_times("0 0 0 29 2 ?", "1999-03-01", 1) == times{"2000-02-29 00:00:00"});
  CHECK(next_times("0 0 0 L 2 ?", "2027-01-01", 2) == times{"2027-02-28 00:00:00", "2028-02-29 00:00:00"});
  CHECK(next_times("0 0 0 ? 2 SAT#5", "2026-01-01", 2) == times{"2048-02-29 00:00:00", "2076-02-29 00:00:00"});
}

TEST_CASE("the first and the last year") {
  CHECK(next_times("0 0 0 * * ?", "1900-01-01", 1) == times{"1970-01-01 00:00:00"});
  CHECK(next_times("* * * * * ?", "1969-12-31 23:59:59", 1) == times{"1970-01-01 00:00:00"});
  CHECK(next_times("* * * * * ?", "2199-12-31 23:59:58", 5) == times{"2199-12-31 23:59:59"});
  CHECK(next_times("0 0 0 1 1 ? 2199", "2026-01-01", 2) == times{"2199-01-01 00:00:00"});
  CHECK(next_times("0 0 0 1 1 ? 2024/2", "2026-01-01", 2) == times{"2028-01-01 00:00:00", "2030-01-01 00:00:00"});
  CHECK(next_times("0 0 0 1 1 ? 2020-2025", "2026-01-01", 1).empty());
  const auto daily = expression::parse("0 0 0 * * ?").value();
  CHECK(daily.next(wall_time::min(), zone_rules::utc()) == utc("1970-01-01"));
  CHECK(daily.next(wall_time::max(), zone_rules::utc()) == std::nullopt);
  // Years are local: the first midnight of 1970 in Berlin is in 1969 in UTC, the last second of 2199 too is local.
  CHECK(daily.next(wall_time::min(), berlin()) == utc("1969-12-31 23:00:00"));
  CHECK(expression::parse("59 59 23 31 12 ?").value().next(utc("2199-12-30"), berlin()) == utc("2199-12-31 22:59:59"));
  const zone_rules west{"west", -std::chrono::hours(10), {}};
  CHECK(expression::parse("59 59 23 31 12 ?").value().next(utc("2200-01-01"), west) == utc("2200-01-01 09:59:59"));
}

TEST_CASE("an impossible date has no next time") {
  const zone_rules zones[] = {zone_rules::utc(), berlin(1970, 2199)};
  for (const char* text :
       {"0 0 0 30 2 ?", "0 0 0 31 4,6 ?", "0 0 0 31 2,4,6,9,11 ?", "0 0 0 29 2 ? 2025/4", "0 0 0 L-29 2 ? 2027",
        "0 0 0 ? 2 MON#5 2026", "0 0 0 * * ? 2020", "0 0 0 31W 11 ?", "* * * L-30,L-30W,31,31W 2,4,6,9,11 ?"}) {
    const auto parsed = expression::parse(text).value();
    for (const zone_rules& zone : zones) {
      INFO(text << " in " << zone.name);
      CHECK(parsed.next(utc("2026-01-01"), zone) == std::nullopt);
    }
  }
}

// ---- daylight saving ------------------------------------------------------------------------------------------------

constexpr dst_policy shift{dst_gap::shift, dst_overlap::automatic};
constexpr dst_policy skip{dst_gap::skip, dst_overlap::automatic};
constexpr dst_policy at_transition{dst_gap::at_transition, dst_overlap::automatic};
constexpr dst_policy first{dst_gap::shift, dst_overlap::first};
constexpr dst_policy both{dst_gap::shift, dst_overlap::both};

TEST_CASE("a fixed time in the gap: 02:30 in Berlin, 2026-03-29") {
  const auto fires = [](const char* text, dst_policy policy) {
    return next_times(text, "2026-03-28 12:00:00", 2, berlin(), policy);
  };
  const char* daily = "0 30 2 * * ?";
  CHECK(fires(daily, shift) == times{"2026-03-29 03:30:00 +120", "2026-03-30 02:30:00 +120"});
  CHECK(fires(daily, skip) == times{"2026-03-30 02:30:00 +120", "2026-03-31 02:30:00 +120"});
  CHECK(fires(daily, at_transition) == times{"2026-03-29 03:00:00 +120", "2026-03-30 02:30:00 +120"});
  // Once where the shifted time is a scheduled one as well.
  CHECK(fires("0 30 2,3 * * ?", shift) == times{"2026-03-29 03:30:00 +120", "2026-03-30 02:30:00 +120"});
  CHECK(fires("0 0,30 2 * * ?", shift) == times{"2026-03-29 03:00:00 +120", "2026-03-29 03:30:00 +120"});
  CHECK(fires("0 0,30 2 * * ?", at_transition) == times{"2026-03-29 03:00:00 +120", "2026-03-30 02:00:00 +120"});
  // The gap's ends: 01:59:59 is before it, 02:00:00 in it, 03:00:00 after it.
  CHECK(fires("59 59 1 * * ?", shift)[0] == "2026-03-29 01:59:59 +60");
  CHECK(fires("0 0 2 * * ?", shift)[0] == "2026-03-29 03:00:00 +120");
  CHECK(fires("59 59 2 * * ?", shift)[0] == "2026-03-29 03:59:59 +120");
  CHECK(fires("0 0 3 * * ?", shift)[0] == "2026-03-29 03:00:00 +120");
  CHECK(fires("0 0 2 * * ?", skip)[0] == "2026-03-30 02:00:00 +120");
  CHECK(fires("0 0 3 * * ?", skip)[0] == "2026-03-29 03:00:00 +120");
}

TEST_CASE("times that exist only in a gap still fire, unless skipped") {
  const char* text = "0 30 2 29 3 ? 2026";
  CHECK(next_times(text, "2026-01-01", 3, berlin(), shift) == times{"2026-03-29 03:30:00 +120"});
  CHECK(next_times(text, "2026-01-01", 3, berlin(), at_transition) == times{"2026-03-29 03:00:00 +120"});
  CHECK(next_times(text, "2026-01-01", 3, berlin(), skip).empty());
  // Asked in the middle of the shifted hour.
  CHECK(next_times("0 30 2 * * ?", "2026-03-29 01:29:59", 1, berlin(), shift) == times{"2026-03-29 03:30:00 +120"});
  CHECK(next_times("0 30 2 * * ?", "2026-03-29 01:30:00", 1, berlin(), shift) == times{"2026-03-30 02:30:00 +120"});
  CHECK(next_times("0 30 2 * * ?", "2026-03-29 01:00:00", 1, berlin(), at_transition) ==
        times{"2026-03-30 02:30:00 +120"});
}

TEST_CASE("a repeating expression runs through the gap without a jump") {
  for (const dst_policy policy : {shift, skip, at_transition}) {
    CHECK(next_times("0 0/30 * * * ?", "2026-03-29 00:15:00", 3, berlin(), policy) ==
          times{"2026-03-29 01:30:00 +60", "2026-03-29 03:00:00 +120", "2026-03-29 03:30:00 +120"});
  }
}

TEST_CASE("a time that comes twice: 02:30 in Berlin, 2026-10-25") {
  const auto fires = [](const char* text, dst_policy policy, std::size_t n) {
    return next_times(text, "2026-10-24 12:00:00", n, berlin(), policy);
  };
  const char* daily = "0 30 2 * * ?";
  CHECK(fires(daily, shift, 2) == times{"2026-10-25 02:30:00 +120", "2026-10-26 02:30:00 +60"});
  CHECK(fires(daily, first, 2) == times{"2026-10-25 02:30:00 +120", "2026-10-26 02:30:00 +60"});
  CHECK(fires(daily, both, 3) ==
        times{"2026-10-25 02:30:00 +120", "2026-10-25 02:30:00 +60", "2026-10-26 02:30:00 +60"});
  // Automatic: a `*`, `-` or `/` in second, minute or hour means both passes, in order of instants.
  CHECK(fires("0 0,30 2 * * ?", shift, 3) ==
        times{"2026-10-25 02:00:00 +120", "2026-10-25 02:30:00 +120", "2026-10-26 02:00:00 +60"});
  CHECK(fires("0 0/30 2 * * ?", shift, 5) == times{"2026-10-25 02:00:00 +120", "2026-10-25 02:30:00 +120",
                                                   "2026-10-25 02:00:00 +60", "2026-10-25 02:30:00 +60",
                                                   "2026-10-26 02:00:00 +60"});
  CHECK(fires("0 0/30 2 * * ?", first, 3) ==
        times{"2026-10-25 02:00:00 +120", "2026-10-25 02:30:00 +120", "2026-10-26 02:00:00 +60"});
  CHECK(fires("0 30 2-2 * * ?", shift, 2)[1] == "2026-10-25 02:30:00 +60");
  CHECK(next_times("0 0 * * * ?", "2026-10-24 23:30:00", 4, berlin(), shift) ==
        times{"2026-10-25 02:00:00 +120", "2026-10-25 02:00:00 +60", "2026-10-25 03:00:00 +60",
              "2026-10-25 04:00:00 +60"});
  CHECK(next_times("0 0 * * * ?", "2026-10-24 23:30:00", 2, berlin(), first) ==
        times{"2026-10-25 02:00:00 +120", "2026-10-25 03:00:00 +60"});
  CHECK(next_times("* * * * * ?", "2026-10-25 00:59:59", 1, berlin(), first) == times{"2026-10-25 03:00:00 +60"});
}

TEST_CASE("half an hour in Lord Howe") {
  const zone_rules zone = lord_howe();
  CHECK(next_times("0 15 2 * * ?", "2026-10-03 00:00:00", 2, zone, shift) ==
        times{"2026-10-04 02:45:00 +660", "2026-10-05 02:15:00 +660"});
  CHECK(next_times("0 15 2 * * ?", "2026-10-03 00:00:00", 1, zone, at_transition) == times{"2026-10-04 02:30:00 +660"});
  CHECK(next_times("0 15 2 * * ?", "2026-10-03 00:00:00", 1, zone, skip) == times{"2026-10-05 02:15:00 +660"});
  CHECK(next_times("0 15,45 2 * * ?", "2026-10-03 00:00:00", 2, zone, shift) ==
        times{"2026-10-04 02:45:00 +660", "2026-10-05 02:15:00 +660"});
  // An hourly 02:00 is in the gap: shifted to 02:30.
  CHECK(next_times("0 0 * * * ?", "2026-10-03 14:45:00", 2, zone, shift) ==
        times{"2026-10-04 02:30:00 +660", "2026-10-04 03:00:00 +660"});
  CHECK(next_times("0 45 1 * * ?", "2026-04-04 00:00:00", 2, zone, both) ==
        times{"2026-04-05 01:45:00 +660", "2026-04-05 01:45:00 +630"});
  CHECK(next_times("0 15 1 * * ?", "2026-04-04 00:00:00", 2, zone, both) ==
        times{"2026-04-05 01:15:00 +660", "2026-04-06 01:15:00 +630"});
}

TEST_CASE("a whole day that never was") {
  CHECK(next_times("0 0 12 * * ?", "2011-12-29 12:00:00", 3, apia(), shift) ==
        times{"2011-12-29 12:00:00 -600", "2011-12-31 12:00:00 +840", "2012-01-01 12:00:00 +840"});
  CHECK(next_times("0 0 12 30 * ?", "2011-12-29 12:00:00", 2, apia(), shift) ==
        times{"2011-12-31 12:00:00 +840", "2012-01-30 12:00:00 +840"});
  CHECK(next_times("0 0 12 30 * ?", "2011-12-29 12:00:00", 1, apia(), at_transition) ==
        times{"2011-12-31 00:00:00 +840"});
  CHECK(next_times("0 0 12 30 * ?", "2011-12-29 12:00:00", 1, apia(), skip) == times{"2012-01-30 12:00:00 +840"});
}

TEST_CASE("a transition that keeps the offset changes nothing") {
  zone_rules zone = zone_rules::utc();
  zone.transitions.push_back({utc_seconds("2026-03-29 01:00:00"), std::chrono::seconds(0)});
  for (const dst_policy policy : {shift, skip, at_transition, first, both}) {
    CHECK(expression::parse("0 0 1 * * ?").value().next(utc("2026-03-29"), zone, policy) == utc("2026-03-29 01:00:00"));
    CHECK(expression::parse("0 0 1 * * ?").value().next(utc("2026-03-29 01:00:00"), zone, policy) ==
          utc("2026-03-30 01:00:00"));
  }
}

TEST_CASE("a shifted time may lie beyond the next transition") {
  zone_rules zone = zone_rules::utc();  // an hour forward at 02:00, and back half an hour later
  zone.transitions = {{utc_seconds("2026-03-29 02:00:00"), std::chrono::hours(1)},
                      {utc_seconds("2026-03-29 02:30:00"), std::chrono::seconds(0)}};
  const auto once = expression::parse("0 15 2 29 3 ?").value();  // in the gap only
  CHECK(once.next(utc("2026-03-29"), zone) == utc("2026-03-29 02:15:00"));
  const auto later =
      expression::parse("0 45 2 29 3 ?").value();  // also valid after the second transition, at that instant
  for (const char* after : {"2026-03-29 00:00:00", "2026-03-29 02:20:00", "2026-03-29 02:40:00"}) {
    CHECK(later.next(utc(after), zone) == utc("2026-03-29 02:45:00"));
  }
}

TEST_CASE("rules that are not well formed end the search all the same") {
  zone_rules zone = berlin(2026, 2027);
  std::swap(zone.transitions[0], zone.transitions[3]);
  zone.transitions[1].offset = std::chrono::seconds::max();
  zone.transitions.insert(zone.transitions.begin(), {std::chrono::sys_seconds::min(), std::chrono::seconds::min()});
  zone.transitions.push_back({std::chrono::sys_seconds::max(), std::chrono::hours(1)});
  const auto daily = expression::parse("0 30 2 * * ?").value();
  for (const dst_policy policy : {shift, skip, at_transition, first, both}) {
    wall_time at = utc("2026-01-01");
    for (int i = 0; i < 1000; ++i) {
      const auto next = daily.next(at, zone, policy);
      if (!next) break;
      REQUIRE(*next > at);
      at = *next;
    }
    static_cast<void>(daily.last(utc("2026-01-01"), utc("2028-01-01"), zone, policy));
  }
}

}  // namespace
}  // namespace coterie::calendar
