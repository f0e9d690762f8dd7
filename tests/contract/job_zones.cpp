// Jobs in time zones, the same on clusters of 1, 3 and 5 nodes (docs/services/jobs.md, "Time zones"): the engine on a
// network and disks that answer at once, with clocks that are moved to the hours that matter.
#include <algorithm>
#include <memory>
#include <set>

#include "unit/calendar/zones.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;
using std::chrono::hours;
using std::chrono::minutes;

namespace {

using zone_data = std::shared_ptr<const calendar::zone_set>;

/// Berlin, and a zone whose offset somebody may change.
zone_data version(std::string name, minutes offset) {
  auto zones = calendar::set_of({{"Test/Zone", offset, {}}, calendar::berlin(2020, 2040)});
  zones.version = std::move(name);
  return std::make_shared<const calendar::zone_set>(std::move(zones));
}

struct zoned_nodes : job_world {
  std::vector<engine::call_id> runners{};

  zoned_nodes(std::size_t n, const std::string& utc) : job_world(n) {
    for (std::size_t i = 0; i < n; ++i) {
      set_wall(i, calendar::utc(utc) - now().wall);
      read(i, version("2026a", hours(1)));
      runners.push_back(runner(i));
    }
    run(5s);  // the log's time follows
  }
  void read(std::size_t i, zone_data z) {
    tell(i, engine::zones_in{std::move(z)});
    settle();
  }
  std::optional<wire::response> add(const std::string& id, const std::string& expression, const std::string& zone,
                                    calendar::dst_policy dst = {}) {
    wire::add_job r;
    r.job.id = id;
    r.job.config.runner = "backup";
    r.job.config.when = calendar::cron_schedule{expression, zone, dst};
    r.job.config.on_overlap = machine::overlap_policy::allow;  // no run ends here
    return ask(size() - 1, r);
  }
  std::vector<std::string> runs_of(const std::string& job) {
    std::vector<std::string> all;
    for (const auto id : runners)
      for (const auto& x : runs(id))
        if (x.run.job == job)
          all.push_back(calendar::local_text(x.run.scheduled, calendar::zone_rules::utc()).substr(11, 8));
    std::ranges::sort(all);
    return all;
  }
  const machine::job_record& job_of(const std::string& id, std::size_t i = 0) const {
    return jobs_in(*(*this)[i].look().machine).all().at(id);
  }
};

using list = std::vector<std::string>;

}  // namespace

TEST_CASE("the hour that the clocks leave out") {
  const std::size_t n = GENERATE(1, 3, 5);
  zoned_nodes w(n, "2026-03-29 00:58:50");
  using gap = calendar::dst_gap;
  REQUIRE(is<wire::job_added>(w.add("shift", "0 0 2 * * ?", "europe/BERLIN", {gap::shift, {}})));
  REQUIRE(is<wire::job_added>(w.add("skip", "0 0 2 * * ?", "Europe/Berlin", {gap::skip, {}})));
  REQUIRE(is<wire::job_added>(w.add("at_once", "0 30 2 * * ?", "Europe/Berlin", {gap::at_transition, {}})));
  REQUIRE(is<wire::job_added>(w.add("utc", "0 0 1 * * ?", "UTC")));
  CHECK(calendar::zone_of(w.job_of("shift").config.when) == "Europe/Berlin");
  w.run(70s);
  CHECK(w.runs_of("shift") == list{"01:00:00"});
  CHECK(w.runs_of("skip").empty());
  CHECK(w.runs_of("at_once") == list{"01:00:00"});
  CHECK(w.runs_of("utc") == list{"01:00:00"});
  CHECK(w.job_of("skip").next == calendar::utc("2026-03-30 00:00:00"));
  CHECK(w.job_of("shift").next == calendar::utc("2026-03-30 00:00:00"));
}

TEST_CASE("the hour that comes twice") {
  const std::size_t n = GENERATE(1, 3, 5);
  zoned_nodes w(n, "2026-10-25 00:59:50");  // 02:59:50, for the first time
  using overlap = calendar::dst_overlap;
  REQUIRE(is<wire::job_added>(w.add("automatic", "0 0 2 * * ?", "Europe/Berlin")));
  REQUIRE(is<wire::job_added>(w.add("repeats", "10,40 * * * * ?", "Europe/Berlin")));
  REQUIRE(is<wire::job_added>(w.add("both", "0 0 2 * * ?", "Europe/Berlin", {{}, overlap::both})));
  REQUIRE(is<wire::job_added>(w.add("first", "10,40 * * * * ?", "Europe/Berlin", {{}, overlap::first})));
  w.run(50s);
  CHECK(w.runs_of("automatic").empty());
  CHECK(w.runs_of("repeats") == list{"01:00:10", "01:00:40"});
  CHECK(w.runs_of("both") == list{"01:00:00"});
  CHECK(w.runs_of("first").empty());
  CHECK(w.job_of("first").next == calendar::utc("2026-10-25 02:00:10"));
}

TEST_CASE("an update of the rules counts at once, whoever leads") {
  const std::size_t n = GENERATE(1, 3, 5);
  zoned_nodes w(n, "2026-12-21 11:00:00");
  REQUIRE(is<wire::job_added>(w.add("noon", "0 1 12 * * ?", "Test/Zone")));  // 11:01 UTC
  REQUIRE(w.job_of("noon").next == calendar::utc("2026-12-21 11:01:00"));
  const auto next_is = [&](const std::string& utc) {
    return w.run_until([&] { return w.job_of("noon").next == calendar::utc(utc); }, 10s);
  };
  SECTION("it comes an hour later") {
    w.read(*w.leader(), version("2026b", hours(0)));
    REQUIRE(next_is("2026-12-21 12:01:00"));
    if (n > 1) {
      // The next leader has the old rules, and so on: no time runs twice.
      const auto before = *w.leader();
      w.kill(before);
      REQUIRE(w.run_until([&] { return w.leader() && *w.leader() != before; }));
      const auto seen = *w.leader();
      REQUIRE(w.run_until([&] { return w.job_of("noon", seen).next == calendar::utc("2026-12-21 11:01:00"); }, 10s));
    }
  }
  SECTION("it has passed by half an hour") {
    w.read(*w.leader(), version("2026b", minutes(91)));
    REQUIRE(next_is("2026-12-22 10:30:00"));
    w.run(90s);
    CHECK(w.runs_of("noon") == list{"10:30:00"});
  }
  SECTION("it has run") {
    w.run(65s);
    REQUIRE(w.runs_of("noon") == list{"11:01:00"});
    w.read(*w.leader(), version("2026b", hours(0)));
    REQUIRE(next_is("2026-12-22 12:01:00"));
  }
}

TEST_CASE("zones that nobody has, and nodes with other versions") {
  const std::size_t n = GENERATE(1, 3, 5);
  zoned_nodes w(n, "2026-12-21 11:00:00");
  const auto warnings = [&](std::size_t i) { return expect<wire::status_info>(w.ask(i, wire::get_status{})).warnings; };
  const auto warned = [&](std::size_t i, const std::string& text) {
    return std::ranges::any_of(warnings(i), [&](const auto& x) { return x.find(text) != x.npos; });
  };
  CHECK(reason(w.add("j", "0 0 12 * * ?", "Europe/Atlantis")) ==
        "time zone 'Europe/Atlantis' is not known: use a name like Europe/Berlin or UTC");
  REQUIRE(is<wire::job_added>(w.add("j", "0 0 12 * * ?", "Test/Zone")));
  w.run(5s);
  for (std::size_t i = 0; i < n; ++i) CHECK_FALSE(warned(i, "time zone"));
  const auto last = n - 1, leader = *w.leader();
  w.read(last, std::make_shared<const calendar::zone_set>());
  const auto added = w.add("k", "0 0 12 * * ?", "Test/Zone");
  if (last == leader)
    CHECK(reason(added) ==
          "time zone 'Test/Zone' is not known because this machine has no time zone database: install tzdata, or use "
          "UTC");
  else
    CHECK(is<wire::job_added>(added));  // the leader knows it
  w.run(8s);
  for (std::size_t i = 0; i < n; ++i) {
    INFO("node " << i << " of " << n << ", " << leader << " leads");
    CHECK((warned(i, "rules differ") || warned(i, "no rules for time zone Test/Zone")));
  }
  w.read(last, version("2026a", hours(1)));
  REQUIRE(w.run_until([&] { return !warned(0, "time zone") && !warned(last, "time zone"); }));
  for (std::size_t i = 0; i < n; ++i) {
    const auto id = w.call(i, wire::follow_events{.since = 0, .follow = false});
    list kinds;
    for (const auto& a : w.answers(id).list)
      if (const auto* e = get_if<wire::event_out>(&a); e != nullptr && e->kind.starts_with("zones."))
        kinds.push_back(e->kind);
    CHECK(std::ranges::count(kinds, "zones.differ") >= 1);
    REQUIRE_FALSE(kinds.empty());
    CHECK((kinds.back() == "zones.agree" || kinds.back() == "zones.updated"));
  }
}
