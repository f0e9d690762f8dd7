#include "api/staged_file.hpp"

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

namespace coterie::detail {

namespace {

constexpr std::string_view temporary_suffix = ".part";

/// Returns false and sets errno on a failure. NFS lacks RENAME_NOREPLACE, and some file systems also lack hard links.
bool rename_without_replacing(const char* from, const char* to) {
  if (::renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) return true;
  if (errno != EEXIST && ::link(from, to) == 0) {
    ::unlink(from);
    return true;
  }
  if (errno != EEXIST && ::access(to, F_OK) == 0) errno = EEXIST;
  return errno != EEXIST && ::rename(from, to) == 0;
}

}  // namespace

bool write_fully(int fd, byte_view data) {
  while (!data.empty()) {
    const auto n = ::write(fd, data.data(), data.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    data = data.subspan(static_cast<std::size_t>(n));
  }
  return true;
}

result<void> sync_name(const std::string& file) {
  const auto parent = std::filesystem::path(file).parent_path();
  const int folder = ::open(parent.empty() ? "." : parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  // A user who may write but not read the directory cannot sync it, and some file systems cannot sync directories.
  const bool synced = folder < 0 ? errno == EACCES : ::fsync(folder) == 0 || errno == EINVAL;
  const int error = errno;
  if (folder >= 0) ::close(folder);
  if (synced) return {};
  return fail(errc::indeterminate,
              fmt::format("{} was written, but its directory can't be synced ({}): a power loss may "
                          "remove it, so write another copy elsewhere",
                          file, std::generic_category().message(error)));
}

staged_file::staged_file(std::string name, if_exists existing)
    : name_(std::move(name)),
      temporary_(fmt::format("{}.XXXXXX{}", name_, temporary_suffix)),
      replaces_(existing == if_exists::replace) {}

staged_file::~staged_file() {
  if (fd_ >= 0) ::close(fd_);
  if (is_staged_) ::unlink(temporary_.c_str());
}

result<void> staged_file::create() {
  if (name_.empty()) return fail(errc::bad_argument, "the file name is empty: specify the file to create");
  if (!replaces_ && ::access(name_.c_str(), F_OK) == 0) return failure_of(EEXIST);
  fd_ = ::mkostemps(temporary_.data(), static_cast<int>(temporary_suffix.size()), O_CLOEXEC);
  if (fd_ < 0) return failure_of(errno);
  is_staged_ = true;
  return {};
}

result<void> staged_file::write(byte_view data) {
  if (!write_fully(fd_, data)) return failure_of(errno);
  return {};
}

result<void> staged_file::sync() { return ::fsync(fd_) == 0 ? result<void>() : failure_of(errno); }

result<void> staged_file::publish() {
  const char *from = temporary_.c_str(), *to = name_.c_str();
  if (!(replaces_ ? ::rename(from, to) == 0 : rename_without_replacing(from, to))) return failure_of(errno);
  is_staged_ = false;
  return sync_name(name_);
}

tl::unexpected<failure> staged_file::failure_of(int error) const {
  if (error == EEXIST) return fail(errc::exists, fmt::format("{} already exists: choose another file name", name_));
  auto code = errc::unavailable;
  if (error == ENOENT || error == ENOTDIR) code = errc::not_found;
  if (error == ENOSPC || error == EDQUOT || error == EFBIG) code = errc::limit;
  return fail(code, fmt::format("{} can't be written ({}): check its directory and the free space", name_,
                                std::generic_category().message(error)));
}

}  // namespace coterie::detail
