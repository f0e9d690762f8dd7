#include "services/locks/lock_lists.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "kernel/lists.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t shown_in_lists = 10;  // of those who share a lock

std::vector<wire::waiter_info> waiters_of(const machine::lock_record& l, const names& n, const machine::machine& m) {
  std::vector<wire::waiter_info> out;
  for (const auto& w : l.waiters) {
    if (out.size() == wire::max_listed_waiters) break;
    out.push_back({n.of(w.session), m.instance_of(w.session), w.label, w.shared});
  }
  return out;
}

/// Returns an upper bound for a lock without its waiters. The holder's node may still replace the label.
std::size_t encoded_bound(const wire::lock_info& l) {
  auto size = wire::described_item + l.name.size() + l.owner.size();
  for (const auto& other : l.others) size += wire::item_overhead + other.node.size() + other.label.size();
  for (const auto& instance : l.instances) size += wire::item_overhead + instance.size();
  return size;
}

/// The log does not know the callers that wait on the holder's node for its current grant.
void prepend_local_waiters(wire::lock_info& l, const std::vector<std::string>& labels) {
  l.waiting.insert(l.waiting.begin(), labels.size(), wire::waiter_info{l.owner, "", ""});
  for (std::size_t i = 0; i < labels.size(); ++i) l.waiting[i].label = labels[i];
  l.waiting.resize(std::min(l.waiting.size(), wire::max_listed_waiters));
}
}  // namespace

void lock_lists::begin(call_id id, const wire::list_locks& wanted, const std::optional<wire::as_of>& as_of,
                       const machine::machine& m) {
  list out{id, {{}, as_of}, !wanted.name.empty()};
  std::map<node_id, std::vector<wire::held_grant>> where;
  page_budget page(wanted.part);
  const auto add = [&](const machine::lock_record& l) {
    const auto* s = l.holder ? m.session(l.holder->session) : nullptr;
    if (l.holder && s == nullptr && !l.holder->until) return;  // it has ended: the lock is free in a moment
    auto info = described(l, names_, m, wanted.name.empty() ? shown_in_lists : l.sharers.size());
    out.locks.more = !page.take(encoded_bound(info));
    if (out.locks.more) return;
    out.locks.locks.push_back(std::move(info));
    if (out.names_waiters) out.locks.locks.back().waiting = waiters_of(l, names_, m);
    if (s != nullptr && !s->is_client) where[s->node].push_back({l.name, l.holder->grant});
  };
  const auto& all = locks_in(m).all();
  if (wanted.name.empty()) {
    for (auto it = all.upper_bound(wanted.part.after); it != all.end() && !out.locks.more; ++it) add(it->second);
  } else if (const auto l = all.find(wanted.name); l != all.end()) {
    add(l->second);
  }
  if (where.empty() || as_of) return ctx_.reply(id, std::move(out.locks));
  open_.emplace(inquiries_.begin(std::move(where)), std::move(out));
}

void lock_lists::on_inquired(lock_inquiries::finished f) {
  auto found = open_.extract(f.id);
  if (!found) return;
  auto& [id, out, names_waiters] = found.mapped();
  for (auto& l : out.locks) {
    const auto u = f.uses.find(l.name);
    if (u == f.uses.end() || machine::grant_of(u->second.fence) != machine::grant_of(l.fence)) continue;
    l.fence = u->second.fence;
    l.acquired = u->second.since;
    l.label = u->second.label;
    l.idle = !u->second.used;
    l.waiters += u->second.waiters;
    if (names_waiters) prepend_local_waiters(l, u->second.next_labels);
  }
  ctx_.reply(id, std::move(out));
}

void lock_lists::cancel(call_id id) {
  std::erase_if(open_, [&](const auto& l) { return l.second.call == id; });
}

}  // namespace coterie::engine
