#include "sim/lasting.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/clock_watch.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/kv.hpp"
#include "services/queues/queues.hpp"
#include "sim/change_watch.hpp"

namespace coterie::sim {

namespace {

class lasting_phase {
 public:
  lasting_phase(world& w, workload& work, const schedule& s)
      : world_(w), work_(work), plan_(s), random_(s.seed), partial_random_(rng(s.seed ^ 23ull << 56).fork()) {}

  void run(const std::function<void(std::size_t)>& keep_down) {
    // A node that returned with an old copy of its disk may be passive.
    for (std::size_t node = 0; node < world_.size(); ++node) succeeds<wire::done>(node, wire::activate_node{});
    // Pinned seeds depend on the choice getting the first draws, one for each node.
    const rng choice = random_;
    for (std::size_t node = 0; node < world_.size(); ++node) random_.next();
    replay_operations();
    world_.run_until(world_.now() + random_.between(1s, busy_time));
    // Votes can move at any time, so no time may pass between the choice and the faults.
    if (!world_.run_while_not([this] { return has_settled_voters(); }, time_limit))
      return world_.watch.violation("not live before the lasting faults: the voters do not settle");
    const auto faulty = choose_faulty(choice);
    for (const auto node : faulty) {
      keep_down(node);
      break_node(node);
    }
    if (random_.chance(0.5)) disturb_majority();
    world_.run_until(world_.now() + busy_time);
    await_reachable_leader();
    for (const auto node : healthy_) expect_response<wire::appended>(node, "an append", write());
    // A node that reaches one peer may well take the leadership.
    if (!unable_to_lead_.empty()) check_steady_writes(any_of(unable_to_lead_));
    check_caches();
    // A node that cannot store the log keeps its session for its ephemeral keys, and thus any lock that it is granted.
    for (const auto node : faulty)
      if (world_.up(node) && world_.node(node).look().stats->get("snapshot.no_room") > 0) hung_.push_back(node);
    for (const auto node : hung_)
      if (world_.up(node) && kv_in(*world_.node(node).look().machine).owns(world_.node(node).look().session))
        world_.kill(node, false);
    change_watch changes(world_);
    changes.on_steady_faults();
    for (const auto node : healthy_) check_requests(node);
    check_background_work();
    if (const auto problem = changes.await_calm([] { return calm_time; }); !problem.empty()) report_violation(problem);
    // This records in the history that the holders on paused nodes have lost their locks.
    for (const auto node : faulty) world_.kill(node, false);
  }

 private:
  static constexpr duration busy_time = 5s, time_limit = 60s;
  /// The earlier faults may have raised the placement backoff to ten minutes, which would cost too much to wait for.
  static constexpr duration calm_time = 15s;
  static constexpr std::chrono::seconds write_window = 10s;
  enum class failure_mode : std::uint8_t {
    down,
    paused,
    cut_off,
    mute,
    deaf,
    one_peer,
    hung_disk,
    no_tcp,
    no_udp,
    low_space
  };
  /// The modes after these are the partial faults.
  static constexpr std::size_t basic_modes = 7;
  static constexpr std::array mode_names{
      "is down",          "is paused",       "is cut off", "cannot send", "cannot receive",
      "reaches one peer", "has a hung disk", "has no TCP", "has no UDP",  "has a nearly full disk"};

  static wire::request write() { return wire::append_journal{"lasting", "", {{"t", "more"}}}; }
  std::size_t any_of(const std::vector<std::size_t>& nodes) { return nodes[random_.below(nodes.size())]; }

  // ---- faults

  bool has_settled_voters() const {
    for (std::size_t node = 0; node < world_.size(); ++node)
      if (!world_.standing_of(node)) return false;
    const auto leader = world_.leader();
    if (!leader) return false;
    const auto& core = *world_.node(*leader).look().raft;
    return core.conf_committed() && !core.conf().joint();
  }

  /// Keeps the smallest majority of the voters healthy, and about half of the other nodes. Returns the rest.
  std::vector<std::size_t> choose_faulty(rng choice) {
    const auto& conf = world_.node(world_.leader().value()).look().raft->conf();
    auto voters = conf.voters.size(), to_break = (voters - 1) / 2;
    std::vector<std::size_t> faulty;
    for (std::size_t node = 0; node < world_.size(); ++node) {
      const bool votes = conf.is_voter(world_.node(node).look().raft->self());
      const bool breaks = votes ? choice.below(voters--) < to_break : choice.chance(0.5);
      if (votes && breaks) --to_break;
      (breaks ? faulty : healthy_).push_back(node);
      if (votes && !breaks) relay_places_ += plan_.set.fan_out;
      has_healthy_observer_ |= !breaks && !conf.contains(world_.node(node).look().raft->self());
    }
    return faulty;
  }

  /// Repeats the schedule's last operations, so that nodes fail while they hold locks and queue entries.
  void replay_operations() {
    using enum operation_kind;
    const auto from = std::chrono::milliseconds(plan_.set.end_ms) - busy_time;
    for (const auto& o : plan_.operations)
      if (o.at >= from && (o.what == lock || o.what == share || o.what == append || o.what == value || o.what == queue))
        world_.after(o.at - from, [&work = work_, o] { work.perform(o); });
  }

  void cut_links(std::size_t node, bool outgoing, bool incoming, transport what = transport::both,
                 std::optional<std::size_t> spared = {}) {
    for (std::size_t peer = 0; peer < world_.size(); ++peer) {
      if (peer == node || peer == spared) continue;
      if (outgoing) world_.cut(node, peer, what);
      if (incoming) world_.cut(peer, node, what);
    }
  }

  /// Returns true if a node with this fault still exchanges the log with a healthy node.
  static bool stays_connected(std::size_t mode) {
    using enum failure_mode;
    const auto m = static_cast<failure_mode>(mode);
    return m == one_peer || m == no_udp || m == low_space;
  }

  /// The relay fan-out is a strict limit, so faulty nodes that stay connected must leave a place for the healthy
  /// observers.
  std::size_t choose_mode() {
    auto mode = random_.below(basic_modes);
    if (plan_.set.lasting_partial != 0 && partial_random_.chance(0.3))
      mode = basic_modes + partial_random_.below(mode_names.size() - basic_modes);
    if (!stays_connected(mode) || !has_healthy_observer_) return mode;
    if (relay_places_ == 1) return static_cast<std::size_t>(failure_mode::cut_off);
    --relay_places_;
    return mode;
  }

  void break_node(std::size_t node) {
    const auto mode = choose_mode();
    faults_.push_back(fmt::format("{} {}", world_.name(node), mode_names[mode]));
    world_.trace(node, fmt::format("{} from now on", mode_names[mode]));
    if (!stays_connected(mode)) unable_to_lead_.push_back(node);
    switch (static_cast<failure_mode>(mode)) {
      case failure_mode::down:  // It crashes after acknowledging an invalidation that has reached nobody.
        cut_links(node, true, false);
        change_cached_row(node);
        return world_.kill(node, random_.chance(0.5));
      case failure_mode::paused:
        return world_.pause(node);
      case failure_mode::cut_off:
        return cut_links(node, true, true);
      case failure_mode::mute:
        return cut_links(node, true, false);
      case failure_mode::deaf:
        return cut_links(node, false, true);
      case failure_mode::one_peer:
        return cut_links(node, true, true, transport::both, any_of(healthy_));
      case failure_mode::hung_disk:
        hung_.push_back(node);
        return world_.stall_disk(node, world_.now() + 24h);
      case failure_mode::no_tcp:
        return cut_links(node, true, true, transport::tcp);
      case failure_mode::no_udp:
        without_udp_.push_back(node);
        return cut_links(node, true, true, transport::udp);
      case failure_mode::low_space:
        return world_.set_low_space(node, true);
    }
  }

  /// Crashes or pauses healthy nodes, which then have to recover without the faulty ones.
  void disturb_majority() {
    std::vector<std::size_t> paused;
    for (const auto node : healthy_) {
      world_.run_until(world_.now() + random_.between(0s, 1s));
      if (random_.chance(0.5)) {
        world_.kill(node, random_.chance(0.5));
      } else {
        world_.pause(node);
        paused.push_back(node);
      }
    }
    world_.run_until(world_.now() + random_.between(1s, 10s));
    for (const auto node : paused) world_.resume(node);
  }

  void change_cached_row(std::size_t writer) {
    const auto key = "row of " + world_.name(writer);
    for (const auto node : healthy_) work_.caches.loaded(node, key);
    const auto version = work_.caches.changed(key);
    if (succeeds<wire::done>(writer, wire::invalidate_cache{"names", key}))
      work_.caches.acknowledged(writer, key, version);
  }

  // ---- checks

  void report_violation(const std::string& what) {
    if (!std::exchange(has_failed_, true))
      world_.watch.violation(fmt::format("not live while {}: {}", fmt::join(faults_, ", "), what));
  }

  /// Waits until `problem` returns an empty string.
  void expect_no(const std::function<std::string()>& problem) {
    const auto deadline = world_.now() + time_limit;
    while (!has_failed_) {
      const auto what = problem();
      if (what.empty()) return;
      if (world_.now() >= deadline) return report_violation(what);
      world_.run_until(world_.now() + 200ms);
    }
  }

  /// Waits for the first response, and then cancels the call, which releases any lock.
  template <class Response>
  std::optional<Response> succeeds(std::size_t node, const wire::request& request) {
    if (!world_.up(node)) return std::nullopt;
    const auto outcome = std::make_shared<std::optional<wire::response>>();
    const auto life = world_.life(node);
    const auto id = work_.call(node, request, [outcome](auto, const wire::response& r, bool last) {
      if (!*outcome && (last || holds_alternative<Response>(r))) *outcome = r;
    });
    world_.run_while_not([&] { return outcome->has_value() || world_.life(node) != life; }, time_limit);
    world_.cancel(node, id);
    const auto* response = *outcome ? get_if<Response>(&**outcome) : nullptr;
    return response != nullptr ? std::optional(*response) : std::nullopt;
  }

  template <class Response>
  void expect_response(std::size_t node, const std::string& what, const wire::request& request) {
    expect_no([&] { return succeeds<Response>(node, request) ? "" : what + " fails on " + world_.name(node); });
  }

  /// A leader that reaches one peer may keep its quorum. It hands over after a backoff of up to ten minutes. A
  /// leader without UDP may stay: it replicates over TCP, and voters that miss its pings are ineligible.
  void await_reachable_leader() {
    const auto may_lead = [this](std::size_t node) {
      return std::ranges::count(healthy_, node) + std::ranges::count(without_udp_, node) > 0;
    };
    for (const auto end = world_.now() + 11min; world_.now() < end; world_.run_until(world_.now() + 1s))
      if (const auto leader = world_.leader(); leader && may_lead(*leader)) return;
    report_violation("no healthy node leads");
  }

  void check_client_session(std::size_t node) {
    const wire::client_open opening{{.credential = {1, 0}, .instance = {"lasting", "web"}, .ttl = 15s}};
    expect_no([&] {
      const auto opened = succeeds<wire::client_opened>(node, opening);
      wire::request renewal = wire::client_renew{};
      if (opened) renewal.client = {opened->session, opening.open.credential};
      return opened && succeeds<wire::client_state>(node, renewal) ? "" : "no client session on " + world_.name(node);
    });
  }

  std::int64_t count_writes() {
    std::int64_t count = 0;
    for (const auto end = world_.now() + write_window; world_.now() < end; world_.run_until(world_.now() + 50ms))
      count += succeeds<wire::appended>(any_of(healthy_), write()).has_value();
    return count;
  }

  void check_steady_writes(std::size_t target) {
    const auto before = count_writes();
    if (before < write_window / 1s) return report_violation(fmt::format("only {} writes succeed", before));
    world_.call(any_of(healthy_), wire::transfer_leadership{world_.name(target)}, write_window);
    if (const auto during = count_writes(); 2 * during < before)
      report_violation(
          fmt::format("a transfer to {} reduces the writes from {} to {}", world_.name(target), before, during));
  }

  void check_caches() {
    change_cached_row(any_of(healthy_));
    expect_no([this] {
      const auto stale = work_.caches.stale();
      return stale.empty() ? stale : "a stale cache: " + stale;
    });
  }

  void check_requests(std::size_t node) {
    expect_response<wire::lock_list>(node, "a linearizable read", wire::list_locks{});
    for (const std::string name : lock_names)
      expect_response<wire::lock_granted>(node, "acquiring " + name, wire::acquire_lock{name, "", {}});
    expect_response<wire::kv_set>(node, "a put", wire::set_kv{{"lasting", "value"}});
    check_client_session(node);
    expect_no([&] {
      const auto expected = work_.messages.count() + healthy_.size() - 1;
      world_.call(node, wire::publish{"hints", "lasting"});
      const bool arrives = world_.run_while_not([&] { return work_.messages.count() >= expected; }, 1s);
      return arrives ? "" : "subscribers miss the messages of " + world_.name(node);
    });
  }

  /// Nothing corrects a wall clock that was set or has drifted, and no jobs run on a node whose clock is wrong.
  bool clocks_allow_jobs() const {
    if (!std::ranges::all_of(healthy_, [this](auto node) { return world_.wall_is_right(node); })) return false;
    const auto leader = world_.leader();
    if (!leader) return true;
    const auto clocks = engine::look_at_clocks(*world_.node(*leader).look().raft, world_.clocks(*leader), 0);
    return clocks.wrong.size() < healthy_.size();
  }

  void check_background_work() {
    machine::schedule_job job;
    job.id = "lasting";
    job.config.runner = runner_name;
    job.config.when = calendar::interval_schedule{1s, {}};
    expect_response<wire::job_added>(any_of(healthy_), "adding a job", wire::add_job{job});
    expect_no([&, starts = work_.jobs.starts()]() -> std::string {
      work_.drain(healthy_.front());
      if (clocks_allow_jobs() && work_.jobs.starts() < starts + 3) return "jobs do not run";
      if (const auto entry = work_.journals.missing(healthy_); !entry.empty()) return "not processed: " + entry;
      for (const auto& [name, q] : queues_in(work_.log.state()).all())
        if (q.record().entries != 0) return fmt::format("the queue {} has {} entries", name, q.record().entries);
      return {};
    });
  }

  world& world_;
  workload& work_;
  const schedule& plan_;
  rng random_, partial_random_;
  std::vector<std::size_t> healthy_, hung_, without_udp_, unable_to_lead_;
  std::uint64_t relay_places_ = 0;  ///< The healthy voters can feed this many more nodes.
  bool has_healthy_observer_ = false;
  std::vector<std::string> faults_;
  bool has_failed_ = false;
};

}  // namespace

void check_lasting_faults(world& w, workload& work, const schedule& s,
                          const std::function<void(std::size_t)>& keep_down) {
  lasting_phase(w, work, s).run(keep_down);
}

}  // namespace coterie::sim
