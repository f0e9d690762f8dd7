// No call takes more round trips than it needs, from wherever it comes. `sim_sites '[table]'` prints them for
// docs/reference/benchmarks.md.
#include <functional>

#include <fmt/format.h>

#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "sim/sites/site_world.hpp"

using namespace coterie;
using namespace coterie::sim;

namespace {

constexpr duration to_majority = 20ms;  // of a, which leads: b and c

/// Five voters, and an observer as far away as e.
struct measured : site_world {
  measured() : site_world({0ms, 0ms, 10ms, 20ms, 40ms, 40ms}, 5, without_standbys()) {
    start_all();
    let_lead(a);
    run(30s);
  }
  static settings without_standbys() {
    auto s = calm_settings();
    s.standbys = 0;
    return s;
  }
  duration way(std::size_t i) const { return round_trip(i, a); }
  duration command(std::size_t i) const { return way(i) + to_majority; }
  /// A voter that asks is one of the majority, and b is as near as the leader itself.
  duration read(std::size_t i) const { return i <= b || i == f ? command(i) : way(i); }

  duration time_of(std::size_t i, wire::request r) {
    const auto begun = now();
    const auto id = call(i, std::move(r));
    time_until([&] { return !answers(id).empty(); });
    if (const auto* no = get_if<failure>(&answers(id).front().what)) FAIL(no->message);
    return answers(id).front().when - begun;
  }
  /// Until the call that lasts gets such an answer.
  template <class Answer>
  duration time_of(std::size_t i, wire::request r, engine::call_id lasting) {
    const auto begun = now();
    call(i, std::move(r));
    const auto it = [&] {
      return std::ranges::find_if(answers(lasting), [](const auto& x) { return holds_alternative<Answer>(x.what); });
    };
    time_until([&] { return it() != answers(lasting).end(); });
    return it()->when - begun;
  }
  std::string fresh() { return fmt::format("n{}", ++names); }
  std::string kept_by(std::size_t i) {
    auto name = fresh();
    ask(i, wire::release_lock{name, ask<wire::lock_granted>(i, wire::acquire_lock{name, "", {}}).fence});
    run(200ms);
    return name;
  }
  int names = 0;
};

struct service {
  std::string name;
  std::function<duration(measured&, std::size_t)> takes, needs;
};

duration job_run(measured& w, std::size_t i) {
  const auto name = w.fresh();
  const auto runner = w.call(i, wire::add_runner{name, true});
  wire::add_job job;
  job.job.id = job.job.config.runner = name;
  job.job.config.when = calendar::interval_schedule{24h, w.clocks(i).wall + 24h};
  w.ask<wire::job_added>(i, job);
  w.run(1s);
  return w.time_of<wire::run_job>(i, wire::order_job{name, machine::job_order::run}, runner);
}

duration queue_entry(measured& w, std::size_t i) {
  const auto name = w.fresh();
  w.ask(i, wire::set_queue{name});
  const auto worker = w.call(i, wire::work_queue{name});
  w.run(1s);
  return w.time_of<wire::entry_given>(i, wire::add_entries{name, {{.type = "t"}}}, worker);
}

duration leased_read(measured& w, std::size_t i) {
  w.ask(a, wire::set_read_lease{1'000ms});
  w.run(1s);
  w.ask<wire::appended>(a, wire::append_journal{"j", "", {{"t", "m"}}});
  w.run(100ms);
  const auto took = w.time_of(i, wire::wait_visible{});
  w.ask(a, wire::set_read_lease{0ms});
  return took;
}

duration activation(measured& w, std::size_t i) {
  w.ask(i, wire::passivate_node{});
  w.run(200ms);
  const auto took = w.time_of(i, wire::activate_node{});
  w.let_lead(a);
  return took;
}

std::vector<service> services() {
  const auto nothing = [](measured&, std::size_t) { return duration(); };
  const auto lock = [](measured& w, std::size_t i, std::string name) {
    return w.time_of(i, wire::acquire_lock{std::move(name), "", {}});
  };
  const auto two_commands = [](measured& w, std::size_t i) { return w.command(i) + to_majority; };
  const auto keeper = [](std::size_t i) { return i == b ? a : b; };
  return {
      {"an append",
       [](measured& w, std::size_t i) {
         return w.time_of(i, wire::append_journal{"j", "", {{"t", "m"}}});
       },
       &measured::command},
      {"a put", [](measured& w, std::size_t i) { return w.time_of(i, wire::set_kv{{.key = "k", .value = "v"}}); },
       &measured::command},
      {"a read", [](measured& w, std::size_t i) { return w.time_of(i, wire::get_kv{"k"}); }, &measured::read},
      {"a read under a lease", leased_read, &measured::way},
      {"a free lock", [=](measured& w, std::size_t i) { return lock(w, i, w.fresh()); }, &measured::command},
      {"a lock that the node keeps", [=](measured& w, std::size_t i) { return lock(w, i, w.kept_by(i)); }, nothing},
      {"a lock that a or b keeps", [=](measured& w, std::size_t i) { return lock(w, i, w.kept_by(keeper(i))); },
       two_commands},
      {"a queue's entry, to a worker there", queue_entry, &measured::command},
      {"a job that is run now, there", job_run, two_commands},
      {"an activation", activation, &measured::command},
  };
}

duration median_of(measured& w, const service& s, std::size_t i) {
  std::vector<duration> all;
  for (int n = 0; n < 7; ++n, w.run(317ms)) all.push_back(s.takes(w, i));
  std::ranges::sort(all);
  return all[all.size() / 2];
}

double in_ms(duration t) { return std::chrono::duration<double, std::milli>(t).count(); }

/// In round trips between nodes that are all equally far from each other.
struct beginnings {
  double forming = 0, joining = 0, session = 0;
};

beginnings begin_with(std::uint64_t seed) {
  constexpr duration trip = 100ms;
  site_world w(std::vector<duration>(6, trip / 4), 5, measured::without_standbys(), seed);
  const auto trips = [&] { return in_ms(w.time_until([&] { return w.all_active(); })) / in_ms(trip); };
  beginnings took;
  for (std::size_t i = 0; i < f; ++i) w.start(i);
  took.forming = trips();
  w.run(5s);
  w.start(f);
  took.joining = trips();
  w.run(5s);
  const auto again = (*w.leader() + 1) % f;
  w.kill(again, false);
  w.run(3s);
  w.start(again);
  took.session = trips();
  return took;
}

beginnings median_beginnings() {
  std::vector<beginnings> all;
  for (std::uint64_t seed = 1; seed <= 9; ++seed) all.push_back(begin_with(seed));
  const auto median = [&](double beginnings::*what) {
    std::ranges::sort(all, {}, what);
    return all[all.size() / 2].*what;
  };
  return {median(&beginnings::forming), median(&beginnings::joining), median(&beginnings::session)};
}

}  // namespace

TEST_CASE("each service takes at most 1.1 times the round trips that it needs, from each place") {
  measured w;
  for (const auto& s : services())
    for (std::size_t i = 0; i < w.size(); ++i) {
      INFO(s.name << " at " << w.name(i));
      CHECK(in_ms(median_of(w, s, i)) <= 1.1 * in_ms(s.needs(w, i)) + 1);
    }
}

TEST_CASE("forming, joining and a new session take a bounded number of round trips") {
  const auto took = median_beginnings();
  CHECK(took.forming <= 30 + 23);  // seeds wait 3 s for a cluster that may be there already
  CHECK(took.joining <= 11);
  CHECK(took.session <= 1.1 * 6);  // a stream, a word of the leader, the command, a renewal
}

TEST_CASE("the round trips of each service", "[.][table]") {
  measured w;
  for (const auto& s : services()) {
    fmt::print("| {} |", s.name);
    for (const auto i : {a, b, c, d, e, f})
      fmt::print(" {:.0f} ({:.0f}) |", in_ms(median_of(w, s, i)), in_ms(s.needs(w, i)));
    fmt::print("\n");
  }
  const auto took = median_beginnings();
  fmt::print("forming {:.1f}, joining {:.1f}, a new session {:.1f} round trips\n", took.forming, took.joining,
             took.session);
}
