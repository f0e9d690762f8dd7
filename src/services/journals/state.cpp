// Connects journals to the state machine: see machine/service_state.hpp.
#include "base/overloaded.hpp"
#include "services/journals/id_ranges.hpp"
#include "services/journals/journals.hpp"
#include "services/locks/locks.hpp"

namespace coterie::machine {

result<void> journal_table::allows(const command_body& body, const limits& max) const {
  const auto* c = get_if<journal_append>(&body);
  const auto j = c != nullptr ? journals_.find(c->journal) : journals_.end();
  if (j == journals_.end() || j->second.message_points == 0) return check(body, max);
  auto raised = max;
  raised.journal_message_points = j->second.message_points;
  return check(body, raised);
}

answer journal_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](journal_append& c) {
                        if (!knows(c.journal, c.key)) {
                          if (auto no = refuse_resend(t, c.resent_after, forgotten_key(t, c.journal))) return *no;
                          if (auto no = t.state.state<lock_table>().forbids(t, c.guard)) return *no;
                        }
                        return append(t, std::move(c), t.globals.last_journal_id, body.client.automatic_key);
                      },
                      [&](const journal_trim& c) { return trim(t, c); },
                      [&](const journal_retention& c) { return retain(t, c); },
                      [&](const journal_message_limit& c) { return limit_messages(t, c); },
                      [&](const journal_own_range& c) {
                        begin_own_range(t.globals, c.start);
                        return done();
                      },
                  });
}

void journal_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  for (auto& c : trims_due(look.lived(m.globals()), plan.room())) plan.add(duty_stage::work, std::move(c));
}

std::optional<wall_time> journal_table::next_duty(const machine& m, wall_time now) const {
  const auto next = next_trim(now - m.globals().leapt);
  return next ? std::optional(*next + m.globals().leapt) : std::nullopt;
}

void journal_table::load(const machine&, const record& r) {
  visit_in(records(), r, overloaded{[](const journal_block&) {}, [&](const auto& x) { this->restore(x); }});
}

void journal_table::loaded(machine& m) { restored(m.max()); }

void add_fields(digest_builder& d, const journal_record& r) {
  d.add('q', r.name, r.first, r.last, r.count, r.trimmed, r.total, r.keep, r.last_created, r.message_points);
  if (r.forgotten_key || r.origin != 0) d.add(r.forgotten_key, r.origin);
}

void add_fields(digest_builder& d, const journal_bucket& r) {
  d.add('b', r.journal, r.first, r.last, r.count, r.newest);
}

void add_fields(digest_builder& d, const journal_key& r) {
  d.add('k', r.journal, r.key, r.first, r.last);
  if (r.stored) d.add(r.stored);
  if (r.automatic) d.add(r.automatic);
}

}  // namespace coterie::machine
