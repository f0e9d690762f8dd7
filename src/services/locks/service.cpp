#include "services/locks/service.hpp"

#include "base/overloaded.hpp"

namespace coterie::engine {

void lock_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               // The caller waits for the node's session, which implies base_level, and its own `wait` limits that.
               [&](const wire::acquire_lock& x) { calls.acquire(c.id, x, c.timeout); },
               [&](const wire::release_lock& x) { calls.release(c.id, x); },
               [&](const wire::break_lock& x) {
                 k.at_level(c, [this, id = c.id, x](duration left) {
                   guards.take_away(id, {x.name, x.fence}, [this, id, x, left] {
                     k.submissions.submit(id, machine::lock_end{x.name, x.fence, true}, respond_done(), left);
                   });
                 });
               },
               [&](const wire::tell_lock& x) { calls.on_report(c.id, x); },
               [&](const wire::list_locks& x) {
                 k.serve(c, x.stale, [this, x](const ready_read& read) {
                   lists.begin(read.id, x, read.as_of, k.replica->machine());
                 });
               },
           });
}

void lock_service::on_peer(node_id from, wire::peer_message& message) {
  visit_in(messages(), message,
           overloaded{
               [&](wire::lock_question& m) { calls.on_question(from, m); },
               [&](wire::lock_reply& m) { inquiries.on_reply(std::move(m)); },
           });
}

void lock_service::on_happening(const machine::happening& h) {
  if (const auto* x = get_if<machine::lock_granted>(&h)) return calls.on_granted(*x);
  if (const auto* x = get_if<machine::lock_waited>(&h)) return calls.on_waited(*x);
  if (const auto* x = get_if<machine::lock_broken>(&h)) return calls.on_broken(*x);
}

void lock_service::enter(work_stage stage) {
  using enum work_stage;
  if (stage == activating) calls.open();
  if (stage == draining || stage == passive || stage == interrupted || stage == stopping)
    calls.close(refusal_in(stage), stage != draining);
}

// Only a shutdown closes the session, which would start the delays of locks whose release is not committed, and make
// cached grants look like lost locks.
pending_work lock_service::pending(work_stage stage) const {
  const bool returns_grants = k.ctx.end == end_wanted::stop && k.outbox.pending() > 0 && k.replica &&
                              locks_in(k.replica->machine()).owns(k.session.epoch());
  return {.leased = !calls.idle(),
          .unreported = stage == work_stage::stopping && (returns_grants || calls.has_pending_releases())};
}

void lock_service::announce(const machine::happening& h) {
  visit_in(
      machine::lock_happenings(), h,
      overloaded{
          [&](const machine::lock_granted& x) {
            k.events.say("lock.granted", {{"lock", x.name},
                                          {"node", k.names.of(x.holder.session)},
                                          {"instance", k.replica->machine().instance_of(x.holder.session)},
                                          {"fence", std::to_string(machine::fence_of(x.holder))},
                                          {"label", x.holder.label}});
          },
          [](const machine::lock_waited&) {},
          [](const machine::lock_orphaned&) {},
          [&](const machine::lock_freed& x) {
            k.events.say("lock.released", {{"lock", x.name}, {"fence", std::to_string(x.fence)}});
          },
          [&](const machine::lock_broken& x) {
            k.events.say("lock.broken", {{"lock", x.name}, {"fence", std::to_string(machine::fence_of(x.holder))}});
          },
      });
}

bool lock_service::settle() {
  bool busy = false;
  for (auto& q : inquiries.take_own()) {
    busy = true;
    calls.on_question(k.ctx.self, q);
  }
  for (auto& r : calls.take_replies()) {
    busy = true;
    if (r.to == k.ctx.self)
      inquiries.on_reply(std::move(r.what));
    else
      k.links.send(r.to, std::move(r.what));
  }
  for (auto& f : inquiries.take()) {
    busy = true;
    if (!calls.on_inquired(f) && !guards.on_inquired(f) && !on_foreign_inquiry(f)) lists.on_inquired(std::move(f));
  }
  return busy;
}

}  // namespace coterie::engine
