// Checks of a node's data: its directory, file system and disk. Writes to a file without a name alone, beside the
// node's own.
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>
#include <system_error>

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <fmt/format.h>

#include "doctor/doctor.hpp"
#include "doctor/node_user.hpp"

namespace coterie::command {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

namespace {

/// The path, or what of it exists already.
fs::path existing(fs::path p) {
  std::error_code ec;
  p = fs::absolute(p, ec).lexically_normal();
  while (!fs::exists(p, ec) && p.has_parent_path() && p != p.parent_path()) p = p.parent_path();
  return p;
}

std::string mib(std::uint64_t bytes) {
  const auto n = static_cast<double>(bytes) / (1 << 20);
  return n < 2'000 ? fmt::format("{:.0f} MiB", n) : fmt::format("{:.0f} GiB", n / 1'024);
}

// ---- the directory -------------------------------------------------------------------------------------------------

/// Who has locked a file, without touching the lock; zero when nobody is seen to.
pid_t holder_of(const fs::path& file) {
  struct stat s {};
  if (::stat(file.c_str(), &s) != 0) return 0;
  std::ifstream in("/proc/locks");
  for (std::string line; std::getline(in, line);) {
    std::istringstream words(line);
    std::string number, kind, how, access, place;
    pid_t pid = 0;
    if (!(words >> number >> kind >> how >> access >> pid >> place) || kind != "FLOCK") continue;
    unsigned high = 0, low = 0;
    unsigned long long inode = 0;
    if (std::sscanf(place.c_str(), "%x:%x:%llu", &high, &low, &inode) != 3 || inode != s.st_ino) continue;
    // Some file systems show other numbers there.
    if (major(s.st_dev) == 0 || (high == major(s.st_dev) && low == minor(s.st_dev))) return pid;
  }
  return 0;
}

finding directory(const looked_at& l, const fs::path& data) {
  const std::string name = "data directory";
  struct stat s {};
  if (::stat(data.c_str(), &s) != 0) {
    const auto parent = existing(data);
    if (errno != ENOENT && errno != ENOTDIR)
      return {name, verdict::wrong, fmt::format("{} can't be reached ({})", data.string(), reason(errno)),
              "run this command as the node's user, who needs access to its parent directories"};
    std::error_code ec;
    if (!fs::is_directory(parent, ec))
      return {name, verdict::wrong, parent.string() + " is not a directory", "choose another --data"};
    if (::access(parent.c_str(), W_OK | X_OK) != 0)
      return {name, verdict::wrong,
              fmt::format("{} can't be created in {} ({})", data.string(), parent.string(), reason(errno)),
              "create it for the node's user, or choose another --data"};
    return {name, verdict::ok, data.string() + " will be created", ""};
  }
  if (!S_ISDIR(s.st_mode))
    return {name, verdict::wrong, data.string() + " is not a directory", "choose another --data"};
  const auto about = fmt::format("{} of {}, mode {:04o}", data.string(), user_name(s.st_uid), s.st_mode & 07777);
  const auto holder = holder_of(data / "lock");
  if (l.pid != 0 || holder != 0) {
    if (l.pid != 0 && (holder == l.pid || holder == 0))
      return {name, verdict::ok, fmt::format("{}, used by {} (pid {})", about, l.node, l.pid), ""};
    return {name, verdict::wrong, fmt::format("{} is in use by another process (pid {})", data.string(), holder),
            "stop it or choose another --data; if it is a service that keeps restarting, its log says why"};
  }
  if (::access(data.c_str(), R_OK | W_OK | X_OK) != 0)
    return {name, verdict::wrong,
            fmt::format("{}: {} can't write there ({})", about, user_name(::geteuid()), reason(errno)),
            s.st_uid == 0 || s.st_uid == ::geteuid() ? "let the node's user write there, or choose another --data"
                                                     : "run this command as " + user_name(s.st_uid)};
  if (s.st_uid != ::geteuid())
    return {name, verdict::warning, fmt::format("{}, but this command runs as {}", about, user_name(::geteuid())),
            fmt::format("run the node and this command as {}", user_name(s.st_uid))};
  if ((s.st_mode & 077) != 0)
    return {name, verdict::warning, about + ": other users can read it", "chmod 700 " + data.string()};
  return {name, verdict::ok, about, ""};
}

/// Returns whether a file is to be expected in a data directory before the node's first start.
bool belongs_to_setup(const fs::path& file, const run_options& o) {
  const auto name = file.filename().string();
  if (name == "lock" || name == "lost+found" || name.starts_with('.')) return true;
  for (const char* ending : {".key", ".pem", ".crt", ".toml"})
    if (name.ends_with(ending)) return true;
  std::error_code ec;
  for (const auto& named : {o.key_file, o.authority_file, o.certificate_file, o.certificate_key_file, o.api_certificate,
                            o.api_certificate_key, fs::path(o.config)})
    if (fs::equivalent(file, named, ec) || fs::equivalent(file, named.parent_path(), ec)) return true;
  return false;
}

/// What the files say without the store, which a running node has for itself. The number of the format is in the store.
std::optional<finding> contents(const looked_at& l, const fs::path& data) {
  const std::string name = "stored data";
  std::error_code ec;
  if (!fs::is_directory(data, ec)) return std::nullopt;
  if (std::ifstream note(data / "damaged"); note) {
    std::string what;
    std::getline(note, what);
    return finding{
        name, verdict::wrong, "damage was found: " + what,
        "start the node, whose error names the ways back, or see docs/how-to/backup-and-disaster-recovery.md"};
  }
  const auto wal = data / "db" / "wal";
  if (!fs::exists(data / "db", ec)) {
    const bool empty = std::all_of(fs::directory_iterator(data, ec), fs::directory_iterator(),
                                   [&](const auto& e) { return belongs_to_setup(e.path(), l.options); });
    if (ec) return std::nullopt;
    if (empty) return finding{name, verdict::ok, "none yet: a node that starts here gets a new identity", ""};
    return finding{name, verdict::warning, "the directory contains files, but no node data",
                   "specify an empty directory with --data"};
  }
  for (auto it = fs::directory_iterator(wal, ec); !ec && it != fs::directory_iterator(); it.increment(ec)) {
    if (it->path().extension() != ".log") continue;
    std::array<char, 8> magic{};
    std::ifstream in(it->path(), std::ios::binary);
    in.read(magic.data(), magic.size());
    const std::string_view text(magic.data(), magic.size());
    if (in && text != "cotwal01" && text != std::string_view("\0\0\0\0\0\0\0\0", 8))
      return finding{name, verdict::wrong, it->path().string() + " has a format that this version does not support",
                     "run the version that wrote it, or check the disk for errors"};
  }
  if (ec && l.pid == 0)
    return finding{name, verdict::wrong, fmt::format("{} can't be read ({})", wal.string(), ec.message()),
                   "run this command as the node's user, who must own it"};
  return finding{name, verdict::ok, "node data in a format that this version supports", ""};
}

// ---- the file system -----------------------------------------------------------------------------------------------

struct mount {
  std::string kind, source, options;
};
/// The one that holds the device of a file.
mount mount_of(dev_t device) {
  std::ifstream in("/proc/self/mountinfo");
  const auto wanted = fmt::format("{}:{}", major(device), minor(device));
  for (std::string line; std::getline(in, line);) {
    std::istringstream words(line);
    std::string id, parent, numbers, root, point, options, word;
    words >> id >> parent >> numbers >> root >> point >> options;
    if (numbers != wanted) continue;
    while (words >> word && word != "-") {
    }
    mount m;
    std::string more;
    words >> m.kind >> m.source >> more;
    m.options = "," + options + "," + more + ",";
    return m;
  }
  return {};
}

finding file_system(const fs::path& at) {
  const std::string name = "file system";
  struct statfs s {};
  struct stat file {};
  if (::statfs(at.c_str(), &s) != 0 || ::stat(at.c_str(), &file) != 0)
    return {name, verdict::wrong, fmt::format("{}: {}", at.string(), reason(errno)), "check the disk for errors"};
  const auto m = mount_of(file.st_dev);
  const auto kind = m.kind.empty() ? fmt::format("type {:#x}", static_cast<unsigned long>(s.f_type)) : m.kind;
  const auto is = [&](std::initializer_list<const char*> some) {
    return std::any_of(some.begin(), some.end(), [&](const std::string_view x) { return kind.starts_with(x); });
  };
  if ((static_cast<unsigned long>(s.f_flags) & ST_RDONLY) != 0)
    return {name, verdict::wrong, kind + ", mounted read-only", "mount it for writing, or choose another --data"};
  if (is({"tmpfs", "ramfs"}))
    return {name, verdict::warning, kind + ": a restart of the machine loses everything",
            "choose --data on a persistent disk, unless this is a trial"};
  if (is({"nfs", "cifs", "smb", "9p", "ceph", "afs", "fuse", "gluster", "lustre", "ocfs2", "gfs2"}))
    return {name, verdict::warning, kind + ": a network file system may delay writes and break file locks",
            "choose --data on a disk of this machine"};
  if (m.options.find(",nobarrier,") != m.options.npos || m.options.find(",barrier=0,") != m.options.npos)
    return {name, verdict::wrong, kind + " without barriers: a power loss can lose acknowledged writes",
            "mount it without nobarrier"};
  return {name, verdict::ok, kind, ""};
}

finding free_space(const fs::path& at) {
  const std::string name = "disk space";
  struct statvfs s {};
  if (::statvfs(at.c_str(), &s) != 0) return {name, verdict::warning, reason(errno), "check the disk for errors"};
  const auto free = std::uint64_t{s.f_bavail} * s.f_frsize, all = std::uint64_t{s.f_blocks} * s.f_frsize;
  const auto least = std::min<std::uint64_t>(all / 10, 1u << 30);  // as store_options has it
  const auto value = fmt::format("{} free of {}", mib(free), mib(all));
  if (s.f_files > 0 && s.f_favail == 0)
    return {name, verdict::wrong, value + ", but no inode is free", "remove files there"};
  if (free < least)
    return {name, verdict::wrong, value + ": the disk is nearly full", fmt::format("free {}", mib(least - free))};
  if (free < 2 * least)
    return {name, verdict::warning, fmt::format("{}; the disk counts as nearly full below {}", value, mib(least)),
            "free some space"};
  return {name, verdict::ok, value, ""};
}

// ---- speed ---------------------------------------------------------------------------------------------------------

/// A file that no directory names; where that can't be had, one that loses its name at once.
int nameless_file(const fs::path& directory) {
  const int fd = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd >= 0) return fd;
  auto name = (directory / ".coterie-doctor-XXXXXX").string();
  const int named = ::mkostemp(name.data(), O_CLOEXEC);
  if (named >= 0) ::unlink(name.c_str());
  return named;
}

/// Writes and flushes that a file's disk has done; nothing when it can't be told.
std::optional<std::uint64_t> writes_of(dev_t device) {
  if (major(device) == 0) {
    struct stat s {};
    const auto m = mount_of(device);
    if (!m.source.starts_with('/') || ::stat(m.source.c_str(), &s) != 0 || !S_ISBLK(s.st_mode)) return std::nullopt;
    device = s.st_rdev;
  }
  std::ifstream in(fmt::format("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
  const std::vector<std::uint64_t> v{std::istream_iterator<std::uint64_t>(in), {}};
  if (v.size() < 5) return std::nullopt;
  return v[4] + (v.size() > 15 ? v[15] : 0);
}

findings speed(const fs::path& at) {
  constexpr std::size_t fewest = 3;  // A single stalled sync must not become the median.
  constexpr std::size_t most = 100, size = 4'096;
  const int fd = nameless_file(at);
  if (fd < 0)
    return {{"disk speed", verdict::wrong, "can't write: " + reason(errno), "let the node's user write there"}};
  const std::vector<char> block(size, 'c');
  struct stat file {};
  ::fstat(fd, &file);
  // As the log does it: into room that is there already, so that a sync has nothing else to write.
  bool good = ::posix_fallocate(fd, 0, most * size) == 0;
  for (std::size_t i = 0; good && i < most; ++i)
    good = ::pwrite(fd, block.data(), size, static_cast<off_t>(i * size)) == static_cast<ssize_t>(size);
  good = good && ::fsync(fd) == 0;
  std::vector<std::chrono::microseconds> took;
  const auto before = writes_of(file.st_dev);
  const auto until = std::chrono::steady_clock::now() + 1s;
  while (good && took.size() < most && (took.size() < fewest || std::chrono::steady_clock::now() < until)) {
    const auto began = std::chrono::steady_clock::now();
    good = ::pwrite(fd, block.data(), size, static_cast<off_t>(took.size() * size)) == static_cast<ssize_t>(size) &&
           ::fdatasync(fd) == 0;
    took.push_back(std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::steady_clock::now() - began));
  }
  const auto why = errno;
  const auto after = writes_of(file.st_dev);
  ::close(fd);
  if (!good)
    return {{"disk speed", verdict::wrong, "a write fails: " + reason(why), "free space, or replace the disk"}};
  std::sort(took.begin(), took.end());
  const auto middle = took[took.size() / 2], longest = took.back();
  const auto text = [](std::chrono::microseconds t) {
    return fmt::format("{:.2f} ms", static_cast<double>(t.count()) / 1e3);
  };
  finding f{"disk speed", verdict::ok,
            fmt::format("{} for a synced write, {} at most, in {} samples", text(middle), text(longest), took.size()),
            ""};
  if (middle > 20ms || longest > 500ms) {
    f.result = middle > 500ms ? verdict::wrong : verdict::warning;
    f.remedy = "every write to the cluster waits this long: use a faster disk, or find out what else uses this one";
  }
  finding real{"disk sync", verdict::ok, "syncs reach the disk", ""};
  if (before && after && *after - *before < took.size() / 2) {
    real.result = verdict::wrong;
    real.value = fmt::format("{} synced writes caused {} device writes", took.size(), *after - *before);
    real.remedy = "a power loss will lose data: look for eatmydata, or a mount or container that ignores fsync";
  } else if (middle < 5us) {
    real.result = verdict::warning;
    real.value = "syncs are too fast to be real";
    real.remedy = f.remedy = "look for eatmydata, or a file system in memory";
    f.remedy.clear();
  } else if (!before) {
    real.value = "syncs take long enough to be real";
  }
  return {std::move(f), std::move(real)};
}

}  // namespace

findings check_disk(const looked_at& l) {
  if (l.home.empty()) return {};
  std::error_code ec;
  const auto data = fs::absolute(l.home, ec).lexically_normal();
  findings all{directory(l, data)};
  if (auto f = contents(l, data)) all.push_back(std::move(*f));
  const auto there = existing(data);
  all.push_back(file_system(there));
  all.push_back(free_space(there));
  // What can't be written was told above.
  if (all.front().result != verdict::wrong && ::access(there.c_str(), W_OK) == 0)
    for (auto& f : speed(there)) all.push_back(std::move(f));
  return all;
}

}  // namespace coterie::command
