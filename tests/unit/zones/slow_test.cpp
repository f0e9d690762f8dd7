// Next times in the system's zones, against an evaluator that looks at the clock on the wall minute by minute.
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/random.hpp"
#include "calendar/expression.hpp"
#include "catch.hpp"
#include "clock_on_the_wall.hpp"
#include "zones/database.hpp"

namespace coterie::zones {
namespace {

using std::chrono::days;
using std::chrono::minutes;
using std::chrono::seconds;
using std::chrono::sys_seconds;

constexpr days window(8);

/// A field of an expression as text, and what it means.
struct field {
  std::string text;
  std::set<int> values{};  ///< none = all
  bool repeats = false;

  /// With numbers in [from, to] of a field that ends with `last`.
  static field draw(rng& r, int from, int to, int last) {
    const auto any = [&] { return from + static_cast<int>(r.below(static_cast<std::uint64_t>(to - from + 1))); };
    field f{"*", {}, true};
    const auto kind = r.below(5);
    if (kind == 0) return f;
    const int a = any(), b = any();
    f.repeats = kind > 2;
    if (kind == 1) f = {fmt::format("{}", a), {a}};
    if (kind == 2) f = {fmt::format("{},{}", a, b), {a, b}};
    if (kind == 3) {
      f.text = fmt::format("{}-{}", std::min(a, b), std::max(a, b));
      for (int i = std::min(a, b); i <= std::max(a, b); ++i) f.values.insert(i);
    }
    if (kind == 4) {
      const int step = 1 + static_cast<int>(r.below(static_cast<std::uint64_t>(std::min(last, 12))));
      f.text = fmt::format("{}/{}", a, step);
      for (int i = a; i <= last; i += step) f.values.insert(i);
    }
    return f;
  }
  bool has(int v) const { return values.empty() || values.contains(v); }
};

struct drawn {
  field minute, hour, weekday;
  calendar::dst_policy dst;
  std::string text() const { return fmt::format("0 {} {} ? * {}", minute.text, hour.text, weekday.text); }
  /// `local` as if it were UTC.
  bool has(sys_seconds local) const {
    const auto day = std::chrono::floor<days>(local);
    const auto minute_of_day = static_cast<int>((local - day) / minutes(1));
    const auto weekday_1 = static_cast<int>(std::chrono::weekday(day).c_encoding()) + 1;
    return minute.has(minute_of_day % 60) && hour.has(minute_of_day / 60) && weekday.has(weekday_1);
  }
  bool fires_twice() const {
    return dst.overlap == calendar::dst_overlap::both ||
           (dst.overlap == calendar::dst_overlap::automatic && (minute.repeats || hour.repeats));
  }
};

/// All instants behind `from` in the window.
std::vector<sys_seconds> look_each_minute(const drawn& d, const clock_on_the_wall& wall, sys_seconds from) {
  std::set<sys_seconds> found;
  auto t = std::chrono::floor<minutes>(from) - days(2);
  auto before = wall.offset(t), offset = before;
  sys_seconds again_until = t;  // the clocks show what they have shown already
  for (; t <= from + window; t += minutes(1), before = offset) {
    offset = wall.offset(t);
    if (offset < before) again_until = t + (before - offset);
    for (auto left_out = t + before; left_out < t + offset; left_out += minutes(1)) {
      if (!d.has(left_out) || d.dst.gap == calendar::dst_gap::skip) continue;
      found.insert(d.dst.gap == calendar::dst_gap::shift ? left_out - before : t);
    }
    if (d.has(t + offset) && (t >= again_until || d.fires_twice())) found.insert(t);
  }
  return {found.upper_bound(from), found.upper_bound(from + window)};
}

}  // namespace

TEST_CASE("next times are those at which the clock on the wall shows them") {
  const auto zones = load(system_folder());
  if (zones.rules.empty()) {
    WARN("skipped: there is no tzdata here");
    return;
  }
  std::vector<std::string> names;
  for (const auto& [name, rules] : zones.rules)
    if (std::filesystem::exists(system_folder() / name)) names.push_back(name);  // the C library knows it, too
  // Since 1973 all clocks are whole minutes from UTC.
  const sys_seconds first = std::chrono::sys_days(std::chrono::year(1973) / 1 / 1);
  const sys_seconds last = std::chrono::sys_days(std::chrono::year(2190) / 1 / 1);
  const char* wanted = std::getenv("COTERIE_SEEDS");
  const auto seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 500;
  std::size_t compared = 0;
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    rng r = rng(seed).fork();
    const auto& name = names[r.below(names.size())];
    const auto& rules = *zones.find(name);
    drawn d{field::draw(r, 0, 59, 59),
            field::draw(r, 0, r.chance(0.5) ? 3 : 23, 23),
            field::draw(r, 1, 7, 7),
            {static_cast<calendar::dst_gap>(r.below(3)), static_cast<calendar::dst_overlap>(r.below(3))}};
    if (r.chance(0.7)) d.weekday = {"*", {}};
    auto from = first + seconds(r.below(static_cast<std::uint64_t>((last - first) / seconds(1))));
    if (!rules.transitions.empty() && r.chance(0.8))
      if (const auto& t = rules.transitions[r.below(rules.transitions.size())]; t.at > first && t.at < last)
        from = t.at - seconds(r.below(100'000));
    const auto parsed = calendar::expression::parse(d.text());
    REQUIRE(parsed);
    INFO(seed << ": " << d.text() << " in " << name << " from " << from.time_since_epoch().count() << ", gap "
              << static_cast<int>(d.dst.gap) << ", overlap " << static_cast<int>(d.dst.overlap));
    wall_time at = from;
    for (const auto expected : look_each_minute(d, clock_on_the_wall(name), from)) {
      const auto next = parsed->next(at, rules, d.dst);
      INFO("expected " << expected.time_since_epoch().count() << ", is "
                       << (next ? next->time_since_epoch().count() / 1000 : 0) << " after "
                       << at.time_since_epoch().count() / 1000);
      REQUIRE(next == wall_time(expected));
      at = *next;
      ++compared;
    }
    const auto beyond = parsed->next(at, rules, d.dst);
    REQUIRE((!beyond || *beyond > from + window));
  }
  CHECK(compared > seeds);
}

}  // namespace coterie::zones
