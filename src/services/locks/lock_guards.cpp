#include "services/locks/lock_guards.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "machine/machine.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

bool lock_guards::knows(const machine::lock_guard& g) const {
  return replica_ && replica_->core().applied().value + replica_->machine().globals().grants_ahead >=
                         machine::grant_of(g.fence).value;
}

node_id lock_guards::keeper(const machine::lock_guard& g) const {
  const auto& m = replica_->machine();
  const auto l = locks_in(m).all().find(g.lock);
  if (l == locks_in(m).all().end() || !l->second.holder) return {};
  const auto& h = *l->second.holder;
  const auto* s = m.session(h.session);
  // By that fence something was guarded before: that owner is the last one by this grant.
  const bool known = h.grant != machine::grant_of(g.fence) || h.guarded >= g.fence || s == nullptr || s->is_client;
  return known ? node_id() : s->node;
}

void lock_guards::pass(call_id id, const machine::lock_guard& g, instant deadline, std::function<void()> go) {
  ask({id, g, deadline, std::move(go)});
}

void lock_guards::take_away(call_id id, const machine::lock_guard& g, std::function<void()> go) {
  ask({id, g, instant::min(), std::move(go), true});
}

void lock_guards::ask(pending p) {
  const auto node = keeper(p.guard);
  if (!node) return p.go();
  if (open_.size() + silent_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(p.call, errc::limit, "too many fenced writes are pending on this node: try again later");
  const auto id = inquiries_.begin({{node, {{p.guard.lock, machine::grant_of(p.guard.fence)}}}}, true);
  open_.emplace(id, std::move(p));
}

void lock_guards::refuse(const pending& p) {
  if (p.takes_away)
    return ctx_.refuse(
        p.call, errc::not_found,
        fmt::format(
            "the lock '{}' is not held by fence {}: it was released, or another owner has it; see coterie lock show",
            p.guard.lock, p.guard.fence));
  ctx_.refuse(
      p.call, errc::lock_lost,
      fmt::format("the lock '{}' is not held by fence {} any more: nothing was done", p.guard.lock, p.guard.fence));
}

bool lock_guards::on_inquired(const lock_inquiries::finished& f) {
  auto found = open_.extract(f.id);
  if (!found) return false;
  auto& p = found.mapped();
  const auto use = f.uses.find(p.guard.lock);
  const bool silent = use == f.uses.end() ? !f.complete : use->second.fence == 0;
  if (silent && ctx_.now.steady < p.deadline)
    silent_.push_back(std::move(p));
  else if (silent && !p.takes_away)
    ctx_.refuse(
        p.call, errc::unavailable,
        fmt::format("the node that holds the lock '{}' did not confirm its current owner: nothing was done; try again",
                    p.guard.lock));
  else if (!silent && (use == f.uses.end() || !use->second.used || use->second.fence != p.guard.fence))
    refuse(p);
  else
    p.go();
  return true;
}

void lock_guards::retry() {
  for (auto& p : std::exchange(silent_, {})) {
    if (const auto node = keeper(p.guard); node && node != ctx_.self) links_.keep({node});
    ask(std::move(p));
  }
}

bool lock_guards::cancel(call_id id) {
  return std::erase_if(open_, [&](const auto& p) { return p.second.call == id; }) +
             std::erase_if(silent_, [&](const auto& p) { return p.call == id; }) !=
         0;
}

}  // namespace coterie::engine
