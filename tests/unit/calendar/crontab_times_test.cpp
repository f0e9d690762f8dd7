// Times of crontabs against what cron does with them (cronie's crontab(5)).
#include <bitset>
#include <string>

#include <fmt/format.h>

#include "base/random.hpp"
#include "calendar/crontab_times.hpp"
#include "calendar/expression.hpp"
#include "catch.hpp"

namespace coterie::calendar {
namespace {

std::string job_times(std::string_view line) { return normalize_cron(line).value(); }
std::string refusal(std::string_view line) {
  const auto r = normalize_cron(line);
  return r ? "taken: " + *r : r.error().message;
}
void says(const std::string& text, std::string_view part) {
  INFO(text);
  CHECK(text.find(part) != text.npos);
}

TEST_CASE("times of a crontab as an expression") {
  CHECK(job_times("* * * * *") == "0 * * * * ?");
  CHECK(job_times("30 2 * * *") == "0 30 2 * * ?");
  CHECK(job_times("09,39 8-18/2 * * *") == "0 9,39 8-18/2 * * ?");
  CHECK(job_times("*/15 0-23 1,15 jan,JUL-sep *") == "0 */15 0-23 1,15 JAN,JUL-SEP ?");
  CHECK(job_times("0 0 1 1 *") == "0 0 0 1 JAN ?");
  CHECK(job_times("0 4 * * 1-5") == "0 0 4 ? * MON-FRI");
}

TEST_CASE("macros have the meaning that crontabs, Spring and BullMQ share") {
  CHECK(job_times("@daily") == job_times("0 0 * * *"));
  CHECK(job_times(" @Weekly\t") == job_times("0 0 * * 0"));
  CHECK(job_times("@monthly") == job_times("0 0 1 * *"));
  CHECK(job_times("@annually") == job_times("0 0 1 1 *"));
  says(refusal("@reboot"), "@reboot is not known");
}

TEST_CASE("six fields may have a star in place of the question mark, unless a weekday is a number") {
  CHECK(job_times("0 0 9 1 * *") == "0 0 9 1 * ?");
  CHECK(job_times("0 0 9 L * * 2030") == "0 0 9 L * ? 2030");
  for (const std::string days : {"MON", "mon-FRI", "SAT,SUN", "FRIL", "MON#2,TUE"})
    CHECK(job_times("0 0  9 * * " + days) == "0 0  9 ? * " + days);
  for (const auto* text : {"0 0 9 * * *", "0 0 9 ? * *", "0 0 9 * * ?"}) CHECK(job_times(text) == text);
  for (const std::string days :
       {"* * 1", "* * 1-5", "* * MON,5", "* * */2", "* * MON/2", "* * 2#1", "* * 5L", "* * L", "1 * MON"}) {
    INFO(days);
    CHECK(job_times("0 0 9 " + days) == "0 0 9 " + days);
    CHECK(!expression::parse("0 0 9 " + days));
  }
}

TEST_CASE("expressions in Quartz syntax stay as they are") {
  CHECK(job_times(" 30\t2  * * * ") == "0 30 2 * * ?");
  for (const auto* text : {"", "0  30 2 ? * 1", "0 30 2 * * ? 2030"}) CHECK(job_times(text) == text);
  says(refusal("30 2 * *"), "too few fields");
  says(refusal("0 30 2 * ?"), "ambiguous");
}

TEST_CASE("an error in five fields has its position in the original string") {
  const auto r = normalize_cron(" 30  24 * * *");
  REQUIRE(!r);
  CHECK(r.error() == failure{errc::bad_cron, "hour '24' is not 0-23", 5, 2});
}

TEST_CASE("a weekday is 0 to 7, and 0 and 7 are Sunday") {
  CHECK(job_times("0 0 * * 0") == "0 0 0 ? * SUN");
  CHECK(job_times("0 0 * * 7") == "0 0 0 ? * SUN");
  CHECK(job_times("0 0 * * 1") == "0 0 0 ? * MON");
  CHECK(job_times("0 0 * * 0,6") == "0 0 0 ? * SAT,SUN");
  CHECK(job_times("0 0 * * 5-7") == "0 0 0 ? * FRI-SUN");
  CHECK(job_times("0 0 * * sat-Sun") == "0 0 0 ? * SAT,SUN");
  CHECK(job_times("0 0 * * */2") == "0 0 0 ? * TUE,THU,SAT,SUN");  // 0, 2, 4, 6
  CHECK(job_times("0 0 * * 1-7/2") == "0 0 0 ? * MON,WED,FRI,SUN");
  CHECK(job_times("0 0 * * */7") == "0 0 0 ? * SUN");
  CHECK(job_times("0 0 * * 0-6") == "0 0 0 * * ?");
  CHECK(job_times("0 0 * * 1-7") == "0 0 0 * * ?");
}

TEST_CASE("steps that are longer than their range leave its beginning") {
  CHECK(job_times("*/60 */24 * * *") == "0 0 0 * * ?");
  CHECK(job_times("5-10/10 * */31 */12 *") == "0 5 * 1 JAN ?");
  CHECK(job_times("0 0 */2147483647 * *") == "0 0 0 1 * ?");
}

TEST_CASE("days of the month and weekdays") {
  // Either of them, when both are restricted: that is two jobs.
  says(refusal("0 0 1,15 * 5"), "on days 1,15 of the month and on each FRI");
  says(refusal("0 0 1,15 * 5"), "write two schedules");
  says(refusal("0 0 1-7 * mon"), "write two schedules");
  CHECK(job_times("0 0 1-31 * 5") == "0 0 0 * * ?");
  CHECK(job_times("0 0 13 * 0-6") == "0 0 0 * * ?");
  // A field that begins with * does not restrict, so both have to match.
  CHECK(job_times("0 0 * * 5") == "0 0 0 ? * FRI");
  CHECK(job_times("0 0 */2 * *") == "0 0 0 */2 * ?");
  says(refusal("0 0 */2 * 5"), "on days */2 of the month that are FRI");
  says(refusal("0 0 13 * */2"), "that are TUE,THU,SAT,SUN");
  // Which is how crontabs say "the first Monday".
  CHECK(job_times("0 9 */32,1-7 * 1") == "0 0 9 ? * MON#1");
  says(refusal("0 9 */32,8-14 * 1"), "on days 1,8-14 of the month that are MON");
}

TEST_CASE("what cron refuses is refused, with what to write") {
  says(refusal("60 * * * *"), "minute '60' is not 0-59");
  says(refusal("* 24 * * *"), "hour '24' is not 0-23");
  says(refusal("* * 0 * *"), "day of month '0' is not 1-31");
  says(refusal("* * * 13 *"), "month '13' is not 1-12 or a name");
  says(refusal("* * * * 8"), "weekday '8' is not 0-7 or a name");
  says(refusal("* * * * monday"), "weekday 'monday'");
  says(refusal("1,,2 * * * *"), "minute ''");
  says(refusal("1, * * * *"), "minute ''");
  says(refusal("99999999999999999999 * * * *"), "is not 0-59");
  says(refusal("5/15 * * * *"), "write 5-59/15");
  says(refusal("* 22-6 * * *"), "write 22-23,0-6");
  says(refusal("*/0 * * * *"), "not a positive number");
  says(refusal("*/x * * * *"), "not a positive number");
  says(refusal("0~30 * * * *"), "choosing a random minute");
  std::string many = "0";
  for (int i = 0; i < 1'000; ++i) many += ",0";
  says(refusal(many + " * * * *"), "use ranges");
}

/// A field's text, made together with what cron takes it for.
struct drawn_field {
  std::string text;
  std::bitset<60> values;
};
drawn_field draw(rng& r, int min, int max, bool open) {
  drawn_field f;
  if (open) {
    f.text = "*";
    for (int v = min; v <= max; ++v) f.values.set(static_cast<std::size_t>(v));
    return f;
  }
  for (auto n = 1 + r.below(3); n > 0; --n) {
    int low = min + static_cast<int>(r.below(static_cast<unsigned>(max - min + 1))), high = low, step = 1;
    auto part = fmt::format("{}", low);
    if (r.chance(0.3)) {
      low = min, high = max;
      part = "*";
    } else if (r.chance(0.5)) {
      high = low + static_cast<int>(r.below(static_cast<unsigned>(max - low + 1)));
      part += fmt::format("-{}", high);
    }
    if ((part == "*" || high > low) && r.chance(0.7)) {
      step = 1 + static_cast<int>(r.below(70));
      part += fmt::format("/{}", step);
    }
    for (int v = low; v <= high; v += step) f.values.set(static_cast<std::size_t>(v));
    f.text += (f.text.empty() ? "" : ",") + part;
  }
  return f;
}

TEST_CASE("random times are those of cron") {
  using namespace std::chrono;
  const auto utc = zone_rules::utc();
  rng r(7);
  int taken = 0;
  for (int round = 0; round < 2'000; ++round) {
    const auto minute = draw(r, 0, 59, false), hour = draw(r, 0, 23, false);
    const auto date = draw(r, 1, 31, r.chance(0.5)), month = draw(r, 1, 12, false);
    auto weekday = draw(r, 0, 7, r.chance(0.5));
    if (weekday.values[7]) weekday.values.set(0);
    const auto line = fmt::format("{} {} {} {} {}", minute.text, hour.text, date.text, month.text, weekday.text);
    INFO(line);
    const auto text = normalize_cron(line);
    if (!text) {
      CHECK(text.error().message.starts_with("cron runs this schedule on days"));
      continue;
    }
    ++taken;
    INFO(*text);
    const auto parsed = expression::parse(*text);
    REQUIRE(parsed);
    const bool both = date.text[0] == '*' || weekday.text[0] == '*';
    const auto times = minute.values.count() * hour.values.count();
    const sys_days first = 2027y / 12 / 25;
    for (auto day = first; day < first + days(100); day += days(1)) {
      const year_month_day d(day);
      const bool on_date = date.values[static_cast<unsigned>(d.day())];
      const bool on_weekday = weekday.values[std::chrono::weekday(day).c_encoding()];
      const bool runs =
          month.values[static_cast<unsigned>(d.month())] && (both ? on_date && on_weekday : on_date || on_weekday);
      if (parsed->count(day, day + days(1) - 1ms, utc) != (runs ? times : 0))
        FAIL((day - first).count() << " days after Christmas of 2027");
    }
    const auto one = parsed->next(first, utc);
    if (!one) continue;
    const hh_mm_ss at(*one - floor<days>(*one));
    CHECK(minute.values[static_cast<std::size_t>(at.minutes().count())]);
    CHECK(hour.values[static_cast<std::size_t>(at.hours().count())]);
  }
  CHECK(taken > 1'000);
}

TEST_CASE("a numbered weekday in six fields causes a warning that names both meanings") {
  for (const auto* clear : {"", "@weekly", "30 2 * * 1-5", "0 0 9 1-5 * ?", "0 0 9 ? * MON-FRI", "0 0 9 ? * FRI#3",
                            "0 0 9 ? * */2", "0 0 9 ? 1 SUN/2 2031", "0 0 9 ? * *"})
    CHECK(cron_warning(clear).empty());
  says(cron_warning("0 0 9 ? * 1-5"), "means SUN-THU, as in Quartz, whereas Spring and BullMQ read it as MON-FRI");
  says(cron_warning("0 0 9 ? * 6#3,07 2031"),
       "means FRI#3,SAT, as in Quartz, whereas Spring and BullMQ read it as SAT#3,SUN");
  says(cron_warning("0 0 9 ? * MON/2,6L"), "means MON/2,FRIL,");
  says(cron_warning("0 0 9 ? * 2"), "write the days by name");
}

}  // namespace
}  // namespace coterie::calendar
