// Disaster recovery: creates a new cluster from a snapshot (`coterie cluster snapshot`), or from a member's data
// directory after the quorum is permanently lost. Both functions write the data directory of the new cluster's first
// node and do not affect running nodes. See docs/how-to/backup-and-disaster-recovery.md.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <system_error>

#include "coterie/abi.hpp"

namespace coterie {

/// Describes the first node of the new cluster. It is the only voter until other nodes join with its address as a seed.
struct new_home {
  std::filesystem::path local_home{};  ///< The node's data directory, which must be empty or not exist yet.
  std::string name{};                  ///< The node's display name.
  std::string advertise{};             ///< HOST or HOST:PORT at which peers reach the node (default port 7400).
  std::string cluster{};               ///< The new cluster's name. If empty, the old name is kept.
};

/// Describes the restored cluster. It has a new cluster id, so nodes of the old cluster never merge with it.
struct restored {
  std::string cluster;     ///< The name of the new cluster.
  std::string cluster_id;  ///< The id of the new cluster, as 32 hexadecimal digits.
  /// The index of the last log entry that was restored. Fencing tokens and journal ids continue to increase.
  std::uint64_t index = 0;
  std::string warning{};  ///< Empty, or a warning that writes may be lost or revoked API tokens restored.
};

/// Creates a data directory from a snapshot file, and blocks until it is written. The whole file is verified before the
/// directory becomes usable. Fails with errc::bad_argument if the file is corrupt, truncated or not a snapshot,
/// errc::exists if the directory already contains a node, and errc::unavailable if the directory cannot be written.
[[gnu::visibility("default")]] restored restore_snapshot(const std::filesystem::path& snapshot, const new_home&);
[[gnu::visibility("default")]] restored restore_snapshot(const std::filesystem::path& snapshot, const new_home&,
                                                         std::error_code&);

/// Creates a data directory from `home`, the data directory of a stopped node, which is only read. Use it only if the
/// old cluster can never regain its quorum. Every entry in the node's log is treated as committed. Acknowledged writes
/// that the node had not received are lost, so choose the member with the longest log (`applied` in its status). Has
/// the same errors as restore_snapshot(), and also fails with errc::exists if a running node is using `home`.
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&);
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&,
                                                          std::error_code&);

}  // namespace coterie
