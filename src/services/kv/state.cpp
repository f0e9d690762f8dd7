// Connects the key-value store to the state machine: see machine/service_state.hpp.
#include "base/overloaded.hpp"
#include "services/kv/kv.hpp"
#include "services/locks/locks.hpp"

namespace coterie::machine {
namespace {
constexpr std::size_t max_ended_values = 4'000;  // in one turn
}

answer kv_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](change_kv& c) {
                        if (auto no = t.state.state<lock_table>().forbids(t, c.guard)) return *no;
                        return change(t, std::move(c), t.globals.revision);
                      },
                      [&](const end_kv&) { return end(t, t.globals.revision); },
                      [&](const set_kv_quotas& c) { return set_quotas(t, c); },
                  });
}

void kv_table::release(turn& t, session_epoch epoch, bool) {
  end_session(t, epoch, released_at_once, t.globals.revision);
}

void kv_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  const auto now = look.key_time(m.globals());
  const auto over = count_over(now, max_ended_values);
  for (std::size_t n = 0; n < over; n += ended_at_once) plan.add(duty_stage::expiry, end_kv{});
  if (over == 0 && now - m.key_time() >= longest_unstamped && expiry_after(now)) plan.add(duty_stage::expiry, end_kv{});
}

// Readers never see an expired value, so removing it can wait until the leader looks anyway, unless there are many.
std::optional<wall_time> kv_table::next_duty(const machine& m, wall_time now) const {
  if (count_over(outlook(now).key_time(m.globals()), max_ended_values) < max_ended_values) return std::nullopt;
  return now + milliseconds(1);
}

void kv_table::load(const machine&, const record& r) {
  if (const auto* value = get_if<kv_record>(&r)) restore(*value);
  if (const auto* stored = get_if<kv_quotas>(&r)) quotas_ = *stored;
}

void kv_table::loaded(machine& m) {
  for (const auto owner : owners()) m.note_owner(owner);
}

void add_fields(digest_builder& d, const kv_value& v) { d.add(v.value, v.revision, v.owner, v.ends, v.apart); }

}  // namespace coterie::machine
