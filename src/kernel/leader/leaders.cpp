#include "kernel/leader/leaders.hpp"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <set>
#include <tuple>

#include "base/sort.hpp"
#include "kernel/leader/fitness.hpp"

namespace coterie::engine {

namespace {
constexpr duration unreachable_latency = 10s;  // of a member that the candidate does not reach, although others do
constexpr duration slower_disk_margin = 100ms;

/// The links between the *sites*, which are the leader and the living voters and standbys.
class topology {
 public:
  explicit topology(const health_table& table) : table_(table) {
    for (const auto id : table.conf.members())
      if (id == table.self || lives(table[id])) sites_.push_back(id);
    std::ranges::copy_if(sites_, std::back_inserter(voters_), [&](node_id id) { return table.conf.is_voter(id); });
    for (const auto& link : table.unreliable_links)
      if (link.stops_log && !is_to_blame(link.ends.first) && !is_to_blame(link.ends.second))
        without_tcp_.insert(link.ends);
  }

  const std::vector<node_id>& voters() const { return voters_; }

  std::optional<duration> write_latency(node_id leader) const {
    const auto commit = commit_latency(leader);
    return commit ? std::optional(*commit + mean_round_trip(leader)) : std::nullopt;
  }

  /// Counts the voters that could not follow this candidate, although another voter reaches them. Standbys and
  /// observers can follow through relays. A voter that responds to the current leader follows it, whatever the link.
  std::ptrdiff_t voters_cut_off(node_id candidate) const {
    return std::ranges::count_if(voters_, [&](node_id id) {
      const bool follows = id == candidate || (candidate == table_.self && table_[id].responds);
      return !follows && !round_trip(candidate, id) && is_reached_by_a_voter(id);
    });
  }

 private:
  /// No leader would help a member that reports a fault on its link to every voter, so those faults do not count
  /// against other candidates. `can_carry_log` counts them against that member.
  bool is_to_blame(node_id id) const {
    return std::ranges::all_of(voters_, [&](node_id voter) {
      return voter == id ||
             std::ranges::count(table_.unreliable_links, link_id(id, voter), &unreliable_link::ends) != 0;
    });
  }

  /// Returns the larger of the two ends' reports, so that a node that measures wrongly can only make itself seem far.
  /// It is empty if the link is down: TCP fails, one end's pings get no answers, or neither end reports at all.
  std::optional<duration> round_trip(node_id a, node_id b) const {
    std::optional<duration> longest;
    for (const auto& link : {link_id(a, b), link_id(b, a)}) {
      if (without_tcp_.contains(link)) return std::nullopt;
      if (!table_[link.first].has_report) continue;
      const auto reported = table_.round_trips.find(link);
      if (reported == table_.round_trips.end()) return std::nullopt;
      longest = std::max(longest.value_or(duration()), reported->second);
    }
    return longest;
  }

  bool is_reached_by_a_voter(node_id site) const {
    return std::ranges::any_of(voters_, [&](node_id id) { return id != site && round_trip(id, site); });
  }

  /// Returns the time until a majority has synced an entry. Disks count only once all reports include a sync time.
  std::optional<duration> commit_latency(node_id leader) const {
    const bool are_disks_known = std::ranges::none_of(
        sites_, [&](node_id id) { return table_[id].has_report && table_[id].usual_sync == duration(); });
    const auto sync = [&](node_id id) { return are_disks_known ? table_[id].usual_sync : duration(); };
    std::vector<duration> acknowledgements;
    for (const auto id : voters_)
      if (const auto time = round_trip(leader, id); time && id != leader) acknowledgements.push_back(*time + sync(id));
    const auto needed = table_.conf.voters.size() / 2;
    if (acknowledgements.size() < needed) return std::nullopt;
    std::ranges::sort(acknowledgements);
    return needed == 0 ? sync(leader) : std::max(sync(leader), acknowledgements[needed - 1]);
  }

  /// Averages over all living members. A site that no voter reaches is left out, because no leader would help it.
  duration mean_round_trip(node_id leader) const {
    std::vector<duration> from_sites, all;
    for (const auto id : sites_) {
      from_sites.push_back(id == leader ? duration() : round_trip(leader, id).value_or(unreachable_latency));
      if (is_reached_by_a_voter(id)) all.push_back(from_sites.back());
    }
    for (const auto& [id, member] : table_.members)
      if (member.is_registered && lives(member) && !table_.conf.contains(id))
        if (const auto time = estimated_round_trip(member, from_sites)) all.push_back(*time);
    return all.empty() ? duration() : std::accumulate(all.begin(), all.end(), duration()) / std::ssize(all);
  }

  /// Network coordinates make a busy node seem far, so an observer counts with its shortest path through any site.
  std::optional<duration> estimated_round_trip(const member_row& observer,
                                               const std::vector<duration>& from_sites) const {
    auto shortest = duration::max();
    for (std::size_t i = 0; i < sites_.size(); ++i) {
      const auto to_site = estimate(observer.place, table_[sites_[i]].place);
      if (!to_site) return std::nullopt;
      shortest = std::min(shortest, *to_site + from_sites[i]);
    }
    return shortest;
  }

  const health_table& table_;
  std::vector<node_id> sites_, voters_;
  std::set<link_id> without_tcp_;
};
}  // namespace

bool can_carry_log(const health_table& table, node_id member) {
  const auto is_separated = [&](node_id voter) {
    return std::ranges::any_of(table.unreliable_links, [&](const unreliable_link& link) {
      return link.stops_log && (link.ends == link_id(member, voter) || link.ends == link_id(voter, member));
    });
  };
  const auto& voters = table.conf.voters;
  const auto partners = std::ranges::count_if(
      voters, [&](node_id id) { return id != member && (id == table.self || lives(table[id])) && !is_separated(id); });
  return partners >= std::ssize(voters) / 2 || std::ranges::none_of(voters, is_separated);
}

std::vector<lead_candidate> rank_leaders(const health_table& table) {
  const topology links(table);
  const auto max_sync = table[table.self].slow_sync + slower_disk_margin;
  std::vector<lead_candidate> ranking;
  auto fewest_cut_off = std::ssize(links.voters());
  for (const auto id : links.voters()) {
    const auto& voter = table[id];
    const bool leads = id == table.self;
    auto& c = ranking.emplace_back(lead_candidate{id, links.write_latency(id)});
    c.is_eligible = may_lead(voter, leads) && can_carry_log(table, id) &&
                    (leads || (voter.has_report && c.latency && voter.slow_sync < max_sync));
    c.is_in_lead_zone = !table.lead_zone.empty() && voter.zone == table.lead_zone;
    if (c.is_eligible) fewest_cut_off = std::min(fewest_cut_off, links.voters_cut_off(id));
  }
  // A voter that cannot follow the leader is not ready, which matters more than a zone or an operator's choice.
  for (auto& c : ranking) c.is_eligible = c.is_eligible && links.voters_cut_off(c.id) == fewest_cut_off;
  sort_by(ranking, [&](const lead_candidate& c) {
    const bool ranks_last = c.id != table.self && is_impaired(table[c.id]);
    return std::tuple(!c.is_eligible, !c.is_in_lead_zone, ranks_last, c.latency.value_or(duration::max()), c.id);
  });
  return ranking;
}

handicap handicap_of(const health_table& table, node_id voter) {
  if (can_carry_log(table, voter)) return can_store(table[voter]) ? handicap::none : handicap::disk;
  return can_store(table[voter]) ? handicap::links : handicap::links_and_disk;
}

// The ranking may be a second old, so this checks again that a voter `lives`, which a stopping one does not. The links
// of a voter that does not live are unknown.
std::vector<node_id> fallback_leaders(const health_table& table, const std::vector<lead_candidate>& ranking,
                                      bool is_stopping) {
  auto voters = table.conf.members();
  std::erase_if(voters, [&, own = handicap_of(table, table.self)](node_id id) {
    if (id == table.self || !table.conf.is_voter(id)) return true;
    const auto theirs = handicap_of(table, id);
    const bool is_better = theirs != own && (theirs == handicap::none || own == handicap::links_and_disk);
    return !is_stopping && !(lives(table[id]) && is_better);
  });
  sort_by(voters, [&](node_id id) {
    return std::tuple(!lives(table[id]), handicap_of(table, id), std::ranges::find(ranking, id, &lead_candidate::id));
  });
  return voters;
}

}  // namespace coterie::engine
