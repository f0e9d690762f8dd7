#include "shell/synced.hpp"

#include <cerrno>
#include <filesystem>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"

namespace coterie::command {

void sync_name(const std::string& file) {
  const auto parent = std::filesystem::path(file).parent_path();
  const int folder = ::open(parent.empty() ? "." : parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  // Who may write there but not read can do no more, and some file systems have no such thing.
  const bool synced = folder < 0 ? errno == EACCES : ::fsync(folder) == 0 || errno == EINVAL;
  const int error = errno;
  if (folder >= 0) ::close(folder);
  if (!synced)
    throw command_error(failed, fmt::format("{} was written, but its directory can't be synced ({}): a power loss may "
                                            "remove it, so write another copy elsewhere",
                                            file, reason(error)));
}

}  // namespace coterie::command
