// The shared home of a node (docs/how-to/shared-files-and-plugins.md), which may be slow, hang, or vanish at any time:
// it is touched by a thread of its own alone, and nobody waits for that without a limit. Knows paths and the mark by
// which nodes find out whether they see the same directory, not what hosts keep there.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "base/result.hpp"
#include "coterie/node.hpp"
#include "kernel/seam.hpp"

namespace coterie::runtime {

/// Reads the mark in a shared home, and leaves one where there is none. The mark is a small file that is made once and
/// never renamed, locked or relied on: a file system need not be able to.
class home_marker {
 public:
  explicit home_marker(std::filesystem::path home) : home_(std::move(home)) {}
  /// Takes as long as the file system does. Neither mark nor trouble: somebody is just making it, look again soon.
  engine::shared_home_seen look();
  /// A directory without the mark that it had may be what is left of a mount: nothing is to be written there.
  bool is_gone() const;

 private:
  const std::filesystem::path home_;
  engine::home_mark known_;
  int torn_ = 0;  // looks in a row that found a part of a mark
};

class shared_home {
 public:
  using tell = std::function<void(const engine::shared_home_seen&)>;
  /// `told` hears of each look, on the thread; no more after stop(). It must not block.
  shared_home(std::filesystem::path, tell told, std::chrono::milliseconds period = std::chrono::seconds(10));
  ~shared_home() { stop(); }
  /// A thread that hangs there is left to itself.
  void stop();

  const std::filesystem::path& path() const { return path_; }
  /// Made when it is not there. errc::timeout after `patience`, closed after stop().
  result<std::filesystem::path> folder(shared_folder, std::chrono::milliseconds patience);

 private:
  using task_of_host = std::function<void(const home_marker&)>;
  struct state {
    std::mutex mutex;
    std::condition_variable wake, ended;
    std::deque<task_of_host> queue;
    bool stopping = false, over = false;
  };
  static void work(const std::shared_ptr<state>&, home_marker, const tell&, std::chrono::milliseconds period) noexcept;

  const std::filesystem::path path_;
  const std::shared_ptr<state> state_ = std::make_shared<state>();
  std::thread thread_;
};

}  // namespace coterie::runtime
