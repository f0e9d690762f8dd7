#include "runtime/trial_start.hpp"

#include <cerrno>
#include <cstdlib>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>
#include <asio/io_context.hpp>

#include "net/control_place.hpp"
#include "net/listening.hpp"
#include "net/transport.hpp"
#include "runtime/doors/control_names.hpp"
#include "runtime/start.hpp"
#include "store/directory.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

namespace {

/// Removes files and directories when it goes out of scope.
struct leftovers {
  std::vector<std::filesystem::path> paths;
  ~leftovers() {
    std::error_code ignored;
    for (const auto& p : paths) std::filesystem::remove_all(p, ignored);
  }
};

/// Copies a file or a directory tree, and fails unless this user could use the original. Tables, which hold most of the
/// data, are never modified, so their copies are symbolic links.
result<void> mirror(const std::filesystem::path& from, const std::filesystem::path& to) {
  namespace fs = std::filesystem;
  std::error_code ec;
  const bool is_table = from.extension() == ".sst" || from.extension() == ".blob";
  if (::access(from.c_str(), is_table ? R_OK : R_OK | W_OK) != 0) {
    if (errno == ENOENT) return {};
    return fail(
        errc::bad_argument,
        fmt::format("{} cannot be used ({}): make the node's user the owner of everything in the data directory",
                    from.string(), std::generic_category().message(errno)));
  }
  if (is_table) {
    fs::create_symlink(from, to, ec);
  } else if (!fs::is_directory(from, ec)) {
    fs::copy_file(from, to, ec);
  } else if (fs::create_directory(to, ec)) {
    for (auto it = fs::directory_iterator(from, ec); !ec && it != fs::directory_iterator(); it.increment(ec))
      if (auto done = mirror(it->path(), to / it->path().filename()); !done) return done;
  }
  if (!ec) return {};
  return fail(errc::unavailable, fmt::format("{} cannot be copied ({}): check the disk for errors and free space",
                                             from.string(), ec.message()));
}

result<void> try_copy_of_data(driver_options o) {
  const auto home = o.home;
  std::error_code ec;
  // The copy is on the same file system, and as private as the data.
  auto parent = home;
  while (!exists(symlink_status(parent, ec)) && parent.has_relative_path()) parent = parent.parent_path();
  auto copy = (parent / ".coterie-trial-XXXXXX").string();
  if (::mkdtemp(copy.data()) == nullptr)
    return fail(errc::bad_argument, fmt::format("{} cannot be written ({}): give the node's user access to it",
                                                parent.string(), std::generic_category().message(errno)));
  const leftovers temporary{{copy}};
  o.home = o.home_alias = copy;
  for (const auto* name : store_files)
    if (auto done = mirror(home / name, o.home / name); !done) return done;
  const auto opened = open_home(o, nullptr);
  if (opened) return {};
  auto why = opened.error();
  for (auto at = why.message.find(copy); at != std::string::npos; at = why.message.find(copy))
    why.message.replace(at, copy.size(), home.string());
  return tl::unexpected(std::move(why));
}

/// The first attempt leaves the directory unlocked, so that a node can start meanwhile. Such a node makes the copy
/// inconsistent, so a failure counts only if it recurs under the lock.
result<void> try_data(const driver_options& o) {
  std::error_code ec;
  if (exists(o.home / "lock", ec))
    if (const auto locked = data_directory::open(o.home); !locked) return tl::unexpected(locked.error());
  if (auto ok = try_copy_of_data(o); ok || !exists(o.home / "lock", ec)) return ok;
  const auto locked = data_directory::open(o.home);
  return locked ? try_copy_of_data(o) : tl::unexpected(locked.error());
}

result<void> try_listeners(const driver_options& o, const address& monitoring) {
  asio::io_context io;
  const auto peers = net::transport::open(io, {.bind = o.bind}, {});
  if (!peers) return tl::unexpected(peers.error());
  std::vector<file_descriptor> held;
  for (const auto& at : {o.control, o.api.port, monitoring}) {
    if (!at) continue;
    const auto port = net::listen_at(at);
    if (!port) return tl::unexpected(port.error());
    held.emplace_back(port->fd);
  }
  leftovers sockets;
  for (const auto& [path, option] : {std::pair(o.read_socket, "--read-socket"), {o.api.group_socket, "--api-socket"}}) {
    std::error_code ec;
    // A start would create the data directory first.
    if (path.empty() || (net::real_directory(path.parent_path()) / "" == o.home / "" && !exists(o.home, ec))) continue;
    const auto fd = listen_for_group(path, option);
    if (!fd) return tl::unexpected(fd.error());
    held.emplace_back(*fd);
    sockets.paths.push_back(path);
  }
  return {};
}

}  // namespace

result<void> trial_start(driver_options o, const address& monitoring) {
  if (auto ok = dry_start(o); !ok) return ok;
  if (auto ok = check(o); !ok) return ok;  // it completes the options
  const signals_blocked deaf;
  if (!o.home.empty())
    if (auto ok = try_data(o); !ok) return ok;
  return try_listeners(o, monitoring);
}

}  // namespace coterie::runtime
