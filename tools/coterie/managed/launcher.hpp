// Launches the managed node whenever none is running. Any number of processes may do this for one data directory.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

#include <sys/types.h>

#include "managed/request.hpp"

namespace coterie::command {

class launcher {
 public:
  /// `directory` holds the lock files. The request must outlive the launcher.
  launcher(const node_request&, std::filesystem::path directory);
  /// The node keeps running.
  ~launcher();
  launcher(const launcher&) = delete;
  launcher& operator=(const launcher&) = delete;

  /// Returns true if it has launched the node now. It must be called frequently.
  bool launch_if_needed();
  /// If the node that this process launched has exited, returns why, or an empty string if it stopped normally.
  std::optional<std::string> take_exit();
  /// Returns true if a node has started and has recorded its settings.
  bool has_started() const;
  /// Returns true if the directory's node is not a managed one. The launcher then leaves it alone for good.
  bool is_external() const { return is_external_; }

 private:
  using clock = std::chrono::steady_clock;
  bool yields_to_newer_process();
  void spawn_node(int lock);

  const node_request& request_;
  const std::filesystem::path directory_;
  const std::string fingerprint_;
  pid_t child_ = 0;
  int failure_pipe_ = -1;
  clock::time_point launched_{}, next_launch_{}, yielded_{};
  ms backoff_{0};
  bool is_external_ = false;
};

}  // namespace coterie::command
