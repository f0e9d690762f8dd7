#include "kernel/leader/lead_rules.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace coterie::engine {

namespace {
constexpr duration no_way = 10s;  // what a member counts for a voter that does not reach it, while others do
constexpr duration slower_disk = 100ms;
constexpr duration least_gain = 4ms, nearer_for = 10s;
constexpr duration first_pause = 10s, longest_pause = 10min, changes_count_for = 1h, held_for = 1h;
constexpr std::size_t counted_changes = 8;  // more make the pause no longer

/// Until a majority, with the leader, has synced an entry. Disks count when all that tell have synced often enough.
std::optional<duration> quorum_time(const site_map& map, const site& leader) {
  const bool disks =
      std::ranges::none_of(map.sites, [](const site& s) { return s.ways && s.usual_sync == duration(); });
  const auto sync = [&](const site& s) { return disks ? s.usual_sync : duration(); };
  std::vector<duration> others;
  for (const auto& s : map.sites)
    if (s.votes && s.id != leader.id)
      if (const auto way = round_trip(leader, s)) others.push_back(*way + sync(s));
  const auto needed = map.voters / 2;
  if (others.size() < needed) return std::nullopt;
  std::ranges::sort(others);
  return needed == 0 ? sync(leader) : std::max(sync(leader), others[needed - 1]);
}

/// Of all members to the site with that number. One that no other voter reaches is nobody's fault, and left out.
duration mean_way(const site_map& map, std::size_t number) {
  const auto& leader = map.sites[number];
  duration sum{};
  auto members = static_cast<duration::rep>(map.others.size());
  for (const auto& member : map.sites) {
    const auto reaches = [&](const site& s) { return s.votes && s.id != member.id && round_trip(s, member); };
    if (std::ranges::none_of(map.sites, reaches)) continue;
    ++members;
    if (member.id != leader.id) sum += round_trip(leader, member).value_or(no_way);
  }
  // Estimates grow with a node's load, which measured ways don't: no member is further than by way of another site.
  std::vector<duration> from_sites;
  for (const auto& s : map.sites)
    from_sites.push_back(s.id == leader.id ? duration() : round_trip(leader, s).value_or(no_way));
  for (const auto& ways : map.others) {
    auto shortest = ways[number];
    for (std::size_t i = 0; i < ways.size(); ++i) shortest = std::min(shortest, ways[i] + from_sites[i]);
    sum += shortest;
  }
  return members == 0 ? sum : sum / members;
}

/// Counts the voters that could not follow this one, although another reaches them. Other members follow through
/// relays.
std::ptrdiff_t voters_cut_off(const site_map& map, const site& voter, bool leads) {
  return std::ranges::count_if(map.sites, [&](const site& member) {
    const auto reaches = [&](const site& s) { return s.votes && s.id != member.id && round_trip(s, member); };
    return member.votes && member.id != voter.id && !(leads && member.follows) && !reaches(voter) &&
           std::ranges::any_of(map.sites, reaches);
  });
}

bool is_nearer(const lead_candidate& other, const lead_candidate& leader) {
  if (!other.fit || !other.cost) return false;
  return !leader.cost || *leader.cost - *other.cost >= std::max(least_gain, *leader.cost / 10);
}
}  // namespace

std::optional<duration> round_trip(const site& a, const site& b) {
  std::optional<duration> longest;
  for (const auto& [from, to] : {std::pair(&a, &b), std::pair(&b, &a)}) {
    if (!from->ways) continue;
    const auto way = from->ways->find(to->id);
    if (way == from->ways->end()) return std::nullopt;
    longest = std::max(longest.value_or(duration()), way->second);
  }
  return longest;
}

std::vector<lead_candidate> rank_leaders(const site_map& map, node_id leader, const std::string& zone) {
  const auto own = std::ranges::find(map.sites, leader, &site::id);
  const auto slowest_sync = (own == map.sites.end() ? duration() : own->slow_sync) + slower_disk;
  std::vector<lead_candidate> all;
  for (std::size_t i = 0; i < map.sites.size(); ++i) {
    const auto& s = map.sites[i];
    if (!s.votes) continue;
    lead_candidate c{s.id, quorum_time(map, s)};
    if (c.cost) *c.cost += mean_way(map, i);
    c.fit = s.willing && (s.id == leader || (s.ways && c.cost && s.slow_sync < slowest_sync));
    c.in_zone = !zone.empty() && s.zone == zone;
    all.push_back(c);
  }
  // A voter that cannot follow the leader is not ready, which matters more than a zone or an operator's choice.
  const auto cut_off = [&](node_id id) {
    return voters_cut_off(map, *std::ranges::find(map.sites, id, &site::id), id == leader);
  };
  auto fewest = std::ssize(map.sites);
  for (const auto& c : all)
    if (c.fit) fewest = std::min(fewest, cut_off(c.id));
  for (auto& c : all) c.fit = c.fit && cut_off(c.id) == fewest;
  std::ranges::sort(all, {}, [](const lead_candidate& c) {
    return std::tuple(!c.fit, !c.in_zone, c.cost.value_or(duration::max()), c.id);
  });
  return all;
}

void lead_damper::on_new_leader(instant now) {
  if (std::exchange(attempt_, std::nullopt)) changes_.pop_back();  // it has come to that
  changes_.push_back(now);
  if (changes_.size() > counted_changes) changes_.pop_front();
  nearer_since_.clear();
  held_until_ = instant::min();
  new_zone_ = false;
}

void lead_damper::on_attempt(instant now) {
  attempt_.reset();
  on_new_leader(now);
  attempt_ = now;
}

void lead_damper::hold(instant now) {
  held_until_ = now + held_for;
  fit_while_held_ = false;
}

void lead_damper::on_new_zone() {
  held_until_ = instant::min();
  new_zone_ = true;
}

instant lead_damper::calm_from(instant now) const {
  if (changes_.empty()) return now;
  auto pause = first_pause;
  for (std::size_t i = 0; i + 1 < changes_.size(); ++i)
    if (changes_[i] + changes_count_for > changes_.back()) pause = std::min(2 * pause, longest_pause);
  return changes_.back() + pause;
}

lead_damper::verdict lead_damper::look(const std::vector<lead_candidate>& ranked, node_id leader, instant now) {
  const auto own = std::ranges::find(ranked, leader, &lead_candidate::id);
  if (own == ranked.end()) return {};
  std::map<node_id, instant> nearer;
  for (const auto& c : ranked)
    if (c.id != leader && is_nearer(c, *own)) nearer[c.id] = nearer_since_.try_emplace(c.id, now).first->second;
  nearer_since_ = std::move(nearer);
  // An operator may choose a node that is unfit; one that becomes so was not meant.
  if (fit_while_held_ && !own->fit) held_until_ = instant::min();
  fit_while_held_ = own->fit;
  const auto& best = ranked.front();
  if (holds(now) || best.id == leader || !best.fit) return {};
  const bool calm = now >= calm_from(now);
  if (best.in_zone && !own->in_zone) return {best.id, motive::zone, calm || new_zone_};
  if (!own->fit) return {best.id, motive::unfit, calm};
  const auto since = nearer_since_.find(best.id);
  if (since == nearer_since_.end()) return {};
  return {best.id, motive::nearer, calm && now - since->second >= nearer_for};
}

}  // namespace coterie::engine
