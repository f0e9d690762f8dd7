#include "net/control_place.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <system_error>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

namespace coterie::net {

namespace fs = std::filesystem;

std::size_t max_socket_path() { return sizeof(sockaddr_un::sun_path) - 1; }

fs::path real_directory(const fs::path& given) {
  std::error_code ec;
  const auto whole = fs::absolute(given, ec);
  const auto real = fs::weakly_canonical(whole, ec);
  if (real.empty()) return given;
  return whole.has_filename() ? real : real / "";
}

bool is_short_enough(const fs::path& directory, std::string_view socket) {
  constexpr std::size_t room_for_hidden_name = 8;  // A socket is bound under another name first.
  return (directory / socket).native().size() + room_for_hidden_name <= max_socket_path();
}

namespace {
constexpr const char* folder = "coterie";
constexpr const char* packaged_directory = "/run/coterie";

fs::path own_temporary() { return fmt::format("/tmp/coterie-{}", ::geteuid()); }

bool is_temporary(std::string_view name) {
  constexpr std::string_view before = "coterie-";
  return name.starts_with(before) && name.size() > before.size() &&
         name.find_first_not_of("0123456789", before.size()) == name.npos;
}

/// NAME-PID.sock, as nodes call them: what else is there is somebody else's.
bool is_of_a_node(const fs::path& p) {
  const auto name = p.stem().string();
  const auto end = name.find_last_not_of("0123456789");
  return (p.extension() == ".sock" || p.extension() == ".api") && !name.starts_with('.') && end != name.npos &&
         end + 1 < name.size() && name[end] == '-';
}

bool is_ours_alone(const fs::path& d) {
  struct stat s {};
  return ::lstat(d.c_str(), &s) == 0 && S_ISDIR(s.st_mode) && s.st_uid == ::geteuid() && (s.st_mode & 077) == 0;
}

/// Root may write into other users' as well, and what it leaves there is in their way.
bool takes_a_folder(const fs::path& d) {
  struct stat s {};
  return ::stat(d.c_str(), &s) == 0 && S_ISDIR(s.st_mode) && (::geteuid() != 0 || s.st_uid == 0) &&
         ::faccessat(AT_FDCWD, d.c_str(), W_OK | X_OK, AT_EACCESS) == 0;
}

/// Another user's, which root may look into: in its place, and nobody else can write there.
bool is_of_a_user(const fs::path& d) {
  struct stat s {};
  return ::geteuid() == 0 && ::lstat(d.c_str(), &s) == 0 && S_ISDIR(s.st_mode) && (s.st_mode & 022) == 0;
}
}  // namespace

fs::path control_directory() {
  if (const char* run = std::getenv("XDG_RUNTIME_DIR"); run != nullptr && *run == '/' && takes_a_folder(run))
    return fs::path(run) / folder;
  const char* const all = std::getenv("RUNTIME_DIRECTORY");
  if (all == nullptr || *all != '/') return own_temporary();
  // It is the host's, but for that of the package's service, where earlier versions look, too.
  const fs::path run = std::string_view(all).substr(0, std::string_view(all).find(':'));
  if (run.filename() == folder && is_ours_alone(run)) return run;
  return takes_a_folder(run) ? run / folder : own_temporary();
}

std::vector<fs::path> control_directories() {
  const auto user = ::geteuid();
  std::vector<fs::path> all{control_directory(), fmt::format("/run/user/{}/coterie", user), own_temporary(),
                            packaged_directory};
  std::error_code ec;
  for (auto it = fs::directory_iterator("/run", ec); !ec && it != fs::directory_iterator(); it.increment(ec)) {
    std::error_code unseen;
    const bool anybody_writes = (it->status(unseen).permissions() & fs::perms::others_write) != fs::perms::none;
    if (!unseen && !anybody_writes) all.push_back(it->path() / folder);  // of a service
  }
  if (user == 0) {
    for (auto it = fs::directory_iterator("/run/user", ec); !ec && it != fs::directory_iterator(); it.increment(ec))
      all.push_back(it->path() / folder);
    for (auto it = fs::directory_iterator("/tmp", ec); !ec && it != fs::directory_iterator(); it.increment(ec))
      if (is_temporary(it->path().filename().string())) all.push_back(it->path());
  }
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

result<void> secure_directory(const fs::path& d) {
  if (::mkdir(d.c_str(), 0700) != 0 && errno != EEXIST)
    return fail(errc::bad_argument,
                fmt::format("cannot create {} ({}): create it, or set XDG_RUNTIME_DIR to a directory that you own",
                            d.string(), std::generic_category().message(errno)));
  if (!is_ours_alone(d))
    return fail(
        errc::bad_argument,
        fmt::format("{} is not a directory private to this user: remove it, or set XDG_RUNTIME_DIR", d.string()));
  return {};
}

bool socket_answers(const fs::path& p) {
  const auto& text = p.native();
  if (text.size() > max_socket_path()) {  // of a node with a long name: a link to where it listens
    std::error_code ec;
    const auto to = fs::read_symlink(p, ec);
    return ec ? ec != std::errc::no_such_file_or_directory : socket_answers(to);
  }
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return true;
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  std::memcpy(a.sun_path, text.data(), text.size());
  const bool dead = ::connect(fd, reinterpret_cast<const sockaddr*>(&a), sizeof a) != 0 &&
                    (errno == ECONNREFUSED || errno == ENOENT || errno == ENOTDIR);
  ::close(fd);
  return !dead;
}

std::vector<fs::path> live_sockets(const fs::path& directory, node_owner wanted) {
  std::vector<fs::path> live;
  std::error_code ec;
  if (!fs::is_directory(directory, ec)) return live;
  const bool ours = secure_directory(directory).has_value();
  if (!ours && !is_of_a_user(directory)) return live;
  if ((ours || directory == packaged_directory) != (wanted == node_owner::own)) return live;
  for (auto it = fs::directory_iterator(directory, ec); !ec && it != fs::directory_iterator(); it.increment(ec)) {
    const auto& p = it->path();
    if (!is_of_a_node(p)) continue;
    if (socket_answers(p)) {
      if (p.extension() == ".sock") live.push_back(p);
    } else if (ours) {
      std::error_code ignored;
      fs::remove(p, ignored);
    }
  }
  std::sort(live.begin(), live.end());
  return live;
}

}  // namespace coterie::net
