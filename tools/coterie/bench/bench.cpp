// Measures a throw-away cluster of node processes on this machine, three unless it grows, and beside it the floor that
// the machine sets in the same run: a round trip over loopback, and an fdatasync with as many processes at it as there
// are nodes.
#include <algorithm>
#include <atomic>
#include <csignal>
#include <map>
#include <mutex>
#include <thread>

#include <fmt/format.h>

#include "base/oldest_first.hpp"
#include "bench/bench_cluster.hpp"
#include "bench/measure.hpp"
#include "commands.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

namespace {

const std::string bench_journal = "bench.append";

/// One client on one connection that always has so many requests under way, each answered by itself.
template <class Make>
class flow {
 public:
  flow(client c, unsigned in_flight, Make make)
      : client_(std::move(c)), in_flight_(in_flight), make_(std::move(make)) {}

  /// Goes on until `over`, and adds to `us` what each took. Gives what was answered per second.
  template <class Over>
  double run(Over over, std::vector<double>* us) {
    const auto begun = clock::now();
    std::uint64_t done = 0;
    while (!over(done)) {
      while (pending_.size() < in_flight_) {
        const auto t = clock::now();
        pending_.emplace_hint(pending_.end(), client_.queue(make_()), t);
      }
      client_.flush();
      for (auto a = client_.next(in(50ms)); a; a = pending_.empty() ? std::nullopt : client_.poll()) {
        if (const auto* f = get_if<failure>(&a->what)) raise(*f);
        const auto it = find_oldest_first(pending_, a->call);
        if (it == pending_.end()) continue;
        if (us) us->push_back(us_since(it->second));
        pending_.erase(it);
        ++done;
      }
    }
    return static_cast<double>(done) / (us_since(begun) / 1e6);
  }

 private:
  client client_;
  unsigned in_flight_;
  Make make_;
  std::map<std::uint64_t, clock::time_point> pending_;
};

template <class Make>
row load(subject& s, const local_node& at, std::string what, unsigned in_flight, ms lasts, Make make) {
  flow f(s.talk(at), in_flight, std::move(make));
  return measure(s, std::move(what), in_flight, lasts,
                 [&](auto over, std::vector<double>* us) { return f.run(over, us); });
}

/// The same by a host of a node: so many of its threads call it, each again and again.
template <class Call>
row load_host(subject& s, std::string what, unsigned in_flight, ms lasts, Call call) {
  return measure(s, std::move(what), in_flight, lasts, [&](auto over, std::vector<double>* us) {
    const auto begun = clock::now();
    std::mutex mutex;
    std::uint64_t done = 0;
    std::string failure;
    {
      std::vector<std::jthread> callers;
      for (unsigned i = 0; i < in_flight; ++i)
        callers.emplace_back([&] {
          std::vector<double> mine;
          std::string why;
          try {
            while (!over(mine.size() * in_flight)) {  // Each thread contributes its share of the samples.
              const auto t = clock::now();
              call();
              mine.push_back(us_since(t));
            }
          } catch (const std::runtime_error& e) {
            why = e.what();
          }
          const std::lock_guard lock(mutex);
          done += mine.size();
          if (us) us->insert(us->end(), mine.begin(), mine.end());
          if (!why.empty()) failure = why;
        });
    }
    if (!failure.empty()) throw command_error(failed, "a call to the embedded node failed: " + failure);
    return static_cast<double>(done) / (us_since(begun) / 1e6);
  });
}

wire::append_journal append_of(std::size_t size) {
  return wire::append_journal{bench_journal, "", {{"bench", std::string(size, 'x')}}};
}

/// From the moment that the leader goes until an append that began after it is acknowledged at another node.
row failover(subject& s, const std::string& what, unsigned times, std::size_t size) {
  row r{what, 1, 0, {}, {}, {}, {}};
  for (unsigned i = 0; i < times; ++i) {
    auto& old = s.leader();
    auto& at = s.follower();
    auto c = s.talk(at);
    c.ask(append_of(size), ms(5'000));
    const auto begun = clock::now();
    if (what == "transfer")
      c.send(wire::transfer_leadership{at.name}, ms(10'000));
    else
      s.cluster().signal(old, what == "killed" ? SIGKILL : SIGSTOP);
    for (bool done = false; !done;) {
      const auto call = c.send(append_of(size), ms(10'000));
      for (auto a = c.next(in(ms(12'000))); a; a = c.next(in(ms(12'000))))
        if (a->call == call) {
          done = !holds_alternative<failure>(a->what);
          break;
        }
      if (us_since(begun) > 20e6)
        throw command_error(failed, "the benchmark failed: no journal append was acknowledged within 20 s");
    }
    r.us.push_back(us_since(begun));
    if (what == "stopped") s.cluster().signal(old, SIGCONT);
    if (what == "killed") {
      s.cluster().wait_gone(old);
      s.cluster().start(old);
    }
    s.wait_ready();
  }
  std::ranges::sort(r.us);
  return r;
}

/// An empty node joins a cluster with so much state, while clients go on appending; and their latency before.
std::vector<row> catch_up(subject& s, std::size_t mib, const bench_options& o) {
  constexpr std::size_t message = 2'000, messages = 32;  // of one append
  constexpr unsigned in_flight = 8;
  const auto& leader = s.leader();
  std::size_t appended = 0;
  flow(s.talk(leader), 16, [&] {
    appended += message * messages;
    return wire::append_journal{bench_journal, "", {messages, {"bench", std::string(message, 'x')}}};
  }).run([&](std::size_t) { return appended >= mib << 20; }, nullptr);
  std::vector<row> rows;
  rows.push_back(load(s, leader, "append before", in_flight, o.lasts, [&] { return append_of(o.size); }));
  const auto applied = s.talk(leader).ask(wire::get_status{}, ms(5'000)).applied;
  auto& joiner = s.cluster().add();
  const auto begun = clock::now();
  s.cluster().start(joiner);
  row all{"catch-up", 1, 0, {}, {}, {}, {}};
  std::atomic<bool> over = false;
  std::thread watch([&] {
    while (!over && us_since(begun) < 600e6) {
      std::this_thread::sleep_for(10ms);
      try {
        const auto status = s.talk(joiner).ask(wire::get_status{}, ms(1'000));
        if (!status.ready || status.applied < applied) continue;
        all.us.push_back(us_since(begun));
        over = true;
      } catch (const command_error&) {  // not yet
      }
    }
    over = true;
  });
  row meanwhile{"append meanwhile", in_flight, 0, {}, {}, {}, {}};
  try {
    meanwhile.ops_per_s = flow(s.talk(leader), in_flight, [&] {
                            return append_of(o.size);
                          }).run([&](std::size_t) { return over.load(); }, &meanwhile.us);
  } catch (...) {
    over = true;
    watch.join();
    throw;
  }
  watch.join();
  if (all.us.empty())
    throw command_error(failed,
                        "the benchmark failed: a newly added node did not catch up with the cluster within 10 minutes");
  std::ranges::sort(meanwhile.us);
  all.mib_per_s = static_cast<double>(mib) / (all.us.front() / 1e6);
  rows.push_back(std::move(meanwhile));
  rows.push_back(std::move(all));
  return rows;
}

/// One append after the other by one client of the first node, however long each takes; told apart by phases.
class writer {
 public:
  writer(client c, std::size_t size) : client_(std::move(c)), size_(size), thread_([this] { run(); }) {}
  ~writer() {
    over_ = true;
    thread_.join();
  }
  /// What was measured since the last phase ended.
  row end_phase(std::string what) {
    const std::lock_guard lock(mutex_);
    if (!error_.empty()) throw command_error(failed, error_);
    row r{std::move(what), 1, 0, std::exchange(us_, {}), {}, {}, {}};
    r.ops_per_s = static_cast<double>(r.us.size()) / (us_since(std::exchange(begun_, clock::now())) / 1e6);
    std::ranges::sort(r.us);
    return r;
  }

 private:
  void run() {
    while (!over_) {
      const auto begun = clock::now();
      try {
        client_.ask(append_of(size_), ms(20'000));
      } catch (const command_error& e) {
        const std::lock_guard lock(mutex_);
        error_ = fmt::format("an append failed: {}", e.what());
        return;
      }
      const std::lock_guard lock(mutex_);
      us_.push_back(us_since(begun));
    }
  }

  client client_;
  const std::size_t size_;
  std::mutex mutex_;
  std::vector<double> us_;
  std::string error_;
  clock::time_point begun_ = clock::now();
  std::atomic<bool> over_ = false;
  std::thread thread_;
};

/// From one voter to three, to five, and back, each time until the configuration has them; meanwhile a client appends.
std::vector<row> grow(subject& s, std::size_t size) {
  auto& first = s.cluster().nodes().front();
  writer w(s.talk(first), size);
  const auto voters = [&](std::size_t wanted) {
    for (const auto until = clock::now() + 120s; clock::now() < until; std::this_thread::sleep_for(50ms)) {
      const auto list = s.talk(first).ask(wire::get_members{}, ms(5'000)).members;
      const auto have = std::ranges::count_if(list, [](const auto& m) {
        return m.role == wire::member_role::voter && m.state != wire::member_standing::left;
      });
      if (static_cast<std::size_t>(have) == wanted) return;
    }
    throw command_error(failed, fmt::format("the benchmark's cluster did not reach {} voters within 120 s", wanted));
  };
  std::vector<row> rows;
  for (const std::size_t wanted : {3, 5}) {
    while (s.cluster().nodes().size() < wanted) s.cluster().start(s.cluster().add());
    voters(wanted);
    rows.push_back(w.end_phase(fmt::format("{} to {} voters", wanted - 2, wanted)));
  }
  for (const std::size_t wanted : {3, 1}) {
    // The last ones go, one of them as the leader.
    auto& leads = s.cluster().nodes()[wanted];
    s.talk(first).ask(wire::transfer_leadership{leads.name}, ms(20'000));
    for (auto* n : {&leads, &s.cluster().nodes()[wanted + 1]}) {
      s.talk(*n).ask(wire::leave_cluster{}, ms(30'000));
      s.cluster().wait_gone(*n);
    }
    voters(wanted);
    rows.push_back(w.end_phase(fmt::format("{} to {} voters", wanted + 2, wanted)));
  }
  return rows;
}

/// By a host: appends where its node leads, reads where it follows.
std::vector<row> by_host(subject& s, const bench_options& o) {
  const bool appends = o.what == "append";
  s.lead(appends ? s.cluster().nodes().front() : s.cluster().nodes().back());
  auto j = s.host().open_journal(bench_journal);
  const std::string message(o.size, 'x');
  std::vector<row> rows;
  for (const auto n : o.in_flight)
    rows.push_back(load_host(s, o.what + " by a host", n, o.lasts, [&] {
      if (appends)
        j.append({"bench", message});
      else if (!j.wait_visible(ms(5'000)))
        throw command_error(failed, "the benchmark failed: a read took longer than 5 s");
    }));
  return rows;
}

/// At a follower; and when a lease is given at the leader as well, both without it and with it.
std::vector<row> read(subject& s, const bench_options& o) {
  std::vector<row> rows;
  const auto measure = [&](const local_node& at, const std::string& what) {
    for (const auto n : o.in_flight)
      rows.push_back(load(s, at, what, n, o.lasts, [] { return wire::request(wire::wait_visible{}); }));
  };
  measure(s.follower(), "read");
  if (!o.read_lease) return rows;
  measure(s.leader(), "read at leader");
  s.talk(s.leader()).ask(wire::set_read_lease{*o.read_lease}, ms(20'000));
  const auto in_force = [&] {
    const auto status = s.talk(s.leader()).ask(wire::get_status{}, ms(1'000));
    return ms(status.read_lease_ms) == *o.read_lease;
  };
  for (const auto until = clock::now() + 20s; !in_force(); std::this_thread::sleep_for(50ms))
    if (clock::now() >= until)
      throw command_error(failed, "the benchmark failed: the leader's read lease did not take effect within 20 s");
  measure(s.follower(), "read, leased");
  measure(s.leader(), "read at leader, leased");
  return rows;
}

/// The kv store: puts of some keys in turns at the leader, and reads of them at a follower.
std::vector<row> put_and_get(subject& s, const bench_options& o) {
  constexpr std::uint64_t stride = 2'654'435'761;  // a prime: each key has its turn, far from the one before
  auto key = [n = std::uint64_t{0}, keys = o.keys]() mutable { return fmt::format("bench/{}", ++n * stride % keys); };
  std::vector<row> rows;
  for (const auto n : o.in_flight)
    rows.push_back(load(s, s.leader(), "put", n, o.lasts, [&, key]() mutable {
      return wire::request(wire::set_kv{{key(), std::string(o.size, 'x')}});
    }));
  for (const auto n : o.in_flight)
    rows.push_back(
        load(s, s.follower(), "get", n, o.lasts, [key]() mutable { return wire::request(wire::get_kv{key()}); }));
  return rows;
}

/// From a client of one node that invalidates until a client of another one hears it.
std::vector<row> invalidate(subject& s, const bench_options& o) {
  const std::string cache = "bench";
  std::vector<row> rows;
  for (const auto n : o.in_flight) {
    auto from = s.talk(s.follower()), to = s.talk(s.leader());
    to.send(wire::register_cache{cache});
    if (!to.next(in(ms(5'000)))) throw command_error(timed_out, "a node does not answer");
    std::map<std::string, clock::time_point> pending;
    std::uint64_t number = 0;
    rows.push_back(measure(s, "invalidate", n, o.lasts, [&](auto over, std::vector<double>* us) {
      const auto begun = clock::now();
      std::uint64_t done = 0;
      while (!over(done)) {
        while (pending.size() < n) {
          auto key = fmt::format("{:0>{}}", ++number, o.size);
          pending[key] = clock::now();
          from.queue(wire::invalidate_cache{cache, std::move(key)});
        }
        from.flush();
        while (from.poll()) {
        }
        for (auto a = to.next(in(50ms)); a; a = pending.empty() ? std::nullopt : to.poll()) {
          const auto* gone = get_if<wire::invalidation_out>(&a->what);
          const auto it = gone != nullptr && gone->key ? pending.find(*gone->key) : pending.end();
          if (it == pending.end()) continue;
          if (us) us->push_back(us_since(it->second));
          pending.erase(it);
          ++done;
        }
      }
      return static_cast<double>(done) / (us_since(begun) / 1e6);
    }));
  }
  return rows;
}

json row_as_json(const row& r) {
  return {{"what", r.what},
          {"system", "coterie"},
          {"in_flight", r.in_flight},
          {"ops_per_s", r.ops_per_s > 0 ? json(r.ops_per_s) : json(nullptr)},
          {"p50_us", quantile(r.us, 0.5)},
          {"p99_us", quantile(r.us, 0.99)},
          {"p999_us", quantile(r.us, 0.999)},
          {"longest_us", quantile(r.us, 1)},
          {"fsyncs_per_op", or_null(r.fsyncs_per_op)},
          {"cpu_us_per_op", or_null(r.cpu_us_per_op)},
          {"mib_per_s", or_null(r.mib_per_s)},
          {"samples", r.us.size()}};
}

std::string human_us(double us) {
  if (us >= 10e6) return fmt::format("{:.1f} s", us / 1e6);
  if (us < 1) return fmt::format("{:.0f} ns", us * 1'000);
  return us < 1'000 ? fmt::format("{:.0f} us", us) : fmt::format("{:.1f} ms", us / 1'000);
}

}  // namespace

int bench(const common& c, const bench_options& o) {
  subject s(o.data, o.what == "grow" ? 1 : o.nodes, o.what == "job" ? o.nodes : o.hosted ? 1 : 0);
  std::optional<subject> keyed;  // beside the other, so that both have the same machine
  if (o.keyed) keyed.emplace(o.data.empty() ? "" : o.data + "/keyed", o.nodes, 0, true);
  const auto where = s.cluster().nodes().front().home;
  const double rtt = loopback_round_trip(o.size), sync = shared_fdatasync(where, o.nodes, o.size);
  json floor{{"rtt_us", rtt}, {"fdatasync_us", sync}};
  std::string disk;
  if (o.what == "catchup") {
    const double rate = sequential_write(where, o.state_mib);
    floor["write_mib_per_s"] = rate;
    disk = fmt::format(", a file of {} MiB written and synced {:.0f} MiB/s", o.state_mib, rate);
  }
  std::vector<row> rows;
  if (o.hosted) {
    rows = by_host(s, o);
  } else if (o.what == "append") {
    for (const auto n : o.in_flight) {
      rows.push_back(load(s, s.leader(), "append", n, o.lasts, [&] { return append_of(o.size); }));
      if (keyed)
        rows.push_back(load(*keyed, keyed->leader(), "with a key", n, o.lasts, [&] { return append_of(o.size); }));
    }
  } else if (o.what == "read") {
    rows = read(s, o);
  } else if (o.what == "catchup") {
    rows = catch_up(s, o.state_mib, o);
  } else if (o.what == "grow") {
    rows = grow(s, o.size);
  } else if (o.what == "kv") {
    rows = put_and_get(s, o);
  } else if (o.what == "invalidate") {
    rows = invalidate(s, o);
  } else if (o.what == "job") {
    rows = measure_jobs(s, o);
  } else if (o.what == "queue") {
    rows = measure_queues(s, o);
  } else if (o.what == "lock") {
    rows = measure_locks(s, o);
  } else {
    for (const auto* how : {"killed", "stopped", "transfer"}) rows.push_back(failover(s, how, o.times, o.size));
  }
  if (c.as_json) {
    json all = json::array();
    for (const auto& r : rows) all.push_back(row_as_json(r));
    print(json{{"floor", floor},
               {"machine", {{"cores", std::thread::hardware_concurrency()}, {"nodes", o.nodes}, {"bytes", o.size}}},
               {"rows", all}});
    return ok;
  }
  print_text(fmt::format(
      "{} nodes on this machine ({} cores), {} bytes; the floor: a round trip over loopback {}, an fdatasync "
      "with {} processes at it {}{}\n",
      o.nodes, std::thread::hardware_concurrency(), o.size, human_us(rtt), o.nodes, human_us(sync), disk));
  table t(
      {"WHAT", "IN FLIGHT", "PER SECOND", "P50", "P99", "P99.9", "LONGEST", "FSYNCS/OP", "CPU/OP", "MIB/S", "SAMPLES"});
  for (const auto& r : rows)
    t.add({r.what, fmt::format("{}", r.in_flight), r.ops_per_s > 0 ? fmt::format("{:.0f}", r.ops_per_s) : "-",
           human_us(quantile(r.us, 0.5)), human_us(quantile(r.us, 0.99)), human_us(quantile(r.us, 0.999)),
           human_us(quantile(r.us, 1)), r.fsyncs_per_op ? fmt::format("{:.3f}", *r.fsyncs_per_op) : "-",
           r.cpu_us_per_op ? human_us(*r.cpu_us_per_op) : "-", r.mib_per_s ? fmt::format("{:.1f}", *r.mib_per_s) : "-",
           fmt::format("{}", r.us.size())});
  print_text(t.text());
  return ok;
}

}  // namespace coterie::command
