// Changes of the configuration by joint consensus (paper section 6, thesis 4.3): one at a time, effective when
// appended, the joint phase left by whoever leads once it is committed.
#include <algorithm>
#include <utility>

#include "raft/core.hpp"

namespace coterie::raft {
namespace {

void normalise(std::vector<node_id>& ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
}

}  // namespace

result<void> core::may_change_configuration() const {
  if (role_ != role::leader) return fail(errc::unavailable, "this node is not the leader: ask the leader");
  // Before an own-term entry is committed, a configuration of an older term could still win (raft-dev 2015).
  if (!leader_ready()) return fail(errc::unavailable, "the leader is not ready: try again later");
  if (lead_->handover)
    return fail(errc::unavailable, "leadership is being transferred to another node: retry on the new leader");
  if (!conf_committed() || log_.conf().joint()) {
    return fail(errc::unavailable, "another Raft configuration change is pending: try again when it is done");
  }
  return {};
}

result<log_index> core::propose_configuration(std::vector<node_id> voters, std::vector<node_id> learners, instant now) {
  observe(now);
  if (auto ok = may_change_configuration(); !ok) return tl::unexpected(std::move(ok.error()));
  normalise(voters);
  normalise(learners);
  std::vector<node_id> both;
  std::set_intersection(voters.begin(), voters.end(), learners.begin(), learners.end(), std::back_inserter(both));
  const auto has_zero = [](const auto& ids) { return !ids.empty() && !ids.front(); };
  if (voters.empty())
    return fail(errc::bad_argument,
                "internal error: a Raft configuration needs a voter; report this as a bug in coterie");
  if (!both.empty() || has_zero(voters) || has_zero(learners)) {
    return fail(errc::bad_argument,
                "internal error: a Raft configuration has a member without an id, or one that is both a voter and a "
                "learner; report this as a bug in coterie");
  }
  configuration next{std::move(voters), {}, std::move(learners), log_.conf().read_lease};
  if (next == log_.conf())
    return fail(errc::bad_argument, "the requested Raft configuration is already in effect: nothing was changed");
  if (next.voters != log_.conf().voters) next.outgoing = log_.conf().voters;
  append_configuration(std::move(next));
  return log_.conf_index();
}

result<log_index> core::propose_read_lease(std::chrono::milliseconds lease, instant now) {
  observe(now);
  if (auto ok = may_change_configuration(); !ok) return tl::unexpected(std::move(ok.error()));
  if (lease < lease.zero()) return fail(errc::bad_argument, "a read lease must be positive, or zero to disable it");
  auto next = log_.conf();
  if (next.read_lease == lease)
    return fail(errc::bad_argument, "the read lease already has the requested duration: nothing was changed");
  next.read_lease = lease;
  append_configuration(std::move(next));
  return log_.conf_index();
}

void core::append_configuration(configuration conf) {
  append_own(entry_kind::configuration, {}, std::move(conf));
  reconcile_progress();
  stats_.add("raft_configurations_proposed");
}

/// The table holds exactly the other members of the latest configuration.
void core::reconcile_progress() {
  const auto& conf = log_.conf();
  std::erase_if(lead_->followers, [&](const auto& p) { return !conf.contains(p.first); });
  for (const auto id : conf.members()) {
    if (id == self_ || lead_->followers.contains(id)) continue;
    auto& p = lead_->followers[id];
    p.next = log_.last().next();
    p.last_contact = now_;
  }
  if (lead_->handover && !conf.is_voter(lead_->handover->to)) lead_->handover.reset();
}

/// What a leader does when its commit index moved. It leaves a joint configuration by looking at the configuration
/// alone. So a new leader does it as well, and no leader does it twice (etcd#12136, #12582). It waits for its own-term
/// no-op (camunda#61854).
void core::after_commit() {
  if (role_ != role::leader || !conf_committed() || lead_->noop > commit_) return;
  const auto& conf = log_.conf();
  if (conf.joint() && !lead_->handover) return append_configuration({conf.voters, {}, conf.learners, conf.read_lease});
  if (!conf.joint() && !conf.is_voter(self_)) leave_office();
}

/// The final configuration without this leader is committed: the others learn that, the most advanced one takes over.
void core::leave_office() {
  lead_->heartbeat_due = true;
  flush_peers();
  // If the only voter changes places with a learner, that node wins alone, even while entries are on their way to it.
  const bool has_changed_places = log_.conf().voters.size() == 1 && log_.conf().is_learner(self_);
  for (const auto& [id, p] : lead_->followers) {
    if (log_.conf().is_voter(id) && (p.match == log_.last() || has_changed_places)) {
      send_now(id, timeout_now{unleased()});
      break;
    }
  }
  stats_.add("raft_left_office");
  become_follower(hard_.current, {});
}

}  // namespace coterie::raft
