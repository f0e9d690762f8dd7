// A file that appears under its name only when it is complete and durable. It knows nothing of its content, and leaves
// signals alone. The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include <string>

#include "base/bytes.hpp"
#include "base/result.hpp"

namespace coterie::detail {

/// Writes to a temporary file, NAME.XXXXXX.part, which only this user can read. The destructor removes that file unless
/// publish() has renamed it.
class staged_file {
 public:
  enum class if_exists { fail, replace };

  explicit staged_file(std::string name, if_exists = if_exists::fail);
  ~staged_file();
  staged_file(const staged_file&) = delete;
  staged_file& operator=(const staged_file&) = delete;

  /// Returns the path of the temporary file. The pointer never changes, and create() fills in the Xs.
  const char* temporary_name() const { return temporary_.c_str(); }
  result<void> create();
  result<void> write(byte_view);
  result<void> sync();
  /// Gives the file its name, after sync(). With if_exists::fail, a file that has appeared meanwhile is kept too.
  result<void> publish();

 private:
  tl::unexpected<failure> failure_of(int error) const;

  std::string name_, temporary_;
  bool replaces_, is_staged_ = false;
  int fd_ = -1;
};

/// Writes all of the data to a descriptor. Returns false and sets errno on a failure.
bool write_fully(int fd, byte_view);
/// Waits until the directory of this file has its name on the disk.
result<void> sync_name(const std::string& file);

}  // namespace coterie::detail
