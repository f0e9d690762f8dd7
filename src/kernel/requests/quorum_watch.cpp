#include "kernel/requests/quorum_watch.hpp"

#include <algorithm>
#include <utility>

#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

namespace {
constexpr duration confirmation_period = 1s;
}  // namespace

// The limit outlasts an ordinary election, even one that begins just before the next confirmation is due.
bool quorum_watch::is_current() const {
  return replica_ && reads_.is_younger_than(2 * confirmation_period + 2 * replica_->core().read_patience());
}

failure quorum_watch::why_not_current() const {
  if (!replica_) return {errc::no_quorum, "this node has not received the cluster state yet: use another node"};
  if (outbox::quorum_contact(&*replica_, ctx_.now.steady))
    return {errc::no_quorum, "this node has not caught up with the cluster: use another node"};
  return {errc::no_quorum, "no contact with a majority of the voters: use another node"};
}

void quorum_watch::follow(call_id id, duration timeout) {
  if (ctx_.opt->gossip_only) return ctx_.reply(id, wire::done{});
  if (waiting_.size() + admitted_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many requests that require a quorum are open: use another node");
  // The node asks for confirmations only while it has callers, so the first caller may have to wait for one.
  const auto patience = replica_ ? 2 * replica_->core().read_patience() : duration::zero();
  waiting_.emplace(id, ctx_.now.steady + std::min(timeout, patience));
  refresh();
}

void quorum_watch::refresh() {
  if (!is_current()) reads_.refresh();
}

void quorum_watch::chore() {
  if (!(waiting_.empty() && admitted_.empty()) && !reads_.is_younger_than(confirmation_period)) reads_.refresh();
}

void quorum_watch::respond() {
  if (waiting_.empty() && admitted_.empty()) return;
  if (is_current()) {
    for (const auto& [id, deadline] : std::exchange(waiting_, {})) {
      admitted_.insert(id);
      ctx_.reply(id, wire::done{}, false);
    }
    return;
  }
  if (ctx_.opt->bug != planted_bug::silent_isolation)
    for (const auto id : std::exchange(admitted_, {})) ctx_.reply(id, why_not_current());
  const bool may_catch_up = outbox::quorum_contact(replica_ ? &*replica_ : nullptr, ctx_.now.steady);
  std::erase_if(waiting_, [&](const auto& w) {
    if (may_catch_up && ctx_.now.steady < w.second) return false;
    ctx_.reply(w.first, why_not_current());
    return true;
  });
}

}  // namespace coterie::engine
