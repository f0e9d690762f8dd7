// Founding from one DNS name and an expected number of nodes, while the answers are partial, differ and change.
#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/side_worlds.hpp"

namespace coterie::sim {
namespace {

using machine_set = std::set<std::size_t>;

class named_founding {
 public:
  named_founding(std::uint64_t seed, planted_bug bug, bool trace)
      : draw_(~seed),
        expect_(draw_.chance(0.8) ? 3 : 2),
        machines_(expect_ + draw_.below(expect_)),
        dual_stack_(draw_.chance(0.3)),
        world_(settings_for(machines_ + 1), seed, bug, trace),
        answers_(world_.size()),
        counts_(world_.size(), true) {
    world_.watch.violation = [this](const std::string& v) { complain(v); };
    world_.watch.stepped = [this](std::size_t i) { check_cluster(i); };
    world_.watch.ended = [this](std::size_t i) { world_.after(draw_.between(100ms, 3s), [this, i] { start(i); }); };
    world_.watch.answered = [this](std::size_t, engine::call_id, const wire::response& r, bool) {
      if (const auto* s = get_if<wire::status_info>(&r)) warnings_ = fmt::format("{}", fmt::join(s->warnings, "; "));
    };
  }

  side_world run() {
    disturb();
    if (form()) move_and_grow();
    return {std::move(wrong_), world_.action_hash()};
  }

 private:
  static settings settings_for(std::size_t nodes) {
    settings s;
    s.nodes = nodes;
    s.loss = s.duplicate = 5;
    return s;
  }

  static machine_set first(std::size_t count) {
    machine_set set;
    while (set.size() < count) set.insert(set.size());
    return set;
  }

  void complain(const std::string& what) {
    if (wrong_.size() < 5)
      wrong_.push_back(fmt::format("{:.3f} {}", static_cast<double>(world_.now().count()) / 1e9, what));
    world_.trace(0, "VIOLATION " + what);
  }

  const swim::genesis& genesis(std::size_t i) const { return *world_.node(i).look().genesis; }

  void start(std::size_t i) {
    if (!world_.up(i)) world_.start(i);
  }

  /// Without the count, `bootstrap` would permit a node that sees only itself to form a cluster.
  void configure(std::size_t i, bool with_count) {
    counts_[i] = with_count;
    world_.tell(i, {.bootstrap = with_count && draw_.chance(0.5),
                    .by_name = true,
                    .expect = static_cast<std::uint32_t>(with_count ? expect_ : 0)});
  }

  void answer(std::size_t i, const machine_set& indexes) {
    answers_[i].insert(indexes);
    world_.resolve(i, indexes, dual_stack_);
  }

  void answer_all(const machine_set& indexes) {
    for (std::size_t i = 0; i < world_.size(); ++i) answer(i, indexes);
  }

  /// Most answers have as many nodes as expected, because only those can lead to a cluster.
  machine_set draw_answer(std::size_t i) {
    machine_set set{draw_.chance(0.9) ? i : draw_.below(machines_)};
    const auto size = draw_.chance(0.6) ? expect_ : 1 + draw_.below(machines_);
    while (set.size() < size) set.insert(draw_.below(machines_));
    return set;
  }

  /// There is at most one cluster. Each of its founders had the count, and an answer with exactly the founders.
  void check_cluster(std::size_t i) {
    if (!world_.up(i) || !genesis(i).formed() || genesis(i).state().id == cluster_) return;
    if (std::exchange(cluster_, genesis(i).state().id)) complain(world_.name(i) + " is in a second cluster");
    machine_set founders;
    for (const auto& seed : genesis(i).state().committed->seeds) founders.insert(*world_.node_of(seed.id));
    if (founders.size() != expect_)
      complain(fmt::format("{} nodes formed a cluster, not {}", founders.size(), expect_));
    for (const auto founder : founders)
      if (!counts_[founder] || !answers_[founder].contains(founders))
        complain(world_.name(founder) + " is a founder, but never expected and saw exactly the founders");
  }

  void disturb() {
    const auto without_count = draw_.below(8 * machines_);
    for (std::size_t i = 0; i < machines_; ++i) {
      configure(i, i != without_count);
      if (draw_.chance(0.8)) answer(i, draw_answer(i));
      world_.at(draw_.between(0s, 5s), [this, i] { start(i); });
    }
    constexpr virtual_time end = 50s;
    for (auto t = draw_.between(1s, 8s); t < end; t += draw_.between(100ms, 4s))
      world_.at(t, [this] { disturb_one(draw_.below(machines_)); });
    world_.run_until(end);
    world_.calm();
  }

  void disturb_one(std::size_t i) {
    const auto what = draw_.below(10);
    if (what < 3) return answer(i, draw_answer(i));
    if (what < 5) {
      const auto shared = draw_answer(i);
      for (const auto j : shared) answer(j, shared);
    } else if (what < 8) {
      const bool loses_power = draw_.chance(0.5);
      world_.kill_at(i, draw_.chance(0.5) ? crash_point::after_sync : crash_point::after_send, loses_power);
    } else if (what == 8) {
      const auto j = (i + 1 + draw_.below(machines_ - 1)) % machines_;
      world_.cut(i, j);
      world_.after(draw_.between(1s, 8s), [this, i, j] { world_.mend(i, j); });
    } else if (!cluster_ && expect_ > 2 && machines_ + 1 < 2 * expect_ && !std::exchange(wiped_, true)) {
      world_.kill(i, false);  // The new disk is one more empty node, and their number must stay below twice the count.
      world_.wipe(i);
    }
  }

  /// Makes all answers complete, and then follows the advice in the nodes' status.
  bool form() {
    for (std::size_t i = 0; i < machines_; ++i) {
      world_.kill(i, false);
      if (!cluster_) configure(i, true);
    }
    answer_all(first(machines_));
    world_.run_until(world_.now() + 10s);
    if (!cluster_ && machines_ > expect_) {
      expect_warning(0, "no cluster forms from a subset");
      answer_all(first(expect_));
    }
    const auto discard_if_advised = [this](std::size_t i) {
      const auto& accepted = genesis(i).state().accepted;
      if (accepted && genesis(i).situation().find("--discard " + accepted->id().str()) != std::string::npos)
        world_.call(i, wire::discard_record{accepted->id()});
    };
    for (int second = 0; second < 120 && !cluster_; ++second) {
      for (std::size_t i = 0; i < machines_; ++i) discard_if_advised(i);
      world_.run_until(world_.now() + 1s);
    }
    if (!await_members(machines_, "with complete answers")) return false;
    if (counts_[0]) expect_warning(0, "still has --bootstrap-expect");
    return true;
  }

  /// All nodes restart at new addresses without the count, and another one joins through the name.
  void move_and_grow() {
    for (std::size_t i = 0; i < world_.size(); ++i) {
      world_.kill(i, false);
      world_.renumber(i);
      configure(i, false);
      answer(i, {i});
    }
    world_.run_until(world_.now() + 5s);
    answer_all(first(machines_));
    if (!await_members(machines_, "after all addresses changed")) return;
    answer(machines_, first(machines_ + 1));
    start(machines_);
    await_members(machines_ + 1, "after a node was added");
  }

  bool await_members(std::size_t count, std::string_view when) {
    const auto is_member = [this](std::size_t i) { return world_.up(i) && world_.node(i).look().session; };
    const auto indexes = first(count);
    if (world_.run_while_not([&] { return std::ranges::all_of(indexes, is_member); }, 120s)) return true;
    for (const auto i : indexes)
      if (!is_member(i)) complain(fmt::format("{} is no member {}: {}", world_.name(i), when, warnings_of(i)));
    return false;
  }

  std::string warnings_of(std::size_t i) {
    warnings_.clear();
    if (world_.up(i)) world_.call(i, wire::get_status{});
    world_.run_until(world_.now() + 100ms);
    return warnings_;
  }

  void expect_warning(std::size_t i, std::string_view text) {
    if (warnings_of(i).find(text) == std::string::npos)
      complain(fmt::format("{} does not warn '{}', but: {}", world_.name(i), text, warnings_));
  }

  rng draw_;
  const std::size_t expect_, machines_;  // The world has one more machine, which joins last.
  const bool dual_stack_;
  world world_;
  std::vector<std::set<machine_set>> answers_;  // all that each machine has had
  std::vector<bool> counts_;                    // whether each machine has the count
  cluster_id cluster_;
  bool wiped_ = false;
  std::string warnings_;  // of the last status
  std::vector<std::string> wrong_;
};

}  // namespace

side_world found_by_name(std::uint64_t seed, planted_bug bug, bool trace) {
  return named_founding(seed, bug, trace).run();
}

}  // namespace coterie::sim
