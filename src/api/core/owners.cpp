#include "api/core/owners.hpp"

#include "base/hash.hpp"

namespace coterie::detail {

void owners::follow(node_id self, const std::string& name) {
  active_.emplace_back(self, name);
  calls_.submit(wire::follow_events{0, true}, [this](const wire::response& r, bool) {
    const auto* e = get_if<wire::event_out>(&r);
    if (e != nullptr && (e->kind.starts_with("member.") || e->kind.starts_with("session."))) refresh_members();
  });
  refresh_members();
}

// The candidates of owner_of, kept up to date by events. On the loop thread, but for the first time.
void owners::refresh_members() {
  {
    const std::scoped_lock lock(mutex_);
    if (std::exchange(refreshing_, true)) {
      stale_ = true;
      return;
    }
  }
  calls_.submit(wire::get_members{.places = false}, [this](const wire::response& r, bool) {
    bool again = false;
    {
      const std::scoped_lock lock(mutex_);
      refreshing_ = false;
      if (const auto* list = get_if<wire::member_list>(&r)) {
        again = std::exchange(stale_, false);
        active_.clear();
        const wire::member_info* self = nullptr;
        for (const auto& m : list->members) {
          if (m.activity == wire::member_activity::active) active_.emplace_back(m.id, m.name);
          if (m.self) self = &m;
        }
        // Who sees nobody at work does all by itself, unless it is not to.
        if (active_.empty() && self != nullptr && self->activity != wire::member_activity::passive)
          active_.emplace_back(self->id, self->name);
      }
    }
    if (again) refresh_members();
  });
}

std::string owners::owner_of(std::string_view key) const {
  const std::scoped_lock lock(mutex_);
  const std::pair<node_id, std::string>* best = nullptr;
  std::uint64_t most = 0;
  for (const auto& m : active_) {
    const auto weight = rendezvous_weight(key, m.first);
    if (best != nullptr && std::pair(weight, m.first) <= std::pair(most, best->first)) continue;
    best = &m;
    most = weight;
  }
  return best == nullptr ? std::string() : best->second;
}

}  // namespace coterie::detail
