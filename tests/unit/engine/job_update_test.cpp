// Updating a job that runs once, immediately.
#include <cstdint>

#include "catch.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

wire::add_job immediate_update(std::uint32_t retries) {
  wire::add_job r;
  r.job.id = "j";
  r.job.config.runner = "backup";
  r.job.config.when = calendar::once_schedule{};
  r.job.config.retries = retries;
  r.job.replace = r.job.no_rerun = true;
  return r;
}

}  // namespace

TEST_CASE("an immediate job runs once, however often it is updated") {
  job_world w;
  for (const auto id : w.calls(0, {immediate_update(1), immediate_update(2)})) {
    REQUIRE(w.run_until([&] { return w.answers(id).over; }));
    CHECK(expect<wire::job_added>(w.take_answer(id)).changed);
  }
  w.run(2s);
  CHECK(expect<wire::job_added>(w.ask(0, immediate_update(3))).changed);
  const auto runner = w.runner();
  const auto run = w.first_run(runner);
  CHECK(expect<wire::job_added>(w.ask(0, immediate_update(4))).changed);
  expect<wire::done>(w.finish(run));
  CHECK(expect<wire::job_added>(w.ask(0, immediate_update(5))).changed);
  w.run(2s);
  CHECK(w.runs(runner).size() == 1);
  CHECK(w.job().config.retries == 5);
}

TEST_CASE("a one-time job that is updated before its first millisecond has passed runs once") {
  job_world w;
  const auto runner = w.runner();
  auto first = immediate_update(1), second = immediate_update(2);
  first.job.config.when = second.job.config.when = calendar::once_schedule{w.now().wall - 1min};
  first.local = second.local = GENERATE(false, true);
  expect<wire::job_added>(w.ask(0, first));
  expect<wire::job_added>(w.ask(0, second));
  w.run(2s);
  CHECK(w.runs(runner).size() == 1);
}

TEST_CASE("a one-time job that has long waited for its runner runs only at the time to which it is moved") {
  job_world w;
  auto add = immediate_update(0);
  add.job.config.when = calendar::once_schedule{w.now().wall + 1s};
  expect<wire::job_added>(w.ask(0, add));
  w.run(70s);
  add.job.config.retries = GENERATE(0, 1);  // An update that keeps the time turns it into an owed run.
  expect<wire::job_added>(w.ask(0, add));
  add.job.config.when = calendar::once_schedule{w.now().wall + 10s};
  expect<wire::job_added>(w.ask(0, add));
  const auto runner = w.runner();
  w.run(5s);
  CHECK(w.runs(runner).empty());
  expect<wire::done>(w.finish(w.first_run(runner)));
  w.run(2s);
  CHECK(w.runs(runner).size() == 1);
}
