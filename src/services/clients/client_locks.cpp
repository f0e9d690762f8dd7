#include "services/clients/client_locks.hpp"

#include <algorithm>
#include <utility>

#include "kernel/requests/submissions.hpp"
#include "machine/check.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

void client_locks::acquire(call_id id, const machine::client_header& header, const wire::client_acquire& a,
                           instant deadline) {
  machine::lock_acquire command{a.name, a.try_only, a.label, a.shared, a.permits, a.delay};
  if (const auto ok = machine::check(command, ctx_.opt->limits); !ok) return ctx_.reply(id, ok.error());
  if (inquiring_.size() + awaiting_return_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many lock requests are pending on this node: try again later");
  if (requested_at_.size() < ctx_.opt->max_calls)
    requested_at_.try_emplace({header.session, header.seq}, ctx_.now.steady);
  proceed({id, header, std::move(command), deadline});
}

void client_locks::proceed(attempt a) {
  const auto& m = replica_->machine();
  const auto& name = a.command.name;
  if (const auto keeper = a.command.needs_unused_grant() ? caching_node(m, name) : node_id()) {
    const auto id =
        inquiries_.begin({{keeper, {{name, locks_in(m).all().at(name).holder->grant}}}}, a.command.permits != 0);
    inquiring_.emplace(id, std::move(a));
    return;
  }
  machine::command_body body = a.command;
  body.client = a.header;
  const auto submitted = outbox_.submit(this, std::move(body), a.deadline);
  if (!submitted) {
    on_withdrawn(a.header.session, a.header.seq);
    return ctx_.reply(a.call, submitted.error());
  }
  submitted_.emplace(submitted->id, std::move(a));
}

bool client_locks::on_inquired(const lock_inquiries::finished& f) {
  auto found = inquiring_.extract(f.id);
  if (!found) return false;
  auto& a = found.mapped();
  const auto use = f.uses.find(a.command.name);
  const bool is_unused = f.complete && (use == f.uses.end() || !use->second.used);
  a.command.holder_asked = true;
  if (is_unused && a.command.permits != 0) {
    a.return_deadline = std::min(a.deadline, ctx_.now.steady + 1s + 2 * ctx_.way_to_log + f.way);
    awaiting_return_.push_back(std::move(a));
    return true;
  }
  // The node returns an unused grant as soon as somebody waits for it.
  if (is_unused) a.command.try_only = false;
  proceed(std::move(a));
  return true;
}

void client_locks::retry() {
  for (auto& a : std::exchange(awaiting_return_, {})) {
    if (caching_node(replica_->machine(), a.command.name) && ctx_.now.steady < a.return_deadline)
      awaiting_return_.push_back(std::move(a));
    else
      proceed(std::move(a));
  }
}

void client_locks::on_answer(const outbox::answered& result) {
  auto found = submitted_.extract(result.id);
  if (!found) return;
  auto& a = found.mapped();
  const auto& m = replica_->machine();
  if (result.what.code == errc::unavailable && a.command.needs_unused_grant() && caching_node(m, a.command.name)) {
    proceed(std::move(a));
    return;
  }
  if (!result.what.ok()) on_withdrawn(a.header.session, a.header.seq);
  if (announce_client_outcome(ctx_, a.call, result, replica_->core().applied())) {
    // The stored answer of a retried request may be outdated.
    if (result.what.ok())
      ctx_.reply(a.call, wire::client_lock{a.header.seq,
                                           locks_in(m).fence_held(a.command.name, a.header.session, a.header.seq)});
    else
      ctx_.refuse(a.call, result.what.code, result.what.text);
  }
}

void client_locks::on_granted(const machine::lock_holder& holder) {
  if (const auto since = requested_at_.extract({holder.session, holder.request}))
    ctx_.lock_wait.observe(ctx_.now.steady - since.mapped());
}

void client_locks::on_client_ended(session_epoch session) {
  requested_at_.erase(requested_at_.lower_bound({session, {}}), requested_at_.lower_bound({session.next(), {}}));
}

}  // namespace coterie::engine
