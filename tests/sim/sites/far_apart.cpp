// What has to work when others are 320 ms away, and while a site is cut off (docs/how-to/multi-region.md).
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "sim/sites/site_world.hpp"

using namespace coterie;
using namespace coterie::sim;
using Catch::Matchers::ContainsSubstring;

namespace {

std::uint64_t counted(site_world& w, const std::string& what) {
  std::uint64_t n = 0;
  for (std::size_t i = 0; i < w.size(); ++i) n += w.status(i).counters[what];
  return n;
}

bool warns(site_world& w, std::size_t i, const std::string& of) {
  return std::ranges::any_of(w.status(i).warnings, [&](const auto& x) { return x.find(of) != std::string::npos; });
}

}  // namespace

TEST_CASE("with a leader that is far from everybody all reads succeed, and nothing is said twice") {
  auto s = site_world::calm_settings();
  s.standbys = 0;
  const auto [each_way, ttl] = GENERATE(std::pair(160ms, "7s"), std::pair(320ms, "13s"));
  site_world w({0ms, 0ms, 0ms, 0ms, each_way, 0ms}, 5, s);
  w.start_all();
  w.run(5s);
  w.let_lead(e);
  w.run(15s);
  for (std::size_t i = 0; i < w.size(); ++i) {
    w.ask(i, wire::wait_visible{});
    const auto before = w.node(e).look().raft->last_index();
    w.ask<wire::appended>(i, wire::append_journal{"j", "", {{"t", "m"}}});
    w.run(2s);
    CHECK(w.node(e).look().raft->last_index() == before.next());
  }
  CHECK(counted(w, "raft_reads_expired") == 0);
  CHECK(warns(w, a, std::string("--session-ttl ") + ttl));
}

TEST_CASE("nodes that are near are not warned of their sessions") {
  site_world w(five_sites, 5);
  w.start_all();
  w.run(30s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(!warns(w, i, "--session-ttl"));
}

TEST_CASE("who only tries gets a lock that a far node keeps unused") {
  site_world w({0ms, 0ms, 320ms}, 3);
  w.start_all();
  w.run(5s);
  w.let_lead(a);
  w.run(10s);
  const auto [keeper, other] = GENERATE(std::pair(c, b), std::pair(b, c));
  const auto grant = w.ask<wire::lock_granted>(keeper, wire::acquire_lock{"l", "", {}});
  w.ask(keeper, wire::release_lock{"l", grant.fence});
  w.run(1s);
  wire::acquire_lock attempt{"l", "", 0ms};
  if (GENERATE(false, true)) attempt.shared = true, attempt.permits = 2;
  w.ask<wire::lock_granted>(other, attempt);
}

TEST_CASE("an observer that is far from all keeps its parent") {
  auto s = site_world::calm_settings();
  s.standbys = 0;
  s.max_voters = 3;
  site_world w({0ms, 0ms, 0ms, GENERATE(320ms, 600ms)}, 3, s);
  w.start_all();
  w.run(20s);
  const auto given_up = w.status(d).counters["relay.silent_parents"];
  const auto parent = w.status(d).place.parent;
  REQUIRE(!parent.empty());
  for (const auto i : {a, b, c}) w.drop_streams(d, i);
  w.run(30s);
  CHECK(w.status(d).place.parent == parent);
  CHECK(w.status(d).counters["relay.silent_parents"] <= given_up + 1);  // the one whose stream broke
}

TEST_CASE("a site that is cut off says how old its state is, and comes back without a storm") {
  site_world w({0ms, 0ms, 0ms, 40ms, 40ms}, 5);
  w.start_all();
  w.let_lead(a);
  std::vector<engine::call_id> caches;
  for (std::size_t i = 0; i < w.size(); ++i) caches.push_back(w.call(i, wire::register_cache{"names"}));
  const auto told = [&](std::size_t i) { return w.answers(caches[i]).size(); };
  w.ask<wire::appended>(a, wire::append_journal{"j", "", {{"t", "before"}}});
  w.run(5s);
  const auto term = w.term();

  w.part({a, b, c}, {d, e});
  w.run(60s);
  const auto seen = w.ask<wire::journal_counts>(d, wire::count_journal{"j"});
  CHECK(seen.retained == 1);
  CHECK(seen.as_of->age.value_or(0ms) >= 60s);
  CHECK(seen.as_of->age.value_or(0ms) <= 63s);
  CHECK_THAT(w.status(d).warnings.front(), ContainsSubstring("may be 6") && ContainsSubstring(" s old"));
  const auto before_one = told(e);
  w.call(d, wire::invalidate_cache{"names", "at home"});
  w.time_until([&] { return told(e) > before_one; }, 1s);

  constexpr std::size_t missed = 10'000, waiting = 1'000;
  for (std::size_t i = 0; i < missed; ++i) w.call(a, wire::invalidate_cache{"names", std::to_string(i)});
  std::vector<engine::call_id> appends;
  for (std::size_t i = 0; i < waiting; ++i, w.run(1ms))
    appends.push_back(w.call(e, wire::append_journal{"j", "", {{"t", "waits"}}}, 5min));
  w.run(10s);
  const auto before = told(d);
  const auto last = w.node(a).look().raft->last_index();
  w.part({a, b, c}, {d, e}, false);
  w.time_until([&] { return std::ranges::all_of(appends, [&](auto id) { return !w.answers(id).empty(); }); });
  w.run(20s);
  CHECK(w.term() == term);
  CHECK(w.ask<wire::journal_counts>(a, wire::count_journal{"j"}).retained == 1 + waiting);
  CHECK(distance(last, w.node(a).look().raft->last_index()) < 30);
  CHECK(told(d) > before);
  CHECK(told(d) < before + 10);  // it forgets everything, and not each key
}
