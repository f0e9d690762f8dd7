#include "services/locks/fenced_calls.hpp"

#include <fmt/format.h>

namespace coterie::engine {

// The lock may have been acquired through a node that is ahead of this one.
void fenced_calls::pass(const admitted_call& c, const machine::lock_guard& guard,
                        std::function<void(duration left)> go) {
  const auto ready = [this, guard, needed = c.level, asked = k_.ctx.now.steady](bool& for_good) -> result<void> {
    if (auto ok = k_.level_for_call(needed, asked, for_good); !ok) return ok;
    if (guards_.knows(guard)) return {};
    return fail(errc::lock_lost, fmt::format("the lock '{}' was never held with fencing token {}: nothing was done",
                                             guard.lock, guard.fence));
  };
  k_.early.pass(c, ready, [this, id = c.id, guard, go = std::move(go)](duration left) {
    guards_.pass(id, guard, k_.ctx.now.steady + left, [go, left] { go(left); });
  });
}

}  // namespace coterie::engine
