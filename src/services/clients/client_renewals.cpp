#include "services/clients/client_renewals.hpp"

#include <algorithm>
#include <utility>

#include "services/clients/client_states.hpp"

namespace coterie::engine {

namespace {
// Each batch costs the leader a round of heartbeats.
constexpr duration renewal_batch_period = 25ms;
constexpr duration renewal_resend_after = 500ms;
// By then the client has tried another node.
constexpr duration renewal_timeout = 2s;
}  // namespace

void client_renewals::renew(call_id id, const machine::client_header& header, duration timeout) {
  if (pending_.size() >= ctx_.opt->limits.clients)
    return ctx_.refuse(id, errc::limit, "too many renewals are pending on this node: use another node");
  pending_.emplace(++last_id_, renewal{id, header, ctx_.now.steady + std::min(timeout, renewal_timeout)});
  unsent_.push_back(last_id_);
}

void client_renewals::finish(std::uint64_t id, wire::response response) {
  ctx_.reply(pending_.extract(id).mapped().call, std::move(response));
}

std::vector<wire::keepalive> client_renewals::settle() {
  while (!confirmed_.empty() && confirmed_.begin()->first <= replica_->core().applied()) {
    const auto it = pending_.find(confirmed_.extract(confirmed_.begin()).mapped());
    if (it == pending_.end()) continue;
    const auto& header = it->second.header;
    if (standing_of(header, *replica_) != client_standing::live) {
      finish(it->first, wire::client_gone{});
      continue;
    }
    auto state = state_of(header.session, *replica_);
    state.valid = client_validity(replica_->machine().session(header.session)->ttl, *ctx_.opt);
    finish(it->first, std::move(state));
  }
  std::vector<wire::keepalive> batch;
  const auto now = ctx_.now.steady;
  if (now < next_wake()) return batch;
  next_batch_ = now + renewal_batch_period;
  for (const auto id : std::exchange(unsent_, {})) {
    const auto it = pending_.find(id);
    if (it == pending_.end()) continue;
    const auto standing = standing_of(it->second.header, *replica_);
    if (standing == client_standing::gone) {
      finish(id, wire::client_gone{});
    } else if (standing == client_standing::unknown || !replica_->leader()) {
      unsent_.push_back(id);
    } else {
      it->second.resend = now + renewal_resend_after + ctx_.way_to_log;
      batch.push_back({it->second.header.session, id, {}, replica_->core().leader_term()});
    }
  }
  return batch;
}

bool client_renewals::on_ack(const wire::keepalive_ack& ack) {
  const auto it = pending_.find(ack.id);
  if (it == pending_.end() || it->second.header.session != ack.epoch) return false;
  it->second.resend = never;
  if (ack.ended)
    finish(ack.id, wire::client_gone{});
  else
    confirmed_.emplace(ctx_.opt->bug == planted_bug::stale_renewal ? log_index() : ack.commit, ack.id);
  return true;
}

void client_renewals::on_new_leader() {
  for (auto& [id, r] : pending_)
    if (std::exchange(r.resend, never) != never) unsent_.push_back(id);
}

void client_renewals::retry() {
  const auto now = ctx_.now.steady;
  std::vector<std::uint64_t> late;
  for (auto& [id, r] : pending_) {
    if (now >= r.deadline) {
      late.push_back(id);
    } else if (now >= r.resend) {
      r.resend = never;
      unsent_.push_back(id);
    }
  }
  for (const auto id : late)
    finish(id, failure{errc::no_quorum, "the leader did not confirm the renewal in time: use another node"});
  std::erase_if(confirmed_, [&](const auto& c) { return !pending_.contains(c.second); });
}

wire::milliseconds client_validity(wire::milliseconds ttl, const options& o) {
  return std::chrono::floor<wire::milliseconds>(scaled(ttl, 1.0 - o.clock_rate_error) -
                                                std::min<duration>(1s, ttl / 20));
}

}  // namespace coterie::engine
