#include "threads/forked_descriptors.hpp"

#include <array>
#include <atomic>
#include <string>
#include <string_view>
#include <system_error>

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/descriptor_mark.hpp"

namespace coterie::runtime {

/// Never destroyed: a fork may come at any time. One home has one entry, however often its node starts.
struct home_of_this_process::entry {
  const std::string path;
  entry* next;
  std::atomic<int> users{1};
};

namespace {
std::atomic<home_of_this_process::entry*> homes{nullptr};

bool is_of_a_store(std::string_view file) noexcept {
  for (const auto* h = homes.load(); h != nullptr; h = h->next) {
    if (h->users == 0 || !file.starts_with(h->path)) continue;
    const auto rest = file.substr(h->path.size());
    if (rest.starts_with("/db/") || rest == "/lock" || rest == "/synced") return true;
  }
  return false;
}

bool is_of_a_node(int folder, const char* name, int fd) noexcept {
  if (::fcntl(fd, F_GETSIG) == mark_of_nodes) return true;
  std::array<char, 4'096> file;
  const auto size = ::readlinkat(folder, name, file.data(), file.size());
  return size > 0 && is_of_a_store({file.data(), static_cast<std::size_t>(size)});
}

/// -1 for what is no number.
int number_of(const char* name) noexcept {
  int n = 0;
  for (; *name != '\0'; ++name) {
    if (*name < '0' || *name > '9') return -1;
    n = n * 10 + (*name - '0');
  }
  return n;
}
}  // namespace

home_of_this_process::home_of_this_process(const std::filesystem::path& home) {
  if (home.empty()) return;
  std::error_code ec;
  const auto real = std::filesystem::weakly_canonical(home, ec);
  const auto path = (ec ? home : real).string();
  for (auto* h = homes.load(); h != nullptr; h = h->next)
    if (h->path == path) {
      ++h->users;
      entry_ = h;
      return;
    }
  entry_ = new entry{path, homes.load()};
  while (!homes.compare_exchange_weak(entry_->next, entry_)) {
  }
}

home_of_this_process::~home_of_this_process() {
  if (entry_ != nullptr) --entry_->users;
}

void close_descriptors_of_nodes() noexcept {
  const int folder = ::open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return;
  alignas(dirent64) std::array<char, 8'192> entries;
  for (ssize_t size = 0; (size = ::syscall(SYS_getdents64, folder, entries.data(), entries.size())) > 0;)
    for (ssize_t at = 0; at < size;) {
      const auto* e = reinterpret_cast<const dirent64*>(entries.data() + at);
      at += e->d_reclen;
      const int fd = number_of(e->d_name);
      if (fd > STDERR_FILENO && fd != folder && is_of_a_node(folder, e->d_name, fd)) ::close(fd);
    }
  ::close(folder);
}

}  // namespace coterie::runtime
