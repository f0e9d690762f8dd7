#include "kernel/leader/health_monitor.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "kernel/leader/fitness.hpp"
#include "kernel/leader/leader_gossip.hpp"
#include "kernel/members/broken_links.hpp"
#include "kernel/members/non_voters.hpp"

namespace coterie::engine {

namespace {
constexpr duration report_period = 1s, report_lifetime = 10s;
constexpr duration datagram_timeout = 2s, address_timeout = 5s;
constexpr std::size_t max_reported_links = 64, max_tested_addresses = 64;

std::uint32_t in_us(duration d) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(d / 1us, 0, std::numeric_limits<std::uint32_t>::max()));
}
}  // namespace

// ---- the table -----------------------------------------------------------------------------------------------------

bool impairs(const wire::condition& c) {
  const auto rank = wire::rank_of_condition(c.code);
  const bool is_known = rank < wire::condition_kinds.size();
  return is_known ? wire::condition_kinds[rank].impairs_voter : c.level == wire::severity::critical;
}

health_monitor::impairments health_monitor::impairments_in(const wire::conditions& conditions) {
  impairments found;
  for (const auto& c : conditions)
    if (impairs(c))
      for (const auto& name : c.subjects) found.try_emplace(name, c.summary);
  return found;
}

member_row& health_monitor::add_row(health_table& table, node_id id) const {
  const auto [position, is_new] = table.members.try_emplace(id, member_row{id});
  auto& row = position->second;
  if (!is_new) return row;
  const auto now = k_.ctx.now.steady;
  row.name = k_.names.of(id);
  if (const auto* seen = k_.members.find(id)) {
    row.state = seen->state;
    row.zone = zone_of(seen->info);
    row.place = seen->place;
    row.gossip_round_trip = seen->rtt;
  }
  if (const auto since = alive_since_.find(id); since != alive_since_.end()) row.alive_for = now - since->second;
  row.is_non_voter = is_non_voter(id, k_.members);
  row.is_disk_full = id == k_.ctx.self ? k_.ctx.low_disk : has_full_disk(id, k_.members);
  row.is_disk_failing = has_failing_disk(id, k_.members);
  row.wants_sole_vote = table.transfers_sole_vote && vote_transfer_of(id, k_.members) == vote_transfer::wants_vote;

  const auto& state = k_.replica->machine();
  const auto* record = state.member(id);
  const auto* session = state.newest_session(id);
  row.is_registered = record != nullptr && !record->removed;
  row.has_session = session != nullptr;
  row.is_active = row.has_session && session->active && !session->stopping;
  row.is_stopping = row.state == swim::member_state::stopping;
  for (const auto epoch : state.who().sessions_of(id)) row.is_stopping |= state.session(epoch)->stopping;
  row.has_stopped = record != nullptr && record->stopped && !row.has_session;
  const auto test = unconfirmed_since_.find(id);
  if (test != unconfirmed_since_.end() && now - test->second >= address_timeout)
    row.address = address_state::unreachable;
  if (k_.links.reached(id)) row.address = address_state::reached;
  return row;
}

void health_monitor::add_replication(health_table& table) const {
  const auto now = k_.ctx.now.steady;
  const auto& core = k_.replica->core();
  auto& own = add_row(table, table.self);
  own.responds = true;
  own.stored = core.synced_index();
  own.backlog = 0;  // Raft itself deposes a leader whose disk stalls.
  own.round = std::numeric_limits<std::uint64_t>::max();
  table.is_congested = true;
  for (const auto& follower : core.progress()) {
    auto& row = add_row(table, follower.id);
    row.responds = follower.recently_active;
    row.needs_snapshot = follower.snapshotting;
    row.stored = follower.match;
    if (follower.match) row.backlog = distance(follower.match, core.last_index());
    row.round = follower.round;
    row.silent_for = now - std::max(follower.last_contact, leads_since_);
    const auto& pings = k_.link_checks.pings_to(row.id);
    row.is_lossy = pings.is_lossy(now);
    table.is_congested = table.is_congested && (pings.is_unsteady() || !pings.round_trip(now));
  }
}

health_table health_monitor::build(const impairments& impaired, scope rows) const {
  const auto& state = k_.replica->machine();
  health_table table{k_.ctx.self, k_.replica->core().conf()};
  table.are_voters_changing = table.conf.joint() || !k_.replica->core().conf_committed();
  table.lead_zone = state.globals().lead_zone;
  table.transfers_sole_vote = k_.opt.transfer_vote_on_stop && table.conf.voters.size() == 1;
  for (const auto id : table.conf.members()) add_row(table, id);
  add_replication(table);
  if (rows == scope::electable)
    for (const auto& [id, record] : state.members())
      if (!record.removed && !is_non_voter(id, k_.members)) add_row(table, id);
  if (rows == scope::all) {
    for (const auto& [id, record] : state.members())
      if (!record.removed || state.has_session(id)) add_row(table, id);
    for (const auto& m : k_.members.everybody())
      if (m.state == swim::member_state::stopping) add_row(table, m.info.id);
  }
  if (rows == scope::all && table.transfers_sole_vote)
    for (const auto& [epoch, client] : state.client_sessions())
      if (const auto row = table.members.find(client.node);
          row != table.members.end() && !state.clients().is_revoked(epoch))
        ++(client.active ? row->second.active_instances : row->second.passive_instances);
  for (auto& [id, row] : table.members) {
    if (const auto summary = impaired.find(row.name); summary != impaired.end()) row.impairment = summary->second;
    const auto past = history_.find(id);
    row.has_report = past != history_.end() && past->second.reported_at >= k_.ctx.now.steady - report_lifetime;
    if (!row.has_report) continue;
    row.usual_sync = past->second.report.usual_sync_us * 1us;
    row.slow_sync = past->second.report.slow_sync_us * 1us;
    for (const auto& link : past->second.report.ways) table.round_trips[{id, link.to}] = link.takes_us * 1us;
  }
  // Consensus does not need UDP.
  for (const auto& link : faulty_links(k_.members, &table.conf))
    if (link.fault != link_fault::udp)
      table.unreliable_links.push_back({{link.from->info.id, link.to->info.id}, described(link).text, link.stops_log});
  return table;
}

// ---- every node ----------------------------------------------------------------------------------------------------

void health_monitor::on_member(const swim::event& e) {
  const bool is_alive = is_living(e.who.state);
  (is_alive ? alive_since_ : down_since_).try_emplace(e.who.info.id, k_.ctx.now.steady);
  (is_alive ? down_since_ : alive_since_).erase(e.who.info.id);
}

duration health_monitor::down_for(node_id id) const {
  if (id == k_.ctx.self || alive_since_.contains(id)) return {};
  const auto since = down_since_.find(id);
  return k_.ctx.now.steady - (since == down_since_.end() ? leads_since_ : since->second);
}

void health_monitor::on_disk_space(bool is_low) {
  if (std::exchange(k_.ctx.low_disk, is_low) != is_low) publish_full_disk(is_low, k_.members, k_.ctx.now);
}

// The announcement expires, because the application may be replaced by one that never withdraws it.
void health_monitor::on_announcement(bool is_stopping) {
  announced_until_ = is_stopping ? k_.ctx.now.steady + 1min : instant::min();
  chore();
}

void health_monitor::on_new_leader() {
  if (k_.replica->core().leader() == k_.ctx.self) leads_since_ = k_.ctx.now.steady;
  history_.clear();
  unconfirmed_since_.clear();
  share_report();
}

void health_monitor::chore() {
  using enum vote_transfer;
  if (k_.opt.transfer_vote_on_stop)
    publish_vote_transfer(k_.ctx.now.steady < announced_until_ ? has_announced_stop : wants_vote, k_);
  if (!k_.replica || k_.ctx.now.steady < next_report_) return;
  next_report_ = k_.ctx.now.steady + report_period;
  share_report();
}

void health_monitor::share_report() {
  const auto now = k_.ctx.now.steady;
  const auto& core = k_.replica->core();
  if (core.leader() == k_.ctx.self) refresh_conditions();
  if (!core.conf().contains(k_.ctx.self)) return;
  const auto& syncs = k_.disk.recent_syncs();
  wire::site_report own{{}, in_us(syncs.median(now)), in_us(syncs.slow(now))};
  for (const auto id : core.conf().members())
    if (const auto round_trip = k_.link_checks.pings_to(id).round_trip(now))
      own.ways.push_back({id, in_us(*round_trip)});
  if (core.leader() == k_.ctx.self)
    on_report(k_.ctx.self, own);
  else if (k_.links.up(core.leader()))
    k_.links.send(core.leader(), std::move(own));
}

// ---- the leader ----------------------------------------------------------------------------------------------------

void health_monitor::on_report(node_id from, const wire::site_report& report) {
  if (!k_.replica || k_.replica->leader() != k_.ctx.self || !k_.replica->core().conf().contains(from)) return;
  if (report.ways.size() > max_reported_links) return;
  auto& past = history_.try_emplace(from, history{k_.ctx.now.steady, k_.ctx.now.steady}).first->second;
  past.reported_at = k_.ctx.now.steady;
  past.report = report;
}

health_table health_monitor::watch() {
  test_addresses();
  const auto now = k_.ctx.now.steady;
  auto table = all_members();
  std::erase_if(history_, [&](const auto& past) { return !table.conf.contains(past.first); });
  for (const auto id : table.conf.members()) {
    auto& row = table.members.at(id);
    auto& past = history_.try_emplace(id, history{now, now}).first->second;
    if (std::exchange(past.stored, row.stored) != row.stored || row.backlog == 0) past.stored_at = now;
    if (is_caught_up(row)) past.caught_up_at = now;
    row.stalled_for = now - past.stored_at;
    row.behind_for = now - past.caught_up_at;
  }
  return table;
}

// A member can connect to all others, and yet advertise an address where nobody reaches it. A standby must accept a
// connection there. For other members, an answered datagram is enough, unless they have already failed the test. A
// standby that has failed it would otherwise be dropped and chosen again, over and over.
void health_monitor::test_addresses() {
  const auto now = k_.ctx.now.steady;
  const auto& conf = k_.replica->core().conf();
  const auto is_unconfirmed = [&](node_id id, bool has_failed) {
    const auto* seen = k_.members.find(id);
    return k_.links.up(id) && !k_.links.reached(id) &&
           (has_failed || conf.is_learner(id) || seen == nullptr || !seen->rtt);
  };
  std::erase_if(unconfirmed_since_,
                [&](const auto& test) { return !is_unconfirmed(test.first, now - test.second >= address_timeout); });
  for (const auto id : k_.links.connected()) {
    const auto* record = k_.replica->machine().member(id);
    const bool has_room = unconfirmed_since_.size() < max_tested_addresses || conf.is_learner(id);
    if (record != nullptr && !record->removed && has_room && is_unconfirmed(id, false))
      unconfirmed_since_.try_emplace(id, now);
  }
  for (const auto& [id, since] : unconfirmed_since_) {
    const auto at = k_.links.where(id);
    if (!at || (!conf.is_learner(id) && now - since < datagram_timeout)) continue;
    // After a power loss, the connection to the previous owner of the address seems open, which prevents a new one.
    if (const auto previous = k_.links.answered_at(*at); previous && previous != id && !alive_since_.contains(previous))
      k_.links.close_to(previous);
    k_.links.dial(*at, 1s);
  }
}

}  // namespace coterie::engine
