#include "kernel/leader/electorate.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "kernel/members/health_report.hpp"
#include "kernel/members/leader_findings.hpp"
#include "kernel/members/non_voters.hpp"
#include "raft/quorum.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

namespace {
constexpr std::uint64_t caught_up = 1'000;  // entries behind at which a standby may get a vote
constexpr duration told_again = 1s;
constexpr duration datagrams_answer_within = 2s;
constexpr duration address_answers_within = 5s;  // at an address that was dialled
constexpr std::size_t most_forgotten = 64, most_tried = 64;

/// What is measured here, else what coordinates say. Who is not placed yet comes last.
duration way_between(const swim::member& a, const swim::member& b, node_id self) {
  if (a.info.id == b.info.id) return {};
  if (a.info.id == self && b.rtt) return *b.rtt;
  return estimate(a.place, b.place).value_or(1s);
}
}  // namespace

bool keeps_up(const raft::progress_view& p, log_index last) {
  return p.recently_active && p.match && !p.snapshotting && distance(p.match, last) <= caught_up;
}

bool may_take_sole_vote(const raft::progress_view& p, std::uint64_t round, log_index last_entry, const replica& log,
                        const swim::membership& members) {
  return p.round >= round && p.match >= last_entry && keeps_up(p, log.core().last_index()) && members.lives(p.id) &&
         log.machine().has_session(p.id) && !is_non_voter(p.id, members) && can_store(p.id, members);
}

// ---- what is seen of members --------------------------------------------------------------------------------------

void electorate::on_member(const swim::event& e) {
  const auto id = e.who.info.id;
  if (is_living(e.who.state)) {
    living_since_.try_emplace(id, ctx_.now.steady);
    gone_since_.erase(id);
  } else {
    living_since_.erase(id);
    gone_since_.try_emplace(id, ctx_.now.steady);
  }
}

duration electorate::silent_for(node_id id) const {
  if (id == ctx_.self || living_since_.contains(id)) return duration::zero();
  const auto gone = gone_since_.find(id);
  return ctx_.now.steady - (gone == gone_since_.end() ? led_since_ : gone->second);
}

void electorate::on_lead() {
  led_since_ = ctx_.now.steady;
  replication_.clear();
  tried_.clear();
  readiness_.reset();
  succession_.on_lead();
}

void electorate::offer_vote_until(instant until) {
  offers_vote_until_ = until;
  readiness_.reset();
}

bool electorate::offers_vote() const {
  if (!ctx_.opt->transfer_vote_on_stop || !replica_ || ctx_.now.steady >= offers_vote_until_) return false;
  const auto& conf = replica_->core().conf();
  return !conf.joint() && conf.voters == std::vector{ctx_.self};
}

// The joint configuration needs both nodes, so it must not begin with a member that failed just before the stop,
// the request or the passivation.
void electorate::renew_readiness_check() {
  const auto successors = offers_vote() ? std::vector<node_id>() : succession_.successors();
  if (std::exchange(successors_, successors) != successors) readiness_.reset();
  if (!offers_vote() && successors_.empty()) return readiness_.reset();
  auto& core = replica_->core();
  const auto now = ctx_.now.steady;
  if (!readiness_ || now >= readiness_->expires)
    readiness_ = {core.ask_voters(now), core.last_index(), now + 2 * core.longest_election_timeout()};
}

std::vector<voter_candidate> electorate::candidates() {
  const auto now = ctx_.now.steady;
  const auto& core = replica_->core();
  const auto progress = core.progress();
  std::set<node_id> active, stopping;
  for (const auto& [epoch, s] : replica_->machine().sessions()) {
    if (s.active) active.insert(s.node);
    if (s.stopping) stopping.insert(s.node);
  }
  const auto& lead_zone = replica_->machine().globals().lead_zone;
  const auto* best = members_.find(placement_.ranking().empty() ? ctx_.self : placement_.ranking().front().id);
  std::vector<voter_candidate> out;
  for (const auto& [id, m] : replica_->machine().members()) {
    if (m.removed) continue;
    voter_candidate v;
    v.id = id;
    v.follows = replica_->machine().has_session(id);
    v.non_voter = is_non_voter(id, members_);
    v.active = active.contains(id);
    v.is_successor = std::ranges::binary_search(successors_, id);
    if (const auto* seen = members_.find(id)) {
      v.zone = zone_of(seen->info);
      v.lead_zone = !lead_zone.empty() && v.zone == lead_zone;
      if (best != nullptr) v.distance = way_between(*best, *seen, ctx_.self);
      v.stopping = seen->state == swim::member_state::stopping;
    }
    v.stopping |= stopping.contains(id) || (m.stopped && !v.follows);
    if (const auto since = living_since_.find(id); since != living_since_.end()) {
      v.living = true;
      v.alive_for = now - since->second;
    }
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    const bool is_disk_failing = id != ctx_.self && has_failing_disk(id, members_);
    if (id == ctx_.self) {
      v.living = v.caught_up = true;
      v.offers_vote = offers_vote();
    } else if (p != progress.end()) {
      v.living |= p->recently_active;
      v.silent_for = now - std::max(p->last_contact, led_since_);
      v.caught_up = offers_vote() || v.is_successor
                        ? may_take_sole_vote(*p, readiness_->round, readiness_->last_entry, *replica_, members_)
                        : keeps_up(*p, core.last_index()) && !is_disk_failing;
      auto& last = replication_.try_emplace(id, replication{p->match, now, now}).first->second;
      if (std::exchange(last.match, p->match) != p->match || p->match == core.last_index()) last.stored = now;
      if (v.caught_up) last.kept_up = now;
      v.behind_for = now - last.kept_up;
      v.reached = links_.reached(id);
    }
    // A node that is hidden or cannot store the log is of no use as a standby.
    if ((hidden(id) || is_disk_failing) && !core.conf().is_voter(id)) {
      v.living = false;
      v.silent_for = ctx_.opt->voters.dead_grace;
    }
    out.push_back(std::move(v));
  }
  std::erase_if(replication_, [&](const auto& k) { return !core.conf().contains(k.first); });
  return out;
}

// ---- the leader ---------------------------------------------------------------------------------------------------

// A hung disk is reported only after a while, and a change that needs it could be neither committed nor withdrawn.
bool electorate::majority_stores(const std::vector<node_id>& voters) const {
  const auto now = ctx_.now.steady;
  const auto stored = raft::majority_value(voters, [&](node_id id) {
    const auto member = replication_.find(id);
    return member == replication_.end() ? now : member->second.stored;
  });
  return now - stored <= replica_->core().longest_election_timeout();
}

void electorate::reconcile() {
  auto& core = replica_->core();
  if (!core.conf_committed() || core.conf().joint()) return;
  const auto now = ctx_.now.steady;
  look_for(core.conf());
  renew_readiness_check();
  const auto& rules = ctx_.opt->voters;
  const auto next = choose_voters(core.conf(), ctx_.self, candidates(), now >= next_spread_, rules);
  if (!next || (next->voters != core.conf().voters && !majority_stores(next->voters))) return;
  const bool swaps = next->voters.size() == core.conf().voters.size() && next->voters != core.conf().voters;
  if (auto ok = core.propose_configuration(next->voters, next->learners, now); !ok) return;
  if (swaps) next_spread_ = now + rules.dead_grace;
  std::string voters;
  for (const auto id : next->voters) voters += (voters.empty() ? "" : ", ") + names_.of(id);
  ctx_.log(log_level::info, fmt::format("the voting configuration changes to the voters {}, with {} standby{}", voters,
                                        next->learners.size(), next->learners.size() == 1 ? "" : "s"));
}

// A member may dial all others, and tell an address where nobody reaches it. Datagrams that are answered from there are
// enough for who gets no vote, and come soon.
void electorate::look_for(const raft::configuration& conf) {
  const auto now = ctx_.now.steady;
  const auto sought = [&](node_id id) {
    const auto* seen = members_.find(id);
    return links_.up(id) && !links_.reached(id) && (conf.is_learner(id) || seen == nullptr || !seen->rtt);
  };
  std::erase_if(tried_, [&](const auto& t) { return !sought(t.first); });
  for (const auto id : links_.connected()) {
    const auto* m = replica_->machine().member(id);
    if (m != nullptr && !m->removed && tried_.size() < most_tried && sought(id)) tried_.try_emplace(id, now);
  }
  for (const auto& [id, since] : tried_)
    if (const auto at = links_.where(id); at && (conf.is_learner(id) || now - since >= datagrams_answer_within))
      try_address(*at, id);
}

// A machine that lost its power closed no stream. Its address would not be dialled again while that one seems open.
void electorate::try_address(const address& at, node_id claimant) {
  if (const auto before = links_.answered_at(at); before && before != claimant && !living_since_.contains(before))
    links_.close_to(before);
  links_.dial(at, 1s);
}

bool electorate::hidden(node_id id) const {
  const auto t = tried_.find(id);
  return t != tried_.end() && ctx_.now.steady - t->second >= address_answers_within;
}

std::optional<wire::condition> electorate::unreached() const {
  for (const auto& [id, since] : tried_) {
    const auto at = links_.where(id);
    if (!at || !hidden(id)) continue;
    const auto name = names_.of(id);
    return wire::make_condition(
        "address_unreachable",
        fmt::format("{} advertises {}, but the leader cannot reach it there, so it gets no vote", name, at->str()),
        "correct its --advertise, or open the port", {name});
  }
  return std::nullopt;
}

std::vector<machine::command_body> electorate::forgettable(wall_time lived) const {
  std::vector<machine::command_body> out;
  const auto& conf = replica_->core().conf();
  const auto& rules = ctx_.opt->voters;
  for (const auto& [id, m] : replica_->machine().members()) {
    if (m.removed || m.away == wall_time()) continue;
    const bool is_transient = m.stopped && has_flag(id, wire::transient_tag, members_);
    const bool gone = lived - m.away >= (is_transient ? rules.forget_transient_after : rules.forget_after);
    if (!gone || conf.is_voter(id) || silent_for(id) < rules.dead_grace || replica_->machine().has_session(id))
      continue;
    out.emplace_back(machine::remove_member{id, false, true});
    if (out.size() >= most_forgotten) break;
  }
  return out;
}

// Seldom but when fewer may fail than was told.
void electorate::chore() {
  if (!replica_ || !replica_->leading()) {
    tells_ = false;
    return;
  }
  const auto& core = replica_->core();
  const auto progress = core.progress();
  const auto answers = [&](node_id id) {
    const auto p = std::ranges::find(progress, id, &raft::progress_view::id);
    return id == ctx_.self || (p != progress.end() && keeps_up(*p, core.last_index()));
  };
  const auto found = unreached();
  vote_report r{may_fail(core.conf(), answers), sentence_of(found)};
  const bool urgent = !tells_ || r.may_fail < told_.may_fail;
  if (tells_ && (r == told_ || (!urgent && ctx_.now.steady < next_told_))) return;
  next_told_ = ctx_.now.steady + told_again;
  std::ignore =
      members_.set_user(std::string(votes_key), encode(r, ctx_.opt->swim.max_user_bytes - votes_key.size()), ctx_.now);
  publish_finding("address_unreachable", found, members_, ctx_.now);
  told_ = std::move(r);
  tells_ = true;
}

}  // namespace coterie::engine
