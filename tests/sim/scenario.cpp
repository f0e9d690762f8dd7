#include "sim/scenario.hpp"
#include "kernel/leader/damper.hpp"
#include "kernel/leader/voters.hpp"

#include <algorithm>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "linearizability/checker.hpp"
#include "services/jobs/jobs.hpp"
#include "services/kv/kv.hpp"
#include "services/locks/locks.hpp"
#include "sim/lasting.hpp"
#include "sim/replica_checks.hpp"
#include "sim/side_worlds.hpp"
#include "sim/workload.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

namespace {

// How long a healed cluster may take (docs/internals/testing.md): a leader within 20 of the longest election time-outs,
// all the rest within a minute.
constexpr duration leader_patience = 20 * 600ms, patience = 60s;
constexpr duration grant_patience = 30s;  // from one grant to the next, while any lock is held
constexpr duration restart_after = 1s;    // of a process that ended by itself
constexpr duration crash_patience = 3s;
constexpr std::chrono::milliseconds stop_timeout = 10s;  // then a supervisor kills it

class scenario {
 public:
  scenario(const schedule& s, const run_options& o)
      : plan_(s), options_(o), world_(s.set, s.seed, o.bug, o.trace), work_(world_), back_(world_.size()) {
    world_.watch.violation = [this](std::string v) {
      if (out_.violations.size() < 20)
        out_.violations.push_back(fmt::format("{:.6f} {}", static_cast<double>(world_.now().count()) / 1e9, v));
      world_.trace(0, "VIOLATION " + v);
    };
    world_.watch.ended = [this](std::size_t i) { ended(i); };
    const auto freezes = [](const fault& f) { return f.what == fault_kind::freeze; };
    clocks_lie_ = s.set.clock_error_ppm > assumed_clock_error_ppm || std::ranges::any_of(s.faults, freezes);
    work_.judges_time = s.set.clock_error_ppm <= assumed_clock_error_ppm;
    if (clocks_lie_) {
      work_.locks.clocks_lie();
      work_.shares.clocks_lie();
      work_.queues.clocks_lie();
      work_.jobs.clocks_lie();
      work_.consensus.clocks_lie();
    }
  }

  report run() {
    for (std::size_t i = 0; i < world_.size(); ++i) {
      rng r(plan_.seed + i);
      world_.at(i < plan_.set.nodes ? r.between(0s, 3s) : r.between(5s, 15s), [this, i] { start(i); });
    }
    for (const auto& f : plan_.faults) world_.at(f.at, [this, f] { begin(f); });
    for (const auto& o : plan_.operations) world_.at(o.at, [this, o] { work_.perform(o); });
    while (world_.now() < end() && !over()) world_.run_until(std::min(end(), world_.now() + 100ms));
    if (!over()) heal();
    judge_history();
    sum_up();
    check_alarms(out_, world_);
    return std::move(out_);
  }

 private:
  virtual_time end() const { return std::chrono::milliseconds(plan_.set.end_ms); }
  bool over() const { return options_.stop_at_first && !out_.violations.empty(); }

  void start(std::size_t i) {
    if (world_.up(i) || kept_down_.contains(i)) return;
    if (world_.left(i)) work_.forget(i);
    world_.start(i);
    // What the message says: an empty directory, and the peers have the rest.
    if (world_.refused(i)) {
      world_.wipe(i);
      work_.forget(i);
    }
    if (!world_.up(i)) come_back(i, restart_after);
  }
  void come_back(std::size_t i, duration later) {
    world_.after(later, [this, i] { start(i); });
  }
  // Each process has a supervisor that starts it again.
  void ended(std::size_t i) {
    work_.ended(i);
    ++out_.crashes;
    collect(i);
    come_back(i, std::exchange(back_[i], std::nullopt).value_or(restart_after));
  }
  void crash_first(standing as, crash_point where, bool power, duration lasts) {
    world_.kill_first(as, where, power, crash_patience, [this, lasts](std::size_t i) { back_[i] = lasts; });
  }
  void crash(std::size_t i, crash_point where, bool power, duration lasts) {
    if (!world_.up(i)) return;
    back_[i] = lasts;
    const auto life = world_.life(i);
    world_.kill_at(i, where, power);
    world_.after(crash_patience, [this, i, life, power] {
      if (world_.life(i) == life) world_.kill(i, power);
    });
  }

  void each_link(std::uint64_t set, bool out, bool in, std::size_t spared,
                 const std::function<void(std::size_t, std::size_t)>& f) {
    for (std::size_t a = 0; a < world_.size(); ++a)
      for (std::size_t b = 0; b < world_.size(); ++b) {
        if (a == b || a == spared || b == spared) continue;
        const bool from = set >> a & 1, to = set >> b & 1;
        if ((out && from && !to) || (in && to && !from)) f(a, b);
      }
  }
  void cut(std::uint64_t set, bool out, bool in, std::size_t spared, duration lasts) {
    ++out_.partitions;
    each_link(set, out, in, spared, [this](auto a, auto b) { world_.cut(a, b); });
    world_.after(lasts, [=, this] {
      if (!healed_) each_link(set, out, in, spared, [this](auto a, auto b) { world_.mend(a, b); });
    });
  }
  void cut_transport(std::size_t node, transport what, const fault& f) {
    ++out_.partitions;
    ++out_.marks[what == transport::tcp ? "world.tcp_cut" : "world.udp_cut"];
    const auto cut_one_way = [&](std::size_t from, std::size_t to) {
      world_.cut(from, to, what);
      world_.after(f.lasts, [=, this] {
        if (!healed_) world_.mend(from, to, what);
      });
    };
    const auto direction = static_cast<cut_direction>(f.x / cut_way);
    for (std::size_t peer = 0; peer < world_.size(); ++peer) {
      if (peer == node || (f.x >> peer & 1) == 0) continue;
      if (direction != cut_direction::incoming) cut_one_way(node, peer);
      if (direction != cut_direction::outgoing) cut_one_way(peer, node);
    }
  }
  void fill_disks(std::uint64_t set, duration lasts) {
    ++out_.marks["world.low_space"];
    for (std::size_t i = 0; i < world_.size(); ++i) {
      if ((set >> i & 1) == 0) continue;
      world_.set_low_space(i, true);
      world_.after(lasts, [this, i] {
        if (!healed_) world_.set_low_space(i, false);
      });
    }
  }
  void weather(double loss, double duplicate, duration delay, duration lasts) {
    world_.add_weather(loss, duplicate, delay);
    world_.after(lasts, [=, this] {
      if (!healed_) world_.add_weather(-loss, -duplicate, -delay);
    });
  }

  void begin(const fault& f) {
    const auto where = static_cast<crash_point>(f.x % power_goes % crash_point_names.size());
    if (f.node >= whoever_is({})) {
      if (world_.tracing()) world_.trace(0, print(f));
      return crash_first(static_cast<standing>(f.node - whoever_is({})), where, f.x >= power_goes, f.lasts);
    }
    const auto n = f.node == whoever_leads ? world_.leader().value_or(0) : f.node;
    if (n >= world_.size() || f.other >= world_.size()) return;
    if (world_.tracing()) world_.trace(n, print(f));
    const auto none = world_.size();
    const auto rate = static_cast<double>(f.x) / 1000;
    const auto later = [&](auto action) { world_.after(f.lasts, [n, action] { action(n); }); };
    const auto resume_later = [&](std::size_t i, duration after) {
      world_.after(after, [this, i, life = world_.life(i)] {
        if (world_.life(i) == life) world_.resume(i);
      });
    };
    switch (f.what) {
      case fault_kind::loss:
        return weather(rate, 0, 0ns, f.lasts);
      case fault_kind::duplicate:
        return weather(0, rate, 0ns, f.lasts);
      case fault_kind::delay:
        return weather(0, 0, std::chrono::microseconds(f.x), f.lasts);
      case fault_kind::clog:
        return world_.clog(n, f.other, world_.now() + f.lasts);
      case fault_kind::slow_link:
        world_.add_delay(n, f.other, std::chrono::microseconds(f.x));
        return world_.after(f.lasts, [this, n, f] {
          if (!healed_) world_.add_delay(n, f.other, -std::chrono::microseconds(f.x));
        });
      case fault_kind::partition:
        return cut(f.x, true, true, none, f.lasts);
      case fault_kind::partition_out:
        return cut(f.x, true, false, none, f.lasts);
      case fault_kind::bridge:
        return cut(f.x, true, true, n, f.lasts);
      case fault_kind::isolate:
        return cut(1ull << n, true, true, none, f.lasts);
      case fault_kind::cut_tcp:
        return cut_transport(n, transport::tcp, f);
      case fault_kind::cut_udp:
        return cut_transport(n, transport::udp, f);
      case fault_kind::low_space:
        return fill_disks(f.x | 1ull << n, f.lasts);
      case fault_kind::cut_streams:
        return world_.drop_streams(n, f.other);
      case fault_kind::crash:
        return crash(n, where, f.x >= power_goes, f.lasts);
      case fault_kind::crash_all:
        for (std::size_t i = 0; i < world_.size(); ++i)
          crash(i, crash_point::now, f.x >= power_goes, f.lasts + i * 50ms);
        return;
      case fault_kind::flap:
        for (std::uint64_t k = 0; k < f.x; ++k)
          world_.after(k * 700ms, [this, n] {
            if (!healed_) crash(n, crash_point::now, false, 100ms);
          });
        return;
      case fault_kind::pause:
        world_.pause(n);
        return resume_later(n, f.lasts);
      case fault_kind::pause_all:
        for (std::size_t i = 0; i < world_.size(); ++i) {
          world_.pause(i);
          resume_later(i, f.lasts + i * 20ms);
        }
        return;
      case fault_kind::suspend:
        world_.pause(n);
        world_.freeze_clock(n, false);
        later([this](auto i) { world_.thaw_clock(i); });
        return resume_later(n, f.lasts);
      case fault_kind::leave:
        if (!world_.running(n)) return;
        back_[n] = f.lasts;
        world_.call(n, wire::leave_cluster{});
        return;
      case fault_kind::sync_error:
        world_.disk(n).fail_sync_after(0);
        return;
      case fault_kind::read_error:
        return world_.fail_next_read(n);
      case fault_kind::disk_full:
        world_.set_disk_full(n, true, f.x == 1);
        return later([this](auto i) { world_.set_disk_full(i, false, false); });
      case fault_kind::disk_stall:
        return world_.stall_disk(n, std::min(world_.now() + f.lasts, end()));
      case fault_kind::wipe:
        crash(n, crash_point::now, true, f.lasts);
        if (!world_.up(n)) {
          world_.wipe(n);
          work_.forget(n);
        }
        return;
      case fault_kind::bit_rot:
        crash(n, crash_point::now, true, f.lasts);
        if (!world_.up(n)) world_.damage(n);
        return;
      case fault_kind::old_disk:
      case fault_kind::clone:
        copies_.push_back({f.what, n, f.other, world_.disk(n)});
        copies_.back().disk.kill();
        return;
      case fault_kind::other_list:
        world_.set_other_list(n, true);
        crash(n, crash_point::now, false, 100ms);
        return later([this](auto i) { correct_list(i); });
      case fault_kind::step_wall:
        return world_.step_wall(n, std::chrono::milliseconds(static_cast<std::int64_t>(f.x) - 4'000'000));
      case fault_kind::freeze:
        world_.freeze_clock(n, true);
        return later([this](auto i) { world_.thaw_clock(i); });
      case fault_kind::outage:
        return outage(f);
      case fault_kind::reload:
        for (std::size_t i = 0; i < world_.size(); ++i)
          if ((f.x >> i & 1) != 0 && world_.up(i)) reload(i, f);
        return;
      case fault_kind::upgrade:
        world_.upgrade(n);
        return stop(n, f.lasts);
      case fault_kind::zones:
        return world_.set_zones(n, f.x);
      case fault_kind::keys:
        return world_.set_keys(n, f.x);
      case fault_kind::forgery:
        return world_.forge(n, f.other, f.x);
      case fault_kind::far:
        world_.move_away(n, std::chrono::microseconds(f.x));
        return world_.after(f.lasts, [this, n, f] {
          if (!healed_) world_.move_away(n, -std::chrono::microseconds(f.x));
        });
      case fault_kind::replace:
        return replace(n, f);
      case fault_kind::founding:
        ++out_.marks["world.founded"];
        return judge(found_carelessly(f.x, options_.bug, options_.trace), "founded carelessly: ");
      case fault_kind::fleet:
        return judge(run_fleet(f.x, options_.bug, options_.trace), "fleet: ");
      case fault_kind::steady:
        return judge(run_steady_faults(f.x, options_.bug, options_.trace), "steady faults: ");
      case fault_kind::by_name:
        return judge(found_by_name(f.x, options_.bug, options_.trace), "founded by name: ");
      case fault_kind::restore:
        saved_ = saved{world_.disk(n), f.x == 1};
        return saved_->disk.kill();
      case fault_kind::set_wall:
        return world_.step_wall(n, std::chrono::milliseconds(static_cast<std::int64_t>(f.x) - wall_set_zero));
    }
  }

  // By the documents' words: whoever replaces machines goes by the gate, and asks again while it is closed.
  void replace(std::size_t i, const fault& f) {
    if (healed_ || world_.now() > end()) return;
    const auto again = [this, i, f] { world_.after(500ms, [this, i, f] { replace(i, f); }); };
    // The gate reserves nothing: one after the other, also where two would replace the same machine.
    const std::pair turn(i, f.at);
    if (replacing_.value_or(turn) != turn) return again();
    replacing_ = turn;
    std::size_t asked = 0;
    while (asked < world_.size() && (asked == i || !world_.running(asked))) ++asked;
    if (asked == world_.size()) return again();
    work_.ask_gate(asked, [this, i, f, again](bool open) {
      if (!open || healed_ || !has_seed_beside(i)) return again();
      replacing_.reset();
      ++replaced_;
      crash(i, crash_point::now, true, f.lasts);
      if (world_.up(i)) return;
      work_.forget(i);
      world_.replace(i, f.x == 1);
    });
  }

  // A new machine finds the cluster only by a seed that is a member (docs/how-to/run-a-cluster.md).
  bool has_seed_beside(std::size_t goes) const {
    for (std::size_t i = 0; i < plan_.set.nodes; ++i)
      if (i != goes && world_.up(i) && world_.node(i).look().session) return true;
    return false;
  }

  // An operator's, or a supervisor's, who kills what does not end.
  void stop(std::size_t i, duration lasts) {
    if (!world_.up(i)) return;
    back_[i] = lasts;
    world_.call(i, wire::stop_node{}, stop_timeout);
    world_.after(2 * stop_timeout, [this, i, life = world_.life(i)] {
      if (world_.life(i) == life) world_.kill(i, false);
    });
  }

  void reload(std::size_t i, const fault& f) {
    world_.call(i, wire::announce_stop{true}, stop_timeout);
    world_.after(f.lasts, [this, i, f, life = world_.life(i)] {
      if (world_.life(i) != life || !world_.up(i)) return;
      if (f.other == 0 || healed_)
        world_.call(i, wire::announce_stop{false});
      else if (f.other == 1)
        crash(i, crash_point::now, false, restart_after);
      else
        stop(i, restart_after);
    });
  }

  // All of them at once; they come back within 2 s of each other, as machines do.
  void outage(const fault& f) {
    rng r(static_cast<std::uint64_t>(f.at.count()));
    const auto how = f.x / outage_how;
    ++out_.outages;
    for (std::size_t i = 0; i < world_.size(); ++i) {
      const auto lasts = f.lasts + r.between(0s, 2s);
      if ((f.x >> i & 1) == 0 || !world_.up(i)) continue;
      if (how < 2)
        crash(i, crash_point::now, how == 1, lasts);
      else
        stop(i, lasts);
    }
  }

  void correct_list(std::size_t i) {
    world_.set_other_list(i, false);
    if (world_.has_other_list(i)) crash(i, crash_point::now, false, 100ms);
  }

  // ---- after the faults

  void heal() {
    healed_ = true;
    world_.calm();
    for (std::size_t i = 0; i < world_.size(); ++i) {
      world_.thaw_clock(i);
      world_.set_low_space(i, false);
      world_.set_disk_full(i, false, false);
      world_.stall_disk(i, world_.now());
      world_.disk(i).fail_sync_after(std::nullopt);
      correct_list(i);
      if (world_.has_zones()) world_.set_zones(i, 0);
      if (world_.supports(i) < newest_level) {
        world_.upgrade(i);
        crash(i, crash_point::now, false, i * 300ms);
      }
      while (world_.paused(i)) world_.resume(i);
    }
    const auto begun = world_.now();
    // What is still down comes back by its supervisor; crashes that wait for their point are over.
    world_.run_until(begun + crash_patience);
    for (std::size_t i = 0; i < world_.size(); ++i) start(i);
    const auto healthy = world_.now();
    if (!world_.run_while_not([this] { return over() || world_.leader(); }, leader_patience))
      return world_.watch.violation("no leader after the heal");
    settle("after the heal");
    out_.healing = world_.now() - healthy;
    if (plan_.set.flood > 0 && out_.violations.empty()) flood();
    for (auto& c : copies_)
      if (!over() && out_.violations.empty()) misplace(c);
    if (saved_ && out_.violations.empty()) restore_saved();
    if (out_.violations.empty()) compare_replicas(world_);
    if (plan_.set.lasting == 0 || !out_.violations.empty()) return;
    world_.run_while_not([this] { return !work_.has_passive_nodes(); }, patience);
    settle("before the lasting faults");
    if (out_.violations.empty()) check_lasting_faults(world_, work_, plan_, [this](auto i) { kept_down_.insert(i); });
  }

  void judge(const side_world& w, const std::string& where) {
    side_hash_ = side_hash_ * 31 + w.hash;
    for (const auto& v : w.wrong) world_.watch.violation(where + v);
  }

  /// All of this is lost, but for what one node had, and what clients remember.
  void restore_saved() {
    client_memory m{work_.locks.fences(), {}, work_.values.last()};
    for (const auto& [journal, entries] : work_.journals.acknowledged())
      if (!entries.empty()) m.entries[journal] = {entries.rbegin()->first, entries.rbegin()->second};
    m.entry_id = work_.queues.last_id();
    if (world_.has_queues())
      for (const auto* queue : queue_names) m.queue_fences[queue] = work_.queues.last_fence(queue);
    ++out_.marks["world.restored"];
    judge(restore(saved_->disk, saved_->tail, m, world_.clocks(0).wall, plan_, options_.bug, options_.trace),
          "after a restore: ");
  }

  /// The leader announces this move up to ten minutes ahead, and then makes it with or without load.
  bool plans_move_to_nearer_voter() {
    const auto leader = world_.leader();
    if (!leader) return false;
    const auto v = world_.node(*leader).look();
    return v.members->text_of(v.raft->self(), "leads").ends_with("nearer to the members, and will take over");
  }

  /// A host that calls in a loop loses time, and nothing else (docs/internals/testing.md).
  void flood() {
    // A passive leader hands over without any load.
    world_.run_while_not([this] { return over() || !work_.has_passive_nodes(); }, patience);
    if (plans_move_to_nearer_voter()) {
      world_.run_while_not([this] { return over() || !plans_move_to_nearer_voter(); }, 11min);
      settle("before a flood");
    }
    rng r(plan_.seed);
    const auto node = r.below(world_.size());
    // Leadership moves to the preferred zone regardless of load. Any other new term counts against the flood.
    std::set<term_number> zone_terms;
    const auto note_zone_term = [&] {
      const auto leader = world_.leader();
      const auto* core = leader ? world_.node(*leader).look().raft : nullptr;
      if (core != nullptr && engine::motive(core->motive()) == engine::motive::zone)
        zone_terms.insert(core->current_term());
    };
    const auto run_until = [&](const auto& condition, duration limit) {
      return world_.run_while_not(
          [&] {
            note_zone_term();
            return condition();
          },
          limit);
    };
    const auto standing = [&] {
      note_zone_term();
      std::string text;
      for (std::size_t i = 0; i < world_.size(); ++i) {
        const auto v = world_.node(i).look();
        text += fmt::format("{} term {} without zone moves, session {}; ", world_.name(i),
                            v.raft->current_term().value - zone_terms.size(), v.session);
      }
      return text;
    };
    const auto before = standing();
    world_.trace(node, fmt::format("its host makes {} 000 calls at once", plan_.set.flood));
    work_.flood(node, plan_.set.flood, r.next());
    if (!run_until([this] { return over() || work_.unanswered() == 0; }, patience))
      return world_.watch.violation(fmt::format("{} calls of a flood have no answer", work_.unanswered()));
    run_until([] { return false; }, 10s);
    if (const auto now = standing(); now != before)
      world_.watch.violation(
          fmt::format("a flood of calls to {} costs more than time: {}before: {}", world_.name(node), now, before));
    settle("after a flood");
  }

  void settle(std::string_view when) {
    auto until = world_.now() + patience;
    const auto granted = [this] {
      return work_.locks.grants() + work_.shares.grants() + work_.queues.done() + work_.transfers.commits();
    };
    auto grants = granted();
    std::string why;
    do {
      work_.drain();
      world_.run_until(world_.now() + 200ms);
      if (auto now = unsettled(); now != why) {
        why = std::move(now);
        world_.trace(0, "still to come " + std::string(when) + ": " + why);
      }
      // Whoever waits for a lock gets it, one after the other, and holds it for a while. So it is with entries.
      if (std::exchange(grants, granted()) != grants) until = std::max(until, world_.now() + grant_patience);
    } while (!why.empty() && world_.now() < until && !over());
    if (!why.empty()) world_.watch.violation(fmt::format("not live {}: {}", when, why));
  }

  // An operator puts the copy of a disk where it does not belong: in place of the same node's newer one, or, when that
  // runs, of another's.
  struct copied {
    fault_kind what;
    std::size_t of, other;
    test::memory_disk disk;
  };
  void misplace(copied& c) {
    const bool clone = c.what == fault_kind::clone;
    const auto place = clone ? c.other : c.of;
    const auto identity = [](const test::memory_disk& d) { return d.durable(disk::space::meta, to_bytes("identity")); };
    const auto boots = [](const test::memory_disk& d) { return d.durable(disk::space::meta, to_bytes("boot_epoch")); };
    const auto is = [](const auto& x, const auto& y) { return x && y && std::ranges::equal(x->view(), y->view()); };
    // A copy of what was emptied since is of somebody who is no member any more.
    if ((clone && place == c.of) || !is(identity(c.disk), identity(world_.disk(c.of)))) return;
    if (c.disk.durable(disk::space::meta, to_bytes("ended"))) return;
    // One that acknowledged nothing since, and was not started since, is as good as the newer one. What a leader held
    // by itself nobody else remembers: only a later start of it is noticed.
    const bool behind = world_.disk(c.of).size(disk::space::log) > 0 && acked_more(c, place);
    const bool noticed = clone || behind || !is(boots(c.disk), boots(world_.disk(c.of)));
    if (!noticed) return;
    // It stops for good; or an end that was ordered before has started it again already, as somebody new.
    const auto ended = [&] {
      return (world_.left(place) && !world_.up(place)) || !is(identity(world_.disk(place)), identity(c.disk));
    };
    const auto undisturbed = world_.life(c.of);
    // Who led when that was acknowledged may be gone: the others know it, too.
    if (const auto l = world_.leader();
        !clone && behind && plan_.seed % 2 == 0 && world_.size() > 2 && l && *l != place) {
      world_.run_until(world_.now() + 300ms);  // They learn of the acknowledgement from the leader's next append.
      back_[*l] = 10s;
      world_.kill(*l, false);
    }
    back_[place] = patience;
    world_.kill(place, false);
    work_.forget(place);
    world_.disk(place) = c.disk;
    world_.trace(place, clone ? "gets a copy of another's disk" : "gets an older copy of its disk");
    world_.start(place);
    const auto begun = world_.now();
    if (clone) {
      world_.run_until(begun + 10s);
      const bool is_copy = is(identity(world_.disk(place)), identity(c.disk));  // or somebody new by now
      if (is_copy && world_.up(place) && world_.node(place).look().session)
        world_.watch.violation(world_.name(place) + " runs on a clone");
      if (world_.life(c.of) != undisturbed || !world_.node(c.of).look().session)
        world_.watch.violation(world_.name(c.of) + " is disturbed by its clone");
      if (world_.up(place)) world_.kill(place, false);
      world_.wipe(place);
      work_.forget(place);
    } else if (!world_.run_while_not(ended, 20s)) {
      world_.watch.violation(world_.name(place) + " goes on with an older copy of its disk");
    }
    start(place);
    settle("after a disk was misplaced");
  }
  // By what a leader has seen.
  bool acked_more(const copied& c, std::size_t place) const {
    const auto image = c.disk.load(engine::state_memory_begin(), engine::state_memory_end());
    const auto recovered = engine::recover(image, 1, 1, false);
    if (!recovered) return false;
    const auto& mine = recovered->state;
    const auto more = [&](const raft::core* core, log_index last) {
      if (!core || core->current_role() != raft::role::leader) return false;
      for (const auto& p : core->progress())
        if (p.id == mine.self) return last < std::min(p.match, core->commit());
      return false;
    };
    for (std::size_t i = 0; i < world_.size(); ++i) {
      if (i == place || !world_.running(i)) continue;
      if (world_.leader() == i && more(world_.node(i).look().raft, mine.log.last())) return true;
    }
    return false;
  }

  // Why the healed cluster is not where it must be; empty = all is well.
  std::string unsettled() {
    const machine::machine* state = nullptr;
    node_id leader;
    log_index last;
    for (std::size_t i = 0; i < world_.size(); ++i) {
      const auto& name = world_.name(i);
      if (!world_.up(i)) return name + " is down";
      const auto v = world_.node(i).look();
      if (!v.raft) return fmt::format("{} is not formed: {}", name, v.genesis->situation());
      if (!v.raft->leader()) return name + " knows no leader";
      if (leader && v.raft->leader() != leader) return name + " follows another leader";
      leader = v.raft->leader();
      if (!v.session) return name + " has no session";
      if (v.members->alive_count() != world_.size())
        return fmt::format("{} sees {} alive", name, v.members->alive_count());
      if (v.raft->conf().joint()) return "the configuration is joint";
      engine::voter_rules rules;
      rules.max_voters = plan_.set.max_voters;
      if (const auto wanted = engine::wanted_voters(world_.size(), rules); v.raft->conf().voters.size() != wanted)
        return fmt::format("{} voters, not {}", v.raft->conf().voters.size(), wanted);
      if (v.raft->conf().learners.size() > plan_.set.standbys)
        return fmt::format("{} standbys, not {}", v.raft->conf().learners.size(), plan_.set.standbys);
      if (v.raft->commit() > last) {
        last = v.raft->commit();
        state = v.machine;
      }
    }
    // The vote of one that will never come back must have gone to another: until then one more loss is one too many.
    std::set<node_id> here;
    for (std::size_t i = 0; i < world_.size(); ++i) here.insert(world_.node(i).look().raft->self());
    for (const auto id : world_.node(0).look().raft->conf().voters)
      if (!here.contains(id)) return "a voter is gone, and has its vote still";
    for (std::size_t i = 0; i < world_.size(); ++i) {
      const auto v = world_.node(i).look();
      if (last.value > v.raft->applied().value + 50)
        return fmt::format("{} is behind: {} of {}", world_.name(i), v.raft->applied(), last);
      if (v.members->view_digest() != world_.node(0).look().members->view_digest()) return "the views differ";
    }
    std::vector<std::size_t> all;
    for (std::size_t i = 0; i < world_.size(); ++i) all.push_back(i);
    if (const auto m = work_.journals.missing(all); !m.empty()) return "not processed: " + m;
    if (const auto c = work_.caches.stale(); !c.empty()) return "a stale cache: " + c;
    if (auto level = too_low(*state); !level.empty()) return level;
    if (auto left = work_.clients.unsettled(*state); !left.empty()) return left;
    if (auto left = left_over(*state); !left.empty()) return left;
    if (auto lost = work_.jobs.unrepeated(); !lost.empty()) return lost;
    if (auto left = world_.has_queues() ? work_.left_in_queues(*state) : ""; !left.empty()) return left;
    if (auto left = world_.has_steps() ? work_.left_of_values(*state) : ""; !left.empty()) return left;
    if (!work_.judges_time) return overdue(*state);
    return work_.time.waiting([this](wall_time next) { return work_.jobs.makes_up(next); });
  }

  // Every member supports the newest level now; one that was emptied and never returns stands in the way.
  std::string too_low(const machine::machine& state) const {
    const auto level = state.globals().level;
    const auto gone = [&](const auto& m) {
      const auto i = world_.node_of(m.first);
      return !m.second.removed && (!i || world_.node(*i).look().raft->self() != m.first);
    };
    if (level == newest_level || std::ranges::any_of(state.members(), gone)) return {};
    return fmt::format("the feature level is {} still", level);
  }

  // Nobody asks for locks any more, and every client gives back or goes: what is held still was forgotten. So was the
  // session of a life that is over, and a member that came back.
  std::string left_over(const machine::machine& state) {
    for (const auto& [name, l] : locks_in(state).all())
      if (l.holder)
        return fmt::format("the lock {} is held by session {}, fence {}", name, l.holder->session,
                           machine::fence_of(l.holder->grant));
    for (const auto& [name, l] : locks_in(state).all())
      if (!l.sharers.empty())
        return fmt::format("the lock {} is shared by session {}, fence {}", name, l.sharers.front().session,
                           machine::fence_of(l.sharers.front()));
    for (const auto& [key, v] : kv_in(state).all())
      if (v.owner && state.session(v.owner) == nullptr)
        return fmt::format("the value {} is there, and session {} is over", key, v.owner);
    std::set<session_epoch> present;
    for (std::size_t i = 0; i < world_.size(); ++i) present.insert(world_.node(i).look().session);
    for (const auto& [epoch, s] : state.sessions())
      if (!present.contains(epoch)) return fmt::format("session {} of an earlier life goes on", epoch);
    for (std::size_t i = 0; i < world_.size(); ++i)
      if (const auto* m = state.member(world_.node(i).look().raft->self()); m && m->failed)
        return fmt::format("{} is up, and has failed by view {}", world_.name(i), state.globals().view);
    return {};
  }

  // Every due job is claimed: none waits for a time long gone on every clock.
  std::string overdue(const machine::machine& state) {
    constexpr auto late = 10s;
    auto slowest = wall_time::max();
    for (std::size_t i = 0; i < world_.size(); ++i) slowest = std::min(slowest, world_.clocks(i).wall);
    for (const auto& [id, job] : jobs_in(state).all())
      if (job.next && !job.paused && !work_.jobs.makes_up(*job.next) &&
          *job.next + machine::delay_of(job) + late < slowest)
        return fmt::format("{} is overdue: {} runs, {} owed, owner {}", id, job.running.size(), job.owed.size(),
                           job.owner);
    return {};
  }

  void judge_history() {
    linearizability::options o;
    o.explain = options_.explain;
    o.spend.steps = options_.search_steps.value_or(o.spend.steps);
    auto history = work_.take_history();
    // With clocks out of the assumed bound a holder may not know that it is none any more.
    if (clocks_lie_)
      std::erase_if(history,
                    [](const auto& x) { return x.name == "acquire" || x.name == "release" || x.name == "lost"; });
    const auto verdict = linearizability::check(history, o);
    if (!verdict) return world_.watch.violation("the history makes no sense: " + verdict.error().what);
    for (const auto& key : verdict->undecided)
      world_.watch.violation("linearizability is undecided for " + key + ": raise --search-steps");
    for (const auto& f : verdict->failures) world_.watch.violation("not linearizable: " + f.text());
  }

  void collect(std::size_t i) {
    if (!world_.up(i)) return;
    const auto v = world_.node(i).look();
    const auto take = [&](const counters* c) {
      if (!c) return;
      for (const auto& [name, count] : c->all()) out_.marks[std::string(name)] += count;
    };
    if (v.raft) take(&v.raft->stats());
    if (v.raft && v.raft->conf().is_learner(v.raft->self()) && v.raft->stats().get("raft_left_office") > 0)
      ++out_.marks["world.vote_transferred"];
    take(&v.members->stats());
    take(v.stats);
    if (v.genesis) take(&v.genesis->stats());
  }

  void sum_up() {
    for (std::size_t i = 0; i < world_.size(); ++i) collect(i);
    for (const auto& [name, count] : world_.marks().all()) out_.marks[std::string(name)] += count;
    for (const auto& [name, count] : work_.clients.marks.all()) out_.marks[std::string(name)] += count;
    for (const auto& [name, count] : work_.marks.all()) out_.marks[std::string(name)] += count;
    out_.hash = world_.action_hash() ^ side_hash_;
    out_.virtual_time = world_.now();
    out_.operations = work_.operations;
    out_.acknowledged = work_.acknowledged;
    out_.refused = work_.refused;
    out_.unsure = work_.unsure;
    out_.leaders = work_.consensus.leaders();
    out_.configurations = work_.consensus.configurations();
    out_.grants = work_.locks.grants() + work_.shares.grants();
    if (out_.outages > 0) out_.marks["world.outages"] += out_.outages;
    if (replaced_ > 0) out_.marks["world.replaced"] += replaced_;
    if (const auto n = work_.queues.takings(); n > 0) out_.marks["world.entries_taken"] += n;
    if (plan_.set.old_nodes != 0 && work_.log.state().globals().level == newest_level) ++out_.marks["world.upgraded"];
    if (plan_.set.old_log != 0) ++out_.marks["world.old_log"];
    out_.starts = work_.jobs.starts();
    out_.entries = work_.journals.entries();
    out_.messages = work_.messages.count();
    out_.steps = world_.steps();
    out_.deaths = world_.deaths();
  }

  const schedule& plan_;
  const run_options options_;
  world world_;
  workload work_;
  std::vector<std::optional<duration>> back_;  ///< when the next start of a node is due after its end
  std::set<std::size_t> kept_down_;
  std::vector<copied> copies_;
  struct saved {
    test::memory_disk disk;
    bool tail = false;
  };
  std::optional<saved> saved_;  ///< all that is left of this cluster in the end
  std::uint64_t side_hash_ = 0;
  std::uint64_t replaced_ = 0;
  std::optional<std::pair<std::size_t, virtual_time>> replacing_;  ///< the machine that is to go next, and since when
  bool healed_ = false, clocks_lie_ = false;
  report out_;
};

}  // namespace

void report::add(const report& o) {
  virtual_time += o.virtual_time;
  healing = std::max(healing, o.healing);
  operations += o.operations;
  acknowledged += o.acknowledged;
  refused += o.refused;
  unsure += o.unsure;
  crashes += o.crashes;
  leaders += o.leaders;
  partitions += o.partitions;
  outages += o.outages;
  configurations += o.configurations;
  grants += o.grants;
  starts += o.starts;
  entries += o.entries;
  messages += o.messages;
  steps += o.steps;
  for (const auto& [name, count] : o.marks) marks[name] += count;
  for (const auto& [how, count] : o.deaths) deaths[how] += count;
}

report run(const schedule& s, const run_options& o) { return scenario(s, o).run(); }

}  // namespace coterie::sim
