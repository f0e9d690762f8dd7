#include "node/activities.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/sort.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view passive_datum = "passive";  // with a value while the node is
}  // namespace

wire::member_activity activities::of(node_id id) const {
  using enum wire::member_activity;
  const auto* m = all_.members.find(id);
  if (m == nullptr || !is_living(m->state)) return unknown;
  if (ctx_.opt->gossip_only) return active;
  const auto* rests = all_.members.datum(id, passive_datum);
  if (rests != nullptr && rests->epoch == m->inc.epoch && rests->value.size() > 0) return passive;
  const auto* s = all_.replica ? all_.replica->machine().newest_session(id) : nullptr;
  if (s == nullptr || s->boot < m->inc.epoch || s->stopping) return unknown;
  return s->active ? active : passive;
}

std::vector<std::string> activities::passive() const {
  std::vector<std::string> r;
  for (const auto id : passive_)
    if (of(id) == wire::member_activity::passive) r.push_back(all_.names.of(id));
  sort_by(r);
  return r;
}

// Who is away, or has no session yet, is what it was: that is no news.
void activities::look(node_id id) {
  using enum wire::member_activity;
  const auto now = of(id);
  if (now == unknown) return;
  const bool changed = now == active ? passive_.erase(id) > 0 : passive_.insert(id).second;
  if (!changed) return;
  all_.events.say(now == active ? "member.active" : "member.passive", {{"node", all_.names.of(id)}, {"id", id.str()}});
  if (id != ctx_.self)
    all_.incidents.on_member_change(
        {incident_log::aspect::activity, all_.names.of(id), now == active ? "is active again" : "is passive"},
        ctx_.now.steady);
}

bool activities::is_about_activity(const swim::user_datum& d) { return d.key == passive_datum; }

void activities::on_datum(const swim::user_datum& d) {
  if (is_about_activity(d)) look(d.origin);
}

void activities::on_installed() {
  for (const auto& [epoch, s] : all_.replica->machine().sessions()) look(s.node);
}

bool activities::settle() {
  const bool rests = !ctx_.opt->gossip_only && all_.own.phase() != wire::node_phase::active;
  if (std::exchange(told_, rests) == rests) return false;
  // Where gossip has no room for it there is still the log.
  std::ignore = all_.members.set_user(std::string(passive_datum), rests ? to_bytes("1") : bytes(), ctx_.now);
  look(ctx_.self);
  return true;
}

}  // namespace coterie::engine
