#include "engine/services/locks/lock_lists.hpp"

#include <utility>

#include "engine/services/lists.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t shown_in_lists = 10;  // of those who share a lock
}

void lock_lists::begin(call_id id, const wire::list_locks& wanted, const std::optional<wire::as_of>& as_of,
                       const machine::machine& m) {
  list out{id, {{}, as_of}};
  std::map<node_id, std::vector<wire::held_grant>> where;
  const auto add = [&](const machine::lock_record& l) {
    const auto* s = l.holder ? m.session(l.holder->session) : nullptr;
    if (l.holder && s == nullptr && !l.holder->until) return false;  // it has ended: the lock is free in a moment
    out.locks.locks.push_back(described(l, names_, wanted.name.empty() ? shown_in_lists : l.sharers.size()));
    if (s != nullptr && !s->is_client) where[s->node].push_back({l.name, l.holder->grant});
    return true;
  };
  if (wanted.name.empty())
    out.locks.more = list_part(m.locks(), wanted.part, add);
  else if (const auto l = m.locks().find(wanted.name); l != m.locks().end())
    add(l->second);
  if (where.empty() || as_of) return ctx_.reply(id, std::move(out.locks));
  open_.emplace(inquiries_.begin(std::move(where)), std::move(out));
}

void lock_lists::on_inquired(lock_inquiries::finished f) {
  auto found = open_.extract(f.id);
  if (!found) return;
  auto& [id, out] = found.mapped();
  for (auto& l : out.locks) {
    const auto u = f.uses.find(l.name);
    if (u == f.uses.end() || machine::grant_of(u->second.fence) != machine::grant_of(l.fence)) continue;
    l.fence = u->second.fence;
    l.acquired = u->second.since;
    l.label = u->second.label;
    l.idle = !u->second.used;
    l.waiters += u->second.waiters;
  }
  ctx_.reply(id, std::move(out));
}

void lock_lists::cancel(call_id id) {
  std::erase_if(open_, [&](const auto& l) { return l.second.call == id; });
}

}  // namespace coterie::engine
