// The directories and schedule times that a node reports to clients.
#include "catch.hpp"
#include "services/jobs/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;

TEST_CASE("a node reports its directories") {
  engine::options o;
  o.data_directory = "/srv/node";
  active_nodes w(1, o);
  const auto found = expect<wire::directories>(w.ask(0, wire::get_directories{}));
  CHECK(found.data == "/srv/node");
  CHECK(found.shared.empty());
}

TEST_CASE("a node computes the next times of a schedule") {
  active_nodes w(1);
  const wall_time midnight(24h * 20'000);
  const auto query = [&](const calendar::schedule& s, std::uint32_t max) {
    return w.ask(0, wire::get_schedule_times{s, midnight, max});
  };
  const auto next_two = [&](const calendar::schedule& s) { return expect<wire::schedule_times>(query(s, 2)).times; };
  CHECK(next_two(calendar::cron_schedule{"0 0 3 * * ?"}) == std::vector{midnight + 3h, midnight + 27h});
  CHECK(next_two(calendar::interval_schedule{1h}) == std::vector{midnight + 1h, midnight + 2h});
  CHECK(next_two(calendar::once_schedule{midnight + 1h}) == std::vector{midnight + 1h});
  CHECK(refusal(query(calendar::cron_schedule{"never"}, 1)) == errc::bad_cron);
  CHECK(refusal(query(calendar::interval_schedule{1h}, 101)) == errc::bad_argument);
}
