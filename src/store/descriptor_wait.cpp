#include "store/descriptor_wait.hpp"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace coterie {
namespace {

// The kernel has no notification for a free descriptor.
constexpr std::chrono::milliseconds retry_interval(5);

struct wait_registry {
  std::mutex mutex;
  /// Newest first, so that a forked child finds its own before those that it has inherited.
  std::vector<const descriptor_wait*> waits;
};

wait_registry& registry() {
  static auto* const r = new wait_registry;  // Stores may outlive the static objects of the process.
  return *r;
}

bool is_within(const std::filesystem::path& path, const std::filesystem::path& directory) {
  return std::mismatch(directory.begin(), directory.end(), path.begin(), path.end()).first == directory.end();
}

}  // namespace

descriptor_wait::descriptor_wait(std::filesystem::path directory, std::stop_token stop, std::function<void()> on_wait)
    : directory_(std::move(directory)), stop_(std::move(stop)), on_wait_(std::move(on_wait)) {
  const std::scoped_lock lock(registry().mutex);
  registry().waits.insert(registry().waits.begin(), this);
}

descriptor_wait::~descriptor_wait() {
  const std::scoped_lock lock(registry().mutex);
  std::erase(registry().waits, this);
}

bool descriptor_wait::pause(const std::filesystem::path& path, bool is_first) {
  const int error = errno;
  std::unique_lock lock(registry().mutex);
  const auto found = std::ranges::find_if(registry().waits, [&](auto* w) { return is_within(path, w->directory_); });
  const bool may_wait = found != registry().waits.end() && !(*found)->stop_.stop_requested();
  if (may_wait && is_first) (*found)->on_wait_();
  lock.unlock();
  if (may_wait) std::this_thread::sleep_for(retry_interval);
  errno = error;
  return may_wait;
}

}  // namespace coterie
