#include "node/report.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "base/time_text.hpp"
#include "kernel/leader/leader_gossip.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/key_names.hpp"
#include "kernel/requests/outbox.hpp"
#include "node/quotas.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr duration tolerated_lag = 1s;
// Evaluating the conditions visits each member and queue. The period grows with their number to keep an idle node idle.
constexpr duration min_conditions_period = 1s, max_conditions_period = 20s, conditions_period_per_subject = 50ms;

wire::member_standing standing_of(swim::member_state s) {
  using enum wire::member_standing;
  switch (s) {
    case swim::member_state::alive:
      return alive;
    case swim::member_state::suspect:
      return suspect;
    case swim::member_state::stopping:
      return stopping;
    case swim::member_state::unreachable:
      return unreachable;
    case swim::member_state::left:
      return left;
  }
  return unknown;
}

/// The founders of an empty cluster join in view 1, whereas the first node of a restored one continues the old views.
bool is_restored(const swim::acceptor_state& genesis, const machine::machine& state) {
  if (!genesis.committed || genesis.committed->voters.empty()) return false;
  const auto* founder = state.member(genesis.committed->voters.front());
  return founder != nullptr && founder->view_joined > 1;
}
}  // namespace

wire::node_phase reporter::phase() const {
  using enum wire::node_phase;
  if (ctx_.failed) return failed;
  if (ctx_.end != end_wanted::none) return ctx_.end == end_wanted::leave ? leaving : stopping;
  if (ctx_.opt->gossip_only) return active;
  if (!all_.replica) return all_.healer ? joining : forming;
  if (!all_.joining.is_member()) return joining;
  return all_.activity.phase() != active || all_.session.valid() ? all_.activity.phase() : joining;
}

wire::status_info reporter::brief_status() const {
  wire::status_info s;
  s.node = ctx_.opt->name;
  s.state = phase();
  if (all_.replica) {
    s.quorum = outbox::quorum_contact(&*all_.replica, ctx_.now.steady);
    s.ready = s.state == wire::node_phase::active && shown_ == s.state && s.quorum && keeps_up() &&
              !all_.disk_watch.is_hung();
  } else {
    s.ready = ctx_.opt->gossip_only;
  }
  return s;
}

wire::status_info reporter::status() const {
  auto s = brief_status();
  s.cluster = ctx_.opt->cluster;
  s.version = ctx_.opt->version;
  s.id = ctx_.cluster;
  s.self = ctx_.self;
  s.boot = ctx_.boot;
  s.level = all_.levels.report();
  s.passive = all_.activities.passive();
  s.other_clusters = all_.others.list();
  if (all_.replica) {
    const auto& c = all_.replica->core();
    s.leader = c.leader() ? all_.names.of(c.leader()) : "";
    s.leader_reason = reason_of(c.leader(), all_.members);
    s.lead_zone = all_.replica->machine().globals().lead_zone;
    s.view = all_.replica->machine().globals().view;
    s.term = c.current_term().value;
    s.commit = c.commit().value;
    s.applied = c.applied().value;
    s.read_lease_ms = static_cast<std::uint32_t>(c.conf().read_lease.count());
    s.quorum_size = static_cast<std::uint32_t>(c.conf().voters.size());
    const auto lives = [&](node_id id) { return id == ctx_.self || all_.members.lives(id); };
    s.quorum_alive = static_cast<std::uint32_t>(std::ranges::count_if(c.conf().voters, lives));
    s.place.role = all_.names.role_of(ctx_.self);
    if (const auto parent = all_.relay.parent()) {
      s.place.parent = all_.names.of(parent);
      s.place.depth = all_.relay.depth();
    }
    s.place.children = static_cast<std::uint32_t>(all_.relay.children());
    s.has_recovered = has_had_session_ || all_.reads.age().has_value();
    s.is_restored = all_.genesis && is_restored(all_.genesis->state(), all_.replica->machine());
    s.quotas = quotas_of(all_.replica->machine(), ctx_.now.wall);
  }
  all_.health.add_to(s);
  for (const counters* c : std::initializer_list<const counters*>{&ctx_.stats, &all_.members.stats()})
    for (const auto& [k, v] : c->all()) s.counters[std::string(k)] += v;
  if (all_.genesis)
    for (const auto& [k, v] : all_.genesis->stats().all()) s.counters[std::string(k)] += v;
  if (all_.replica) {
    for (const auto& [k, v] : all_.replica->core().stats().all()) s.counters[std::string(k)] += v;
    for (const auto& [k, v] : all_.replica->machine().stats().all()) s.counters[std::string(k)] += v;
  }
  return s;
}

std::optional<wire::member_info> reporter::member(node_id id) const {
  const auto* seen = all_.members.find(id);
  const auto* known = all_.replica ? all_.replica->machine().member(id) : nullptr;
  if (!seen && (!known || known->removed)) return std::nullopt;
  wire::member_info i;
  i.id = id;
  i.role = all_.names.role_of(id);
  if (!seen) {  // Gossip has not met it since this node started.
    i.name = known->name;
    i.state = known->failed ? wire::member_standing::failed : wire::member_standing::unreachable;
    i.stopped = i.state == wire::member_standing::unreachable && all_.health.has_stopped(id);
    i.at = known->at;
    return i;
  }
  i.name = seen->info.name;
  i.state = standing_of(seen->state);
  if (known && known->removed) i.state = wire::member_standing::left;
  if (known && known->failed && !is_living(seen->state)) i.state = wire::member_standing::failed;
  i.stopped = i.state == wire::member_standing::unreachable && all_.health.has_stopped(id);
  i.version = seen->info.version;
  i.at = seen->info.at;
  i.since = seen->since;
  if (seen->rtt) i.rtt_ms = std::chrono::duration<double, std::milli>(*seen->rtt).count();
  i.tags = seen->info.tags;
  i.self = id == ctx_.self;
  i.keys = keys_of(all_.members, id);
  i.activity = all_.activities.of(id);
  i.leader = all_.replica && all_.replica->leader() == id;
  return i;
}

wire::member_list reporter::members(bool places) const {
  wire::member_list out;
  for (const auto& m : all_.members.everybody()) out.members.push_back(*member(m.info.id));
  std::map<node_id, std::uint64_t> matched;
  if (all_.replica) {
    for (const auto& [id, m] : all_.replica->machine().members())
      if (!m.removed && !all_.members.find(id)) out.members.push_back(*member(id));
    for (const auto& p : all_.replica->core().progress()) matched[p.id] = p.match.value;
    matched[ctx_.self] = all_.replica->core().applied().value;
  }
  const auto tree = all_.replica && places ? all_.tree.tree(*all_.replica) : relay_tree({}, ctx_.opt->relay_fan_out);
  // What is true of this node; of the others what should be, as far as this one knows.
  const auto place = [&](wire::member_info& i) {
    if (i.role != wire::member_role::observer) return;
    const auto parent = i.self ? all_.relay.parent() : tree.first_parent(i.id);
    if (!parent) return;
    i.parent = all_.names.of(parent);
    i.depth = i.self ? all_.relay.depth() : tree.depth(i.id);
  };
  for (auto& i : out.members) {
    if (const auto it = matched.find(i.id); it != matched.end()) i.log = it->second;
    place(i);
  }
  all_.health.add_to(out);
  std::sort(out.members.begin(), out.members.end(),
            [](const auto& a, const auto& b) { return std::tie(a.name, a.id) < std::tie(b.name, b.id); });
  return out;
}

result<wire::explanation> reporter::explain(const std::string& node) const {
  const auto who = all_.names.find(node);
  if (!who) return tl::unexpected(who.error());
  wire::explanation e;
  const auto list = members().members;
  if (const auto it = std::ranges::find(list, *who, &wire::member_info::id); it != list.end()) {
    e.who = *it;
  } else {  // out of the registry, and forgotten by gossip
    e.who.name = all_.names.of(*who);
    e.who.id = *who;
    e.who.state = wire::member_standing::left;
  }
  if (const auto* seen = all_.members.find(*who)) {
    e.epoch = seen->inc.epoch.value;
    e.counter = seen->inc.counter;
  }
  e.local_health = all_.members.local_health();
  e.transitions = history_.of(*who);
  return e;
}

result<wire::round_trip> reporter::round_trip(const wire::get_round_trip& q) const {
  const auto from = q.from.empty() ? result<node_id>(ctx_.self) : all_.names.find(q.from);
  const auto to = all_.names.find(q.to);
  if (!from) return tl::unexpected(from.error());
  if (!to) return tl::unexpected(to.error());
  if (*from == *to)
    return fail(errc::bad_argument, "a round-trip time can be estimated only between two different nodes");
  const auto *a = all_.members.find(*from), *b = all_.members.find(*to);
  if (!a || !b)
    return fail(errc::unavailable,
                fmt::format("there is no latency estimate for {} yet: try again later", a ? q.to : q.from));
  const auto ms = [](duration d) { return std::chrono::duration<double, std::milli>(d).count(); };
  wire::round_trip r{a->info.name, b->info.name, {}, {}, std::max(a->place.error, b->place.error)};
  if (const auto way = estimate(a->place, b->place)) r.estimated_ms = ms(*way);
  for (const auto* m : {a, b})
    if (m->rtt) r.measured_ms = ms(*m->rtt);  // of a pair, only one is another than this node
  if (*from != ctx_.self && *to != ctx_.self) r.measured_ms.reset();
  return r;
}

void reporter::say(const swim::event& e) {
  const std::string what = e.kind == swim::event_kind::alive_again ? "alive" : swim::to_string(e.kind);
  history_.note(e.who.info.id, ctx_.now.wall, what, e.evidence);
  std::map<std::string, std::string> fields = {{"node", e.who.info.name},
                                               {"id", e.who.info.id.str()},
                                               {"address", e.who.info.at.str()},
                                               {"evidence", e.evidence}};
  if (e.kind == swim::event_kind::unreachable && all_.health.has_stopped(e.who.info.id)) fields["stopped"] = "true";
  if (e.accuser) fields["by"] = all_.names.of(e.accuser);
  events_.say("member." + what, fields);
  const bool is_registered = all_.replica && all_.replica->machine().member(e.who.info.id) != nullptr;
  if (e.who.info.id != ctx_.self) all_.incidents.on_gossip(e, is_registered, ctx_.now.steady);
}

void reporter::announce(const machine::happening& h) {
  const auto number = [](std::uint64_t v) { return fmt::format("{}", v); };
  visit_in(machine::kernel_happenings(), h,
           overloaded{
               [&](const machine::session_opened& x) {
                 events_.say("session.opened",
                             {{"node", all_.names.of(x.session.node)}, {"epoch", number(x.session.epoch.value)}});
               },
               [&](const machine::session_ended& x) {
                 events_.say("session.ended", {{"node", all_.names.of(x.node)},
                                               {"epoch", number(x.epoch.value)},
                                               {"how", x.expired ? "expired" : "closed"}});
                 if (x.expired) log_expiry(x);
               },
               [](const machine::activity_changed&) {},  // node/activities.cpp
               [&](const machine::member_changed& x) {
                 if (x.what == machine::member_change::failed)
                   events_.say("member.failed", {{"node", x.member.name},
                                                 {"id", x.member.id.str()},
                                                 {"evidence", history_.last(x.member.id, "unreachable")}});
                 history_.note(x.member.id, events_.event_time(), to_string(x.what), fmt::format("view {}", x.view));
                 events_.say("view.changed", {{"view", number(x.view)},
                                              {"node", x.member.name},
                                              {"id", x.member.id.str()},
                                              {"change", to_string(x.what)}});
                 if (x.what == machine::member_change::removed) log_removal(x.member);
               },
               [](const machine::key_bound&) {},
               [&](const machine::level_raised& x) {
                 events_.say("level.raised", {{"level", number(x.level)}});
               },
           });
}

// Under load there is always something to apply: what counts is how long ago it was committed.
bool reporter::keeps_up() const {
  const auto& c = all_.replica->core();
  return c.applied() >= c.commit() || ctx_.now.steady < reached_ + tolerated_lag;
}

void reporter::watch_log() {
  const auto& c = all_.replica->core();
  if (c.applied() < mark_.committed) return;
  reached_ = std::exchange(mark_, {c.commit(), ctx_.now.steady}).at;
}

void reporter::watch_phase() {
  if (all_.replica) watch_log();
  has_had_session_ = has_had_session_ || all_.session.valid();
  const auto now = phase(), before = std::exchange(shown_, now);
  const bool open = all_.activity.wanted(), was_open = std::exchange(shown_open_, open);
  if (now != before || open != was_open) ctx_.emit(phase_changed{now, open});
  if (now == before) return;
  const auto text_of = [](wire::node_phase p) {
    return p == wire::node_phase::unknown ? std::string() : std::string(to_string(p));
  };
  events_.say("node.state", {{"state", text_of(now)}, {"before", text_of(before)}});
  if (all_.replica) log_phase(now, before);
  if (ctx_.end != end_wanted::none) all_.incidents.on_stopping(ctx_.now.steady);
}

// ---- the log -------------------------------------------------------------------------------------------------------

void reporter::chore() {
  if (ctx_.now.steady >= next_conditions_) log_conditions();
  if (all_.replica) log_raft_violations();
}

void reporter::log_raft_violations() {
  const auto log = [this](const char* counter, std::string_view what) {
    const auto unlogged = all_.replica->core().stats().get(counter) - logged_violations_.get(counter);
    if (unlogged == 0) return;
    logged_violations_.add(counter, unlogged);
    auto text = fmt::format(
        "{}, so the replicas may differ: run coterie cluster verify, and report this as a bug in coterie unless a "
        "voter's disk was copied or rolled back [{}]",
        what, counter);
    all_.incidents.on_change(counter, {log_level::error, std::move(text)}, ctx_.now.steady);
  };
  log("raft_two_leaders", "two nodes claim to be the leader of the same term");
  log("raft_conflict_below_commit", "another node's log contradicts an entry that is committed here");
}

void reporter::log_conditions() {
  if (ctx_.end == end_wanted::stop) return;  // A node that stops loses its quorum and its peers on purpose.
  const auto queues = all_.replica ? queues_in(all_.replica->machine()).all().size() : 0;
  const auto period = conditions_period_per_subject * static_cast<int>(all_.members.everybody().size() + queues);
  next_conditions_ = ctx_.now.steady + std::clamp(period, min_conditions_period, max_conditions_period);
  all_.incidents.on_conditions(all_.health.conditions(), ctx_.now.steady);
}

void reporter::log_leader() {
  const auto& c = all_.replica->core();
  auto text = fmt::format("{} is the leader in term {}", all_.names.of(c.leader()), c.leader_term());
  all_.incidents.on_change("leader", {log_level::info, std::move(text)}, ctx_.now.steady);
}

// Until its first session opens, a node applies entries that may be much older than its start.
void reporter::log_agreed(node_id id, incident_log::member_change change) {
  if (has_had_session_ && id != ctx_.self) all_.incidents.on_member_change(std::move(change), ctx_.now.steady);
}

// The session of a removed member expires too, such as that of each old member after a restore.
void reporter::log_expiry(const machine::session_ended& x) {
  const auto& state = all_.replica->machine();
  if (const auto* m = state.member(x.node); m == nullptr || m->removed) return;
  const auto* newest = state.newest_session(x.node);
  log_agreed(x.node, {incident_log::aspect::session, all_.names.of(x.node),
                      newest != nullptr && newest->epoch > x.epoch
                          ? "has a new session, and any locks of its previous one have now been released"
                          : "did not renew its session in time, so any locks that it held were released"});
}

void reporter::log_removal(const machine::member_record& m) {
  const bool is_replaced = all_.members.find_name(m.name).value_or(m.id) != m.id;
  const auto* what = is_replaced   ? "has a new node id, so its old one was removed"
                     : m.forgotten ? "was away for too long, and is no longer a member"
                                   : "was removed from the cluster";
  log_agreed(m.id, {incident_log::aspect::membership, m.name, what,
                    fmt::format("{} id {}", is_replaced ? "old" : "node", m.id.short_str())});
}

// The restore itself counts as the founder's first boot (new_cluster.cpp).
void reporter::log_restore() {
  if (!all_.genesis || ctx_.boot != boot_epoch(2)) return;
  const auto& genesis = all_.genesis->state();
  const auto& state = all_.replica->machine();
  if (is_restored(genesis, state) && genesis.committed->lists(ctx_.self))
    ctx_.log(log_level::info,
             fmt::format(
                 "this node is starting a new cluster from restored or recovered data, whose last log entry is from {}",
                 rfc3339(state.globals().last_stamp)));
}

void reporter::log_phase(wire::node_phase now, wire::node_phase before) {
  const auto say = [this](const char* text) {
    all_.incidents.on_change("state", {log_level::info, text}, ctx_.now.steady);
  };
  if (before == wire::node_phase::unknown) log_restore();
  if (now == wire::node_phase::active)
    say("ready: this node is an active member of the cluster");
  else if (now == wire::node_phase::passive)
    say("passive: this node accepts no locks or job runs until it is activated");
  else if (now == wire::node_phase::joining && before == wire::node_phase::active)
    say("not ready: this node lost contact with the cluster");
}

}  // namespace coterie::engine
