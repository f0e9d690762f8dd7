#include "kernel/leader/leadership.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "kernel/members/leader_findings.hpp"
#include "kernel/members/non_voters.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr duration duty_period = 100ms;
constexpr std::chrono::milliseconds claimed_ahead{100};  // runs, before their time
// These limit one turn. Each duty is an entry of the log. To choose an owner, the leader compares all nodes that have
// the runner.
constexpr std::size_t max_duties = 128, max_compared = 65'536;
constexpr duration greeting_timeout = 5s;  // After this time, a silent member no longer delays a forced rise.
constexpr std::size_t max_open_rounds = 1'000;
constexpr duration clocks_period = 10s;  // a clock that stands still is off by more each moment
}  // namespace

leadership::leadership(kernel& k, const health_monitor& m, executor& e)
    : ctx_(k.ctx),
      links_(k.links),
      members_(k.members),
      replica_(k.replica),
      names_(k.names),
      levels_(k.levels),
      guard_(k.upgrade_guard),
      monitor_(m),
      executor_(e),
      events_(k.events),
      keeper_(k.ctx),
      client_keeper_(k.ctx),
      job_watch_(k.ctx),
      cut_(k.opt.views) {}

bool leadership::on_role() {
  const auto& c = replica_->core();
  const bool leads = c.current_role() == raft::role::leader;
  if (leads && (!leads_ || led_ != c.current_term())) {
    keeper_.on_lead();
    client_keeper_.on_lead();
    job_watch_.on_lead();
    replica_->look(job_watch_.look(replica_->time()));
    behind_ = false;
    cut_.start_over();
    led_ = c.current_term();
    last_duty_ = {};
    inherited_ = c.last_index();
    leaves_.clear();
    next_ = ctx_.now.steady;
    rounds_.clear();
  } else if (!leads && leads_) {
    keeper_.on_follow();
    client_keeper_.on_follow();
    rounds_.clear();
  }
  leads_ = leads;
  const bool again = c.leader() && std::exchange(followed_, c.leader_term()) != c.leader_term();
  if (c.leader() == leader_) return again;
  leader_ = c.leader();
  const auto name = leader_ ? names_.of(leader_) : std::string();
  events_.say("leader.changed", {{"leader", name}, {"term", fmt::format("{}", c.current_term())}});
  return leader_ != node_id{};
}

// ---- commands ------------------------------------------------------------------------------------------------------

void leadership::submit(machine::command_body body) {
  if (!replica_ || !replica_->leader()) return;
  if (replica_->leader() == ctx_.self) return void(propose({std::move(body)}));
  machine::command c;
  c.body = std::move(body);
  links_.send(replica_->leader(), wire::forward{{wire::encode(c)}});
}

bool leadership::propose(std::vector<machine::command_body> bodies) {
  std::vector<machine::command> commands;
  for (auto& b : bodies) {
    commands.emplace_back();
    commands.back().body = std::move(b);
  }
  const auto last = replica_->propose(commands);
  if (last) last_duty_ = *last;
  return last.has_value();
}

void leadership::request_leave() {
  if (replica_->leader() == ctx_.self) return admit_leave(ctx_.self);
  submit(machine::remove_member{ctx_.self, true});
}

// The entries of earlier leaders may remove members too, so they must have been applied.
void leadership::admit_leave(node_id id) {
  if (!replica_->leading() || !leads_ || replica_->core().applied() < inherited_) return;
  std::erase_if(leaves_, [this](const auto& leave) { return leave.second <= replica_->core().applied(); });
  const auto stays = [&](const auto& m) {
    return may_stay_for(id, m.second, members_) && !leaves_.contains(m.first) &&
           (m.first == ctx_.self ? ctx_.end != end_wanted::stop : members_.lives(m.first));
  };
  if (leaves_.contains(id) || std::ranges::none_of(replica_->machine().members(), stays)) return;
  if (propose({machine::remove_member{id, true}})) leaves_[id] = last_duty_;
}

// ---- duties --------------------------------------------------------------------------------------------------------

instant leadership::next_wake() const {
  if (!replica_ || !replica_->leading()) return never;
  return is_below_base_level() ? ctx_.now.steady + duty_period : std::min(keeper_.next_wake(), next_);
}

void leadership::settle() {
  if (!replica_ || !replica_->leading()) return;
  // One confirmation round for every keepalive of this turn, begun after their receipt.
  auto waiting = keeper_.take_unconfirmed();
  for (const auto& w : client_keeper_.take_unconfirmed()) waiting.push_back(w);
  if (!waiting.empty()) {
    const auto id = ctx_.fresh_round();
    rounds_[id] = std::move(waiting);
    replica_->core().confirm_leadership(id, ctx_.now.steady);
    if (rounds_.size() > max_open_rounds) rounds_.erase(rounds_.begin());
  }
  if (is_below_base_level()) return force_base_level();
  if (ctx_.now.steady >= next_ || ctx_.now.steady >= keeper_.next_wake()) {
    next_ = ctx_.now.steady + duty_period;
    for (const auto e : keeper_.due(replica_->machine().sessions())) {
      if (!propose({machine::expire_session{e, replica_->core().current_term()}})) break;
      keeper_.on_expiring(e);
    }
    expire_clients();
    reconcile_read_lease();
    executor_.reconcile();
    replica_->look(job_watch_.look(replica_->time()));  // also while the log is busy
    duties_due_ = true;
  }
  // What is proposed changes the state when it is applied: then the next part of what is due is proposed, at once.
  if (last_duty_ > replica_->core().applied()) return;
  if (std::exchange(duties_due_, false)) {
    reconcile_view();
    reap_members();
    reconcile_level();
    revoke_expired_tokens();
    replica_->keep_time();
    propose_duties();
  } else if (behind_) {
    propose_duties();
  }
}

void leadership::propose_duties() {
  const auto& m = replica_->machine();
  job_watch_.on_tags(ctx_.self, members_.self().tags);
  auto look = job_watch_.look(replica_->time());
  look.ahead = claimed_ahead;
  look.leapt = replica_->untold_leaps();
  for (const auto& c : clocks_.wrong) look.avoided.push_back(c.id);
  const auto max =
      std::clamp<std::size_t>(max_compared / (m.sessions().size() + m.client_sessions().size() + 1), 16, max_duties);
  auto due = m.duties(look, max);
  behind_ = due.commands.size() >= max;
  if (replica_->hold_back(due.commands)) due.all = false, behind_ = true;
  if (auto commands = std::move(due.commands); !commands.empty() && !propose(std::move(commands)))
    behind_ = false;
  else
    job_watch_.proposed(look, due);
  const auto wake_at = [&](std::optional<wall_time> t) {
    if (t) next_ = std::min(next_, ctx_.now.steady + std::max<duration>(*t - look.now, 1ms));
  };
  wake_at(m.next_duty(look.now));
  if (const auto next = m.next_duty(look.now + look.ahead)) wake_at(*next - look.ahead);
}

// The configuration follows the setting of read leases.
void leadership::reconcile_read_lease() {
  auto& c = replica_->core();
  const auto lease = replica_->machine().globals().read_lease;
  if (!c.conf_committed() || c.conf().joint() || lease == c.conf().read_lease) return;
  if (c.propose_read_lease(lease, ctx_.now.steady))
    ctx_.log(log_level::info,
             lease.count() == 0
                 ? "reads are confirmed by a quorum from now on"
                 : fmt::format("the leader serves reads under a read lease of {} ms from now on", lease.count()));
}

// The view follows gossip, one entry for all that failed or came back together.
void leadership::reconcile_view() {
  std::vector<sighting> all;
  for (const auto& [id, m] : replica_->machine().members()) {
    if (m.removed) continue;
    sighting s{.id = id, .failed = m.failed, .stopped = m.stopped, .seen = {}};
    // A node that lets its session expire at a graceful stop has not failed.
    for (const auto epoch : replica_->machine().who().sessions_of(id))
      s.stopped |= replica_->machine().session(epoch)->stopping;
    if (id == ctx_.self)
      s.seen = swim::member_state::alive;
    else if (const auto* seen = members_.find(id))
      s.seen = seen->state;
    all.push_back(s);
  }
  if (auto change = cut_.next(all, ctx_.now.steady)) propose({std::move(*change)});
}

// Removes the members without a vote that have been gone for too long.
void leadership::reap_members() {
  constexpr std::size_t max_removals = 64;
  const auto& state = replica_->machine();
  const auto& rules = ctx_.opt->voters;
  const auto now = replica_->lived();
  std::vector<machine::command_body> removals;
  for (const auto& [id, m] : state.members()) {
    if (m.removed || m.away == wall_time() || replica_->core().conf().is_voter(id) || state.has_session(id)) continue;
    const bool is_transient = m.stopped && has_flag(id, wire::transient_tag, members_);
    const bool is_overdue = now - m.away >= (is_transient ? rules.forget_transient_after : rules.forget_after);
    if (is_overdue && monitor_.down_for(id) >= rules.dead_grace && removals.size() < max_removals)
      removals.emplace_back(machine::remove_member{id, false, true});
  }
  if (!removals.empty()) propose(std::move(removals));
}

// The rise cannot be undone. The only voter of a pair is elected at once, before its old partner could object.
void leadership::force_base_level() {
  if (std::max(inherited_, last_duty_) > replica_->core().applied()) return;
  std::vector<node_id> silent;
  for (const auto& s : levels_.sightings())
    if (const auto id = s.member->id; !guard_.has_greeted(id) && !guard_.is_former_member(id)) silent.push_back(id);
  links_.keep(silent);
  const auto is_awaited = [this](node_id id) { return monitor_.down_for(id) < greeting_timeout; };
  if (std::ranges::none_of(silent, is_awaited) && guard_.obstacles().empty()) reconcile_level();
}

void leadership::reconcile_level() {
  auto next = next_level(replica_->machine().globals().level, levels_.sightings());
  if (next.empty()) return;
  const bool raises = holds_alternative<machine::raise_level>(next.back());
  if (propose(std::move(next)) && raises) raised_ = last_duty_;
}

// ---- sessions ------------------------------------------------------------------------------------------------------

// Thousands may expire together, for example when a network fails.
void leadership::expire_clients() {
  constexpr std::size_t max_expiries = 1'000;
  auto due = client_keeper_.due(replica_->machine().client_sessions());
  if (due.empty()) return;
  due.resize(std::min(due.size(), max_expiries));
  std::vector<machine::command_body> commands;
  commands.reserve(due.size());
  for (const auto e : due) commands.emplace_back(machine::expire_session{e, replica_->core().current_term()});
  if (!propose(std::move(commands))) return;
  for (const auto e : due) client_keeper_.on_expiring(e);
}

// Without this, such a session would be granted locks and work until its lease expires.
void leadership::revoke_expired_tokens() {
  const auto& m = replica_->machine();
  auto commands = m.clients().revocations_due(m, ctx_.now.wall, max_duties);
  if (!commands.empty()) propose(std::move(commands));
}

void leadership::on_client_opened(session_epoch epoch) {
  if (const auto* s = replica_->machine().session(epoch); s != nullptr && leads_) job_watch_.on_renewed(*s);
}

void leadership::on_client_ended(session_epoch epoch) {
  if (!leads_) return;
  client_keeper_.on_ended(epoch);
  job_watch_.on_silent(epoch);
}

void leadership::on_keepalive(node_id from, const wire::keepalive& k) {
  const auto* teller = replica_->machine().session(k.epoch);
  const bool is_client = teller != nullptr && teller->is_client;
  // The sender refuses the renewal when it has caught up.
  if (is_client && replica_->machine().clients().is_revoked(k.epoch)) return;
  (is_client ? client_keeper_ : keeper_).on_keepalive({from, k.epoch, k.id});
  if (teller == nullptr) return;
  // What was sent to an earlier leader may come of a process that has ended since: whoever stood still passes it on.
  if (!k.leader || k.leader == replica_->core().current_term()) job_watch_.on_renewed(*teller);
  for (const auto id : k.unanswered)
    if (replica_->machine().members().contains(id)) cut_.on_unanswered(teller->node, id, ctx_.now.steady);
}

std::optional<std::vector<wire::keepalive_ack>> leadership::on_round(const raft::read_state& r) {
  const auto it = rounds_.find(r.id);
  if (it == rounds_.end()) return std::nullopt;
  std::vector<wire::keepalive_ack> mine;
  if (r.ok) mine = acknowledge(it->second, r.index);
  rounds_.erase(it);
  return mine;
}

// The round is confirmed: rules (a) and (b) of docs/internals/consensus.md 1.9 are looked at now, when the acks leave.
// `commit` was this leader's when the round began.
std::vector<wire::keepalive_ack> leadership::acknowledge(const std::vector<session_keeper::waiting>& list,
                                                         log_index commit) {
  std::vector<wire::keepalive_ack> mine;
  if (!replica_->leading() || !keeper_.leading()) return mine;
  std::map<node_id, wire::keepalive_acks> acks;  // who passed several on gets one answer
  for (const auto& w : list) {
    const bool exists = replica_->machine().session(w.epoch) != nullptr;
    if (exists && !(keeper_.may_ack(w.epoch) && client_keeper_.may_ack(w.epoch))) continue;
    // A follower may have applied the Open before this leader has: not gone, only not here yet. The node asks again.
    if (!exists && log_index(w.epoch.value) > replica_->core().applied()) continue;
    const wire::keepalive_ack ack{w.epoch, w.id, !exists, commit};
    (w.from == ctx_.self ? mine : acks[w.from].list).push_back(ack);
  }
  for (auto& [to, a] : acks) links_.send(to, std::move(a));
  return mine;
}

// ---- members -------------------------------------------------------------------------------------------------------

void leadership::on_member(const swim::event& e) {
  cut_.on_event(e, ctx_.now.steady);
  if (e.who.state == swim::member_state::left)
    job_watch_.on_gone(e.who.info.id);
  else
    job_watch_.on_tags(e.who.info.id, e.who.info.tags);
}

void leadership::on_refused(node_id id) {
  if (!keeper_.leading()) return;
  for (const auto& [epoch, s] : replica_->machine().sessions())
    if (s.node == id) job_watch_.on_silent(epoch);
}

void leadership::on_session_ended(const machine::session_ended& x) {
  keeper_.on_ended(x.epoch);
  job_watch_.on_silent(x.epoch);
}

// Sessions may have come or gone.
void leadership::on_settled() {
  if (replica_->leading()) replica_->look(job_watch_.look(replica_->time()));
}

void leadership::chore() {
  clocks_ = replica_ && replica_->leading() ? look_at_clocks(replica_->core(), ctx_.now, ctx_.opt->clock_rate_error)
                                            : clock_report();
  const auto found = clocks_.condition([this](node_id id) { return names_.of(id); });
  const bool change = found.has_value() != told_clocks_.has_value();
  if (found == told_clocks_ || (!change && ctx_.now.steady < next_clocks_)) return;
  next_clocks_ = ctx_.now.steady + clocks_period;
  publish_finding("clock_skew", found, members_, ctx_.now);
  told_clocks_ = found;
}

}  // namespace coterie::engine
