// Whole clusters in a virtual network: what docs/internals/membership.md 1 promises, as seen by the nodes' owners.
#include <algorithm>

#include "unit/swim/membership_catch.hpp"

namespace coterie::swim::test {
namespace {

constexpr std::uint64_t seeds = 12;

duration percentile(std::vector<duration> v, std::size_t percent) {
  std::sort(v.begin(), v.end());
  return v[std::min(v.size() - 1, v.size() * percent / 100)];
}

/// How long until all others believe node 1 unreachable, for several seeds.
std::vector<duration> detection(std::size_t n, bool evidence, bool stop) {
  std::vector<duration> out;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    network w(n, seed);
    w.evidence = evidence;
    w.form();
    w.run(w.random().between(1s, 3s));
    stop ? w.pause(1) : w.kill(1);
    const auto took = w.run_until([&] { return w.all_believe(1, member_state::unreachable); }, 30s);
    REQUIRE(took);
    out.push_back(*took);
    for (std::size_t i = 0; i < n; ++i) {
      if (i == 1) continue;
      CHECK(w.count(i, event_kind::unreachable) == 1);
      CHECK(w.count(i, event_kind::suspect) == 1);
    }
  }
  return out;
}

TEST_CASE("a node joins through any seed and is known everywhere, once", "[swim][join]") {
  for (std::size_t seed_node : {0u, 2u, 4u}) {
    network w(6, seed_node + 1);
    for (std::size_t i = 0; i < 5; ++i) w.start(i);
    for (std::size_t i = 1; i < 5; ++i) w.connect(i, 0);
    w.run(2s);
    w.clear_events();
    w.start(5);
    w.connect(5, seed_node);
    REQUIRE(w.run_until([&] { return w.agreed(); }, 1s));
    w.run(10s);
    for (std::size_t i = 0; i < 5; ++i) {
      REQUIRE(w[i].events.size() == 1);
      CHECK(w[i].events[0].what.kind == event_kind::joined);
      CHECK(w[i].events[0].what.who.info.name == "n5");
      CHECK_FALSE(w[i].events[0].what.evidence.empty());
    }
    CHECK(w.count(5, event_kind::joined) == 5);
    CHECK(w.at(0).views_agree());
  }
}

TEST_CASE("views agree after a change, and only then", "[swim][digest]") {
  network w(5);
  w.form();
  for (std::size_t i = 0; i < 5; ++i) {
    CHECK(w.at(i).views_agree());
    CHECK(w.at(i).view_digest() == w.at(0).view_digest());
    CHECK(w.at(i).view_digest() != 0);
  }
  w.kill(4);
  REQUIRE(w.run_until([&] { return w.state(0, 4) == member_state::suspect; }, 5s));
  CHECK(w.at(0).view_digest() == w.at(1).view_digest());
  CHECK(w.at(0).views_agree());  // a suspicion alone changes nothing
  REQUIRE(w.run_until([&] { return w.state(0, 4) == member_state::unreachable; }, 5s));
  w.run(1s);
  for (std::size_t i = 0; i < 4; ++i) CHECK(w.at(i).views_agree());
}

TEST_CASE("a killed agent of 3 is known by its refusals in 0.8 s", "[swim][detection]") {
  const auto took = detection(3, true, false);
  CHECK(percentile(took, 50) <= 800ms);
  CHECK(percentile(took, 99) <= 1500ms);
}

TEST_CASE("a killed agent of 2 or 3 is known without evidence", "[swim][detection]") {
  for (std::size_t n : {2u, 3u}) {
    const auto took = detection(n, false, false);
    CHECK(percentile(took, 50) >= 1s);
    CHECK(percentile(took, 99) <= 2500ms);
  }
}

TEST_CASE("a killed agent of 16 or 48 with evidence", "[swim][detection]") {
  CHECK(percentile(detection(16, true, false), 99) <= 1500ms);
  CHECK(percentile(detection(48, true, false), 99) <= 2s);
}

TEST_CASE("a killed agent of 200 is known to all in 1.2 s, when a few have a stream to it", "[swim][detection]") {
  network w(200, 1);
  w.evidence = true;
  w.all_streams = false;
  w.settle();
  for (std::size_t victim = 3; victim < 8; ++victim) {
    w.streams = {{0, victim}, {1, victim}};
    w.kill(victim);
    const auto took = w.run_until([&] { return w.all_believe(victim, member_state::unreachable); }, 30s);
    REQUIRE(took);
    CHECK(*took <= 1200ms);
    w.run(w.random().between(1s, 2s));
  }
}

TEST_CASE("of 200, one that hears nothing but refusals gets nobody removed", "[swim][evidence]") {
  network w(200, 1);
  w.loss = 0.05;
  w.settle();
  for (std::size_t deaf = 0; deaf < 10; ++deaf) {
    const auto accused = 100 + deaf;
    w[deaf].loss_in = 1;
    w.at(deaf).on_refused(w[accused].info.id, w.clock(deaf));
    w.touch(deaf);
    REQUIRE(w.run_until([&] { return w.state(deaf, accused) == member_state::unreachable; }, 2s));
    w[deaf].loss_in = 0;
    w.run(2s);
    for (const auto& v : w.verdicts(true)) CHECK((v.by == deaf || v.of != accused));
  }
}

TEST_CASE("a stopped agent of 48 is known to all in 4 s", "[swim][detection]") {
  CHECK(percentile(detection(48, false, true), 99) <= 4s);
}

TEST_CASE("wall clocks that differ only slow detection down", "[swim][detection]") {
  network w(24, 5);
  for (std::size_t i = 0; i < w.size(); ++i) w[i].skew = w.random().between({}, 3600s);
  w.form();
  w.kill(3);
  CHECK(w.run_until([&] { return w.all_believe(3, member_state::unreachable); }, 12s));
}

TEST_CASE("nobody is removed under 20 % loss", "[swim][loss]") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    network w(7, seed);
    w.form();
    w.loss = 0.2;
    w.run(5min);
    CHECK(w.count_all(event_kind::unreachable) == 0);
    w.loss = 0;
    w.run(10s);
    w.require_agreement();
    for (std::size_t i = 0; i < 7; ++i) CHECK(w.at(i).local_health() == 0);
  }
}

TEST_CASE("nobody is removed over a slow network", "[swim][loss]") {
  network w(5, 2);
  w.delay_min = 90ms;
  w.delay_max = 160ms;
  w.form();
  w.run(2min);
  CHECK(w.count_all(event_kind::suspect) == 0);
  const auto rtt = w.at(0).find(w[1].info.id)->rtt;
  REQUIRE(rtt);
  CHECK(*rtt > 180ms);
  CHECK(*rtt < 320ms);
}

TEST_CASE("a process that stood still accuses nobody when it wakes", "[swim][pause]") {
  for (const bool sockets_first : {false, true}) {
    for (std::size_t n : {3u, 7u, 16u}) {
      network w(n, n);
      w.form();
      bool accuses = false;
      w.pause(2);
      w.run(10s);
      CHECK(w.all_believe(2, member_state::unreachable));
      w.clear_events();
      w.spy = [&](std::size_t from, const datagram& d) {
        for (const auto& s : d.statements) accuses |= from == 2 && s.accuser == w[2].info.id;
      };
      w.wake(2, sockets_first);
      CHECK(w.at(2).local_health() > 0);
      CHECK(w.at(2).stats().get("pauses") == 1);
      REQUIRE(w.run_until([&] { return w.agreed(); }, 5s));
      w.run(20s);
      CHECK_FALSE(accuses);
      for (std::size_t i = 0; i < n; ++i) {
        CHECK(w.count(i, event_kind::suspect) == 0);
        CHECK(w.count(i, event_kind::unreachable) == 0);
        CHECK(w.count(i, event_kind::alive_again) == (i == 2 ? 0 : 1));
      }
      CHECK(w.at(2).local_health() == 0);
    }
  }
}

TEST_CASE("a process that stood still says at once that it is back", "[swim][pause]") {
  network w(16, 4);
  w.form();
  const auto before = w.at(1).self_incarnation();
  const auto know = [&] {
    std::size_t n = 0;
    for (std::size_t i = 0; i < w.size(); ++i) n += w.at(i).find(w[1].info.id)->inc > before ? 1 : 0;
    return n;
  };
  w.pause(1);
  w.run(1'700ms);
  REQUIRE(w.count_all(event_kind::suspect) > 0);
  REQUIRE(know() == 0);
  w[1].backlog.clear();  // of what others say of it nothing has come
  w.wake(1, false);
  w.run(1ms);
  CHECK(know() >= 9);
  w.run(10s);
  CHECK(know() == 16);
  CHECK(w.count_all(event_kind::unreachable) == 0);
}

TEST_CASE("many that stand still together, again and again, say once that they are back", "[swim][pause]") {
  network w(32, 1);  // a crowd does not even say it once
  w.settle();
  const auto all_stand_still = [&](duration length) {
    for (std::size_t i = 0; i < w.size(); ++i) w.pause(i);
    w.run(length);
    for (std::size_t i = 0; i < w.size(); ++i) w.wake(i, true);
    w.run(200ms);
  };
  const auto before = w.at(0).self_incarnation().counter;
  for (int i = 0; i < 5; ++i) all_stand_still(4s);
  CHECK(w.at(0).stats().get("pauses") == 5);
  CHECK(w.at(0).self_incarnation().counter == before + 1);
  w.run(20s);
  CHECK(w.agreed());
  CHECK(w.count_all(event_kind::unreachable) == 0);
}

TEST_CASE("a starved node accuses less when it knows that it is", "[swim][health]") {
  struct starved {
    bool late = false;  ///< for 150 ms three times a second
    bool told = false;  ///< of dropped datagrams
    unsigned max_health = options{}.max_health;
  };
  // Node 0 loses half of what is sent to it.
  const auto accusations = [](const starved& how) {
    std::ptrdiff_t all = 0;
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
      options o;
      o.max_health = how.max_health;
      network w(5, seed, o);
      w.all_streams = false;  // no TCP probe helps
      w.form();
      w.streams.clear();
      w.clear_events();
      w[0].loss_in = 0.5;
      for (int i = 0; i < 180; ++i) {
        if (how.late) w.pause(0);
        w.run(150ms);
        if (how.late) w.wake(0, true);
        if (how.told) w.at(0).on_dropped(3, w.clock(0));
        w.touch(0);
        w.run(183ms);
      }
      all += std::count_if(w[0].events.begin(), w[0].events.end(), [&](const seen_event& e) {
        return e.what.kind == event_kind::suspect && e.what.accuser == w[0].info.id;
      });
    }
    return all;
  };
  const auto unaware = accusations({.late = true, .max_health = 0}), late = accusations({.late = true}),
             aware = accusations({.late = true, .told = true});
  const auto untold = accusations({}), told = accusations({.told = true});
  CAPTURE(unaware, late, aware, untold, told);
  CHECK(unaware >= 20);
  CHECK(late < unaware);
  CHECK(2 * aware < unaware);
  CHECK(untold >= 10);
  CHECK(3 * told < 2 * untold);
}

TEST_CASE("a short stop is refuted before anybody gives up", "[swim][pause]") {
  network w(5, 9);
  w.form();
  w.pause(1);
  w.run(900ms);
  w.wake(1, true);
  w.run(10s);
  CHECK(w.count_all(event_kind::unreachable) == 0);
  CHECK(w.count_all(event_kind::suspect) == w.count_all(event_kind::alive_again));
  CHECK(w.at(1).self_incarnation().counter > 1);
  w.require_agreement();
}

TEST_CASE("indirect probes save a member behind a one-way link", "[swim][indirect]") {
  network w(5, 4);
  w.all_streams = false;  // so that no TCP probe helps
  w.form();
  w.streams.clear();
  w.cut.insert({0, 1});
  w.run(60s);
  CHECK(w.count_all(event_kind::suspect) == 0);
  CHECK(w.at(0).stats().get("indirect_probes") > 0);
}

TEST_CASE("TCP without UDP counts as alive and warns once, naming both", "[swim][indirect]") {
  network w(2, 4);
  w.form();
  w.no_udp = {{0, 1}, {1, 0}};
  w.run(30s);
  CHECK(w.count_all(event_kind::suspect) == 0);
  const auto warns = std::count_if(w[0].log.begin(), w[0].log.end(),
                                   [](const std::string& s) { return s.find("by TCP, but not by UDP") != s.npos; });
  CHECK(warns == 1);
  CHECK(w[0].log.back().find("n0") != std::string::npos);
  CHECK(w[0].log.back().find("n1") != std::string::npos);
}

TEST_CASE("a member that is reachable only by TCP is alive again after a pause", "[swim][indirect]") {
  const std::size_t n = GENERATE(2u, 3u, 12u);
  const duration pause = GENERATE(duration(800ms), duration(3s), duration(5min));
  const bool sends_udp = GENERATE(true, false);
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(n, pause, sends_udp, seed);
    network w(n, seed);
    w.form();
    for (std::size_t i = 1; i < n; ++i) {
      w.no_udp.insert({i, 0});
      if (!sends_udp) w.no_udp.insert({0, i});
    }
    w.run(5s);
    w.pause(0);
    w.run(pause);
    const auto exchanges = w.at(1).stats().get("push_pulls");
    w.wake(0, seed % 2 == 0);
    w.run(1s);
    CHECK(w.at(1).stats().get("push_pulls") - exchanges <= 5);  // Its many late acks do not each cause one.
    CHECK(w.agreed());
    w.clear_events();
    w.run(30s);
    CHECK(w.count_all(event_kind::suspect) + w.count_all(event_kind::unreachable) == 0);
  }
}

TEST_CASE("a partition heals when only TCP works again", "[swim][indirect]") {
  for (const std::size_t n : {2u, 3u, 12u}) {
    CAPTURE(n);
    network w(n, 4);
    w.form();
    w.partition({0});
    w.run(60s);
    REQUIRE(w.all_believe(0, member_state::unreachable));
    w.no_udp = std::exchange(w.cut, {});
    CHECK(w.run_until([&] { return w.agreed(); }, 2 * w.opts.retry_max));
  }
}

TEST_CASE("a leave is known everywhere and stays", "[swim][leave]") {
  for (std::size_t n : {3u, 48u}) {
    network w(n, 3);
    w.form();
    w.at(1).say_left(w.clock(1));
    w.touch(1);
    w.run(1ms);
    w.kill(1);  // it does not wait
    const auto took = w.run_until([&] { return w.all_believe(1, member_state::left); }, 2s);
    REQUIRE(took);
    w.run(30s);
    CHECK(w.all_believe(1, member_state::left));
    for (std::size_t i = 0; i < n; ++i) {
      if (i == 1) continue;
      CHECK(w.count(i, event_kind::left) == 1);
      CHECK(w.count(i, event_kind::suspect) == 0);
      CHECK(w.count(i, event_kind::unreachable) == 0);
      CHECK_FALSE(w.at(i).find_name("n1"));
    }
    w.restart(1);  // the engine let it in again
    w.connect(1, 0);
    REQUIRE(w.run_until([&] { return w.agreed(); }, 2s));
    CHECK(w.count(0, event_kind::joined) == 1);
  }
}

TEST_CASE("a stopped node shows stopping, then unreachable without alarm, and comes back by itself", "[swim][leave]") {
  for (std::size_t n : {3u, 12u}) {
    network w(n, 3);
    w.form();
    w.at(1).say_stopping(w.clock(1));
    w.touch(1);
    w.run(300ms);
    CHECK(w.all_believe(1, member_state::stopping));
    CHECK(w.at(0).find_name("n1"));  // it keeps its place
    w.kill(1);
    REQUIRE(w.run_until([&] { return w.all_believe(1, member_state::unreachable); }, 5s));
    w.run(5s);
    for (std::size_t i = 0; i < n; ++i) {
      if (i == 1) continue;
      CHECK(w.count(i, event_kind::stopping) == 1);
      CHECK(w.count(i, event_kind::unreachable) == 1);
      CHECK(w.count(i, event_kind::suspect) == 0);
    }
    w.clear_events();
    w.restart(1);
    w.connect(1, 2);
    REQUIRE(w.run_until([&] { return w.agreed(); }, 2s));
    CHECK(w.count(0, event_kind::alive_again) == 1);
    CHECK(w.count(0, event_kind::joined) == 0);
  }
}

TEST_CASE("a quick restart is an update, not a failure", "[swim][restart]") {
  network w(3, 3);
  w.form();
  w.restart(1);
  w.connect(1, 0);
  w.run(10s);
  w.require_agreement();
  for (std::size_t i : {0u, 2u}) {
    CHECK(w.count(i, event_kind::unreachable) == 0);
    CHECK(w.count(i, event_kind::updated) == 1);
    CHECK(w.at(i).find(w[1].info.id)->inc.epoch == boot_epoch(2));
  }
}

TEST_CASE("a killed node that restarts at a new address comes back", "[swim][restart]") {
  network w(4, 8);
  w.form();
  w.kill(1);
  w.run(10s);
  CHECK(w.all_believe(1, member_state::unreachable));
  w.move(1, {"10.9.9.9", 7400});
  w.restart(1);
  w.connect(1, 3);
  REQUIRE(w.run_until([&] { return w.agreed(); }, 2s));
  CHECK(w.at(0).find(w[1].info.id)->info.at.host == "10.9.9.9");
  w.run(30s);
  w.require_agreement();
}

TEST_CASE("a node that comes back to its place with another identity replaces the old one", "[swim][restart]") {
  network w(4, 8);
  w.form();
  w.kill(1);
  w.run(10s);
  const auto old = w[1].info.id;
  CHECK(w.all_believe(1, member_state::unreachable));
  w[1].info.id = id_of(77);
  w.restart(1);
  w.connect(1, 3);
  REQUIRE(w.run_until([&] { return w.agreed(); }, 2s));
  w.run(30s);  // nobody is told of the old one again
  for (std::size_t i = 0; i < w.size(); ++i) {
    CHECK(w.at(i).find(old) == nullptr);
    CHECK(w.at(i).members().size() == 4);
  }
}

TEST_CASE("a partition heals by itself after ten minutes", "[swim][partition]") {
  for (const std::set<std::size_t>& side : {std::set<std::size_t>{0}, {0, 1, 2}, {0, 1, 2, 3, 4, 5, 6, 7, 8, 9}}) {
    network w(side.size() == 10 ? 20 : 6, side.size());
    w.all_streams = false;
    w.form();
    w.streams.clear();
    w.partition(side);
    w.run(10min);
    for (std::size_t i = 0; i < w.size(); ++i) {
      const std::size_t own = side.contains(i) ? side.size() : w.size() - side.size();
      CHECK(w.at(i).alive_count() == own);
      CHECK(w.at(i).members().size() == w.size());
    }
    w.clear_events();
    w.cut.clear();
    const auto took = w.run_until([&] { return w.agreed(); }, 15s);
    REQUIRE(took);
    w.run(30s);
    w.require_agreement();
    // Nobody loses a member of its own side in the exchange of old verdicts.
    for (std::size_t i = 0; i < w.size(); ++i) {
      CHECK(w.count(i, event_kind::unreachable) == 0);
      for (const auto& e : w[i].events) {
        const auto j = w.index_of(e.what.who.info.id);
        if (e.what.kind == event_kind::alive_again && side.contains(i) == side.contains(j)) {
          CHECK(w.count(i, event_kind::suspect) > 0);
        }
      }
    }
  }
}

TEST_CASE("a verdict waits for its refutation longer while much is told at once", "[swim][partition]") {
  for (const std::size_t n : {20u, 90u}) {
    network w(n);
    w.signs = false;
    w.start(0);
    datagram d{{"default", {}, 0}, w[1].info.id, boot_epoch(1), 0, gossip_only{}, {}, {}};
    for (std::size_t i = 1; i < n; ++i)
      d.statements.push_back({w[i].info, {boot_epoch(1), 1}, member_state::alive, {}});
    d.statements.push_back({w[5].info, {boot_epoch(1), 1}, member_state::unreachable, w[1].info.id});
    w.at(0).on_datagram(w[1].info.at, d, w.clock(0));
    w.touch(0);
    w.run(3s);
    CHECK(w.state(0, 5) == (n == 90 ? member_state::suspect : member_state::unreachable));
    w.run(10s);
    CHECK(w.state(0, 5) == member_state::unreachable);
  }
}

TEST_CASE("tags change everywhere", "[swim][tags]") {
  network w(12, 6);
  w.form();
  REQUIRE(w.at(4).set_tags({{"zone", "b"}, {"rack", "17"}}, w.clock(4)));
  w.touch(4);
  REQUIRE(w.run_until(
      [&] {
        for (std::size_t i = 0; i < w.size(); ++i) {
          if (w.at(i).find(w[4].info.id)->info.tags.size() != 2) return false;
        }
        return true;
      },
      1s));
  w.run(20s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.count(i, event_kind::updated) == 1);
  const auto refused = w.at(4).set_tags({{"zone", std::string(600, 'x')}}, w.clock(4));
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == errc::limit);
  CHECK(refused.error().message.find("512") != std::string::npos);
}

TEST_CASE("user data spread, the newest wins, and go with their origin", "[swim][user]") {
  network w(9, 6);
  w.form();
  for (int i = 1; i <= 5; ++i) {
    REQUIRE(w.at(2).set_user("digest", to_bytes("v" + std::to_string(i)), w.clock(2)));
    w.touch(2);
    w.run(20ms);
  }
  w.run(2s);
  for (std::size_t i = 0; i < w.size(); ++i) {
    const auto data = w.at(i).user_of(w[2].info.id);
    REQUIRE(data.size() == 1);
    CHECK(data[0].version == 5);
    CHECK(to_text(data[0].value.view()) == "v5");
    if (i != 2) CHECK(w[i].user.back().version == 5);
  }
  w.kill(8);  // a late comer gets them with the view
  w.restart(8);
  w.connect(8, 0);
  w.run(1s);
  CHECK(w.at(8).user_of(w[2].info.id).size() == 1);
  CHECK_FALSE(w.at(2).set_user("big", bytes(500), w.clock(2)));
  w.at(2).say_left(w.clock(2));
  w.touch(2);
  w.run(2s);
  CHECK(w.at(0).user_of(w[2].info.id).empty());
}

TEST_CASE("data that changes all the time reaches a hundred members soon, and keeps none of them busy",
          "[swim][user]") {
  network w(100, 3);
  w.form();
  w.run(30s);
  w.loss = 0.02;
  constexpr std::size_t changes = 30, patience = 5;  // two a second
  const auto before = w.datagrams;
  for (std::size_t n = 0; n < changes; ++n) {
    REQUIRE(w.at(n).set_user("digest", to_bytes("new"), w.clock(n)));
    w.touch(n);
    w.run(500ms);
    for (std::size_t i = 0; n >= patience && i < w.size(); ++i)
      REQUIRE(w.at(i).text_of(w[n - patience].info.id, "digest") == "new");
  }
  CHECK((w.datagrams - before) / w.size() / (changes / 2) <= 16);  // a second; the pace of other news is 30
}

TEST_CASE("a crowd on a machine that is too busy accuses less, and still finds a crash", "[swim][health]") {
  const auto failed_probes = [](std::size_t crowd) {
    network w(60, 5, {.crowd = crowd});
    w.settle();
    w.run(70s);  // each has measured each other
    rng random(7);
    for (int turn = 0; turn < 120; ++turn) {  // each time half of them get no processor
      std::vector<std::size_t> waiting;
      for (std::size_t i = 0; i < w.size(); ++i)
        if (random.chance(0.5)) waiting.push_back(i);
      for (const auto i : waiting) w.pause(i);
      w.run(400ms);
      for (const auto i : waiting) w.wake(i, true);
      w.run(20ms);
    }
    std::uint64_t failed = 0;
    for (std::size_t i = 0; i < w.size(); ++i) failed += w.at(i).stats().get("failed_probes");
    w.kill(1);
    CHECK(w.run_until([&] { return w.all_believe(1, member_state::unreachable); }, 60s));
    return failed;
  };
  CHECK(2 * failed_probes(32) < failed_probes(60));
}

TEST_CASE("one of a crowd that stood still refutes nothing before it is accused", "[swim][health]") {
  const std::size_t members = GENERATE(32, 33);
  network w(members, 5);
  w.settle();
  w.run(5s);
  const auto before = w.at(0).self_incarnation();
  for (std::size_t i = 0; i < w.size(); ++i) w.pause(i);
  w.run(3s);
  for (std::size_t i = 0; i < w.size(); ++i) w.wake(i, true);
  w.run(5s);
  CHECK((w.at(0).self_incarnation() == before) == (members == 33));
}

TEST_CASE("datagrams keep their limit with large tags, many members and much data", "[swim][limits]") {
  for (std::size_t limit : {std::size_t{1232}, std::size_t{1000}}) {
    options o;
    o.max_datagram = limit;
    network w(20, 6, o);  // the network checks each one
    for (std::size_t i = 0; i < w.size(); ++i) {
      w[i].info.tags = {{"a", std::string(i % 2 ? 500 : 10, 'x')}};
      w[i].info.name += std::string(60, '-');
    }
    w.form();
    for (int round = 0; round < 20; ++round) {
      for (std::size_t i = 0; i < w.size(); ++i) {
        REQUIRE(w.at(i).set_user("k" + std::to_string(round % 4), bytes(390), w.clock(i)));
        w.touch(i);
      }
      w.run(200ms);
    }
    w.kill(3);
    // Data do not crowd out verdicts.
    CHECK(w.run_until([&] { return w.all_believe(3, member_state::unreachable); }, 8s));
    CHECK(w.largest > limit - 500);
    CHECK(w.largest <= limit);
  }
}

TEST_CASE("48 nodes that start at once know one another soon, and that they do", "[swim][join]") {
  for (std::uint64_t seed = 5; seed < 11; ++seed) {
    network w(48, seed);
    w.all_streams = false;  // only the seeds have streams
    for (std::size_t i = 0; i < w.size(); ++i) w.start(i);
    for (std::size_t i = 1; i < w.size(); ++i) w.connect(i, seed % 2 && i > 3 ? i % 3 : 0);
    const auto took = w.run_until([&] { return w.agreed(); }, 10s);
    REQUIRE(took);
    CHECK(*took <= 2s);
    CHECK(w.count_all(event_kind::joined) == 48 * 47);
    const auto sure = w.run_until(
        [&] {
          for (std::size_t i = 0; i < w.size(); ++i) {
            if (!w.at(i).views_agree()) return false;
          }
          return true;
        },
        10s);
    REQUIRE(sure);
    CHECK(*sure <= 1s);
    w.run(5s);
    w.require_agreement();
    CHECK(w.count_all(event_kind::suspect) == 0);
  }
}

TEST_CASE("a newcomer that gossip reached before its first stream catches up too", "[swim][join]") {
  network w(3);
  w.signs = false;
  w.start(0);
  w.start(2);
  const statement news{w[1].info, {boot_epoch(1), 1}, member_state::alive, {}};
  w.at(2).on_datagram(w[1].info.at, {{"default", {}, 0}, w[1].info.id, boot_epoch(1), 0, gossip_only{}, {news}, {}},
                      w.clock(2));
  w.connect(2, 0);
  w.run(1s);
  CHECK(w.at(2).stats().get("push_pulls") == 3);  // at once, after 300 ms and after 900 ms
}

TEST_CASE("each of 200 passes a statement on 20 times, and all hear it under 20 % loss", "[swim][cost]") {
  network w(200, 1);
  w.settle();
  w.run(10s);
  w.loss = 0.2;
  std::size_t copies = 0;
  w.spy = [&](std::size_t, const datagram& d) {
    for (const auto& s : d.statements) copies += s.state == member_state::alive && s.info.tags.contains("k") ? 1 : 0;
  };
  REQUIRE(w.at(0).set_tags({{"k", "v"}}, w.clock(0)));
  w.touch(0);
  w.run(3s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.at(i).find(w[0].info.id)->info.tags.contains("k"));
  CHECK(copies <= 21 * w.size());
}

TEST_CASE("an idle cluster costs little", "[swim][cost]") {
  network w(48, 5);
  w.form();
  w.run(60s);  // until everybody has heard from everybody since the last news
  const auto datagrams = w.datagrams, bytes_sent = w.bytes;
  const auto compared = [&] {
    std::uint64_t n = 0;
    for (std::size_t i = 0; i < w.size(); ++i) n += w.at(i).stats().get("push_pulls");
    return n;
  };
  const auto before = compared();
  w.run(60s);
  CHECK(w.datagrams - datagrams <= 60 * 48 * 5 / 2);  // one ping and one ack a second
  CHECK((w.bytes - bytes_sent) / 60 / 48 < 1000);
  CHECK(compared() == before);  // that views are equal is known by the digests that ride along
}

TEST_CASE("news that somebody missed is found by the digests that ride along", "[swim][push-pull]") {
  for (const std::size_t n : {5u, 20u}) {
    std::size_t missed = 0;
    for (std::uint64_t seed = 1; seed <= 12; ++seed) {
      CAPTURE(n, seed);
      network w(n, seed);
      w.form();
      w.run(30s);
      // Node 1 hears nothing by UDP until the news has been passed on as often as it will be.
      for (std::size_t i = 0; i < n; ++i) w.no_udp.insert({i, 1});
      REQUIRE(w.at(2).set_tags({{"zone", "b"}}, w.clock(2)));
      w.touch(2);
      w.run(2s);
      w.no_udp.clear();
      const auto knows = [&] { return !w.at(1).find(w[2].info.id)->info.tags.empty(); };
      if (knows()) continue;  // somebody has asked it over a stream already
      ++missed;
      // Who is alive is the same for all: nothing else tells the difference.
      CHECK(w.at(1).view_digest() == w.at(0).view_digest());
      CHECK(w.run_until(knows, 2 * w.opts.push_pull_period));
    }
    CHECK(missed >= 3);
  }
}

TEST_CASE("who left long ago costs nothing, also after somebody joined", "[swim][cost]") {
  network w(10, 5);
  w.form();
  w.at(3).say_left(w.clock(3));
  w.touch(3);
  w.run(2s);
  w.kill(3);
  w.restart(4);
  w.connect(4, 0);
  w.run(20s);
  CHECK(w.state(4, 3) == member_state::left);
  w.largest_push_pull = 0;
  w.run(60s);
  CHECK(w.largest_push_pull == 0);
}

TEST_CASE("each member of a large cluster is probed in every period", "[swim][ring]") {
  network w(30, 7);
  w.form();
  w.run(5s);
  std::map<node_id, std::size_t> probed;
  std::set<std::pair<std::size_t, node_id>> pairs;
  w.spy = [&](std::size_t from, const datagram& d) {
    if (const auto* p = std::get_if<ping>(&d.body)) {
      ++probed[p->target];
      pairs.insert({from, p->target});
    }
  };
  w.run(58s);  // two rounds of the ring
  for (std::size_t i = 0; i < w.size(); ++i) {
    CHECK(probed[w[i].info.id] >= 55);
    CHECK(probed[w[i].info.id] <= 61);
  }
  CHECK(pairs.size() == 30 * 29);
}

TEST_CASE("a member that flips between small and large clusters goes on being probed", "[swim][ring]") {
  network w(9, 7);
  w.form();
  w.kill(8);
  w.kill(7);
  w.run(8s);
  REQUIRE(w.at(0).alive_count() == 7);
  w.kill(6);
  CHECK(w.run_until([&] { return w.all_believe(6, member_state::unreachable); }, 3s));
  for (std::size_t i : {6u, 7u, 8u}) {
    w.restart(i);
    w.connect(i, 0);
  }
  w.run(3s);
  w.require_agreement();
  w.kill(8);
  CHECK(w.run_until([&] { return w.all_believe(8, member_state::unreachable); }, 5s));
}

TEST_CASE("two parts that each let in one of a name settle on one", "[swim][conflict]") {
  network w(6, 7);
  w[5].info.name = w[4].info.name = "twin";
  for (std::size_t i = 0; i < 4; ++i) w.start(i);
  for (std::size_t i = 1; i < 4; ++i) w.connect(i, 0);
  w.run(2s);
  w.partition({0, 1, 4});
  w.run(5s);
  w.start(4);
  w.connect(4, 0);
  w.start(5);
  w.connect(5, 2);
  w.run(10s);
  CHECK(w.state(1, 4) == member_state::alive);
  CHECK(w.state(3, 5) == member_state::alive);
  w.cut.clear();
  w.run(40s);
  const std::size_t keeps = w[4].info.id < w[5].info.id ? 4 : 5;
  for (std::size_t i = 0; i < 4; ++i) {
    const auto holder = w.at(i).find_name("twin");
    REQUIRE(holder);
    CHECK(*holder == w[keeps].info.id);
    CHECK(w.at(i).alive_count() == 5);
  }
}

TEST_CASE("the evidence of an event names probes and accusers", "[swim][events]") {
  network w(4, 7);
  w.form();
  w.kill(3);
  w.run(10s);
  for (std::size_t i = 0; i < 3; ++i) {
    REQUIRE(w[i].events.size() == 2);
    CHECK(w[i].events[0].what.kind == event_kind::suspect);
    CHECK(w[i].events[1].what.kind == event_kind::unreachable);
    CHECK(w[i].events[1].what.who.since >= w[i].events[0].what.who.since);
    CHECK(w[i].events[1].what.evidence.find("suspected by n") != std::string::npos);
    CHECK(w[i].events[1].what.evidence.find("may itself be slow") == std::string::npos);
    CHECK(w[i].events[1].what.evidence.find("direct") != std::string::npos);
    CHECK(w[i].events[1].what.evidence.find("round-trip time was 0.") != std::string::npos);
  }
}

/// Kills, restarts, pauses, leaves, cuts and loss at random; then quiet. Returns whether all agree at the end.
bool survives_chaos(std::uint64_t seed) {
  rng r(seed);
  network w(3 + r.below(12), seed);
  w.evidence = r.chance(0.5);
  w.all_streams = r.chance(0.5);
  w.form();
  const auto n = w.size();
  for (int step = 0; step < 60; ++step) {
    const std::size_t i = r.below(n), j = r.below(n);
    switch (r.below(9)) {
      case 0:
        w.kill(i);
        break;
      case 1:
        w.restart(i);
        if (i != j && w.up(j)) w.connect(i, j);
        break;
      case 2:
        if (w.up(i) && !w[i].paused) w.pause(i);
        break;
      case 3:
        if (w.up(i) && w[i].paused) w.wake(i, r.chance(0.5));
        break;
      case 4:
        w.partition({i, j});
        break;
      case 5:
        w.cut.insert({i, j});
        break;
      case 6:
        w.cut.clear();
        break;
      case 7:
        w.loss = r.chance(0.5) ? 0.25 : 0;
        break;
      case 8:
        if (!w.up(i) || w[i].paused) break;
        r.chance(0.5) ? w.at(i).say_left(w.clock(i)) : w.at(i).say_stopping(w.clock(i));
        w.touch(i);
        break;
    }
    w.run(r.between({}, 4s));
  }
  w.cut.clear();
  w.loss = 0;
  for (std::size_t i = 0; i < n; ++i) {
    if (w.up(i) && w[i].paused) w.wake(i, true);
    if (!w.up(i) || w.at(i).find(w[i].info.id)->state != member_state::alive) w.restart(i);
  }
  for (std::size_t i = 1; i < n; ++i) w.connect(i, 0);
  if (!w.run_until([&] { return w.agreed(); }, 30s, 100ms)) return false;
  w.run(5s);  // probes that began before the end may still fail, and are refuted
  w.clear_events();
  w.run(60s);
  std::size_t events = 0;
  for (std::size_t i = 0; i < n; ++i) events += w[i].events.size() + (w.at(i).views_agree() ? 0 : 1);
  return w.agreed() && events == 0;
}

TEST_CASE("after any chaos everybody agrees again, and then nothing happens", "[swim][chaos]") {
  for (std::uint64_t seed = 1; seed <= 25; ++seed) {
    INFO("seed " << seed);
    CHECK(survives_chaos(seed));
  }
}

TEST_CASE("the same seed gives the same run", "[swim][determinism]") {
  std::vector<std::string> runs[2];
  for (auto& run : runs) {
    network w(10, 42);
    w.form();
    w.loss = 0.1;
    w.kill(4);
    w.run(20s);
    for (std::size_t i = 0; i < w.size(); ++i) {
      for (const auto& e : w[i].events) run.push_back(std::to_string(e.at.count()) + e.what.evidence);
    }
    run.push_back(std::to_string(w.bytes));
  }
  CHECK(runs[0] == runs[1]);
}

}  // namespace
}  // namespace coterie::swim::test
