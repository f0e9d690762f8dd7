#include "sim/change_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace coterie::sim {

namespace {
/// Steady faults can explain an election, a move away from an ineligible leader, a move to the preferred zone and a
/// move to a nearer voter. The same limit lets the voters be replaced, shrink and be placed again.
constexpr std::size_t max_steady_changes = 4;
}  // namespace

change_watch::change_watch(world& w) : world_(w), previous_observer_(w.watch.stepped) {
  if (const auto leader = w.leader()) after_step(*leader);
  w.watch.stepped = [this](std::size_t node) {
    if (previous_observer_) previous_observer_(node);
    after_step(node);
  };
}

change_watch::~change_watch() { world_.watch.stepped = std::move(previous_observer_); }

void change_watch::after_step(std::size_t node) {
  if (world_.standing_of(node) != standing::leading) return;
  const auto& core = *world_.node(node).look().raft;
  if (core.current_term() < term_) return;
  // A new term of the same leader also interrupts the cluster, so it counts.
  if (std::exchange(term_, core.current_term()) != core.current_term()) {
    ++all_leader_changes_;
    ++leader_changes_;
    last_leader_change_ = world_.now();
    record(world_.name(node) + " leads");
  }
  if (!core.conf_committed() || core.conf().joint() || core.conf() == conf_) return;
  const auto before = std::exchange(conf_, core.conf());
  if (before.voters.empty() || before.voters == conf_.voters) return;
  ++voter_changes_;
  std::vector<std::string> names;
  for (const auto id : conf_.voters) names.push_back(world_.name(world_.node_of(id).value()));
  std::ranges::sort(names);
  record(fmt::format("{} vote", fmt::join(names, " ")));
  if (on_voters) on_voters(before, conf_);
}

void change_watch::record(const std::string& change) {
  calm_since_ = world_.now();
  changes_.push_back(fmt::format("{} at {} s", change, world_.now() / 1s));
}

void change_watch::on_steady_faults() {
  leader_changes_ = voter_changes_ = 0;
  calm_since_ = world_.now();
  changes_.clear();
}

bool change_watch::is_flapping() const { return std::max(leader_changes_, voter_changes_) > max_steady_changes; }

std::string change_watch::await_calm(const std::function<duration()>& quiet) {
  while (!is_flapping() && world_.now() < calm_since_ + quiet()) world_.run_until(world_.now() + 200ms);
  if (!is_flapping()) return {};
  return fmt::format("the {} changing: {}", leader_changes_ > max_steady_changes ? "leader keeps" : "voters keep",
                     fmt::join(changes_, ", "));
}

// See "Moves back off" in docs/how-to/multi-region.md.
duration change_watch::placement_backoff() const {
  duration backoff = 10s;
  for (std::size_t i = 1; i < all_leader_changes_; ++i) backoff = std::min<duration>(2 * backoff, 10min);
  return backoff;
}

}  // namespace coterie::sim
