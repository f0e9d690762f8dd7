// Linearizable reads without log entries (thesis 6.4): a read is served at the commit index of its beginning once a
// quorum confirmed, after that, that this is still the leader, or at once under a read lease
// (docs/internals/consensus.md 1.8). Knows nothing of what is read.
#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/core.hpp"
#include "raft/quorum.hpp"
#include "raft/read_term.hpp"

namespace coterie::raft {

/// Until then the leader does not know how far its predecessors committed.
bool core::committed_in_own_term() const { return commit_ >= lead_->noop; }

void core::read_index(std::uint64_t id, instant now) {
  observe(now);
  if (role_ == role::leader) return on_leader_read({self_, id});
  if (!leader_ || pending_reads_ >= options_.max_pending_reads) {
    drop(leader_ ? "raft_reads_refused" : "raft_reads_without_leader");
    reads_.push_back({id, false, {}});
    return;
  }
  ++pending_reads_;
  waiting_reads_.push_back({self_, id});
}

void core::confirm_leadership(std::uint64_t id, instant now) {
  observe(now);
  if (role_ == role::leader) return add_leader_read({self_, id});
  reads_.push_back({id, false, {}});
}

std::uint64_t core::ask_voters(instant now) {
  observe(now);
  return ++round_;
}

// ---- leader ---------------------------------------------------------------------------------------------------------

void core::answer_read(const read& r, bool ok, log_index index) {
  if (r.from == self_) {
    reads_.push_back({r.id, ok, index});
  } else {
    send_now(r.from, read_response{r.id, index, ok});
  }
}

void core::add_leader_read(read r) {
  if (pending_reads_ >= options_.max_pending_reads) {
    drop("raft_reads_refused");
    return answer_read(r, false, {});
  }
  ++pending_reads_;
  waiting_reads_.push_back(r);
}

/// A follower in this term confirms the term by asking. If it and the leader are a quorum (of two or three voters) no
/// round is needed: a later leader that was elected before the read began would have needed the vote of one of the two,
/// and both are still in this term (docs/internals/consensus.md 1.8).
void core::on_read_request(const message& m, const read_request& r) {
  if (role_ != role::leader) return send_now(m.from, read_response{r.id, {}, false});
  heard(m.from);
  const auto both = [&](node_id id) { return id == self_ || id == m.from; };
  if (committed_in_own_term() && is_quorum(log_.conf(), both)) return answer_read({m.from, r.id}, true, commit_);
  on_leader_read({m.from, r.id});
}

/// Under a lease no other leader can have committed anything. So this leader knows everything that any client was told.
void core::on_leader_read(read r) {
  renew_read_lease();
  if (!holds_read_lease()) return add_leader_read(r);
  stats_.add("raft_lease_reads");
  answer_read(r, true, commit_);
}

bool core::holds_read_lease() const {
  return role_ == role::leader && lease_.left(log_.conf_at(commit_).read_lease) > duration::zero();
}

/// Makes a no-op when half of the lease is gone, if reads come often and entries seldom. A single read now and then is
/// no reason to write.
void core::renew_read_lease() {
  const duration lease = log_.conf().read_lease;
  if (lease == duration::zero()) return;
  const auto before = std::exchange(lead_->last_read, now_);
  if (!before || now_ - *before >= lease || !committed_in_own_term()) return;
  if (lead_->handover || lease_.under_way() || lease_.left(lease) > lease / 2) return;
  append_own(entry_kind::noop, {}, {});
  stats_.add("raft_leases_renewed");
}

/// All reads that wait become one round. The messages of this turn leave after it, so their answers confirm it; answers
/// to earlier messages carry an earlier round.
void core::start_read_round() {
  if (waiting_reads_.empty() || !committed_in_own_term() || lead_->rounds.size() >= options_.max_read_rounds) return;
  read_round next{++round_, commit_, std::exchange(waiting_reads_, {})};
  const auto of_voter = [this](const read& r) { return r.from != self_ && log_.conf().is_voter(r.from); };
  std::ranges::copy_if(next.reads, std::back_inserter(next.of_voters), of_voter);
  std::erase_if(next.reads, of_voter);
  lead_->rounds.push_back(std::move(next));
  stats_.add("raft_read_rounds");
  confirm_reads();
}

/// The newest round that a quorum has answered. A voter that asks for a read was in this term after that began, and so
/// counts for it without an answer: a far one need not wait for the leader's whole majority as well.
std::uint64_t core::confirmed_round(node_id asker) const {
  if (options_.bug == planted_bug::skip_read_confirmation) return round_;
  return quorum_value(log_.conf(), [&](node_id id) {
    if (id == self_ || id == asker) return round_;
    const auto it = lead_->followers.find(id);
    return it == lead_->followers.end() ? 0 : it->second.round;
  });
}

void core::confirm_reads() {
  for (auto& open : lead_->rounds)
    pending_reads_ -= std::erase_if(open.of_voters, [&](const read& r) {
      if (open.round > confirmed_round(r.from)) return false;
      answer_read(r, true, open.index);
      return true;
    });
  if (lead_->rounds.empty()) return;
  const auto confirmed = confirmed_round(self_);
  while (!lead_->rounds.empty() && lead_->rounds.front().round <= confirmed) {
    const auto done = std::move(lead_->rounds.front());
    lead_->rounds.pop_front();
    pending_reads_ -= done.reads.size();
    for (const auto& r : done.reads) answer_read(r, true, done.index);
  }
}

// ---- follower -------------------------------------------------------------------------------------------------------

/// The leader's way to its quorum is not known here. It is at most the way to this node and on to this node's quorum.
duration core::read_patience() const {
  return std::max({options_.election_timeout_max, 3 * pace_, 2 * (2 * way_to_leader_ + pace_)});
}

/// Reads are merged only into a request that starts after they came (docs/internals/consensus.md 1.8).
void core::forward_reads() {
  if (waiting_reads_.empty() || attempts_.size() >= options_.max_read_rounds) return;
  read_attempt a{rng_.next(), now_ + read_patience(), {}};
  a.reads.reserve(waiting_reads_.size());
  for (const auto& r : waiting_reads_) a.reads.push_back(r.id);
  waiting_reads_.clear();
  send_now_.push_back({self_, leader_, term_of_read(hard_.current, leader_term_), read_request{a.id}});
  attempts_.push_back(std::move(a));
}

void core::on_read_response(const message& m, const read_response& r) {
  const auto it = std::find_if(attempts_.begin(), attempts_.end(), [&](const auto& a) { return a.id == r.id; });
  if (it == attempts_.end() || m.from != leader_) return drop("raft_late_read_response");
  pending_reads_ -= it->reads.size();
  for (const auto id : it->reads) reads_.push_back({id, r.ok, r.index});
  attempts_.erase(it);
}

void core::expire_reads() {
  while (!attempts_.empty() && now_ >= attempts_.front().deadline) {
    stats_.add("raft_reads_expired");
    pending_reads_ -= attempts_.front().reads.size();
    for (const auto id : attempts_.front().reads) reads_.push_back({id, false, {}});
    attempts_.pop_front();
  }
}

// ---- both -----------------------------------------------------------------------------------------------------------

/// The leader changed, so no node may answer these reads any more.
void core::fail_reads() {
  for (const auto& r : waiting_reads_) answer_read(r, false, {});
  if (lead_) {
    for (const auto& round : std::exchange(lead_->rounds, {})) {
      for (const auto& r : round.reads) answer_read(r, false, {});
      for (const auto& r : round.of_voters) answer_read(r, false, {});
    }
  }
  for (const auto& a : attempts_) {
    for (const auto id : a.reads) reads_.push_back({id, false, {}});
  }
  waiting_reads_.clear();
  attempts_.clear();
  pending_reads_ = 0;
}

}  // namespace coterie::raft
