#include "services/locks/lock_calls.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "machine/check.hpp"

namespace coterie::engine {

void lock_calls::acquire(call_id id, const wire::acquire_lock& a, duration timeout) {
  auto& ctx = common_.k.ctx;
  if (auto ok = machine::check_name("lock", a.name); !ok) return ctx.reply(id, ok.error());
  // Waiters share requests, so the log would refuse the others together with this one.
  if (a.shared || a.delay.count() != 0 || a.permits != 0)
    if (auto ok = machine::check(machine::lock_acquire{a.name, false, a.label, a.shared, a.permits, a.delay},
                                 ctx.opt->limits);
        !ok)
      return ctx.reply(id, ok.error());
  if (common_.closed) return ctx.reply(id, common_.refusal());
  if (exclusive_.callers() + shared_.callers() >= ctx.opt->max_calls)
    return ctx.refuse(id, errc::limit,
                      "too many locks are held or requested on this node: release some, or use another node");
  if (a.delay > 0ms) uses_delays_ = true;
  if (a.shared)
    shared_.acquire(id, a, timeout);
  else
    exclusive_.acquire(id, a, timeout);
}

void lock_calls::release(call_id id, const wire::release_lock& r) {
  if (exclusive_.release(id, r) || shared_.release(id, r)) return;
  common_.k.ctx.refuse(
      id, errc::lock_lost,
      fmt::format("{} is not held on this node with fencing token {}: its lease expired or it was released", r.name,
                  r.fence));
}

void lock_calls::on_report(call_id id, const wire::tell_lock& t) {
  common_.k.ctx.reply(id, wire::done{});
  uses_.on_report(t.use);
}

void lock_calls::on_broken(const machine::lock_broken& b) {
  if (!exclusive_.on_broken(b)) shared_.on_broken(b);
}

void lock_calls::on_installed() {
  shared_.on_installed();
  exclusive_.on_installed();
}

void lock_calls::on_renewed() {
  exclusive_.on_renewed();
  shared_.on_renewed();
}

void lock_calls::on_lapsed() {
  shared_.on_lapsed();
  exclusive_.on_lapsed();
}

void lock_calls::close(failure why, bool evicts) {
  common_.closed = std::move(why);
  common_.evicts = evicts;
  shared_.on_closed();
  exclusive_.on_closed();
}

void lock_calls::open() {
  common_.closed.reset();
  common_.evicts = false;
}

bool lock_calls::has_pending_releases() const {
  return uses_delays_ && common_.k.session.epoch() && (exclusive_.is_closing() || common_.k.outbox.pending() > 0);
}

void lock_calls::tick() {
  const auto& k = common_.k;
  const bool has_quorum = outbox::quorum_contact(k.replica ? &*k.replica : nullptr, k.ctx.now.steady);
  uses_.tick();
  shared_.tick(has_quorum);
  exclusive_.tick(has_quorum);
}

instant lock_calls::next_wake() const {
  return std::min({shared_.next_wake(), exclusive_.next_wake(), uses_.next_wake()});
}

std::string_view lock_calls::violation() const {
  const auto found = exclusive_.violation();
  return found.empty() ? shared_.violation() : found;
}

}  // namespace coterie::engine
