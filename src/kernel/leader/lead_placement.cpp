#include "kernel/leader/lead_placement.hpp"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/electorate.hpp"
#include "kernel/members/health_report.hpp"
#include "kernel/members/non_voters.hpp"

namespace coterie::engine {

namespace {
constexpr duration survey_period = 1s, report_counts_for = 10s;
constexpr std::size_t most_ways = 64;
constexpr std::string_view reason_key = "leads";

std::uint32_t in_us(duration d) {
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(d).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(us, 0, std::numeric_limits<std::uint32_t>::max()));
}

std::string_view how_it_came(motive m) {
  switch (m) {
    case motive::nearer:
      return "it is nearer to the members than the previous leader";
    case motive::unfit:
      return "the previous leader was passive, stopping or unable to store new data, or was cut off from a member";
    case motive::asked:
    case motive::zone:
      return "an operator requested the change";
    case motive::none:
      break;
  }
  return "it was elected";
}

std::string_view why_it_goes(motive m) {
  if (m == motive::zone) return "is in the preferred leader zone";
  return m == motive::unfit ? "is eligible to lead, unlike the current leader" : "is nearer to the members";
}
}  // namespace

std::string reason_of(node_id leader, const swim::membership& members) { return members.text_of(leader, reason_key); }

bool has_room(node_id id, const swim::membership& members) { return members.text_of(id, low_disk_key).empty(); }

bool can_store(node_id id, const swim::membership& members) {
  return has_room(id, members) && !has_failing_disk(id, members);
}

// ---- every node ----------------------------------------------------------------------------------------------------

void lead_placement::on_role() {
  const auto& core = all_.replica->core();
  if (!core.leader() || (core.leader() == leader_ && core.leader_term() == term_)) return;
  leader_ = core.leader();
  term_ = core.leader_term();
  damper_.on_new_leader(ctx_.now.steady);
  reports_.clear();
  ranking_.clear();
  if (ctx_.opt->level < level_with::lead_by_distance) return;
  if (leader_ != ctx_.self) return tell_leader();
  motive(core.motive()) == motive::asked ? hold() : look();
}

void lead_placement::chore() {
  if (!all_.replica || ctx_.opt->level < level_with::lead_by_distance) return;
  const auto& zone = all_.replica->machine().globals().lead_zone;
  if (zone_ && *zone_ != zone) damper_.on_new_zone();
  zone_ = zone;
  if (ctx_.now.steady < next_) return;
  next_ = ctx_.now.steady + survey_period;
  const auto& core = all_.replica->core();
  all_.distances.sound(core.conf().contains(ctx_.self) ? core.conf().members() : std::vector<node_id>());
  if (core.leader() == ctx_.self)
    look();
  else
    tell_leader();
}

wire::site_report lead_placement::own_report() const {
  const auto& syncs = all_.disk.recent_syncs();
  wire::site_report r{{}, in_us(syncs.median(ctx_.now.steady)), in_us(syncs.slow(ctx_.now.steady))};
  for (const auto id : all_.replica->core().conf().members())
    if (const auto way = all_.distances.measured(id)) r.ways.push_back({id, in_us(*way)});
  return r;
}

// A leader of the first release hangs up on what it does not know.
void lead_placement::tell_leader() {
  const auto& core = all_.replica->core();
  const auto* leader = all_.members.find(core.leader());
  const bool knows = leader != nullptr && (leader->info.protocol_max >= level_with::lead_by_distance ||
                                           !reason_of(core.leader(), all_.members).empty());
  if (knows && core.conf().contains(ctx_.self) && all_.links.up(core.leader()))
    all_.links.send(core.leader(), own_report());
}

result<void> lead_placement::check_zone(const std::string& zone) const {
  std::set<std::string> zones;
  for (const auto& m : all_.members.everybody())
    if (m.state != swim::member_state::left) zones.insert(zone_of(m.info));
  if (zone.empty() || zones.contains(zone)) return {};
  zones.erase("");
  return fail(errc::not_found, zones.empty() ? "no member has a zone: give each one with --tag zone=NAME"
                                             : fmt::format("no member is in the zone '{}'; the known zones are: {}",
                                                           zone, fmt::join(zones, ", ")));
}

// ---- the leader ----------------------------------------------------------------------------------------------------

void lead_placement::on_report(node_id from, const wire::site_report& r) {
  if (all_.replica && all_.replica->leader() == ctx_.self && all_.replica->core().conf().contains(from) &&
      r.ways.size() <= most_ways)
    reports_[from] = {ctx_.now.steady, r};
}

void lead_placement::hold() {
  if (ctx_.opt->level < level_with::lead_by_distance) return;
  zone_ = all_.replica->machine().globals().lead_zone;  // the later word counts
  damper_.hold(ctx_.now.steady);
  look();
}

site lead_placement::site_of(const swim::member& m, const std::vector<raft::progress_view>& progress) const {
  const auto& core = all_.replica->core();
  const auto id = m.info.id;
  site s{id, zone_of(m.info), core.conf().is_voter(id)};
  const auto* session = all_.replica->machine().newest_session(id);
  // A leader without a session is about to open one.
  const bool active = session != nullptr ? session->active && !session->stopping : id == ctx_.self;
  std::optional<wire::site_report> told;
  if (id == ctx_.self) {
    s.willing = active && !ctx_.low_disk && !has_failing_disk(id, all_.members);
    told = own_report();
  } else {
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    s.willing = active && m.state == swim::member_state::alive && can_store(id, all_.members) && p != progress.end() &&
                keeps_up(*p, core.last_index()) && !all_.distances.is_lossy(id);
    s.follows = p != progress.end() && p->recently_active;
    if (const auto r = reports_.find(id); r != reports_.end()) told = r->second.what;
  }
  if (is_non_voter(id, all_.members)) s.willing = false;
  if (!told) return s;
  s.usual_sync = std::chrono::microseconds(told->usual_sync_us);
  s.slow_sync = std::chrono::microseconds(told->slow_sync_us);
  s.ways.emplace();
  for (const auto& w : told->ways) (*s.ways)[w.to] = std::chrono::microseconds(w.takes_us);
  return s;
}

site_map lead_placement::survey() const {
  const auto& conf = all_.replica->core().conf();
  const auto progress = all_.replica->core().progress();
  site_map map{{}, conf.voters.size()};
  std::vector<swim::coordinate> places;
  for (const auto id : conf.members())
    if (const auto* m = all_.members.find(id); m != nullptr && (id == ctx_.self || is_living(m->state))) {
      map.sites.push_back(site_of(*m, progress));
      places.push_back(m->place);
    }
  for (const auto& [id, record] : all_.replica->machine().members()) {
    const auto* m = all_.members.find(id);
    if (record.removed || conf.contains(id) || m == nullptr || !is_living(m->state)) continue;
    std::vector<duration> ways;
    for (const auto& place : places)
      if (const auto way = estimate(m->place, place)) ways.push_back(*way);
    if (ways.size() == places.size()) map.others.push_back(std::move(ways));
  }
  return map;
}

void lead_placement::look() {
  const auto now = ctx_.now.steady;
  auto& core = all_.replica->core();
  std::erase_if(reports_, [&](const auto& r) { return now - r.second.came > report_counts_for; });
  ranking_ = rank_leaders(survey(), ctx_.self, all_.replica->machine().globals().lead_zone);
  if (all_.distances.is_congested()) damper_.on_congestion();
  const auto verdict = damper_.look(ranking_, ctx_.self, now);
  if (auto text = reason(verdict); text != told_ || reason_of(ctx_.self, all_.members).empty()) {
    told_ = std::move(text);
    std::ignore = all_.members.set_user(std::string(reason_key), to_bytes(told_), ctx_.now);
  }
  const bool steady = all_.replica->leading() && core.conf_committed() && !core.conf().joint();
  if (!verdict.now || !steady || ctx_.end != end_wanted::none) return;
  if (!core.transfer_leadership(verdict.better, now, static_cast<std::uint8_t>(verdict.why))) return;
  damper_.on_attempt(now);
  ctx_.stats.add("leader.moves");
  const auto why = verdict.why == motive::unfit
                       ? "this node is passive, stopping, unable to store new data or cut off from a member"
                       : fmt::format("it {}", why_it_goes(verdict.why));
  ctx_.log(log_level::info,
           fmt::format("transferring leadership to {}, because {}", all_.names.of(verdict.better), why));
}

// Without figures, and without names of any length: gossip carries it to all members whenever it changes.
std::string lead_placement::reason(const lead_damper::verdict& v) const {
  const auto& core = all_.replica->core();
  if (core.conf().voters.size() == 1) return "it is the only voter";
  if (damper_.holds(ctx_.now.steady)) return "an operator chose it, which suspends automatic placement for an hour";
  const auto came = how_it_came(motive(core.motive()));
  if (v.better) return fmt::format("{}; another voter {}, and will take over", came, why_it_goes(v.why));
  const auto own = std::ranges::find(ranking_, ctx_.self, &lead_candidate::id);
  if (own != ranking_.end() && own->in_zone) return "it is in the preferred leader zone";
  if (!all_.replica->machine().globals().lead_zone.empty())
    return fmt::format("{}; no voter in the preferred leader zone is eligible", came);
  if (own != ranking_.end() && !own->fit) return fmt::format("{}; no other voter is eligible", came);
  return fmt::format("{}, and no other voter would respond notably faster", came);
}

}  // namespace coterie::engine
