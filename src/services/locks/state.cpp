// Connects locks to the state machine: see machine/service_state.hpp.
#include "base/overloaded.hpp"
#include "services/locks/locks.hpp"

namespace coterie::machine {

answer lock_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](const lock_acquire& c) { return acquire(t, c, t.who); },
                      [&](const lock_release& c) { return release(t, c, t.who); },
                      [&](const lock_cancel& c) { return cancel_request(t, c); },
                      [&](const lock_end& c) { return end(t, c, t.who); },
                  });
}

// A request that has not come yet is marked as used, so that it is never granted behind the canceller's back.
answer lock_table::cancel_request(turn& t, const lock_cancel& c) {
  if (const auto result = cancel(t, c, t.who)) return *result;
  auto* s = t.who.change(t.session);
  if (s == nullptr)
    return refuse(
        errc::bad_argument,
        "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
  const auto window = s->is_client ? t.max.used_per_client : t.max.used_per_session;
  if (c.request != t.seq && c.request > s->acked && c.request.value - s->acked.value <= window)
    s->used.emplace(c.request, refuse(errc::timeout, "the request was cancelled before it was executed"));
  return done();
}

std::optional<answer> lock_table::forbids(const turn& t, const std::optional<lock_guard>& g) {
  if (!g || t.max.bug == planted_bug::unchecked_guard) return std::nullopt;
  if (auto no = why_not(*g, t.who)) return no;
  note(*g);
  return std::nullopt;
}

node_id caching_node(const machine& m, std::string_view lock) {
  const auto& all = locks_in(m).all();
  const auto l = all.find(lock);
  const auto* s = l != all.end() && l->second.holder ? m.session(l->second.holder->session) : nullptr;
  return s != nullptr && !s->is_client ? s->node : node_id();
}

void lock_table::release(turn& t, session_epoch epoch, bool expired) {
  end_session(t, epoch, t.who, t.level >= level_with::gradual_freeing ? released_at_once : t.max.locks, expired);
}

void lock_table::on_activity(turn& t, session_epoch epoch, bool takes_work) {
  if (!takes_work) drop_waiters(t, epoch, t.who);
}

void lock_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  for (auto& c : ends_due(look.lived(m.globals()), plan.room())) plan.add(duty_stage::work, std::move(c));
}

std::optional<wall_time> lock_table::next_duty(const machine& m, wall_time now) const {
  const auto next = next_end(now - m.globals().leapt);
  return next ? std::optional(*next + m.globals().leapt) : std::nullopt;
}

void lock_table::load(const machine&, const record& r) {
  visit_in(records(), r, [&](const lock_record& l) { restore(l); });
}

void lock_table::loaded(machine& m) {
  for (const auto owner : owners()) m.note_owner(owner);
}

void add_fields(digest_builder& d, const lock_record& r) {
  d.add('l', r.name, r.holder.has_value(), r.waiters.size());
  if (const auto& h = r.holder) d.add(h->session, h->request, h->grant, h->label, h->acquired);
  for (const auto& w : r.waiters) d.add(w.session, w.request, w.label, w.shared, w.delay);
  if (r.holder) d.add(r.holder->delay, r.holder->until, r.holder->guarded);
  d.add(r.permits, r.sharers.size());
  for (const auto& h : r.sharers)
    d.add(h.session, h.request, h.grant, h.place, h.label, h.acquired, h.delay, h.until, h.guarded);
}

}  // namespace coterie::machine
