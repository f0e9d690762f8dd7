// The leader and the votes of a new cluster must go where the manual says while partial faults last, and must then
// stay there (side_worlds.hpp). The rules are in docs/services/failure-modes.md and docs/how-to/multi-region.md.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <numeric>
#include <string_view>

#include <fmt/format.h>

#include "services/locks/protocol.hpp"
#include "sim/steady_cluster.hpp"

namespace coterie::sim {

namespace {

/// A seed's remainder selects its case. Kept schedules depend on the numbers, so a new case takes a repeated slot.
enum class steady_case : std::uint8_t {
  leader_link,
  full_standby,
  growth,
  all_full,
  full_leader,
  one_protocol,
  mixed,
  black_hole
};
constexpr std::array steady_cases{steady_case::leader_link, steady_case::full_standby, steady_case::growth,
                                  steady_case::all_full,    steady_case::full_leader,  steady_case::one_protocol,
                                  steady_case::mixed,       steady_case::black_hole,   steady_case::full_standby,
                                  steady_case::mixed};

/// Two nodes in the preferred zone limit the voters to three, so five voters become possible at one moment.
void lay_out_growth(cluster_layout& l) {
  l.set.joiners = 3;
  l.set.max_voters = 5;
  l.set.standbys = l.standbys = 3;
  l.zones = {"near", "near", "far", "far", "far", "far"};
  l.lead_zone = "near";
}

cluster_layout draw_layout(steady_case what, rng& r) {
  cluster_layout l;
  // Most seeds shorten the delays of the votes, which saves CPU time.
  if (r.chance(0.85)) {
    l.set.stable_after_ms = 1'000 + r.below(2'000);
    l.set.dead_grace_ms = 2'000 + r.below(3'000);
  }
  if (what == steady_case::growth) {
    lay_out_growth(l);
    return l;
  }
  l.set.max_voters = l.set.nodes = l.voters = r.chance(0.25) ? 5 : 3;
  const bool replaces_voter = what == steady_case::full_standby || what == steady_case::all_full;
  l.set.joiners = l.standbys = replaces_voter ? 2 : r.below(3);
  const auto size = l.voters + l.standbys;
  if (r.chance(0.25)) {
    const auto zones = 2 + r.below(2);
    for (std::size_t i = 0; i < size; ++i) l.zones.push_back(fmt::format("zone{}", i % zones));
    // This zone is large enough not to reduce the number of voters.
    if (r.chance(0.5)) l.lead_zone = "zone0";
  }
  if (r.chance(0.15))
    for (std::size_t i = 0; i < size; ++i) l.distances.push_back(r.between(0ms, 20ms));
  return l;
}

class steady_run {
 public:
  steady_run(std::uint64_t seed, planted_bug bug, bool trace)
      : case_(steady_cases[seed % steady_cases.size()]),
        random_(rng(seed ^ 24ull << 56).fork()),
        cluster_(draw_layout(case_, random_), seed, bug, trace) {}

  side_world run() {
    if (!cluster_.form()) return cluster_.outcome();
    cluster_.changes().on_voters = [this](const auto& before, const auto& after) { check_votes(before, after); };
    run_case();
    cluster_.expect_calm();
    return cluster_.outcome();
  }

 private:
  using nodes = std::vector<std::size_t>;
  static constexpr duration gossip_time = 5s, tolerance = 5s;

  static bool contains(const nodes& all, std::size_t node) { return std::ranges::count(all, node) > 0; }
  std::size_t any_of(const nodes& all) { return all[random_.below(all.size())]; }
  nodes all_except(std::optional<std::size_t> node = {}) const {
    nodes all(cluster_.size());
    std::iota(all.begin(), all.end(), 0);
    std::erase(all, node);
    return all;
  }
  std::size_t any_follower() {
    auto voters = cluster_.voters();
    std::erase(voters, cluster_.last_leader());
    return any_of(voters);
  }

  // ---- faults

  /// Draws one direction or both, and calls `fault` for each such link between the node and its peers.
  void break_links(std::size_t node, const nodes& peers, std::string_view lost,
                   const std::function<void(std::size_t from, std::size_t to)>& fault) {
    static constexpr std::array directions{"to and from", "to", "from"};
    const auto direction = static_cast<cut_direction>(random_.chance(0.5) ? 0 : 1 + random_.below(2));
    for (const auto peer : peers) {
      if (direction != cut_direction::incoming) fault(node, peer);
      if (direction != cut_direction::outgoing) fault(peer, node);
    }
    cluster_.note_fault(fmt::format("{} loses {} {} {}", cluster_.name(node), lost,
                                    directions.at(static_cast<std::size_t>(direction)),
                                    peers.size() == 1 ? cluster_.name(peers[0]) : "all nodes"));
  }

  void cut_links(std::size_t node, const nodes& peers, transport what) {
    static constexpr std::array protocols{"all traffic", "TCP", "UDP"};
    break_links(node, peers, protocols.at(static_cast<std::size_t>(what)),
                [&](std::size_t from, std::size_t to) { cluster_.cut(from, to, what); });
  }

  void fill_disk(std::size_t node) {
    full_.push_back(node);
    cluster_.set_low_space(node, true);
    cluster_.note_fault(cluster_.name(node) + " is nearly full");
  }

  /// Also waits until the other nodes know of the disk, in some seeds after a restart of that node.
  void fill_standby() {
    const auto node = any_of(cluster_.standbys());
    fill_disk(node);
    if (random_.chance(0.2)) {
      cluster_.kill(node, false);
      cluster_.start(node);
      cluster_.note_fault(cluster_.name(node) + " has restarted");
      cluster_.run_for(std::chrono::milliseconds(cluster_.layout().set.stable_after_ms));
    }
    cluster_.run_for(gossip_time);
  }

  /// Makes a follower fail for good, and waits until a standby has its vote.
  void lose_voter() {
    static constexpr std::array ways{"stops", "crashes", "leaves", "has a hung disk"};
    const auto node = any_follower();
    const auto way = random_.below(ways.size());
    lost_ = node;
    cluster_.note_fault(fmt::format("{} {}", cluster_.name(node), ways.at(way)));
    if (way == 0) cluster_.call(node, wire::stop_node{}, 10s);
    if (way == 1) cluster_.kill(node, random_.chance(0.5));
    if (way == 2) cluster_.call(node, wire::leave_cluster{});
    if (way == 2) left_ = node;
    if (way == 3) cluster_.stall_disk(node, cluster_.now() + 24h);
    const auto problem = [&] {
      const auto voters = cluster_.voters();
      return voters.size() == cluster_.layout().voters && !contains(voters, node) ? "" : "no standby takes the vote";
    };
    cluster_.expect_no(problem, cluster_.replacement_time() + tolerance);
  }

  // ---- checks

  /// A nearly full standby ranks last for a vote that is vacant or new, and a full disk costs no voter its vote.
  void check_votes(const raft::configuration& before, const raft::configuration& after) {
    // Cut links can make any standby ineligible, and any voter seem dead.
    if (case_ == steady_case::mixed) return;
    const auto old_voters = cluster_.nodes_of(before.voters), new_voters = cluster_.nodes_of(after.voters);
    for (const auto node : old_voters) {
      if (node == lost_ || contains(new_voters, node)) continue;
      // Only zones can make it an improvement to move the vote of a working voter. Any standby may get that vote.
      if (cluster_.layout().zones.empty() && contains(full_, node))
        cluster_.report(fmt::format("the nearly full voter {} loses its vote", cluster_.name(node)));
      return;
    }
    const auto standbys = cluster_.nodes_of(before.learners);
    for (const auto chosen : standbys)
      for (const auto other : standbys) {
        if (!contains(new_voters, chosen) || contains(new_voters, other) || other == lost_) continue;
        if (contains(full_, chosen) == contains(full_, other)) continue;
        auto alternative = new_voters;
        std::ranges::replace(alternative, chosen, other);
        // The zones decide first, and then the disks.
        if (std::pair(misplaced(alternative), contains(full_, other)) <
            std::pair(misplaced(new_voters), contains(full_, chosen)))
          cluster_.report(fmt::format("the {} standby {} gets a vote instead of {}",
                                      contains(full_, chosen) ? "nearly full" : "healthy", cluster_.name(chosen),
                                      cluster_.name(other)));
      }
  }

  /// Returns how many votes the preferred zone lacks, and how many one of three zones has beyond a minority.
  std::pair<std::size_t, std::size_t> misplaced(const nodes& voters) const {
    const auto& layout = cluster_.layout();
    if (layout.zones.empty() || case_ == steady_case::growth) return {};
    std::map<std::string, std::size_t> votes;
    // A zone ceases to exist when its last member leaves, but not when that member fails.
    for (const auto node : all_except(left_)) votes[layout.zones[node]] = 0;
    std::size_t most = 0;
    for (const auto node : voters) most = std::max(most, ++votes[layout.zones[node]]);
    const auto minority = voters.size() / 2;
    const bool spreads = votes.size() >= 3;
    const std::size_t needed = layout.lead_zone.empty() ? 0 : spreads ? 1 : minority + 1;
    return {needed - std::min(needed, votes[layout.lead_zone]), spreads ? most - std::min(most, minority) : 0};
  }

  /// A link counts as down after 10 s, and the move then waits for the backoff. Each leader gets that much time.
  void expect_leader_for_all(std::optional<std::size_t> except = {}) {
    auto& changes = cluster_.changes();
    const auto begun = cluster_.now();
    const auto is_overdue = [&] {
      const auto since = std::max(begun, changes.last_leader_change());
      return cluster_.now() >= since + 10s + changes.placement_backoff() + tolerance;
    };
    // A voter believes in its leader until the connection has timed out.
    cluster_.run_for(7s);
    const auto problem = [&] { return cluster_.voter_without_leader(except); };
    while (!problem().empty() && !is_overdue() && !changes.is_flapping()) cluster_.run_for(100ms);
    if (!changes.is_flapping()) cluster_.expect_no(problem, 0s);
    cluster_.expect_calm();
    cluster_.expect_no(problem, tolerance);
  }

  /// A leader that has lost its quorum may be elected again, so another node must keep leading for a while.
  void expect_other_leader(std::size_t node, duration limit) {
    auto led_at = cluster_.now();
    const auto problem = [&] {
      if (cluster_.last_leader() == node) led_at = cluster_.now();
      return cluster_.now() < led_at + tolerance ? "the node that cannot carry the log leads" : "";
    };
    cluster_.expect_no(problem, limit + tolerance);
  }

  void expect_writes(const nodes& writers, std::optional<errc> error = {}) {
    for (const auto node : writers) cluster_.expect_write(node, error);
  }

  // ---- cases

  void run_case() {
    switch (case_) {
      case steady_case::leader_link:
        return cut_leader_link();
      case steady_case::full_standby:
        return replace_beside_full_standby();
      case steady_case::growth:
        return grow_beside_full_standby();
      case steady_case::all_full:
        return fill_all_disks();
      case steady_case::full_leader:
        return fill_leader();
      case steady_case::one_protocol:
        return block_one_protocol();
      case steady_case::mixed:
        return mix_faults();
      case steady_case::black_hole:
        return drop_large_frames();
    }
  }

  /// The other voters reach both ends of the link, so one of them can lead all voters.
  void cut_leader_link() {
    const auto what = random_.chance(0.6) ? transport::tcp : random_.chance(0.5) ? transport::both : transport::udp;
    cut_links(cluster_.last_leader(), {any_follower()}, what);
    expect_leader_for_all();
    expect_writes(cluster_.voters());
  }

  void replace_beside_full_standby() {
    fill_standby();
    lose_voter();
    expect_writes(all_except(lost_));
  }

  void grow_beside_full_standby() {
    fill_standby();
    cluster_.note_fault("no zone is preferred any more");
    cluster_.expect_response(cluster_.last_leader(), "clearing the zone", wire::set_lead_zone{""});
    cluster_.expect_no([this] { return cluster_.voters().size() == 5 ? "" : "the voters do not grow"; },
                       cluster_.replacement_time());
  }

  void fill_all_disks() {
    for (const auto node : all_except()) fill_disk(node);
    cluster_.run_for(gossip_time);
    lose_voter();
    const auto survivors = all_except(lost_);
    expect_writes(survivors, errc::limit);
    for (const auto node : survivors) cluster_.expect_response(node, "a linearizable read", wire::list_locks{});
    cluster_.expect_calm();
    // One voter with space is enough, because it takes the leadership.
    const auto freed = any_of(cluster_.voters());
    std::erase(full_, freed);
    cluster_.set_low_space(freed, false);
    cluster_.note_fault(cluster_.name(freed) + " has space again");
    expect_writes(survivors);
  }

  /// The leader hands over without waiting for the backoff.
  void fill_leader() {
    const auto node = cluster_.last_leader();
    fill_disk(node);
    const auto problem = [&] { return cluster_.last_leader() == node ? "the nearly full node leads" : ""; };
    cluster_.expect_no(problem, tolerance);
    expect_writes(all_except());
    cluster_.expect_calm();
    cluster_.expect_no(problem, 0s);
  }

  /// A node without UDP keeps working. A node without TCP cannot work, but the others must.
  void block_one_protocol() {
    const auto node = random_.chance(0.5) ? cluster_.last_leader() : any_of(all_except());
    const auto what = random_.chance(0.5) ? transport::tcp : transport::udp;
    cut_links(node, all_except(node), what);
    const auto excused = what == transport::tcp ? std::optional(node) : std::nullopt;
    expect_leader_for_all(excused);
    expect_writes(all_except(excused));
  }

  /// A voter behind an MTU black hole does not lead, whether it is preferred, chosen by an operator or elected.
  void drop_large_frames() {
    constexpr duration detection = 25s;  // A link is tested every 10 s, and three tests of 3 s each must fail.
    const auto node = random_.chance(0.8) ? cluster_.last_leader() : any_follower();
    const auto choose = [&] {
      cluster_.note_fault("an operator chooses " + cluster_.name(node));
      cluster_.call(cluster_.last_leader(), wire::transfer_leadership{cluster_.name(node)}, 2s);
      cluster_.run_for(2s);
    };
    if (random_.chance(0.3)) choose();
    break_links(node, all_except(node), "large frames",
                [this](std::size_t from, std::size_t to) { cluster_.drop_large_frames(from, to); });
    if (random_.chance(0.3)) cluster_.use_large_writes();
    cluster_.run_for(detection);
    expect_other_leader(node, tolerance);
    if (random_.chance(0.5)) {
      choose();
      expect_other_leader(node, tolerance);
    } else if (random_.chance(0.5)) {
      const auto leader = cluster_.last_leader();
      cluster_.note_fault(cluster_.name(leader) + " restarts");
      cluster_.kill(leader, false);
      cluster_.run_for(1s);
      cluster_.start(leader);
      cluster_.run_for(detection);
      expect_other_leader(node, tolerance);
    }
    cluster_.use_large_writes();
    cluster_.note_fault("all writes are large");
    expect_writes(all_except(node));
    cluster_.expect_calm();
    expect_other_leader(node, 1s);
  }

  /// These faults may leave no good leader, or no quorum. The only requirement is that the changes stop.
  void mix_faults() {
    for (auto count = 2 + random_.below(3); count > 0; --count) {
      const auto node = random_.chance(0.4) ? cluster_.last_leader() : any_of(all_except());
      if (random_.chance(0.35)) {
        fill_disk(node);
      } else {
        const auto peer = any_of(all_except(node));
        cut_links(node, {peer}, static_cast<transport>(random_.below(3)));
      }
    }
  }

  const steady_case case_;
  rng random_;
  steady_cluster cluster_;
  nodes full_;
  std::optional<std::size_t> lost_;  ///< the voter that has failed for good
  std::optional<std::size_t> left_;  ///< that voter, if it has left the cluster
};

}  // namespace

side_world run_steady_faults(std::uint64_t seed, planted_bug bug, bool trace) {
  return steady_run(seed, bug, trace).run();
}

}  // namespace coterie::sim
