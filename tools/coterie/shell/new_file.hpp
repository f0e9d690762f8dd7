// A file that appears under its name only when it is complete and durable. Knows nothing of its content.
#pragma once

#include <string>

#include "base/bytes.hpp"

namespace coterie::command {

/// Writes to a temporary file of its own, NAME.XXXXXX.part, which only this user can read. That file is removed after a
/// failure and on SIGINT, SIGTERM or SIGHUP. Only one instance may exist at a time. All functions throw command_error.
class new_file {
 public:
  enum class if_exists { fail, replace };

  explicit new_file(std::string name, if_exists = if_exists::fail);
  ~new_file();
  new_file(const new_file&) = delete;

  void write(byte_view);
  /// Syncs the file and gives it its name. With if_exists::fail, a file that has appeared meanwhile is kept too.
  void finish();

 private:
  [[noreturn]] void fail_with(int error) const;
  std::string name_, temporary_;
  bool replaces_;
  int fd_ = -1;
};

/// Writes all of the data to a descriptor. Returns false and sets errno on a failure.
bool write_fully(int fd, byte_view);

}  // namespace coterie::command
