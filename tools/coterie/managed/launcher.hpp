// Launches the managed node. Any number of processes may try this for one data directory, and one of them succeeds.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

#include <sys/types.h>

#include "managed/claims.hpp"
#include "managed/request.hpp"

namespace coterie::command {

/// This variable passes the request_id to the node's process, as two numbers.
inline constexpr const char* request_id_variable = "COTERIE_REQUEST_ID";
/// The node's process writes these lines to its standard output. Any other text is the reason for a failure.
inline constexpr std::string_view started_line = "started\n", stopped_line = "stopped\n";
/// The node gets this long to hand over its leadership when its stop is announced.
inline constexpr std::chrono::milliseconds announcement_timeout{4'000};

class launcher {
 public:
  struct node_exit {
    bool had_started = false;
    std::string failure;  ///< It is empty after a graceful stop.
  };

  /// `directory` holds the lock files. The request must outlive the launcher.
  launcher(const node_request&, std::filesystem::path directory);
  /// The node keeps running.
  ~launcher();
  launcher(const launcher&) = delete;
  launcher& operator=(const launcher&) = delete;

  /// Returns true if it has launched the node now. It does not while a node is running, or during its backoff.
  bool launch(const request_id&);
  /// Returns a value once the node that this process launched has exited.
  std::optional<node_exit> take_exit();
  /// Returns true from a launch until take_exit() has returned a value.
  bool has_launched() const { return output_ >= 0; }
  /// Returns true while a managed node is starting, running or stopping.
  bool is_node_lock_held() const { return node_lock_.is_held(); }
  /// Returns true if a node has started and has recorded its settings.
  bool has_started() const { return is_external_ || (node_lock_.is_held() && node_lock_.flag()); }
  /// Returns true if the directory's node is not a managed one. The launcher then leaves it alone for good.
  bool is_external() const { return is_external_; }
  /// Returns false once a deployment has replaced or deleted this process's program.
  bool is_program_installed() const;

 private:
  using clock = std::chrono::steady_clock;
  void spawn_node(int lock, const request_id&);

  const node_request& request_;
  const std::filesystem::path directory_, program_;
  const lock_file node_lock_;
  pid_t child_ = 0;
  int output_ = -1;
  std::string written_;
  clock::time_point launched_{}, next_launch_{};
  ms backoff_{0};
  unsigned failed_starts_ = 0;
  bool is_external_ = false;
};

}  // namespace coterie::command
