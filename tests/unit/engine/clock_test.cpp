// Wrong wall clocks and what the cluster does by them: jobs, journals, what status says
// (docs/internals/consensus.md 1.11). The rules themselves are in log_time_test.cpp, and machine's time_test.cpp.
#include <algorithm>

#include "catch.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using std::chrono::milliseconds;

constexpr auto hour = milliseconds(1h);

/// Every node has the runner of a job that is due each second.
struct timed : active_nodes {
  std::vector<engine::call_id> runners;

  /// Nobody ends the runs here.
  static engine::options with_places(engine::options o) {
    o.job_places = 1'000;
    return o;
  }
  explicit timed(std::size_t n, engine::options o = {}) : active_nodes(n, with_places(std::move(o))) { prepare(); }
  void prepare() {
    offer();
    wire::add_job r;
    r.job.id = "tick";
    r.job.config.runner = "r";
    r.job.config.when = calendar::interval_schedule{1s};
    r.job.config.on_overlap = machine::overlap_policy::allow;
    REQUIRE(is<wire::job_added>(ask(0, r)));
    append();
  }
  void offer() {
    runners.clear();
    for (std::size_t i = 0; i < size(); ++i) runners.push_back(call(i, wire::add_runner{"r"}));
  }
  void append() { REQUIRE(is<wire::appended>(ask(0, wire::append_journal{"log", "", {{"t", "m"}}}))); }
  std::vector<machine::job_run_record> runs(std::size_t i) {
    std::vector<machine::job_run_record> out;
    for (const auto& a : answers(runners[i]).list)
      if (const auto* x = get_if<wire::run_job>(&a)) out.push_back(x->run);
    return out;
  }
  std::size_t all_runs() {
    std::size_t sum = 0;
    for (std::size_t i = 0; i < size(); ++i) sum += runs(i).size();
    return sum;
  }
  milliseconds off(std::size_t i = 0) const { return (*this)[i].look().machine->globals().last_stamp - now().wall; }
  const machine::journal_record& log(std::size_t i = 0) const {
    return journals_in(*(*this)[i].look().machine).all().at("log");
  }
  bool warned(std::size_t i, std::string_view part) {
    const auto s = expect<wire::status_info>(ask(i, wire::get_status{}));
    return std::ranges::any_of(s.warnings, [&](const auto& w) { return w.find(part) != std::string::npos; });
  }
  /// Jobs go on each second, and the log has the right time.
  void check_goes_on(duration d = 10s) {
    const auto before = all_runs();
    run(d);
    const auto due = static_cast<std::size_t>(d / 1s);
    CHECK(all_runs() >= before + due - 1);
    CHECK(all_runs() <= before + due + 2);
    CHECK(std::chrono::abs(off()) <= 1'100ms);
  }
};

}  // namespace

TEST_CASE("one wrong clock of three changes nothing, whoever leads", "[clocks]") {
  timed w(3);
  w.run(5s);
  const auto wrong = GENERATE(as<milliseconds>(), hour, -hour, 72 * hour, -72 * hour);
  const auto i = (*w.leader() + GENERATE(0U, 1U)) % 3;
  w.set_wall(i, wrong);
  w.run(2s);
  w.check_goes_on();
  CHECK(w.log().count == 1);
  // Its node is named everywhere.
  for (std::size_t n = 0; n < 3; ++n) CHECK(w.warned(n, "the clock of " + nodes::name(i) + " is "));
  w.set_wall(i, 0ms);
  w.run(12s);
  for (std::size_t n = 0; n < 3; ++n) CHECK_FALSE(w.warned(n, "the clock of"));
  w.check_goes_on();
}

TEST_CASE("a node gets no runs while its clock is more than half a second off", "[clocks]") {
  timed w(3);
  w.run(5s);
  const auto owner = [&] {
    std::vector<std::size_t> before;
    for (std::size_t i = 0; i < 3; ++i) before.push_back(w.runs(i).size());
    w.run(3s);
    for (std::size_t i = 0; i < 3; ++i)
      if (w.runs(i).size() > before[i]) return i;
    FAIL("no job runs");
    return std::size_t{};
  };
  const auto first = owner();
  w.set_wall(first, GENERATE(700ms, -700ms));
  w.run(1s);
  const auto ran = w.runs(first).size();
  CHECK(owner() != first);
  w.check_goes_on();
  CHECK(w.runs(first).size() == ran);
  // Less is no reason.
  const auto second = (first + 1) % 3;
  w.set_wall(first, 0ms);
  w.run(1s);
  w.set_wall(second, 400ms);
  const auto had = w.runs(second).size();
  w.run(40s);  // the first one has free places before the others
  CHECK(w.runs(second).size() > had);
}

TEST_CASE("a leader with a wrong clock goes, and jobs go on", "[clocks]") {
  timed w(3);
  const auto i = *w.leader();
  w.set_wall(i, GENERATE(as<milliseconds>(), hour, -hour));
  w.run(4s);
  w.kill(i);
  REQUIRE(w.run_until([&] { return w.leader().has_value(); }));
  w.run(8s);
  const auto before = w.all_runs();
  w.run(10s);
  CHECK(w.all_runs() >= before + 9);
}

TEST_CASE("a log that a released version left with a wrong time finds its way back", "[clocks]") {
  const auto count = GENERATE(1U, 3U);
  timed w(count);
  w.replace_disks(first_level, w.now().wall + 47 * hour, {machine::journal_append{"log", "", {{"t", "m"}}}});
  for (std::size_t i = 0; i < count; ++i) w.restart(i);
  if (count > 1) REQUIRE(w.off() > 46 * hour);  // A single node has already corrected it.
  REQUIRE(w.run_until_active());
  w.prepare();
  w.run(5s);
  w.check_goes_on();
  w.append();
  CHECK(w.log().count == 3);
  w.pass(47h);
  REQUIRE(w.run_until_active());
  w.run(5s);
  CHECK(w.log().count == 3);
  w.pass(2h);
  REQUIRE(w.run_until_active());
  w.run(5s);
  CHECK(w.log().count == 0);
}

TEST_CASE("the clock of a node alone moves its jobs, and trims nothing", "[clocks]") {
  timed w(1);
  w.run(3s);
  w.set_wall(0, 72 * hour);
  w.run(2s);
  w.append();
  CHECK(w.off() > 71 * hour);
  w.set_wall(0, 0ms);
  w.run(2s);
  w.check_goes_on();
  CHECK(w.log().count == 2);
}
