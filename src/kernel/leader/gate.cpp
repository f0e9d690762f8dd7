#include "kernel/leader/gate.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kernel/leader/electorate.hpp"
#include "kernel/requests/outbox.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t most_waits = 1'000, most_questions = 1'000, max_held_probes = 10'000;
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
  for (auto& h : std::exchange(held_, {})) {
    if (ctx_.now.steady - h.arrived >= max_voter_timeout) continue;
    if (const auto has_passed = link_checks_.test_large_frame(h.probe.other, h.arrived); !has_passed)
      held_.push_back(std::move(h));
    else if (*has_passed)
      pass_on(std::move(h.probe));
  }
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
  if (now >= w.deadline || (!contact && now - std::max(w.begun, ctx_.had_quorum) >= gate_patience)) {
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
  const auto now = ctx_.now.steady;
  auto& added = questions_.emplace_back(question{from, q.id, core.ask_voters(now), core.last_index().next(), now});
  // Older versions do not forward probes, so their links to other followers remain untested.
  const auto is_tested = [&](node_id id) {
    const auto* m = members_.find(id);
    return m != nullptr && m->info.protocol_max >= level_with::link_checks;
  };
  for (const auto one : core.conf().voters)
    for (const auto other : core.conf().voters)
      if (one != other && is_tested(one) && is_tested(other)) added.unproven.emplace(one, other);
}

void gate::send_probes(question& q) {
  q.next_probes = ctx_.now.steady + probe_repeats;
  for (const auto& [one, other] : q.unproven) {
    wire::gate_probe probe{q.round, one, other, {other}};
    if (other != ctx_.self) probe.route.push_back(ctx_.self);
    if (one == ctx_.self)
      on_probe(std::move(probe));
    else
      links_.send(one, std::move(probe));
  }
}

void gate::on_probe(wire::gate_probe p) {
  if (p.route.empty()) {
    for (auto& q : questions_)
      if (q.round <= p.round) q.unproven.erase({p.one, p.other});
  } else if (p.one != ctx_.self || p.route.front() != p.other || p.route.size() == probe_hops) {
    // Only a leader of version 0.5.0 uses the longest route, and it would not wait for the test.
    pass_on(std::move(p));
  } else if (p.other != ctx_.self && held_.size() < max_held_probes) {
    link_checks_.test_large_frame(p.other, ctx_.now.steady);
    held_.push_back({std::move(p), ctx_.now.steady});
  }
}

void gate::pass_on(wire::gate_probe p) {
  const auto next = p.route.front();
  p.route.erase(p.route.begin());
  if (next != ctx_.self && p.route.size() < probe_hops) links_.send(next, std::move(p));
}

/// True when it is over. What a majority does not hear is not answered: another leader may know better.
bool gate::settle(question& q) {
  if (!replica_ || !replica_->leading()) return true;
  if (ctx_.now.steady >= q.next_probes) send_probes(q);
  auto& core = replica_->core();
  // An idle log gets an empty entry. Only one is uncommitted at a time, and all waiting questions share it.
  if (core.last_index() < q.new_entry && core.commit() == core.last_index())
    std::ignore = core.propose({shared_bytes()}, ctx_.now.steady, raft::entry_kind::noop);
  const auto progress = core.progress();
  const auto heard = [&](node_id id) {
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    return id == ctx_.self || (p != progress.end() && p->round >= q.round);
  };
  // The tests of voters that do respond get more time, because they need several round trips and a sync.
  const auto is_needed = [&](node_id id) {
    return core.conf().is_voter(id) || (needs_successor() && members_.lives(id));
  };
  const auto is_storing = [&](const raft::progress_view& p) {
    return p.id != ctx_.self && is_needed(p.id) && heard(p.id) && p.match < q.new_entry;
  };
  const auto is_testing = [&](const auto& link) { return heard(link.first) && heard(link.second); };
  const auto is_silent = [&](node_id id) { return is_needed(id) && !heard(id); };
  const auto waited = ctx_.now.steady - q.begun;
  if (waited < time_of_voters() && std::ranges::any_of(core.conf().members(), is_silent)) return false;
  if (waited < max_voter_timeout && (core.synced_index() < q.new_entry || std::ranges::any_of(progress, is_storing) ||
                                     std::ranges::any_of(q.unproven, is_testing)))
    return false;
  if (raft::is_quorum(core.conf(), heard)) reply(q, judge(q));
  return true;
}

bool gate::needs_successor() const {
  return ctx_.opt->transfer_vote_on_stop && replica_->core().conf().voters.size() == 1;
}

wire::replaceable_info gate::judge(const question& q) const {
  const auto& core = replica_->core();
  const auto progress = core.progress();
  auto risks = find_risks();
  risks.broken.insert(q.unproven.begin(), q.unproven.end());
  std::vector<std::string> missing;
  const auto counts = [&](node_id id) {
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    const bool responds = id == ctx_.self ? core.synced_index() >= q.new_entry
                                          : p != progress.end() && p->round >= q.round && p->match >= q.new_entry &&
                                                keeps_up(*p, core.last_index());
    if (!responds) missing.push_back(names_.of(id));
    return responds && !risks.impaired.contains(id);
  };
  const auto spare = may_fail(core.conf(), counts, risks.broken);
  wire::replaceable_info r{false, spare, obstacle()};
  r.is = r.why.empty() && spare > 0;
  if (r.is || !r.why.empty()) return r;
  if (needs_successor()) {
    r.is = missing.empty() && std::ranges::any_of(progress, [&](const raft::progress_view& p) {
             return may_take_sole_vote(p, q.round, q.new_entry, *replica_, members_) && links_.reached(p.id) &&
                    !risks.impaired.contains(p.id) && !risks.broken.contains({ctx_.self, p.id}) &&
                    !risks.broken.contains({p.id, ctx_.self});
           });
    if (!r.is)
      r.why = fmt::format("{} is the only voter, and no other member is ready to take its vote", ctx_.opt->name);
    return r;
  }
  const auto votes = core.conf().voters.size();
  if (!missing.empty()) {
    r.why = fmt::format(
        "none of the {} voters can be stopped safely: {} is not responding or has not stored a new log entry", votes,
        fmt::join(missing, ", "));
  } else if (!risks.reason.empty()) {
    r.why = fmt::format("none of the {} voters can be stopped safely: {}; see coterie status", votes, risks.reason);
  } else if (!q.unproven.empty()) {
    const auto& [one, other] = *q.unproven.begin();
    r.why = fmt::format(
        "the voters {} and {} cannot reach each other over TCP, or large packets are lost: repair that link",
        names_.of(one), names_.of(other));
  } else {
    r.why = fmt::format(
        "the cluster cannot tolerate a failure with {} of its members eligible to vote: three machines or more are "
        "needed",
        votes);
  }
  return r;
}

void gate::reply(const question& q, wire::replaceable_info r) {
  if (q.from == ctx_.self) return on_report({q.id, std::move(r)});
  links_.send(q.from, wire::gate_report{q.id, std::move(r)});
}

}  // namespace coterie::engine
