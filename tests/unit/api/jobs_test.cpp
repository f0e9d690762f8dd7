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
