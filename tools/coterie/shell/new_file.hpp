// A file that appears under its name only when it is complete and durable. Knows nothing of its content.
#pragma once

#include <string>

#include "api/staged_file.hpp"
#include "base/bytes.hpp"

namespace coterie::command {

/// A staged_file whose temporary file is also removed on SIGINT, SIGTERM or SIGHUP. Only one instance may exist at a
/// time. All functions throw command_error.
class new_file {
 public:
  using if_exists = detail::staged_file::if_exists;

  explicit new_file(std::string name, if_exists = if_exists::fail);
  ~new_file();
  new_file(const new_file&) = delete;

  void write(byte_view);
  void finish();

 private:
  detail::staged_file file_;
};

using detail::write_fully;

}  // namespace coterie::command
