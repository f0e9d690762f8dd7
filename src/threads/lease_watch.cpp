#include "threads/lease_watch.hpp"

#include <algorithm>
#include <utility>

#include "threads/callbacks.hpp"

namespace coterie::runtime {

namespace {
constexpr duration look_again = std::chrono::seconds(1);  // clocks may drift apart
}

lease_watch::lease_watch(const signal_mask& signals, left f) : signals_(signals), left_(std::move(f)) {
  thread_ = start_thread("coterie-lease", [this] { run(); });
}

void lease_watch::stop() {
  if (!thread_.joinable()) return;
  {
    const std::scoped_lock lock(mutex_);
    ending_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

std::uint64_t lease_watch::add(session_epoch e, std::function<void()> over) {
  std::uint64_t id = 0;
  {
    const std::scoped_lock lock(mutex_);
    id = ++last_;
    const auto [it, fresh] = epochs_.try_emplace(e);
    it->second.emplace_hint(it->second.end(), id, std::move(over));
    if (!fresh) return id;  // it is watched already
    look_ = true;
  }
  wake_.notify_one();
  return id;
}

std::function<void()> lease_watch::take_out(std::uint64_t id) {
  for (auto& [epoch, all] : epochs_)
    if (auto found = all.extract(id)) return std::move(found.mapped());
  return nullptr;
}

void lease_watch::remove(std::uint64_t id) {
  std::function<void()> dropped;  // with all that it has, when the lock is free again
  const std::scoped_lock lock(mutex_);
  dropped = take_out(id);
  if (!dropped)
    if (auto found = ended_.extract(id)) dropped = std::move(found.mapped());
}

void lease_watch::end(std::uint64_t id) {
  {
    const std::scoped_lock lock(mutex_);
    auto over = take_out(id);
    if (!over) return;
    ended_.emplace(id, std::move(over));
    look_ = true;
  }
  wake_.notify_one();
}

void lease_watch::look() {
  {
    const std::scoped_lock lock(mutex_);
    look_ = true;
  }
  wake_.notify_one();
}

void lease_watch::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    look_ = false;
    auto wait = look_again;
    std::vector<entries> over;
    if (!ended_.empty()) over.push_back(std::exchange(ended_, {}));
    for (auto it = epochs_.begin(); it != epochs_.end();) {
      const auto rest = ending_ ? duration::zero() : left_(it->first);
      if (rest > duration::zero()) {
        wait = std::min(wait, rest);
        ++it;
      } else {
        over.push_back(std::move(it->second));
        it = epochs_.erase(it);
      }
    }
    if (over.empty()) {
      if (ending_) return;
      wake_.wait_for(lock, wait, [&] { return ending_ || look_; });
      continue;
    }
    lock.unlock();
    {
      const signal_mask_scope mask(signals_);
      const callback_scope scope(&callback_scope::stop_requests);
      for (auto& all : over)
        for (auto& [id, f] : all) f();
      over.clear();
    }
    lock.lock();
  }
}

}  // namespace coterie::runtime
