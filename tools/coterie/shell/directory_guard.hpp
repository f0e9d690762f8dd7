// Removes a temporary directory even if this process is killed.
#pragma once

#include <filesystem>

#include <sys/types.h>

namespace coterie::command {

/// A separate process removes the directory when the guard is destroyed, or when this process and the commands that it
/// has started since have all ended.
class directory_guard {
 public:
  explicit directory_guard(const std::filesystem::path&);
  ~directory_guard();
  directory_guard(const directory_guard&) = delete;

 private:
  int socket_ = -1;
  pid_t remover_ = -1;
};

}  // namespace coterie::command
