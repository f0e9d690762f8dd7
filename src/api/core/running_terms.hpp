// The election terms that are running on a node, so that stop() can end them while the node still accepts their writes.
// Knows a term only by its entry in the lease watch, which requests its stop.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <set>

#include "threads/lease_watch.hpp"

namespace coterie::detail {

/// Thread-safe.
class running_terms {
 public:
  /// Registers a term. Returns false after drain() was called: then the term must not begin.
  bool add(std::uint64_t watch_entry) {
    const std::scoped_lock lock(mutex_);
    return !is_draining_ && entries_.insert(watch_entry).second;
  }
  void remove(std::uint64_t watch_entry) {
    const std::scoped_lock lock(mutex_);
    entries_.erase(watch_entry);
    if (entries_.empty()) drained_.notify_all();
  }
  /// Asks all terms to stop, and blocks until they have returned or the deadline has passed.
  void drain(runtime::lease_watch& watch, std::chrono::steady_clock::time_point deadline) {
    std::unique_lock lock(mutex_);
    is_draining_ = true;
    for (const auto entry : entries_) watch.end(entry);
    drained_.wait_until(lock, deadline, [this] { return entries_.empty(); });
  }

 private:
  std::mutex mutex_;
  std::condition_variable drained_;
  std::set<std::uint64_t> entries_;
  bool is_draining_ = false;
};

}  // namespace coterie::detail
