// Looks after the files with keys and certificates, beside the loop: tells of each change, and makes those of the keys
// that the cluster orders. So both are replaced on nodes that run.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "base/result.hpp"
#include "kernel/seam.hpp"
#include "runtime/credentials.hpp"
#include "secure/safe_file.hpp"

namespace coterie::runtime {

class credential_thread {
 public:
  /// Both are called on this thread, and must not block.
  struct sinks {
    /// After each change that others made, and not in the midst of one.
    std::function<void(result<std::shared_ptr<const secure::keyring>>, result<secure::certified>)> changed;
    /// After each change that was ordered, or instead of it; with the keys that the file has then, null = unknown.
    std::function<void(engine::key_file_changed, std::shared_ptr<const secure::keyring>)> ordered;
  };

  /// `known`: of credential_files() as they were read last. The options outlive it.
  credential_thread(const driver_options&, std::vector<secure::file_mark> known, sinks);
  ~credential_thread();

  /// Soon, in the order of the calls. From any thread.
  void order(engine::change_key_file);

 private:
  void run();
  void wake();
  void carry_out(const engine::change_key_file&);

  const driver_options& opt_;
  std::vector<secure::file_mark> known_;
  wall_time begins_ = wall_time::max();  // the start of a certificate that was not valid when it was read
  const sinks told_;
  int changes_, wakes_;  // descriptors: of inotify, -1 without; and what wakes the thread
  std::mutex mutex_;
  std::vector<engine::change_key_file> orders_;  // by the mutex, as the next one
  bool over_ = false;
  std::thread thread_;  // last: starts when the rest is there
};

}  // namespace coterie::runtime
