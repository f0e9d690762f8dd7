// Where the control sockets of this user's nodes are found: one directory, private to the user. Both sides need it, the
// node that makes a socket and the command that looks for one. Knows file names, not what is said on the socket.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"

namespace coterie::net {

/// Longest path that a Unix socket can be bound to or reached by.
std::size_t max_socket_path();

/// Returns the absolute path of a data directory, without symbolic links or `..`. A node finds its files by this path
/// once it has started, because a deploy may change or delete any other. The directory need not exist.
std::filesystem::path real_directory(const std::filesystem::path&);
/// Returns true if this path of a data directory is short enough for the node's sockets.
bool is_short_enough(const std::filesystem::path& directory, std::string_view socket = "control.sock");

/// This process's nodes use `coterie` in $XDG_RUNTIME_DIR or in $RUNTIME_DIRECTORY, which systemd sets, the first that
/// takes it; else /tmp/coterie-UID. It need not exist. $RUNTIME_DIRECTORY itself when it is called so and private.
std::filesystem::path control_directory();
/// Where nodes may be that this user can reach: services of the same user have directories in /run, and root reaches
/// all.
std::vector<std::filesystem::path> control_directories();

/// Creates the directory (0700) when it is missing. errc::bad_argument when it is not a directory, not ours, or open to
/// others: then nothing in it can be trusted.
result<void> secure_directory(const std::filesystem::path&);

/// Whether a process listens on this socket (or behind this link). False only when that is certain.
bool socket_answers(const std::filesystem::path&);

/// `own` means this user's nodes, and for root also the packaged one. Only root finds those of `others`.
enum class node_owner : bool { own, others };

/// The sockets and links NAME-PID.sock in the directory that answer, sorted; those that do not are removed, unless it
/// is another user's, and so are dead NAME-PID.api. All else stays as it is. Empty when the directory can't be trusted.
std::vector<std::filesystem::path> live_sockets(const std::filesystem::path& directory, node_owner = node_owner::own);

}  // namespace coterie::net
