// A host as users wrote it for the first release: every service, every options struct with all of its fields. It
// compiles with today's headers, and runs with today's library. Only max_staleness and call_timeout are newer, so that
// a pause cannot fail it.
#include <coterie/coterie.hpp>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <mutex>

#include "../support/eventually.hpp"
#include "../support/log_file.hpp"
#include "../support/temporary_directory.hpp"

using namespace std::chrono_literals;
using namespace coterie::test;

namespace {

void check(bool holds, const char* what) {
  if (holds) return;
  std::printf("not so: %s\n", what);
  std::exit(1);
}

void locks(coterie::node& n) {
  auto m = n.locks().get("host.one", {.label = "host"});
  {
    std::scoped_lock hold(m);
    check(m.held() && m.fence() > 0 && m.lease_left() > 0ms, "a lock is held");
    check(m.info()->label == "host" && n.locks().list().size() == 1, "it is in the list");
    check(m.try_lock(), "its owner takes it again");
    m.unlock();
  }
  std::atomic<bool> granted = false;
  n.locks().async_acquire(
      "host.two", {.label = ""}, [&](std::error_code ec, coterie::lock_lease lease) { granted = !ec && lease.held(); },
      60s);
  check(eventually([&] { return granted.load(); }), "a lease is granted");
}

void jobs(coterie::node& n) {
  std::atomic<int> runs = 0;
  const auto runner = n.jobs().register_runner("host.work", [&](const coterie::job_run& r) {
    if (std::get<std::int64_t>(std::get<coterie::job_param>(r.params.at("n"))) == 7 && r.attempt == 1) ++runs;
    return coterie::job_result::success("done");
  });
  const coterie::job_config config{.runner = "host.work",
                                   .when = coterie::interval{.every = 100ms, .first = {}},
                                   .params = {{"n", std::int64_t{7}}},
                                   .on_misfire = coterie::misfire::fire_once,
                                   .catch_up = 1h,
                                   .on_overlap = coterie::overlap::skip,
                                   .rerun_if_lost = true};
  check(n.jobs().schedule_job("host.often", config), "a job is made");
  check(!n.jobs().schedule_job("host.often", config, coterie::if_exists::replace), "an equal one changes nothing");
  check(eventually([&] { return runs.load(); }, at_least(2)), "it runs");
  check(n.jobs().details("host.often")->config == config, "its details are what was given");
  check(eventually([&] {
          const auto lines = n.jobs().history("host.often");
          return !lines.empty() && lines.back().what == coterie::outcome::success && lines.back().message == "done";
        }),
        "its history says how it ended");
  check(coterie::next_run(coterie::cron{"0 0 0 * * ?"}, {}).has_value(), "cron is understood");
  check(n.jobs().unschedule("host.often"), "it is removed");
}

void journals(coterie::node& n) {
  auto j = n.open_journal("host.log", 1h);
  const auto id = j.enqueue("t", "one", "key");
  check(j.enqueue("t", "one", "key") == id, "a key is used once");
  const std::pair<std::string, std::string> two[] = {{"t", "two"}, {"t", "three"}};
  check(j.enqueue(two).size() == 2 && j.wait_visible(60s) && j.count() == 3, "entries are there");
  const auto text = j.process_as(10, [](std::span<const coterie::journal_entry> all) {
    std::string s;
    for (const auto& e : all) s += e.message + " ";
    return std::pair(s, coterie::processed::partial(all[1].id));
  });
  check(text == "one two three " && j.count() == 1 && j.size() == 3, "they are processed in order");
}

void caches(coterie::node& n) {
  std::atomic<int> loads = 0;
  auto c = n.caches().get<std::string, int>("host.sizes",
                                            [&](const std::string& k) {
                                              ++loads;
                                              return static_cast<int>(k.size());
                                            },
                                            {.max_entries = 100,
                                             .expire_after_access = 1h,
                                             .expire_after_write = 1h,
                                             .local = false,
                                             .synchronous = true,
                                             .max_staleness = 60s});
  check(*c.get("four") == 4 && *c.get("four") == 4 && loads == 1, "a value is loaded once");
  check(c.remove("four") && !c.contains("four"), "and forgotten");
  check(c.stats().hits == 1, "it is counted");

  struct price {  // values need no serializer
    double amount;
  };
  auto p = n.caches().get<std::string, std::vector<price>>(
      "host.prices", [](const std::string& k) { return std::vector<price>(k.size(), {1.5}); }, {.max_entries = 10});
  check(p.get("two")->size() == 3, "and so is a value of any type");
}

}  // namespace

int main() {
  const temporary_directory home;
  std::fprintf(stderr, "logs: %s\n", home.path().c_str());
  {
    auto n = coterie::node::start({.name = "host",
                                   .cluster = "released",
                                   .seeds = {},
                                   .bind = "127.0.0.1:0",
                                   .advertise = {},
                                   .local_home = home / "host",
                                   .key_file = {},
                                   .tags = {{"zone", "z"}},
                                   .callbacks = {},
                                   .log = log_file(home / "host.log"),
                                   .session_ttl = 60s,
                                   .bootstrap_single = true,
                                   .gossip_only = false,
                                   .rejoin = false,
                                   .insecure = false,
                                   .max_voters = 5,
                                   .standbys = 2,
                                   .relay_fan_out = 8,
                                   .call_timeout = 60s});
    check(n.wait_ready(60s) && n.state() == coterie::node_state::active, "the node is ready");
    const auto members = n.members();
    check(members.size() == 1 && members[0].self && members[0].tags.at("zone") == "z", "it is its cluster's member");
    locks(n);
    jobs(n);
    journals(n);
    caches(n);
    const auto heard = n.messages().listen("host.news", [](const coterie::message&) {});
    n.messages().publish("host.news", "nobody else is there");
    std::error_code ec;
    n.messages().publish("host.news", std::string(100'000, 'x'), ec);
    check(ec == coterie::make_error_code(coterie::errc::limit), "a limit is an error code");
    n.stop();
    check(n.state() == coterie::node_state::stopped, "it stops");
  }
  std::puts("as it was");
}
