// Jobs in time zones (docs/services/jobs.md): the leader's rules decide, and when they change, or another leader has
// others, next times are worked out anew by entries of the log.
#include <map>
#include <set>

#include "catch.hpp"
#include "unit/calendar/zones.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;
using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;

namespace {

/// A zone that always has one offset: what a government may change from one day to the next.
calendar::zone_set at_offset(minutes offset) {
  return calendar::set_of({{"Test/Zone", offset, {}}, calendar::berlin(2020, 2040)});
}

schedule_job add(const std::string& id, const std::string& expression, const std::string& zone = "Test/Zone") {
  schedule_job c;
  c.id = id;
  c.config.runner = "r";
  c.config.when = calendar::cron_schedule{expression, zone, {}};
  return c;
}

struct zoned : world {
  const calendar::zone_set plus_1 = at_offset(hours(1)), plus_2 = at_offset(hours(2)), plus_3 = at_offset(hours(3));
  const calendar::zone_set nothing{};
  client c;
  explicit zoned(limits l = {}) : world(l) {
    zones = &plus_2;
    now = calendar::utc("2026-12-20 09:00:00");
    duty(raise_level{base_level});
    c = open_with_runner(1);
  }
  void run_until(const std::string& text, minutes step = minutes(10)) {
    for (const auto end = calendar::utc(text); now < end; pass(step)) {
      do_duties();
      for (const auto& [id, job] : jobs_in(m).all())
        for (const auto& run : std::vector(job.running))
          ask(c, finish_run{id, run.fence, outcome::success, "", now, {}});
    }
  }
  std::vector<std::string> runs(const std::string& id) const {
    std::vector<std::string> out;
    for (const auto& run : history())
      if (run.job == id)
        out.push_back(fmt::format("{}{}",
                                  calendar::local_text(run.scheduled, calendar::zone_rules::utc()).substr(0, 16),
                                  run.what == outcome::success ? "" : " " + std::string(to_string(*run.what))));
    return out;
  }
};

using list = std::vector<std::string>;

}  // namespace

TEST_CASE("zones: a job runs by the clocks of its zone, also when they are set", "[zones]") {
  zoned w;
  w.now = calendar::utc("2027-03-26 12:00:00");
  REQUIRE(w.duty(add("early", "0 30 2 * * ?", "Europe/Berlin")).ok());
  w.run_until("2027-03-30 12:00:00");
  CHECK(w.runs("early") == list{"2027-03-27 01:30", "2027-03-28 01:30", "2027-03-29 00:30", "2027-03-30 00:30"});
  CHECK(w.job("early").offset == hours(2));
}

TEST_CASE("zones: other rules, and each day has its run", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.run_until("2026-12-21 10:30:00");
  SECTION("noon has been, and comes again") {
    w.zones = &w.plus_1;
    w.run_until("2026-12-22 12:00:00");
    CHECK(w.runs("noon") == list{"2026-12-20 10:00", "2026-12-21 10:00", "2026-12-22 11:00"});
  }
  SECTION("noon was to come, and has passed") {
    w.run_until("2026-12-22 09:40:00");
    w.zones = &w.plus_3;
    w.run_until("2026-12-23 12:00:00");
    CHECK(w.runs("noon") == list{"2026-12-20 10:00", "2026-12-21 10:00", "2026-12-22 09:00", "2026-12-23 09:00"});
  }
  SECTION("leaders with other rules take turns") {
    const calendar::zone_set* all[] = {&w.plus_1, &w.plus_2, &w.plus_3, &w.nothing};
    for (int i = 0; w.now < calendar::utc("2026-12-30 12:00:00"); ++i, w.pass(minutes(7))) {
      w.zones = all[i % 4];
      w.do_duties();
      while (!w.job("noon").running.empty())
        w.ask(w.c, finish_run{"noon", w.job("noon").running.front().fence, outcome::success, "", w.now, {}});
    }
    std::set<std::string> seen;
    for (const auto& run : w.runs("noon")) seen.insert(run.substr(0, 10));
    CHECK(w.runs("noon").size() == 11);
    CHECK(seen.size() == 11);
  }
}

TEST_CASE("zones: equal rules under another version move nothing", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.do_duties();
  auto newer = w.plus_2;
  newer.version = "2027a";
  w.zones = &newer;
  CHECK(w.duties(w.look(w.now), 64).empty());
}

TEST_CASE("zones: thousands of jobs get their new times, and none runs by the old ones", "[zones]") {
  zoned w;
  for (int i = 0; i < 1'700; ++i) w.duty(add(fmt::format("j{:04}", i), "0 0 12 * * ?"));
  w.do_duties();
  w.now = calendar::utc("2026-12-20 10:00:00");  // noon by the old rules
  w.zones = &w.plus_1;
  const auto due = w.m.duties(w.look(w.now), 64);
  REQUIRE(due.commands.size() == 1);
  CHECK(get<retime_jobs>(due.commands[0]).jobs.size() == 500);
  CHECK_FALSE(due.all);
  w.do_duties();
  CHECK(w.history().empty());
  for (const auto& [id, job] : jobs_in(w.m).all()) {
    REQUIRE(job.next == calendar::utc("2026-12-20 11:00:00"));
    REQUIRE(job.offset == hours(1));
  }
  CHECK(w.m.duties(w.look(w.now), 64).commands.empty());
}

TEST_CASE("zones: a leader without the rules starts nothing, and the next one makes up for it", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.duty(add("utc", "0 0 10 * * ?", "UTC"));
  w.do_duties();
  w.zones = &w.nothing;
  w.run_until("2026-12-20 10:30:00");
  CHECK(w.runs("noon").empty());
  CHECK(w.runs("utc").size() == 1);
  CHECK(w.m.time_zones() == std::vector<std::string_view>{"Test/Zone"});
  const auto refused = w.duty(add("other", "0 0 12 * * ?"));
  CHECK(refused.code == errc::bad_argument);
  CHECK(refused.text == "the leader has no rules for time zone Test/Zone: install or update tzdata on all nodes");
  w.zones = &w.plus_2;
  w.do_duties();
  CHECK(w.history().size() == 2);
  CHECK(w.job("noon").last == calendar::utc("2026-12-20 10:00:00"));
}

TEST_CASE("zones: a job is replaced while its times are those of other rules", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.do_duties();
  auto other = add("noon", "0 0 13 * * ?");
  other.replace = true;
  SECTION("its noon has passed by the new ones: it runs, and then the new version") {
    w.now = calendar::utc("2026-12-20 09:30:00");
    w.zones = &w.plus_3;
    REQUIRE(w.duty(other).ok());
    w.do_duties();
    CHECK(w.history().size() == 1);
    CHECK(w.job("noon").next == calendar::utc("2026-12-20 10:00:00"));
  }
  SECTION("its noon is to come yet") {
    w.now = calendar::utc("2026-12-20 10:00:00");
    w.zones = &w.plus_1;
    REQUIRE(w.duty(other).ok());
    CHECK(w.history().empty());
    CHECK(w.job("noon").next == calendar::utc("2026-12-20 12:00:00"));
  }
  SECTION("nobody knows its zone any more") {
    w.now = calendar::utc("2026-12-20 10:00:00");
    w.zones = &w.nothing;
    std::get<calendar::cron_schedule>(other.config.when).zone = "UTC";
    REQUIRE(w.duty(other).ok());
    w.do_duties();
    CHECK(w.history().size() == 1);
    CHECK(w.job("noon").next == calendar::utc("2026-12-20 13:00:00"));
  }
}

TEST_CASE("zones: other rules come between a replacement and its entry", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.pass(minutes(90));
  command replaces{{}, {}, {}, {}, add("noon", "0 0 13 * * ?")};
  get<schedule_job>(replaces.body).replace = true;
  w.m.prepare(replaces, w.look(w.now));
  REQUIRE(get<schedule_job>(replaces.body).due.size() == 1);
  auto look = w.look(w.now);
  look.zones = &w.plus_1;
  const auto other = w.m.duties(look, 1).commands.at(0);
  REQUIRE(holds_alternative<retime_jobs>(other));
  w.duty(other);
  REQUIRE(w.job("noon").next == calendar::utc("2026-12-20 11:00:00"));
  CHECK(w.m.apply(++w.index, w.term, replaces).result.code == errc::unavailable);
  CHECK(w.job("noon").version == 1);
  CHECK(w.duty(replaces.body).ok());
  CHECK(w.job("noon").version == 2);
}

TEST_CASE("zones: the time of the log is set back, and a zoned job waits for none that is far ahead", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.duty(add("often", "0 0/10 * * * ?"));
  w.run_until("2026-12-20 09:30:00");
  const auto right = w.now;
  w.now += days(200);
  w.do_duties();
  w.now = right;
  REQUIRE(w.duty(set_time{right, {}}).ok());
  w.zones = &w.plus_1;
  w.run_until("2026-12-21 12:00:00");
  std::multiset<wall_time> times;
  for (const auto& run : w.history())
    if (run.job == "often") times.insert(run.scheduled);
  CHECK(times.size() == std::set<wall_time>(times.begin(), times.end()).size());
  CHECK(times.count(calendar::utc("2026-12-20 09:40:00")) == 1);
  CHECK(w.job("noon").next <= calendar::utc("2026-12-22 11:00:00"));
  CHECK(w.job("often").next <= calendar::utc("2026-12-21 12:10:00"));
}

TEST_CASE("zones: a run of the former version that is yet to come costs the new one no time", "[zones]") {
  zoned w;
  w.duty(add("daily", "0 30 11 * * ?"));
  w.run_until("2026-12-20 09:50:00");
  REQUIRE(w.runs("daily") == list{"2026-12-20 09:30"});
  w.now = calendar::utc("2026-12-20 08:00:00");
  REQUIRE(w.duty(set_time{w.now, {}}).ok());
  auto noon = add("daily", "0 0 12 * * ?");
  noon.replace = true;
  REQUIRE(w.duty(noon).ok());
  w.zones = &w.plus_3;
  w.do_duties();
  CHECK(w.job("daily").next == calendar::utc("2026-12-20 09:00:00"));
}

TEST_CASE("zones: what was worked out survives a restart", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  w.do_duties();
  decltype(w.m) again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  CHECK(again.duties(w.look(w.now), 64).commands.empty());
  auto look = w.look(w.now);
  look.zones = &w.plus_1;
  CHECK(again.duties(look, 64).commands.size() == 1);
}

TEST_CASE("zones: below their level there are none", "[zones]") {
  world w;
  const auto rules = at_offset(hours(2));
  w.zones = &rules;
  CHECK(w.duty(add("noon", "0 0 12 * * ?")).code == errc::unavailable);
  CHECK(w.duty(retime_jobs{}).code == errc::unavailable);
  CHECK(w.duty(add("noon", "0 0 12 * * ?", "UTC")).ok());
}

TEST_CASE("zones: a zone has a name", "[zones]") {
  zoned w;
  CHECK(w.duty(add("noon", "0 0 12 * * ?", "")).code == errc::bad_name);
  CHECK(w.duty(add("noon", "0 0 12 * * ?", std::string(256, 'z'))).code == errc::bad_name);
}

TEST_CASE("zones: a new time is void for a job that moved meanwhile", "[zones]") {
  zoned w;
  w.duty(add("noon", "0 0 12 * * ?"));
  const auto job = w.job("noon");
  const auto later = *job.next + 1min;
  for (const auto& x : std::vector<retimed_job>{{"noon", job.version, later, later, {}, 7},
                                                {"noon", job.version + 1, job.next, later, {}, 7},
                                                {"gone", 1, job.next, later, {}, 7}})
    CHECK(w.duty(retime_jobs{{x}}).ok());
  CHECK(w.job("noon").next == job.next);
  w.duty(retime_jobs{{{"noon", job.version, job.next, std::nullopt, {}, 7}}});
  CHECK(w.job("noon").next == std::nullopt);
}
