#include "local/lock_holds.hpp"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/assert.hpp"

namespace coterie::local {

void lock_grant::lose() {
  over_ = true;
  std::optional<std::stop_source> told;
  {
    const std::scoped_lock lock(mutex_);
    told = lost_;
  }
  if (told) told->request_stop();
}

std::stop_token lock_grant::lost() {
  const std::scoped_lock lock(mutex_);
  if (!lost_) {
    lost_.emplace();
    if (over_) lost_->request_stop();
  }
  return lost_->get_token();
}

// Most threads hold few locks at a time: then a list is the fastest map.
struct lock_holds::of_thread {
  static constexpr std::size_t few = 32;
  std::vector<std::unique_ptr<lock_hold>> list;
  std::unordered_multimap<std::string_view, lock_hold*> by_name;  // of all once there were more, else empty
  ~of_thread() {
    for (const auto& h : list) {
      // A mutex that was locked at the fork stays locked in the child.
      if (h->table->is_forked_ && h->table->is_forked_()) continue;
      const std::scoped_lock lock(h->table->mutex_);
      if (h->table->at_exit_) h->table->at_exit_(*h->grant);
    }
  }
};

lock_holds::of_thread& lock_holds::here() noexcept {
  static thread_local of_thread holds;
  return holds;
}

void lock_holds::close() {
  const std::scoped_lock lock(mutex_);
  at_exit_ = nullptr;
}

lock_hold* lock_holds::find(std::string_view name) const noexcept {
  const auto& all = here();
  if (all.by_name.empty()) {
    for (const auto& h : all.list)
      if (h->table.get() == this && h->grant->name == name) return h.get();
    return nullptr;
  }
  const auto [first, last] = all.by_name.equal_range(name);  // one for each node in this process
  const auto it = std::find_if(first, last, [&](const auto& x) { return x.second->table.get() == this; });
  return it == last ? nullptr : it->second;
}

void lock_holds::add(std::shared_ptr<lock_grant> g) {
  COTERIE_ASSERT(find(g->name) == nullptr);
  auto& [list, by_name] = here();
  auto h = std::make_unique<lock_hold>();
  h->grant = std::move(g);
  h->table = shared_from_this();
  h->place = list.size();
  list.push_back(std::move(h));
  if (!by_name.empty())
    by_name.emplace(list.back()->grant->name, list.back().get());
  else if (list.size() > of_thread::few)
    for (const auto& x : list) by_name.emplace(x->grant->name, x.get());
}

void lock_holds::remove(lock_hold& h) noexcept {
  auto& [list, by_name] = here();
  COTERIE_ASSERT(h.place < list.size() && list[h.place].get() == &h);
  const auto [first, last] = by_name.equal_range(h.grant->name);
  const auto it = std::find_if(first, last, [&](const auto& x) { return x.second == &h; });
  if (it != last) by_name.erase(it);
  std::swap(list[h.place], list.back());
  list[h.place]->place = h.place;
  list.pop_back();
}

}  // namespace coterie::local
