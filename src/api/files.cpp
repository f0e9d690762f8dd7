// Files that are written whole or not at all: the C++ API of coterie/files.hpp. A file is a header of 32 bytes (magic,
// the content's length, its XXH3-128; numbers big endian) and the content. The client libraries have no XXH3, so their
// files have another magic and the first half of the SHA-256 instead.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "api/edge.hpp"
#include "api/staged_file.hpp"
#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "coterie/files.hpp"
#include "runtime/start.hpp"
#include "secure/tokens.hpp"
#include "store/directory.hpp"

namespace coterie {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view magic = "coterie1", client_magic = "coterie2";
constexpr std::size_t header_size = 32;
constexpr int attempts = 3;  // to read what the server of a network file system throws away meanwhile

/// With the system's number as its first one.
failure trouble(const fs::path& file, std::string_view what, int error) {
  const bool absent = error == ENOENT || error == ENOTDIR;
  const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;
  return {absent ? errc::not_found
          : full ? errc::limit
                 : errc::unavailable,
          fmt::format("{} cannot be {}: {}", file.string(), what, std::strerror(error)),
          static_cast<std::uint64_t>(error), 0};
}

/// Some file systems have nothing to sync.
bool sync(int fd) { return ::fsync(fd) == 0 || errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP; }

bytes header_of(byte_view content) {
  auto b = to_bytes(magic);
  const auto sum = hash128(content);
  for (const std::uint64_t n : {std::uint64_t{content.size()}, sum.hi, sum.lo}) put_big_endian(b, n);
  return b;
}

bytes client_header_of(byte_view content) {
  bytes b(header_size);
  auto at = std::ranges::copy(as_bytes(client_magic), b.begin()).out;
  at = std::ranges::copy(big_endian(std::uint64_t{content.size()}), at).out;
  std::copy_n(secure::sha_256_of(content).begin(), b.end() - at, at);
  return b;
}

/// Less than asked for only at the end.
ssize_t read_all(int fd, std::span<std::byte> to) {
  std::size_t done = 0;
  while (done < to.size()) {
    const auto n = ::read(fd, to.data() + done, to.size() - done);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return n;
    if (n == 0) break;
    done += static_cast<std::size_t>(n);
  }
  return static_cast<ssize_t>(done);
}

result<void> write_part(const fs::path& part, const fs::path& path, byte_view content) {
  file_descriptor f(::open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  if (!f) return tl::unexpected(trouble(path, "written", errno));
  struct stat before {};  // who may read the old file may read the new one
  if (::stat(path.c_str(), &before) == 0 && S_ISREG(before.st_mode)) {
    std::ignore = ::fchown(f.get(), static_cast<uid_t>(-1), before.st_gid);
    std::ignore = ::fchmod(f.get(), before.st_mode & 07777);
  }
  if (!detail::write_fully(f.get(), header_of(content)) || !detail::write_fully(f.get(), content) || !sync(f.get()) ||
      !f.close() || ::rename(part.c_str(), path.c_str()) != 0) {
    const int error = errno;
    ::unlink(part.c_str());
    return tl::unexpected(trouble(path, "written", error));
  }
  return {};
}

result<void> write_whole(const fs::path& path, byte_view content) {
  const auto folder = path.has_parent_path() ? path.parent_path() : fs::path(".");
  const auto part =
      folder / fmt::format(".coterie-{:016x}{:016x}.part", runtime::random_word(), runtime::random_word());
  if (auto done = write_part(part, path, content); !done) return done;
  const file_descriptor d(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (d && !sync(d.get()))
    return fail(
        errc::indeterminate,
        fmt::format("{} was written, but its directory cannot be synced ({}): the file may be lost in a power failure",
                    path.string(), std::strerror(errno)));
  return {};
}

result<bytes> read_once(const fs::path& path) {
  const auto wrong = [&](std::string_view what) {
    return fail(errc::bad_argument, fmt::format("{} {}", path.string(), what));
  };
  const file_descriptor f(
      ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));  // of a pipe nobody waits for the writer
  struct stat s {};
  if (!f || ::fstat(f.get(), &s) != 0) return tl::unexpected(trouble(path, "read", errno));
  if (!S_ISREG(s.st_mode)) return wrong("is not a regular file");
  bytes header(header_size);
  const auto begun = read_all(f.get(), header);
  if (begun < 0) return tl::unexpected(trouble(path, "read", errno));
  const bool is_of_client = as_text(header).starts_with(client_magic);
  if (!is_of_client && !as_text(header).starts_with(magic)) return wrong("was not written by coterie::atomic_write");
  const auto size = from_big_endian(byte_view(header).subspan(magic.size(), 8)).value_or(0);
  const auto there = static_cast<std::uint64_t>(s.st_size);
  if (begun != std::ssize(header) || there < header_size || there - header_size != size)
    return wrong("is damaged: its length differs from the length that was written");
  bytes content(size);
  const auto n = read_all(f.get(), content);
  if (n < 0) return tl::unexpected(trouble(path, "read", errno));
  if (n != std::ssize(content) || (is_of_client ? client_header_of : header_of)(content) != header)
    return wrong("is damaged: its checksum does not match its content");
  return content;
}

result<bytes> read_whole(const fs::path& path) {
  for (int i = 1;; ++i) {
    auto content = read_once(path);
    if (content || content.error().first != ESTALE || i == attempts) return content;
  }
}

/// Hashes the file in blocks, each seeded with the hash of the previous one. Nodes of different releases compare the
/// results, so the block size must never change.
result<std::string> version_with_digest(std::string_view version, const fs::path& path) {
  const file_descriptor f(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat s {};
  if (!f || ::fstat(f.get(), &s) != 0) return tl::unexpected(trouble(path, "read", errno));
  if (!S_ISREG(s.st_mode)) return fail(errc::bad_argument, fmt::format("{} is not a regular file", path.string()));
  bytes block(std::size_t{1} << 20);
  for (std::uint64_t digest = 0;;) {
    const auto n = read_all(f.get(), block);
    if (n < 0) return tl::unexpected(trouble(path, "read", errno));
    digest = hash64(byte_view(block).first(static_cast<std::size_t>(n)), digest);
    if (n < std::ssize(block)) return fmt::format("{}+{:016x}", version, digest);
  }
}

}  // namespace

void atomic_write(const fs::path& path, std::span<const std::byte> content) {
  runtime::or_throw(write_whole(path, content));
}
void atomic_write(const fs::path& path, std::span<const std::byte> content, std::error_code& ec) {
  runtime::or_code(write_whole(path, content), ec);
}
std::vector<std::byte> atomic_read(const fs::path& path) { return runtime::or_throw(read_whole(path)); }
std::vector<std::byte> atomic_read(const fs::path& path, std::error_code& ec) {
  return runtime::or_code(read_whole(path), ec);
}

std::string plugin_version(std::string_view version, const fs::path& artifact) {
  return runtime::or_throw(version_with_digest(version, artifact));
}
std::string plugin_version(std::string_view version, const fs::path& artifact, std::error_code& ec) {
  return runtime::or_code(version_with_digest(version, artifact), ec);
}

}  // namespace coterie
