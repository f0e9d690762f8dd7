#include "runtime/disk_prober.hpp"

#include <array>
#include <cerrno>
#include <string>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include "store/directory.hpp"

namespace coterie::runtime {

namespace {

/// Returns what open(2) does. A file without a name survives no crash, and disturbs no copy of the directory.
int open_probe_file(const std::filesystem::path& directory) {
  const int nameless = ::open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (nameless >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return nameless;
  const auto path = directory / ".probe";
  const int named = ::open(path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
  if (named >= 0) ::unlink(path.c_str());
  return named;
}

/// Returns an errno value, or 0.
int store_probe_file(const std::filesystem::path& directory) {
  static constexpr std::array<char, 4'096> block{'c'};
  const file_descriptor file(open_probe_file(directory));
  // A lack of descriptors is no fault of the disk, and the store has spare ones.
  if (!file) return errno == EMFILE || errno == ENFILE ? 0 : errno;
  const auto written = ::write(file.get(), block.data(), block.size());
  if (written != std::ssize(block)) return written < 0 ? errno : ENOSPC;
  return ::fdatasync(file.get()) == 0 ? 0 : errno;
}

/// A deploy may change a symbolic link in the path while the store keeps its files.
std::filesystem::path without_links(const std::filesystem::path& path) {
  std::error_code ec;
  auto real = std::filesystem::canonical(path, ec);
  return ec ? path : real;
}

}  // namespace

disk_prober::disk_prober(const std::filesystem::path& directory, std::function<void(engine::disk_probed)> done)
    : thread_("coterie-probe", [path = without_links(directory), done = std::move(done)](engine::probe_disk&) {
        const int error = store_probe_file(path);
        done({error == 0 ? std::string() : std::generic_category().message(error)});
      }) {}

}  // namespace coterie::runtime
