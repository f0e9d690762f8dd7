#include "services/locks/lock_lines.hpp"

namespace coterie::engine {

void lock_lines::forget(iterator it) {
  const auto& l = it->second;
  if (!l.waiting.empty() || l.held) return;
  if (l.not_kept_until > ctx_.now.steady) return arm(it, l.not_kept_until);
  due_.erase({l.due, it->first});
  lines_.erase(it);
}

void lock_lines::arm(iterator it, instant when) {
  auto& due = it->second.due;
  if (when >= due) return;
  due_.erase({due, it->first});
  due = when;
  due_.emplace(when, it->first);
}

lock_lines::iterator lock_lines::take_due() {
  if (next_wake() > ctx_.now.steady) return lines_.end();
  const auto it = lines_.find(due_.begin()->second);
  due_.erase(due_.begin());
  it->second.due = never;
  return it;
}

}  // namespace coterie::engine
