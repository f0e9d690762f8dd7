// New jobs with a time zone: they wait for what is about to be known, and no longer than their caller.
#include <memory>

#include "unit/calendar/zones.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

wire::add_job in_berlin(const std::string& id = "j") {
  wire::add_job r;
  r.job.id = id;
  r.job.config.runner = "backup";
  r.job.config.when = calendar::cron_schedule{"0 0 12 * * ?", "Europe/Berlin", {}};
  return r;
}
engine::zones_in berlin_alone() {
  return {std::make_shared<const calendar::zone_set>(calendar::set_of({calendar::berlin()}))};
}

}  // namespace

TEST_CASE("a host may schedule a job in its zone as soon as it has started its node") {
  nodes w(3);
  const auto id = w.call(0, in_berlin(), 20s);
  w.tell(0, berlin_alone());
  w.tell(1, berlin_alone());
  w.tell(2, berlin_alone());
  REQUIRE(w.run_until([&] { return !w.answers(id).list.empty(); }));
  INFO(reason(w.answers(id).list.front()));
  CHECK(is<wire::job_added>(w.answers(id).list.front()));
}

TEST_CASE("a job waits for zones that are not read yet, and not for ever") {
  active_nodes w(1);
  REQUIRE(w.run_until([&] { return w[0].look().machine->globals().level == newest_level; }));
  const auto late = w.call(0, in_berlin("late"), 1s), gone = w.call(0, in_berlin("gone"));
  const auto patient = w.call(0, in_berlin(), 10s);
  w.cancel(0, gone);
  w.run(1'200ms);
  REQUIRE(w.answers(late).list.size() == 1);
  CHECK(reason(w.answers(late).list.front()) == "this node has not loaded the time zone database yet: try again");
  CHECK(w.answers(patient).list.empty());
  w.tell(0, berlin_alone());
  w.run(1s);
  REQUIRE(w.answers(patient).list.size() == 1);
  CHECK(is<wire::job_added>(w.answers(patient).list.front()));
  CHECK(jobs_in(*w[0].look().machine).all().size() == 1);
}
