#include "kernel/leader/stop_check.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "kernel/leader/tolerance.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_callers = 1'000, max_open_questions = 1'000, max_held_probes = 10'000;
constexpr std::size_t max_probe_hops = 2;  // after the first voter
constexpr duration question_repeat = 500ms, link_probe_period = 300ms, max_wait_for_quorum = 3s;
// The leader waits two election timeouts for the voters, within these bounds. Slow disks lengthen the election timeout
// but do not delay heartbeat responses. The upper bound keeps the result within the 4 s of /health/replaceable.
constexpr duration min_voter_timeout = 1s, max_voter_timeout = 3s;
}  // namespace

duration stop_check::voter_timeout() const {
  return std::clamp<duration>(2 * k_.replica->core().longest_election_timeout(), min_voter_timeout, max_voter_timeout);
}

void stop_check::settle() {
  for (auto& h : std::exchange(held_, {})) {
    if (k_.ctx.now.steady - h.arrived >= max_voter_timeout) continue;
    if (const auto outcome = k_.link_checks.test_large_frame(h.message.other, h.arrived); !outcome.has_value())
      held_.push_back(std::move(h));
    else if (*outcome)
      forward(std::move(h.message));
  }
  if (!k_.replica || !k_.replica->leading()) questions_.clear();
  if (!questions_.empty()) {
    const auto table = monitor_.replicas();
    for (auto& q : std::exchange(questions_, {}))
      if (!pursue(q, table)) questions_.push_back(std::move(q));
  }
  for (auto& c : std::exchange(callers_, {}))
    if (!pursue(c)) callers_.push_back(c);
}

// ---- the node that is asked ----------------------------------------------------------------------------------------

void stop_check::ask(call_id call, instant deadline) {
  if (callers_.size() >= max_callers)
    return k_.ctx.refuse(
        call, errc::limit,
        "too many requests to check whether this node can safely be stopped are pending: try again later");
  callers_.push_back({call, k_.ctx.random.next(), k_.ctx.now.steady, deadline});
  settle();
}

void stop_check::cancel(call_id call) {
  std::erase_if(callers_, [&](const caller& c) { return c.call == call; });
}

bool stop_check::pursue(caller& c) {
  const auto now = k_.ctx.now.steady;
  const bool has_quorum = k_.replica && outbox::quorum_contact(&*k_.replica, now);
  if (now >= c.deadline || (!has_quorum && now - std::max(c.begun, k_.ctx.had_quorum) >= max_wait_for_quorum)) {
    k_.ctx.refuse(c.call, errc::no_quorum,
                  has_quorum ? "the leader did not respond in time: try again"
                             : "no node can be stopped safely: there is no contact with a majority of the voters");
    return true;
  }
  if (!has_quorum || now < c.repeat_at) return false;
  c.repeat_at = now + question_repeat;
  if (const auto leader = k_.replica->leader(); leader == k_.ctx.self)
    on_question(leader, {c.id});
  else
    k_.links.send(leader, wire::gate_question{c.id});
  return false;
}

void stop_check::on_report(const wire::gate_report& report) {
  const auto c = std::ranges::find(callers_, report.id, &caller::id);
  if (c == callers_.end()) return;
  k_.ctx.reply(c->call, report.what);
  callers_.erase(c);
}

// ---- the voters, which pass a link probe from `one` to `other`, and back to the leader -----------------------------

void stop_check::on_probe(wire::gate_probe p) {
  if (p.route.empty()) {
    for (auto& q : questions_)
      if (q.of_voters.round <= p.round) q.untested.erase({p.one, p.other});
  } else if (p.one != k_.ctx.self || p.route.front() != p.other) {
    // Only `one` tests the link.
    forward(std::move(p));
  } else if (p.other != k_.ctx.self && held_.size() < max_held_probes) {
    k_.link_checks.test_large_frame(p.other, k_.ctx.now.steady);
    held_.push_back({std::move(p), k_.ctx.now.steady});
  }
}

void stop_check::forward(wire::gate_probe p) {
  const auto next = p.route.front();
  p.route.erase(p.route.begin());
  if (next != k_.ctx.self && p.route.size() < max_probe_hops) k_.links.send(next, std::move(p));
}

// ---- the leader ----------------------------------------------------------------------------------------------------

// A question that is dropped here is repeated by its sender.
void stop_check::on_question(node_id from, const wire::gate_question& asked) {
  if (!k_.replica || !k_.replica->leading() || questions_.size() >= max_open_questions) return;
  if (std::ranges::any_of(questions_, [&](const question& q) { return q.from == from && q.id == asked.id; })) return;
  auto& core = k_.replica->core();
  const auto now = k_.ctx.now.steady;
  auto& q = questions_.emplace_back(question{from, asked.id, {core.ask_voters(now), core.last_index().next()}, now});
  for (const auto one : core.conf().voters)
    for (const auto other : core.conf().voters)
      if (one != other) q.untested.emplace(one, other);
}

void stop_check::send_link_probes(question& q) {
  q.next_link_probes = k_.ctx.now.steady + link_probe_period;
  for (const auto& [one, other] : q.untested) {
    wire::gate_probe message{q.of_voters.round, one, other, {other}};
    if (other != k_.ctx.self) message.route.push_back(k_.ctx.self);
    if (one == k_.ctx.self)
      on_probe(std::move(message));
    else
      k_.links.send(one, std::move(message));
  }
}

bool stop_check::pursue(question& q, const health_table& table) {
  const auto now = k_.ctx.now.steady;
  if (now >= q.next_link_probes) send_link_probes(q);
  auto& core = k_.replica->core();
  // An idle log gets an empty entry. Only one is uncommitted at a time, and all waiting questions share it.
  if (core.last_index() < q.of_voters.entry && core.commit() == core.last_index())
    std::ignore = core.propose({shared_bytes()}, now, raft::entry_kind::noop);
  const auto has_answered = [&](node_id id) {
    return table.members.contains(id) && table[id].round >= q.of_voters.round;
  };
  // Members that have answered get more time, because their tests need several round trips and a sync.
  const auto is_awaited = [&](node_id id) {
    if (!table.conf.is_voter(id) && !(table.transfers_sole_vote && lives(table[id]))) return false;
    return has_answered(id) ? table[id].stored < q.of_voters.entry : now - q.begun < voter_timeout();
  };
  const auto is_testing = [&](const link_id& link) { return has_answered(link.first) && has_answered(link.second); };
  if (now - q.begun < max_voter_timeout &&
      (std::ranges::any_of(table.conf.members(), is_awaited) || std::ranges::any_of(q.untested, is_testing)))
    return false;
  // Without a majority, there is no answer, because another leader may know better.
  if (!raft::is_quorum(table.conf, has_answered)) return true;
  monitor_.refresh_conditions();
  const wire::gate_report report{q.id, may_stop(monitor_.all_members(), q.of_voters, q.untested)};
  if (q.from == k_.ctx.self)
    on_report(report);
  else
    k_.links.send(q.from, report);
  return true;
}

}  // namespace coterie::engine
