#include "secure/safe_file.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

namespace coterie::secure {

namespace {

struct descriptor {
  int fd;
  ~descriptor() {
    if (fd >= 0) ::close(fd);
  }
};

tl::unexpected<failure> refuse(std::string why) { return fail(errc::bad_argument, std::move(why)); }

bool is_ours(::gid_t group) {
  std::vector<::gid_t> all(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0)));
  all.resize(static_cast<std::size_t>(std::max(::getgroups(static_cast<int>(all.size()), all.data()), 0)));
  return group == ::getegid() || std::find(all.begin(), all.end(), group) != all.end();
}

/// As Kubernetes and systemd give secrets to a service: root's, who alone decides who is in the group. With systemd
/// the group is root's as well, and an access list, whose mask the mode shows, lets the service in.
bool is_handed_over(const struct stat& about) {
  return about.st_uid == 0 && (about.st_mode & 037) == 0 && (about.st_gid == 0 || is_ours(about.st_gid));
}

/// Returns why users other than root and this process's can read the file, or an empty string if they cannot. This
/// process may be an operator's command, so the advice never gives it a file that a node of another user needs.
std::string why_open(const struct stat& about, const std::string& path) {
  if (about.st_uid != ::geteuid() && about.st_uid != 0)
    return fmt::format(
        "it belongs to another user (uid {}, but this process has uid {}): run the command as the node's user, who "
        "must "
        "own the file",
        about.st_uid, ::geteuid());
  if ((about.st_mode & 077) == 0 || is_handed_over(about)) return "";
  if (::geteuid() == 0 && (about.st_mode & 037) == 0)
    return fmt::format(
        "it is shared with group {}, which this process is not in: run the command as the node's user, or, only if the "
        "node runs as root, chmod 600 {}",
        about.st_gid, path);
  if (about.st_uid == ::geteuid())
    return fmt::format("users other than its owner can access it (mode {:04o}): chmod 600 {}", about.st_mode & 07777,
                       path);
  return fmt::format(
      "users other than root and this process can access it (mode {:04o}, group {}): assign it to one of the process's "
      "groups, with mode 0440 (in Kubernetes, use fsGroup and defaultMode)",
      about.st_mode & 07777, about.st_gid);
}

result<std::size_t> read(const std::filesystem::path& path, std::span<std::byte> into, bool secret) {
  const descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)};
  struct stat about {};
  if (file.fd < 0 && errno == EACCES)
    return refuse(
        fmt::format("uid {} cannot read it (Permission denied): run the command as the node's user, and give that user "
                    "access to the "
                    "file and its directories",
                    ::geteuid()));
  if (file.fd < 0 || ::fstat(file.fd, &about) != 0) return refuse(reason());
  if (!S_ISREG(about.st_mode)) return refuse("it is not a regular file");
  if (secret)
    if (auto why = why_open(about, path.string()); !why.empty()) return refuse(std::move(why));
  std::size_t size = 0;
  while (size < into.size()) {
    const auto n = ::read(file.fd, into.data() + size, into.size() - size);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return refuse(reason());
    if (n == 0) return size;
    size += static_cast<std::size_t>(n);
  }
  return fail(
      errc::limit,
      fmt::format("the file is longer than {} KiB, which is the limit: check that the path names the right file",
                  into.size() >> 10));
}

}  // namespace

result<std::size_t> read_secrets(const std::filesystem::path& path, std::span<std::byte> into) {
  return read(path, into, true);
}

result<std::size_t> read_public(const std::filesystem::path& path, std::span<std::byte> into) {
  return read(path, into, false);
}

std::string reason() { return std::generic_category().message(errno); }

std::string full(const std::filesystem::path& path) {
  std::error_code ec;
  return std::filesystem::absolute(path, ec).string();
}

file_mark mark_of(const std::filesystem::path& path) {
  struct stat about {};
  if (::stat(path.c_str(), &about) != 0) return {};
  return {about.st_dev, about.st_ino, about.st_ctim.tv_sec * 1'000'000'000 + about.st_ctim.tv_nsec};
}

}  // namespace coterie::secure
