// A fleet whose members keep being replaced (side_worlds.hpp). Three machines stay, and each of the others runs one
// short-lived node after another. Every node caches the keys of one database, and invalidates those that it changes.
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "services/messages/protocol.hpp"
#include "sim/side_worlds.hpp"

namespace coterie::sim {
namespace {

constexpr std::size_t lasting_machines = 3, fleet_size = 6;
constexpr std::size_t caches = 8, keys_per_cache = 3;
constexpr duration forgetting_time = 25s;
constexpr duration time_to_recover = 35s;  // The caches are cleared 20 s after a crash.
constexpr duration time_to_notice = 15s;
constexpr duration longest_queueing = 20ms;  // between an application's invalidation and the engine's turn

/// The other caches have the longest max_staleness, so they keep their contents in a partition.
constexpr bool is_strict(std::size_t cache) { return cache % 2 == 0; }

class fleet {
 public:
  fleet(std::uint64_t seed, planted_bug bug, bool trace)
      : draw_(seed ^ 0xf1ee7),
        has_log_(seed % 2 == 0),
        is_cramped_(draw_.chance(0.6)),
        is_overcrowded_(seed % 4 == 1),
        world_(fleet_settings(), seed, bug, trace),
        hosts_(fleet_size) {
    world_.configure = [this](std::size_t i, engine::options& o) { configure(i, o); };
    world_.watch.violation = [this](const std::string& v) { complain(v); };
    world_.watch.ended = [this](std::size_t i) { on_ended(i); };
    world_.watch.answered = [this](std::size_t i, engine::call_id id, const wire::response& r, bool) {
      on_answer(i, id, r);
    };
  }

  side_world run() {
    for (std::size_t i = 0; i < fleet_size; ++i) start(i);
    if (!world_.run_while_not([this] { return all_work(); }, 60s)) complain("the fleet does not form");
    pass(3s);
    if (wrong_.empty() && draw_.chance(0.5)) replace_gracefully();
    if (wrong_.empty() && draw_.chance(0.5)) replace_during_outage();
    if (wrong_.empty()) replace_with_faults();
    if (wrong_.empty()) check_that_nothing_is_left();
    return {std::move(wrong_), world_.action_hash()};
  }

 private:
  using key = std::pair<std::size_t, std::size_t>;  // the cache, and the key in it
  struct host {
    virtual_time started{};
    std::map<engine::call_id, std::size_t> cache_of{};
    std::map<key, std::size_t> loaded{};  ///< the number of the key's writes when it was loaded
    std::set<std::size_t> unverified{};
    std::size_t clears = 0;
    bool is_departing = false;
  };
  struct write {
    std::size_t machine;
    std::uint32_t life;
    virtual_time when;
    bool is_owed = true;  ///< The manual promises that all caches get it.
  };

  static settings fleet_settings() {
    settings s;
    s.nodes = lasting_machines;
    s.joiners = fleet_size - lasting_machines;
    s.dead_grace_ms = 10'000;
    return s;
  }

  void configure(std::size_t i, engine::options& o) const {
    o.gossip_only = !has_log_;
    o.forget_unregistered_after = o.voters.forget_after = o.swim.long_gone_after = forgetting_time;
    o.voters.forget_transient_after = 10s;
    if (is_cramped_) o.swim.max_user_data = has_log_ ? 52 : 36;
    // Each writer then has one digest, so three departed members fill the table.
    if (is_cramped_ && is_overcrowded_) o.swim.max_user_data = 5;
    if (i >= lasting_machines) o.tags = {{wire::non_voter_tag, "true"}, {wire::transient_tag, "true"}};
  }

  void complain(const std::string& what) {
    if (wrong_.size() < 5)
      wrong_.push_back(fmt::format("{:.3f} {}", static_cast<double>(world_.now().count()) / 1e9, what));
    world_.trace(0, "VIOLATION " + what);
  }

  const swim::membership& gossip(std::size_t i) const { return *world_.node(i).look().members; }

  // ---- the applications ----

  void start(std::size_t i) {
    world_.start(i);
    hosts_[i] = {.started = world_.now()};
    for (std::size_t cache = 0; cache < caches; ++cache) {
      hosts_[i].cache_of[world_.next_call()] = cache;
      world_.call(i,
                  wire::register_cache{.cache = std::to_string(cache), .max_staleness = is_strict(cache) ? 2s : 24h});
    }
  }

  bool works(std::size_t i) const {
    if (!world_.up(i) || hosts_[i].is_departing) return false;
    return has_log_ ? static_cast<bool>(world_.node(i).look().session) : gossip(i).alive_count() > 1;
  }

  bool all_work() const {
    for (std::size_t i = 0; i < fleet_size; ++i)
      if (!works(i) || gossip(i).alive_count() != fleet_size) return false;
    return true;
  }

  void on_answer(std::size_t i, engine::call_id id, const wire::response& r) {
    auto& h = hosts_[i];
    const auto registered = h.cache_of.find(id);
    if (registered == h.cache_of.end()) return;
    const auto cache = registered->second;
    const auto* invalidation = get_if<wire::invalidation_out>(&r);
    const auto* verified = get_if<wire::cache_verified>(&r);
    if (invalidation != nullptr && invalidation->key) h.loaded.erase({cache, std::stoul(*invalidation->key)});
    if (verified != nullptr && verified->is) h.unverified.erase(cache);
    if (verified != nullptr && !verified->is) h.unverified.insert(cache);
    if ((invalidation != nullptr && !invalidation->key) || (verified != nullptr && !verified->is)) {
      ++h.clears;
      world_.trace(i, fmt::format("clears cache {}", cache));
      std::erase_if(h.loaded, [cache](const auto& entry) { return entry.first.first == cache; });
    }
  }

  void load_all() {
    for (std::size_t i = 0; i < fleet_size; ++i)
      for (std::size_t cache = 0; cache < caches && works(i); ++cache)
        for (std::size_t k = 0; k < keys_per_cache && !hosts_[i].unverified.contains(cache); ++k)
          hosts_[i].loaded.try_emplace({cache, k}, writes_[{cache, k}].size());
  }

  /// A crash can come between the change and its invalidation. If the node refuses that, the peers may stay stale.
  void change(std::size_t i, key k, bool invalidates = true) {
    world_.trace(i, fmt::format("changes key {} of cache {}", k.second, k.first));
    writes_[k].push_back({i, world_.life(i), world_.now()});
    const wire::invalidate_cache request{std::to_string(k.first), std::to_string(k.second)};
    if (invalidates && !world_.queue_invalidation(i, request, draw_.between(0ms, longest_queueing))) {
      world_.trace(i, "refuses the invalidation");
      writes_[k].back().is_owed = false;
    }
  }

  key draw_key() {
    const auto cache = draw_.below(caches);
    return {cache, draw_.below(keys_per_cache)};
  }

  void pass(duration d) {
    for (const auto end = world_.now() + d; world_.now() < end;) {
      world_.run_until(std::min(end, world_.now() + 500ms));
      load_all();
      check_minority();
    }
  }

  // ---- departures ----

  /// The manual covers no writer that keeps running behind a partition, unless a surviving node has seen its digests
  /// and can pass them on. A log reaps such a writer, after which nobody accepts them.
  void on_ended(std::size_t i) {
    for (auto& [k, all] : writes_)
      for (auto& w : all)
        if (w.machine == i && w.life == world_.life(i) && partitioned_ && w.when + 5s > *partitioned_ &&
            ((has_log_ && minority_.contains(i)) || w.when + 5s > world_.now()))
          w.is_owed = false;
    world_.after(draw_.between(100ms, 1s), [this, i] {
      world_.replace(i, false);
      start(i);
    });
  }

  /// The application still serves a request while its node ends. A node can leave only with a log and a majority.
  void end_gracefully(std::size_t i) {
    const auto life = world_.life(i);
    const auto unless_ended = [this, i, life](duration delay, std::function<void()> f) {
      world_.after(delay, [this, i, life, then = std::move(f)] {
        if (world_.life(i) == life) then();
      });
    };
    hosts_[i].is_departing = true;
    const auto lead = draw_.between(0ms, longest_queueing);
    if (draw_.chance(0.7)) unless_ended(draw_.between(0ms, 2 * longest_queueing), [this, i] { change(i, draw_key()); });
    if (has_log_ && !minority_.contains(i) && draw_.chance(0.5)) {
      unless_ended(lead, [this, i] { world_.call(i, wire::leave_cluster{}); });
      unless_ended(10s, [this, i] { world_.call(i, wire::stop_node{}); });  // The leave has failed.
    } else if (draw_.chance(0.2)) {
      unless_ended(lead, [this, i] { world_.call(i, wire::announce_stop{true}); });
      unless_ended(7s, [this, i] { world_.kill(i, false); });
    } else {
      unless_ended(lead, [this, i] { world_.call(i, wire::stop_node{}); });
    }
  }

  std::size_t draw_transient() { return lasting_machines + draw_.below(fleet_size - lasting_machines); }

  /// Only a few keys change in each run, so that later writes do not hide a missed invalidation.
  void replace_one(double crash_chance, duration after_last_write) {
    const auto i = draw_transient();
    if (!works(i) || world_.now() - hosts_[i].started < 2s) return pass(1s);
    for (std::size_t cache = 0; cache < caches; ++cache)
      world_.call(i, wire::invalidate_cache{std::to_string(cache), std::to_string(keys_per_cache)});
    change(i, draw_key());
    const auto life = world_.life(i);
    pass(after_last_write);
    if (world_.life(i) != life) return;
    if (draw_.chance(crash_chance)) {
      change(i, draw_key(), false);
      world_.kill(i, draw_.chance(0.5));
    } else {
      end_gracefully(i);
    }
    world_.run_while_not([&] { return world_.life(i) > life + 1; }, 20s);
    pass(draw_.between(2s, 4s));
  }

  void replace_gracefully() {
    for (auto& h : hosts_) h.clears = 0;
    for (int n = 0; n < 6; ++n) replace_one(0, 500ms);
    pass(forgetting_time + 5s);
    for (std::size_t i = 0; i < lasting_machines; ++i)
      if (hosts_[i].clears > 0) complain(fmt::format("graceful stops or leaves cleared caches on {}", world_.name(i)));
    check_caches();
  }

  /// One reader loses its network only while a writer invalidates a key and ends.
  void replace_during_outage() {
    const auto writer = draw_transient();
    const std::size_t reader = draw_.below(lasting_machines);
    const auto life = world_.life(writer);
    world_.trace(reader, "loses its network");
    for (std::size_t i = 0; i < fleet_size; ++i)
      if (i != reader) world_.cut(reader, i), world_.cut(i, reader);
    change(writer, draw_key());
    end_gracefully(writer);
    world_.run_while_not([&] { return world_.life(writer) > life; }, 20s);
    world_.run_until(world_.now() + draw_.between(0ms, 500ms));
    world_.trace(reader, "has its network again");
    for (std::size_t i = 0; i < fleet_size; ++i)
      if (i != reader) world_.mend(reader, i), world_.mend(i, reader);
    pass(time_to_recover);
    check_caches();
  }

  void replace_with_faults() {
    const auto crash_chance = draw_.chance(0.5) ? 0 : 0.3;
    const auto end = world_.now() + draw_.between(10s, 3 * forgetting_time);
    if (draw_.chance(0.7)) partition();
    while (world_.now() < end) replace_one(crash_chance, draw_.chance(0.5) ? 6s : draw_.between(0s, 1s));
    if (draw_.chance(0.5)) pass(forgetting_time + 5s);  // Afterwards, gossip has no digests of the departed members.
    world_.calm();
    healed_ = true;
    world_.trace(0, "the network is whole");
    pass(time_to_recover);
    follow_the_remedy();
    check_caches();
  }

  // ---- partitions ----

  void partition() {
    minority_ = {draw_.below(lasting_machines)};
    if (draw_.chance(0.7)) minority_.insert(lasting_machines);
    partitioned_ = world_.now();
    for (const auto a : minority_) world_.trace(a, "is cut off from the majority");
    for (const auto a : minority_)
      for (std::size_t b = 0; b < fleet_size; ++b)
        if (!minority_.contains(b)) world_.cut(a, b), world_.cut(b, a);
  }

  void check_minority() {
    if (!partitioned_ || healed_ || world_.now() < *partitioned_ + time_to_notice) return;
    if (const auto i = *minority_.begin(); !hosts_[i].unverified.contains(0))
      complain(fmt::format("{} trusts its caches in a minority", world_.name(i)));
  }

  /// Gossip-only nodes lose their majority for good if half of them crash before any is forgotten.
  void follow_the_remedy() {
    if (has_log_) return;
    std::set<node_id> crashed;
    for (const auto& m : gossip(0).everybody())
      if (m.state == swim::member_state::unreachable && !gossip(0).has_stopped(m)) crashed.insert(m.info.id);
    if (crashed.size() < fleet_size) return;
    for (const auto id : crashed) world_.call(0, wire::remove_node{id.str()});
    pass(time_to_notice);
  }

  // ---- checks ----

  void check_caches() {
    if (!world_.run_while_not([this] { return all_work(); }, 60s)) return complain("the fleet does not recover");
    for (std::size_t i = 0; i < fleet_size; ++i) {
      if (!hosts_[i].unverified.empty()) complain(fmt::format("{} does not trust its caches", world_.name(i)));
      if (gossip(i).last_drop() != instant::min())
        complain(fmt::format("{} has dropped the gossip of a living member", world_.name(i)));
      for (const auto& [k, count] : hosts_[i].loaded)
        for (const auto& w : std::span(writes_[k]).subspan(count))
          if (w.is_owed)
            complain(fmt::format("{} has missed the change of key {} in cache {} on machine {} at {} ms",
                                 world_.name(i), k.second, k.first, w.machine, w.when / 1ms));
    }
  }

  void check_that_nothing_is_left() {
    const auto is_clean = [this] {
      for (std::size_t i = 0; i < fleet_size; ++i)
        if (!world_.up(i) || !gossip(i).unreachable_since(never).empty()) return false;
      return true;
    };
    if (!world_.run_while_not(is_clean, 3 * forgetting_time)) return complain("departed members are not forgotten");
    pass(time_to_notice);
    if (!is_clean()) complain("a forgotten member has come back");
  }

  rng draw_;
  const bool has_log_, is_cramped_, is_overcrowded_;
  world world_;
  std::vector<host> hosts_;
  std::map<key, std::vector<write>> writes_;
  std::set<std::size_t> minority_;
  std::optional<virtual_time> partitioned_;
  bool healed_ = false;
  std::vector<std::string> wrong_;
};

}  // namespace

side_world run_fleet(std::uint64_t seed, planted_bug bug, bool trace) { return fleet(seed, bug, trace).run(); }

}  // namespace coterie::sim
