#include "kernel/members/names.hpp"

#include <map>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

std::string names::of(node_id id) const {
  if (id == ctx_.self) return ctx_.opt->name;
  if (const auto* m = members_.find(id); m && !m->info.name.empty()) return m->info.name;
  if (replica_)
    if (const auto* m = replica_->machine().member(id)) return m->name;
  return id.short_str();
}

std::string names::of(session_epoch e) const {
  const auto* s = replica_ ? replica_->machine().session(e) : nullptr;
  return s ? of(s->node) : std::string("?");
}

result<node_id> names::find(std::string_view wanted) const {
  std::map<node_id, std::string> known;
  if (replica_)
    for (const auto& [id, m] : replica_->machine().members()) known[id] = m.name;
  for (const auto& m : members_.everybody()) known[m.info.id] = m.info.name;
  // Among nodes with the same name a living one wins, then one that is in the registry.
  const auto rank = [&](node_id id) {
    const auto* entered = replica_ ? replica_->machine().member(id) : nullptr;
    return std::pair(members_.lives(id), entered && !entered->removed);
  };
  std::optional<node_id> found;
  for (const auto& [id, name] : known)
    if (name == wanted && (!found || rank(id) > rank(*found))) found = id;
  if (found) return *found;
  for (const auto& [id, name] : known) {
    if (wanted.empty() || !id.str().starts_with(wanted)) continue;
    if (found)
      return fail(
          errc::bad_argument,
          fmt::format("more than one member's id begins with {}: give more digits, or the member's name", wanted));
    found = id;
  }
  if (found) return *found;
  return fail(errc::not_found, fmt::format("no member is called {}: see coterie members", wanted));
}

wire::member_role names::role_of(node_id id) const {
  using enum wire::member_role;
  if (!replica_) return none;
  const auto& conf = replica_->core().conf();
  if (conf.is_voter(id)) return voter;
  return conf.is_learner(id) ? standby : observer;
}

}  // namespace coterie::engine
