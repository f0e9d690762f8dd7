// Careless people with three machines (side_worlds.hpp): what they do, what has to be true meanwhile, and how they get
// one cluster in the end.
#include <map>

#include <fmt/format.h>

#include "services/kv/protocol.hpp"
#include "sim/side_worlds.hpp"

namespace coterie::sim {
namespace {

constexpr std::size_t machines = 3;
constexpr duration notice = 2s;           // from when two clusters can hear each other until both say so
constexpr duration stand_back = 2s + 3s;  // and until a lone node has put its work down
constexpr virtual_time careless = 70s;

settings quiet() {
  settings s;
  s.nodes = machines;
  s.loss = s.duplicate = 5;
  return s;
}

class careless_people {
 public:
  careless_people(std::uint64_t seed, planted_bug bug, bool trace)
      : draw_(seed), world_(quiet(), seed, bug, trace), told_(machines), was_(machines) {
    world_.watch.violation = [this](const std::string& v) { complain(v); };
    world_.watch.ended = [this](std::size_t i) { ended(i); };
    world_.watch.answered = [this](std::size_t i, engine::call_id id, const wire::response& r, bool) {
      if (const auto* s = get_if<wire::status_info>(&r)) judge(i, *s);
      const auto used = uses_.extract(id);
      if (!used.empty() && holds_alternative<wire::kv_set>(r)) used_.emplace(used.mapped(), world_.now());
    };
  }

  side_world run() {
    for (std::size_t i = 0; i < machines; ++i) {
      instruct(i);
      world_.at(draw_.between(0s, 5s), [this, i] { start(i); });
    }
    for (auto t = draw_.between(4s, 12s); t < careless; t += draw_.between(500ms, 8s))
      world_.at(t, [this] { do_something(); });
    look();
    world_.run_until(careless);
    unite();
    return {std::move(wrong_), world_.action_hash()};
  }

 private:
  void complain(const std::string& what) {
    if (wrong_.size() < 5)
      wrong_.push_back(fmt::format("{:.3f} {}", static_cast<double>(world_.now().count()) / 1e9, what));
    world_.trace(0, "VIOLATION " + what);
  }

  cluster_id cluster(std::size_t i) const {
    const auto v = world_.node(i).look();
    return v.raft != nullptr ? v.genesis->state().id : cluster_id();
  }

  void start(std::size_t i) {
    if (world_.up(i)) return;
    // People said that it may give its cluster up; or it has no place there, and its seeds decide anew.
    if (told_[i].rejoin || (!had_place_[i] && told_[i].seeds.size() > 1)) was_[i] = {};
    world_.start(i);
    since_[i] = world_.now();
  }
  void ended(std::size_t i) {
    if (const auto id = cluster(i)) {
      const auto v = world_.node(i).look();
      was_[i] = id;
      had_place_[i] = v.machine->member(v.raft->self()) != nullptr;
    }
    if (!stops_) world_.after(1s, [this, i] { start(i); });
  }
  void restart(std::size_t i) {
    if (world_.up(i)) return world_.kill(i, false);
    start(i);
  }

  /// As people write it into a file, whatever was there before.
  void instruct(std::size_t i) {
    world::told t;
    if (draw_.chance(0.6)) {
      for (std::size_t s = 0; s < machines; ++s) t.seeds.push_back(s);
      t.bootstrap = draw_.chance(0.5);
      t.rejoin = draw_.chance(0.25);
    } else {
      t.bootstrap = true;
      if (draw_.chance(0.5)) t.seeds.push_back(i);
    }
    told_[i] = t;
    world_.tell(i, std::move(t));
  }

  /// The others of its cluster have no vote, or not for certain yet. Without that disk no majority is left that could
  /// promise them anything: then people make a new cluster (docs/how-to/backup-and-disaster-recovery.md).
  bool has_the_only_vote(std::size_t i) const {
    const auto v = world_.node(i).look();
    // After a start it may not have applied yet who has joined.
    if (v.raft == nullptr || (v.machine->members().size() < 2 && v.raft->applied() == v.raft->last_index()))
      return false;
    const auto& c = v.raft->conf();
    return c.is_voter(v.raft->self()) && (c.voters.size() == 1 || c.joint() || !v.raft->conf_committed());
  }

  void do_something() {
    const auto i = draw_.below(machines);
    const auto what = draw_.below(10);
    if (what < 4) {
      instruct(i);
      restart(i);
    } else if (what == 4 && !wiped_ && world_.up(i) && !has_the_only_vote(i)) {
      wiped_ = true;
      world_.kill(i, false);
      world_.wipe(i);
      was_[i] = {};
    } else if (world_.up(i) && cluster(i)) {
      uses_[world_.next_call()] = cluster(i);
      world_.call(i, wire::set_kv{{.key = "k", .value = "v"}});
    }
  }

  void look() {
    for (std::size_t i = 0; i < machines; ++i)
      if (world_.up(i)) {
        keeps_what_was_used(i);
        world_.call(i, wire::get_status{});
      }
    world_.after(100ms, [this] { look(); });
  }

  /// A cluster that somebody used goes from no disk by itself.
  void keeps_what_was_used(std::size_t i) {
    const auto now = cluster(i), before = was_[i];
    if (!now || !before) return;
    was_[i] = {};
    if (now != before && used_.contains(before))
      complain(fmt::format("{} has lost cluster {}, which was used", world_.name(i), before.short_str()));
  }

  bool asks(std::size_t i, std::size_t j) const { return std::ranges::count(told_[i].seeds, j) > 0; }

  /// Since when both could know: they run, are in two clusters, and one has the other for a seed.
  std::optional<duration> apart(std::size_t i, std::size_t j) {
    auto& since = apart_[{i, j}];
    const auto here = world_.up(i) ? cluster(i) : cluster_id(), there = world_.up(j) ? cluster(j) : cluster_id();
    const std::pair ids(here, there);
    if (!here || !there || here == there || !(asks(i, j) || asks(j, i))) {
      since = {};
      return std::nullopt;
    }
    const auto begun = std::max(since_[i], since_[j]);
    if (since.first != ids || since.second < begun) since = {ids, world_.now()};
    return world_.now() - since.second;
  }

  void judge(std::size_t i, const wire::status_info& s) {
    for (std::size_t j = 0; j < machines; ++j) {
      const auto since = j != i ? apart(i, j) : std::nullopt;
      if (!since || *since < notice) continue;
      const auto there = cluster(j);
      if (std::ranges::none_of(s.other_clusters, [&](const auto& o) { return o.id == there; }))
        complain(fmt::format("{} does not say that {} is in another cluster", s.node, world_.name(j)));
      const bool lone = world_.node(i).look().machine->members().size() == 1;
      const bool is_used = used_.contains(there) && world_.now() - used_[there] > stand_back;
      if (*since > stand_back && lone && asks(i, j) && is_used && s.state == wire::node_phase::active)
        complain(fmt::format("{} works alone beside the cluster of its seed {}", s.node, world_.name(j)));
    }
  }

  /// What the warnings say: one cluster is kept, and the nodes of the others go there.
  void unite() {
    world::told all;
    for (std::size_t s = 0; s < machines; ++s) all.seeds.push_back(s);
    const auto restart_with = [&](std::size_t i, const world::told& t) {
      told_[i] = t;
      world_.tell(i, t);
      if (world_.up(i)) world_.kill(i, false);
    };
    for (std::size_t i = 0; i < machines; ++i) restart_with(i, all);
    world_.run_until(world_.now() + 15s);
    std::size_t kept = 0;
    while (kept + 1 < machines && !(world_.up(kept) && cluster(kept))) ++kept;
    for (std::size_t i = 0; i < machines; ++i) {
      if (i == kept) continue;
      auto t = all;
      t.seeds = {kept};
      t.rejoin = true;
      if (world_.up(i) && cluster(i) && cluster(i) != cluster(kept)) t.gives_up = cluster(i).str();
      restart_with(i, t);
    }
    const auto one = [&] {
      for (std::size_t i = 0; i < machines; ++i)
        if (!world_.up(i) || !cluster(i) || cluster(i) != cluster(kept) || !world_.node(i).look().session) return false;
      return true;
    };
    if (!world_.run_while_not(one, 120s)) {
      std::string where;
      for (std::size_t i = 0; i < machines; ++i)
        where += fmt::format(" {}:{}", world_.name(i), world_.up(i) ? cluster(i).short_str() : "down");
      complain("there is not one cluster in the end:" + where);
    }
    stops_ = true;
  }

  rng draw_;
  world world_;
  std::vector<world::told> told_;
  std::vector<cluster_id> was_;  // at the last end, of a disk that was not emptied since
  std::array<virtual_time, machines> since_{};
  std::array<bool, machines> had_place_{};  // in was_
  std::map<std::pair<std::size_t, std::size_t>, std::pair<std::pair<cluster_id, cluster_id>, virtual_time>> apart_;
  std::map<engine::call_id, cluster_id> uses_;
  std::map<cluster_id, virtual_time> used_;  // since when
  std::vector<std::string> wrong_;
  bool wiped_ = false, stops_ = false;
};

}  // namespace

side_world found_carelessly(std::uint64_t seed, planted_bug bug, bool trace) {
  return careless_people(seed, bug, trace).run();
}

}  // namespace coterie::sim
