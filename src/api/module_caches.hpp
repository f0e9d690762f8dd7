// The caches behind coterie::config. Each module, which is a program or a shared library, has its own cache for a name,
// because a cache contains its creator's code. A reset clears all caches of that name, so that every handle of the node
// reads what another has just set. This file must not depend on what a cache contains.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "coterie/caches.hpp"

namespace coterie::detail {

/// Thread-safe. It keeps no cache open.
class module_caches {
 public:
  using cache_ptr = std::shared_ptr<cache_core::impl>;

  /// `handle` also points to the cache, but counts only the references of the module's handles.
  void add(const std::string& name, const cache_ptr& added, const void* module_id, const cache_ptr& handle) {
    const std::scoped_lock lock(mutex_);
    by_name_[name][added.get()] = {added, handle, module_id};
  }

  void remove(const std::string& name, const cache_core::impl* removed) {
    const std::scoped_lock lock(mutex_);
    const auto named = by_name_.find(name);
    if (named == by_name_.end()) return;
    named->second.erase(removed);
    if (named->second.empty()) by_name_.erase(named);
  }

  /// Returns a handle to the module's cache, or null if it has none.
  cache_ptr find(const std::string& name, const void* module_id) const {
    for (const auto& [address, e] : entries_of(name))
      if (e.module_id == module_id)
        if (auto handle = e.handle.lock()) return handle;
    return nullptr;
  }

  /// Returns the caches of that name, except `own`.
  std::vector<cache_ptr> others(const std::string& name, const cache_core::impl* own) const {
    std::vector<cache_ptr> found;
    for (const auto& [address, e] : entries_of(name))
      if (const auto other = e.cache.lock(); other && address != own) found.push_back(other);
    return found;
  }

  /// Returns the open caches of all modules.
  std::vector<cache_ptr> all() const {
    std::vector<cache_ptr> found;
    const std::scoped_lock lock(mutex_);
    for (const auto& [name, named] : by_name_)
      for (const auto& [address, e] : named)
        if (auto open = e.cache.lock()) found.push_back(std::move(open));
    return found;
  }

 private:
  struct entry {
    std::weak_ptr<cache_core::impl> cache, handle;
    const void* module_id = nullptr;
  };
  using entries = std::map<const cache_core::impl*, entry>;

  entries entries_of(const std::string& name) const {
    const std::scoped_lock lock(mutex_);
    const auto named = by_name_.find(name);
    return named != by_name_.end() ? named->second : entries();
  }

  mutable std::mutex mutex_;
  std::map<std::string, entries> by_name_;
};

}  // namespace coterie::detail
