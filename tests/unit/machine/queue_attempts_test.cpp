// The attempts of a queue entry: their number, postponements, and the history of the unsuccessful ones.
#include "catch.hpp"
#include "unit/machine/queue_world.hpp"

using namespace coterie;
using namespace coterie::machine;
using namespace coterie::machine::queue_tests;

namespace {

queue_item with_attempts(std::uint32_t attempts) { return {.message = "m", .group = "g", .attempts = attempts}; }

/// Reports an outcome for the only active entry, and waits until it is delivered again, if it is.
void report_outcome(queue_world& w, work_outcome what, const std::vector<failure_part>& failure = {}) {
  REQUIRE(w.given.size() == 1);
  const auto card = std::exchange(w.given, {}).front();
  REQUIRE(w.send(queue_end{"q", {{card.id, card.fence, what, "why", 1s, failure}}}).ok());
  w.restart();
  w.advance(1100ms);
}

}  // namespace

TEST_CASE("queues: an entry's own number of attempts overrides the queue's", "[queues]") {
  const auto attempts = GENERATE(1u, 12u);
  queue_world w;
  w.add({with_attempts(attempts)});
  w.work(w.c, 1);
  for (auto i = 0u; i < attempts; ++i) report_outcome(w, work_outcome::failed);
  CHECK(w.given.empty());
  CHECK(w.q().record().aside.count == 1);

  const auto history = w.disk.all<entry_attempt>();
  REQUIRE(history.size() == std::min(attempts, 10u));
  CHECK(history.back().attempt == attempts);
  CHECK(w.q().record().kept_attempts == history.size());
  w.send(w.change_for(entry_action::purge, {1}));
  CHECK(w.rows() == 0);
  CHECK(w.q().record().kept_attempts == 0);
}

TEST_CASE("queues: a postponed entry keeps its attempt and its place in its group", "[queues]") {
  queue_world w;
  w.add({with_attempts(1), with_attempts(1)});
  w.work(w.c, 2);
  for (int i = 0; i < 3; ++i) report_outcome(w, work_outcome::postponed);
  REQUIRE(w.given_ids() == ids{1});
  CHECK(w.given[0].attempt == 1);
  CHECK(w.given[0].details.postponements == 3);
  CHECK(w.q().record().totals.failed == 0);
  CHECK(w.disk.all<entry_attempt>().empty());
}

TEST_CASE("queues: the history says how each unsuccessful delivery ended", "[queues]") {
  limits max;
  max.detailed_attempts = 3;
  queue_world w(max);
  w.add({{.message = "m", .handler_timeout = 5s}});
  w.work(w.c, 1);
  report_outcome(w, work_outcome::failed, {{"IOError", "down", "at f"}, {"Refused"}});
  report_outcome(w, work_outcome::lost);
  w.advance(5s);
  report_outcome(w, work_outcome::failed, {{"Killed"}});
  report_outcome(w, work_outcome::refused, {{"Late"}});
  const auto history = w.disk.all<entry_attempt>();
  REQUIRE(history.size() == 4);
  CHECK(history[0].outcome == attempt_outcome::failed);
  CHECK(history[0].failure.at(1).type == "Refused");
  CHECK(history[0].finished < history[1].started);
  CHECK(history[1].outcome == attempt_outcome::lost);
  CHECK(history[2].outcome == attempt_outcome::timed_out);
  CHECK(history[2].failure.at(0).type == "Killed");
  CHECK(history[3].outcome == attempt_outcome::rejected);
  CHECK(history[3].error == "why");
  CHECK(history[3].failure.empty());  // The queue has reached its limit of detailed attempts.
  w.work(w.c, 0);
  w.send(queue_drop{"q"});
  CHECK(w.rows() == 0);
}

TEST_CASE("queues: an outcome is reduced to the limits", "[queues]") {
  entry_end e{.what = work_outcome::failed, .failure = {12, {"T", "m", std::string(20'000, 's')}}};
  e.failure[1].stack = "short";
  fit_to_limits(e, {});
  REQUIRE(e.failure.size() == 9);
  CHECK(bytes_of(e) == 8'192);
  CHECK(e.failure[1].stack == "short");
  CHECK(e.failure[8].stack.size() > 1'000);

  e.what = work_outcome::postponed;
  fit_to_limits(e, {});
  CHECK(e.failure.empty());
}

TEST_CASE("queues: below level 6, no attempts are recorded", "[queues]") {
  queue_world w({}, level_with::queue_control);
  w.add({plain()});
  w.work(w.c, 1);
  report_outcome(w, work_outcome::failed);
  CHECK(w.disk.all<entry_attempt>().empty());
}
