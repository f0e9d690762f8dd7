// Reads the managed node's log from a named pipe. Only one attached process does so at a time, so each line is logged
// once.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>

#include "managed/lock_files.hpp"

namespace coterie::command {

inline constexpr const char* log_pipe_name = "log.pipe";

class log_relay {
 public:
  using receiver = std::function<void(std::string_view level, std::string_view message)>;

  log_relay(const std::filesystem::path& directory, receiver);
  ~log_relay();
  log_relay(const log_relay&) = delete;
  log_relay& operator=(const log_relay&) = delete;

  /// Passes on the lines that are waiting, unless another process is the reader. Never blocks.
  void forward();
  /// Returns the descriptor to poll, or -1 while another process is the reader.
  int fd() const { return is_reader_ ? pipe_ : -1; }

 private:
  void forward_line(const std::string&) const;

  const lock_file lock_;
  const receiver to_;
  int pipe_ = -1;
  bool is_reader_ = false;
  std::string line_;
};

}  // namespace coterie::command
