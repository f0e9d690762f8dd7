#include "kernel/leader/gate.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/electorate.hpp"
#include "kernel/requests/outbox.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t most_waits = 1'000, most_questions = 1'000;
constexpr std::size_t probe_hops = 3;  // after the first voter
constexpr duration gate_repeats = 500ms, probe_repeats = 300ms;
constexpr duration gate_patience = 3s;  // without a majority
// The leader waits two election timeouts for the voters, within these bounds. Slow disks lengthen the election timeout
// but do not delay heartbeat responses. The upper bound keeps the result within the 4 s of /health/replaceable.
constexpr duration min_voter_timeout = 1s, max_voter_timeout = 3s;
}  // namespace

// ---- the node that is asked ---------------------------------------------------------------------------------------

void gate::ask(call_id call, instant deadline) {
  if (waits_.size() >= most_waits)
    return ctx_.refuse(
        call, errc::limit,
        "too many requests to check whether this node can safely be stopped are pending: try again later");
  waits_.push_back({call, ctx_.random.next(), ctx_.now.steady, deadline});
  settle();
}

void gate::cancel(call_id call) {
  std::erase_if(waits_, [&](const wait& w) { return w.call == call; });
}

void gate::settle() {
  for (auto& q : std::exchange(questions_, {}))
    if (!settle(q)) questions_.push_back(std::move(q));
  // An answer of this node to itself may end one of them meanwhile.
  for (auto& w : std::exchange(waits_, {}))
    if (!pursue(w)) waits_.push_back(w);
}

/// True when it is over.
bool gate::pursue(wait& w) {
  const auto now = ctx_.now.steady;
  const bool contact = replica_ && outbox::quorum_contact(&*replica_, now);
  if (now >= w.deadline || (!contact && now - w.begun >= gate_patience)) {
    ctx_.refuse(w.call, errc::no_quorum,
                contact ? "the leader did not respond in time: try again"
                        : "no node can be stopped safely: there is no contact with a majority of the voters");
    return true;
  }
  if (!contact || now < w.again) return false;
  const auto leader = replica_->leader();
  if (std::exchange(w.asked, leader) != leader) w.asked_since = now;
  // One of a released version does not know the question.
  if (leader != ctx_.self && now - w.asked_since >= time_of_voters() + gate_repeats &&
      !follows_votes(leader, members_)) {
    ctx_.reply(w.call, by_gossip());
    return true;
  }
  w.again = now + gate_repeats;
  if (leader == ctx_.self)
    on_question(ctx_.self, {w.id});
  else if (now - w.asked_since < 2 * gate_repeats || follows_votes(leader, members_))  // the first release hangs up
    links_.send(leader, wire::gate_question{w.id});
  return false;
}

duration gate::time_of_voters() const {
  return std::clamp<duration>(2 * replica_->core().longest_election_timeout(), min_voter_timeout, max_voter_timeout);
}

void gate::on_report(const wire::gate_report& r) {
  const auto w = std::ranges::find(waits_, r.id, &wait::id);
  if (w == waits_.end()) return;
  ctx_.reply(w->call, r.what);
  waits_.erase(w);
}

wire::replaceable_info gate::by_gossip() const {
  const auto& conf = replica_->core().conf();
  const auto spare = may_fail(conf, [this](node_id id) {
    const auto* m = members_.find(id);
    return id == ctx_.self || (m != nullptr && m->state == swim::member_state::alive);  // a suspect may be dead
  });
  auto why = obstacle();
  if (why.empty() && spare == 0)
    why = fmt::format("every live voter is needed for a majority (configured voters: {})", conf.voters.size());
  return {why.empty(), spare, why};
}

/// What is under way; empty = nothing.
std::string gate::obstacle() const {
  const auto& c = replica_->core();
  if (!c.conf_committed() || c.conf().joint()) return "the voters are changing";
  for (const auto& [epoch, s] : replica_->machine().sessions())
    if (s.stopping) return names_.of(s.node) + " is stopping";
  for (const auto& m : members_.members())
    if (m.state == swim::member_state::stopping) return m.info.name + " is stopping";
  return {};
}

// ---- the leader ---------------------------------------------------------------------------------------------------

void gate::on_question(node_id from, const wire::gate_question& q) {
  if (!replica_ || !replica_->leading() || questions_.size() >= most_questions) return;  // it is asked again
  const auto same = [&](const question& x) { return x.from == from && x.id == q.id; };
  if (std::ranges::any_of(questions_, same)) return;
  auto& core = replica_->core();
  const auto until = ctx_.now.steady + time_of_voters();
  auto& added = questions_.emplace_back(question{from, q.id, core.ask_voters(ctx_.now.steady), until});
  // Older versions do not forward probes, so their links to other followers remain untested.
  const auto is_tested = [&](node_id id) {
    const auto* m = members_.find(id);
    return id != ctx_.self && m != nullptr && m->info.protocol_max >= level_with::link_checks;
  };
  for (const auto one : core.conf().voters)
    for (const auto other : core.conf().voters)
      if (one < other && is_tested(one) && is_tested(other)) added.unproven.emplace(one, other);
}

void gate::send_probes(question& q) {
  q.next_probes = ctx_.now.steady + probe_repeats;
  for (const auto& [one, other] : q.unproven)
    links_.send(one, wire::gate_probe{q.round, one, other, {other, one, ctx_.self}});
}

void gate::on_probe(wire::gate_probe p) {
  if (!p.route.empty()) {
    const auto next = p.route.front();
    p.route.erase(p.route.begin());
    if (next != ctx_.self && p.route.size() < probe_hops) links_.send(next, std::move(p));
    return;
  }
  for (auto& q : questions_)
    if (q.round <= p.round) q.unproven.erase({p.one, p.other});
}

/// True when it is over. What a majority does not hear is not answered: another leader may know better.
bool gate::settle(question& q) {
  if (!replica_ || !replica_->leading()) return true;
  if (ctx_.now.steady >= q.next_probes) send_probes(q);
  const auto& core = replica_->core();
  const auto progress = core.progress();
  const auto heard = [&](node_id id) {
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    return id == ctx_.self || (p != progress.end() && p->round >= q.round);
  };
  const auto voters = core.conf().members();
  const bool all = std::ranges::all_of(voters, [&](node_id id) { return !core.conf().is_voter(id) || heard(id); });
  if (!(all && q.unproven.empty()) && ctx_.now.steady < q.until) return false;
  if (raft::is_quorum(core.conf(), heard)) reply(q, judge(q));
  return true;
}

wire::replaceable_info gate::judge(const question& q) const {
  const auto& core = replica_->core();
  const auto progress = core.progress();
  std::vector<std::string> missing;
  const auto responds = [&](node_id id) {
    if (id == ctx_.self) return true;
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    const bool there = p != progress.end() && p->round >= q.round && keeps_up(*p, core.last_index());
    if (!there) missing.push_back(names_.of(id));
    return there;
  };
  const auto spare = may_fail(core.conf(), responds, q.unproven);
  wire::replaceable_info r{false, spare, obstacle()};
  r.is = r.why.empty() && spare > 0;
  if (r.is || !r.why.empty()) return r;
  const auto votes = core.conf().voters.size();
  if (missing.empty() && !q.unproven.empty()) {
    const auto& [one, other] = *q.unproven.begin();
    r.why = fmt::format("the voters {} and {} cannot reach each other over TCP: repair that link; see coterie members",
                        names_.of(one), names_.of(other));
    return r;
  }
  r.why =
      missing.empty()
          ? fmt::format(
                "the cluster cannot tolerate a failure with {} of its members eligible to vote: three machines or more "
                "are needed",
                votes)
          : fmt::format(
                "none of the {} voters can be stopped safely: {} is not responding or has not caught up with the log",
                votes, fmt::join(missing, ", "));
  return r;
}

void gate::reply(const question& q, wire::replaceable_info r) {
  if (q.from == ctx_.self) return on_report({q.id, std::move(r)});
  links_.send(q.from, wire::gate_report{q.id, std::move(r)});
}

}  // namespace coterie::engine
