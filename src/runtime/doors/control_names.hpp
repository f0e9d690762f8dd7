// The names of a node's control socket: HOME/control.sock and NAME-PID.sock in the user's control directory, one of
// them the socket, the other a link to it. Those of the API's socket are alike. Knows files; not who connects, nor what
// is said.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace coterie::runtime {

/// A Unix socket that listens under this name, with this mode from its first moment; what was there is replaced.
/// Whoever lets people choose the name looks first.
result<int> listen_on_file(const std::filesystem::path&, unsigned mode);
/// The same for the group of this process, in place of nothing but a dead socket. `option` is how people name the path.
result<int> listen_for_group(const std::filesystem::path&, std::string_view option);

class control_names {
 public:
  struct where {
    std::filesystem::path home;       ///< locked by this process; empty = none
    std::filesystem::path directory;  ///< net::control_directory()
    std::string node;
    const char* file = "control.sock";  ///< in the home
    const char* ending = ".sock";       ///< in the directory
    std::filesystem::path alias{};      ///< The path by which clients know `home`, for as long as it leads there.
  };
  /// Listens, mode 0600 from its first moment. What a crash left under these names is replaced, dead sockets in the
  /// directory are removed. The socket is in the home; in the directory when there is no home, or one whose path is too
  /// long for a socket or that holds none. warning() says why the socket or its link is missing: the node does without.
  static std::unique_ptr<control_names> open(where);
  control_names(const control_names&) = delete;
  /// Removes the names; closes the socket unless it was taken.
  ~control_names();

  /// Puts back what was missing or has been removed: directories for such things are cleaned now and then. True: it
  /// listens anew. One thread at a time; it alone may look at the names from then on. It never takes the name in the
  /// home from another node that answers there.
  bool mend();
  /// Empty without a socket.
  const std::filesystem::path& path() const { return socket_; }
  const std::optional<std::string>& warning() const { return warning_; }
  /// The listening descriptor, now the caller's; -1 when there is none. Any thread.
  int take();

 private:
  explicit control_names(where);
  void listen();
  void link();
  bool has_lost_home() const;

  where where_;
  std::filesystem::path socket_, link_;
  std::uint64_t number_ = 0;   // the inode number of the socket's file
  bool is_displaced_ = false;  // Another node has the name in the home.
  std::optional<std::string> warning_;
  std::atomic<int> fd_ = -1;
};

}  // namespace coterie::runtime
