// What hosts say of jobs beside their schedules: tags, and how long they stay.
#include "catch.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

TEST_CASE("a host may schedule a job of long ago at each start") {
  mailbox<std::string> said;
  one_node w({.log = [&](const std::string& line) {
    if (line.find("migration") != line.npos) said.put(line);
  }});
  const job_config old{.runner = "r", .when = once{wall_time(1'000h)}};
  REQUIRE(eventually([&] { return code_of([&] { w.n.jobs().schedule_job(old); }); }, errc::bad_argument));
  CHECK_FALSE(w.n.jobs().schedule_job("migration", old));
  CHECK_THAT(said.take(), Catch::Matchers::ContainsSubstring("further in the past"));
}

TEST_CASE("a job with tags runs where gossip shows them, and leaves the table when it is done") {
  mailbox<std::string> ran;
  three_nodes w;
  w[2].set_tags({{"disk", "big"}});
  std::vector<subscription> runners;
  for (auto& n : w.list)
    runners.push_back(n.jobs().register_runner("r", [&ran, name = n.name()](const job_run&) {
      ran.put(name);
      return job_result::success("");
    }));
  const auto add = [&](const std::string& id) {
    std::error_code too_early;
    return w[0].jobs().schedule_job(id, {.runner = "r", .when = once{}}, {.tags = {{"disk", "big"}}, .keep = 1s},
                                    if_exists::keep, too_early);
  };
  for (const auto* id : {"a", "b", "c", "d", "e", "f", "a"}) {  // the first is made anew once it has gone
    REQUIRE(eventually([&] { return add(id); }));
    CHECK(ran.take() == "c");
  }
}

TEST_CASE("scheduling a job updates it, keeps its pause, and changes nothing with the definition that was read") {
  one_node w;
  auto& jobs = w.n.jobs();
  REQUIRE(eventually([&] {
    std::error_code too_early;
    return jobs.schedule_job("j", {.runner = "r", .when = interval{1h}}, if_exists::keep, too_early);
  }));
  jobs.pause("j");
  const job_config config{.runner = "r", .when = cron{"0 0 3 * * ?"}, .retries = 2};
  const job_options options{.tags = {{"disk", "big"}}, .keep = 1h, .after = "first", .on_failure = "alarm"};
  CHECK_FALSE(jobs.schedule_job("j", config, if_exists::keep));
  CHECK(jobs.schedule_job("j", config));
  CHECK(jobs.schedule_job("j", config, options));
  const auto read = jobs.details("j").value();
  CHECK(read.paused);
  CHECK(read.config == config);
  CHECK(read.options == options);
  CHECK_FALSE(jobs.schedule_job("j", read.config, read.options));
}

TEST_CASE("an immediate job runs again only if replacing it is explicit") {
  mailbox<std::string> ran;
  one_node w;
  auto& jobs = w.n.jobs();
  const auto runner = jobs.register_runner("r", [&](const job_run& run) {
    ran.put(run.params.begin()->first);
    return job_result::success();
  });
  const auto with = [](const char* param) {
    return job_config{.runner = "r", .when = once{}, .params = {{param, job_param(true)}}};
  };
  CHECK(jobs.schedule_job("j", with("first")));
  CHECK(ran.take() == "first");
  REQUIRE(eventually([&] { return jobs.last_success("j").has_value(); }));
  CHECK(jobs.schedule_job("j", with("second")));
  CHECK_FALSE(jobs.details("j").value().next);
  CHECK(jobs.history("j").size() == 1);
  CHECK(jobs.schedule_job("j", with("third"), if_exists::replace));
  CHECK(ran.take() == "third");
}
