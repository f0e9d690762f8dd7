#include "runtime/doors/control_names.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

#include "net/control_place.hpp"
#include "net/sockets.hpp"
#include "runtime/start.hpp"

namespace coterie::runtime {

namespace fs = std::filesystem;

namespace {
constexpr int backlog = SOMAXCONN;
constexpr unsigned for_its_user = 0600;
constexpr int same_names = 64;  // nodes of one name in one process

/// Returns a short, random name beside `file`. A process id is not unique: one process can run several nodes, and
/// containers that share the directory can all be process 1.
fs::path temporary_beside(const fs::path& file) {
  return file.parent_path() / fmt::format(".{:08x}", static_cast<std::uint32_t>(random_word()));
}
}  // namespace

/// Bound under a name that nobody looks for, and renamed when it listens: so a socket that does not answer is a dead
/// one.
result<int> listen_on_file(const fs::path& at, unsigned mode) {
  const auto why = [&at](const char* what) {
    return fail(errc::bad_argument, fmt::format("cannot {} the socket {} ({}): check the directory and its free space",
                                                what, at.string(), std::generic_category().message(errno)));
  };
  const fs::path hidden = temporary_beside(at);
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  const auto& text = hidden.native();
  if (text.size() > net::max_socket_path()) {
    errno = ENAMETOOLONG;
    return why("create");
  }
  std::memcpy(a.sun_path, text.data(), text.size());
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return why("create");
  net::mark(fd);
  // The mode set on an unbound socket is the one that its file gets, whatever the umask.
  const bool listening = ::fchmod(fd, mode) == 0 && ::bind(fd, reinterpret_cast<const sockaddr*>(&a), sizeof a) == 0 &&
                         ::chmod(hidden.c_str(), mode) == 0 && ::listen(fd, backlog) == 0 &&
                         ::rename(hidden.c_str(), at.c_str()) == 0;
  if (!listening) {
    const auto error = why("create");
    ::unlink(hidden.c_str());
    ::close(fd);
    return error;
  }
  return fd;
}

result<int> listen_for_group(const fs::path& at, std::string_view option) {
  constexpr unsigned for_the_group = 0660;
  std::error_code ec;
  const auto there = fs::status(at, ec).type();
  const bool dead_socket = there == fs::file_type::socket && !net::socket_answers(fs::absolute(at));
  if (there != fs::file_type::not_found && !dead_socket)
    return fail(errc::exists, fmt::format("{} already exists: choose another {}", at.string(), option));
  return listen_on_file(at, for_the_group);
}

namespace {

/// A free name in the directory.
fs::path free_name(const control_names::where& w) {
  const auto& directory = w.directory;
  auto node = w.node;
  std::replace(node.begin(), node.end(), '/', '_');
  std::error_code ec;
  for (int i = 1; i < same_names; ++i) {
    const auto p = directory / (i == 1 ? fmt::format("{}-{}{}", node, ::getpid(), w.ending)
                                       : fmt::format("{}-{}-{}{}", node, ::getpid(), i, w.ending));
    if (fs::symlink_status(p, ec).type() == fs::file_type::not_found) return p;
  }
  return directory / fmt::format("{}-{}{}", node, ::getpid(), w.ending);
}

/// The inode number of the file with this name; zero when there is no such file.
std::uint64_t number_of(const fs::path& p) {
  struct stat s {};
  return ::lstat(p.c_str(), &s) == 0 ? s.st_ino : 0;
}

/// Replaces whatever has this name.
bool link_to(const fs::path& socket, const fs::path& link) {
  const fs::path fresh = temporary_beside(link);
  if (::symlink(socket.c_str(), fresh.c_str()) != 0) return false;
  if (::rename(fresh.c_str(), link.c_str()) == 0) return true;
  ::unlink(fresh.c_str());
  return false;
}
}  // namespace

control_names::control_names(where w) : where_(std::move(w)) {
  std::error_code ec;
  if (!where_.home.empty())
    if (auto home = fs::absolute(where_.home, ec); !ec) where_.home = std::move(home);
}

std::unique_ptr<control_names> control_names::open(where w) {
  std::unique_ptr<control_names> names(new control_names(std::move(w)));
  names->listen();
  return names;
}

void control_names::listen() {
  const auto directory = net::secure_directory(where_.directory);
  if (directory) net::live_sockets(where_.directory);  // removes those of the dead
  socket_.clear();
  link_.clear();
  warning_.reset();
  std::error_code ec;
  const auto& home = fs::equivalent(where_.alias, where_.home, ec) ? where_.alias : where_.home;
  const bool fits = !home.empty() && !is_displaced_ && net::is_short_enough(home, where_.file);
  result<int> fd = -1;
  if (fits) socket_ = where_.home / where_.file;
  if (fits) fd = listen_on_file(home / where_.file, for_its_user);
  // Some volumes of containers, vfat and CIFS hold no sockets.
  const bool elsewhere = directory && (!fits || !fd);
  if (elsewhere) fd = listen_on_file(socket_ = free_name(where_), for_its_user);
  if (!fits && !directory) fd = tl::unexpected(directory.error());
  if (!fd) {
    socket_.clear();
    warning_ = "this node has no control socket, so the CLI cannot find it: " + fd.error().message;
    return;
  }
  if (const int before = fd_.exchange(*fd); before >= 0) ::close(before);
  number_ = number_of(socket_);
  if (directory)
    link();
  else
    warning_ = "no link to the control socket: " + directory.error().message;
}

/// The other name, where there is a home.
void control_names::link() {
  if (where_.home.empty() || is_displaced_) return;
  const auto in_home = where_.home / where_.file;
  if (link_.empty()) link_ = socket_ == in_home ? free_name(where_) : in_home;
  if (link_to(socket_, link_)) return;
  warning_ = fmt::format("cannot create {}, a link to the control socket {}", link_.string(), socket_.string());
  link_.clear();
}

/// A node whose data directory was deleted keeps running, and another node may have started at the same path.
bool control_names::has_lost_home() const {
  if (where_.home.empty()) return false;
  const auto in_home = where_.home / where_.file;
  std::error_code ec;
  const bool is_own = socket_ == in_home ? number_of(in_home) == number_ : fs::read_symlink(in_home, ec) == socket_;
  return !is_own && fs::is_socket(in_home, ec) && net::socket_answers(in_home);
}

bool control_names::mend() {
  is_displaced_ = has_lost_home();
  // Either the link is now the other node's name, or it leads to that node's socket.
  if (is_displaced_ && socket_ == where_.home / where_.file) ::unlink(link_.c_str());
  if (is_displaced_) link_.clear();
  if (socket_.empty() || number_of(socket_) != number_) {
    listen();
    return fd_ >= 0;
  }
  std::error_code ec;
  if (!where_.home.empty() && (link_.empty() || fs::read_symlink(link_, ec) != socket_) &&
      net::secure_directory(where_.directory))
    link();
  return false;
}

control_names::~control_names() {
  if (fd_ >= 0) ::close(fd_);
  for (const auto& p : {link_, socket_})
    if (!p.empty()) ::unlink(p.c_str());
}

int control_names::take() { return fd_.exchange(-1); }

}  // namespace coterie::runtime
