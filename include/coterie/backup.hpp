// Backups and disaster recovery. node::save_snapshot() takes a backup. The functions here create a new cluster from a
// snapshot, or from a member's data directory after the quorum is permanently lost. They write the data directory of
// its first node, and do not affect running nodes. See docs/how-to/backup-and-disaster-recovery.md.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "coterie/common.hpp"

namespace coterie {

/// Selects the state that node::save_snapshot() saves.
enum class snapshot_consistency {
  linearizable,  ///< The snapshot has every write that was acknowledged before the call. This needs a quorum.
  stale,         ///< The snapshot has this node's replica, which needs no quorum but may lack recent writes.
};

/// The result of node::save_snapshot().
class [[gnu::visibility("default")]] snapshot_info : public detail::opaque_result {
 public:
  /// Returns the name of the cluster.
  std::string cluster() const;
  /// Returns the id of the cluster, as 32 hexadecimal digits.
  std::string cluster_id() const;
  /// Returns the index of the last entry of the replicated log that the snapshot contains.
  std::uint64_t index() const;
  /// Returns the size of the file in bytes.
  std::uint64_t size() const;
};

/// The settings of the node that restore_snapshot() or recover_from_home() creates. That node starts as the only voter
/// of a new cluster with the restored data. Other nodes join by using its address as a seed.
struct new_home {
  std::filesystem::path local_home{};  ///< The data directory to restore into. It must be empty or not exist yet.
  std::string name{};                  ///< The node's display name.
  std::string advertise{};             ///< HOST or HOST:PORT at which peers reach the node (default port 7400).
  std::string cluster{};               ///< The name of the restored cluster. Defaults to the original cluster's name.
};

/// The result of restore_snapshot() or recover_from_home(). The restored cluster gets a new cluster id, so it never
/// merges with surviving nodes of the original cluster.
struct restored {
  std::string cluster;     ///< The name of the restored cluster.
  std::string cluster_id;  ///< The id of the restored cluster, as 32 hexadecimal digits.
  /// The index of the last replicated log entry that was restored. A restore does not reset fencing tokens or journal
  /// entry ids; they continue to increase.
  std::uint64_t index = 0;
  /// A warning for the operator that the restore may have lost writes or job runs, or made revoked API tokens valid
  /// again. Empty if there is nothing to report.
  std::string warning{};
  /// The ids of the jobs whose due runs are recorded as lost, because the original cluster may have executed them.
  std::vector<std::string> lost_jobs{};
};

/// What recover_from_home() does with a log entry that the member's saved state does not contain yet.
enum class recovery_action {
  apply,  ///< The entry is about to be decoded and applied.
  skip,   ///< The entry that was just reported with `apply` cannot be decoded, so its writes are lost.
  omit,   ///< The entry is left out because of recovery_options::before.
};

/// A log entry that recover_from_home() reports.
struct recovery_entry {
  recovery_action action = recovery_action::apply;  ///< What happens to the entry.
  std::uint64_t index = 0;                          ///< The entry's position in the replicated log.
  std::uint64_t term = 0;                           ///< The term of the leader that wrote the entry.
  std::uint64_t bytes = 0;                          ///< The size of its commands, or 0 if it has none.
};

/// The options of recover_from_home().
struct recovery_options {
  /// Omits the log entry with this index and all later ones. Use it only if no node can apply that entry, even after
  /// a restart and an upgrade. If no node has applied the entry, no acknowledged write is lost.
  std::optional<std::uint64_t> before{};
  /// Receives the entries in log order, on the calling thread. If an entry crashes the process, it is the last one that
  /// was reported. An exception from this function ends the recovery and reaches the caller.
  std::function<void(const recovery_entry&)> on_entry{};
};

/// Creates a data directory from a snapshot file, and blocks until it is written. The whole file is verified before the
/// directory becomes usable. Fails with errc::bad_argument if the file is corrupt, truncated or not a snapshot,
/// errc::exists if the directory already contains a node, and errc::unavailable if the directory cannot be written.
[[gnu::visibility("default")]] restored restore_snapshot(const std::filesystem::path& snapshot, const new_home&);
[[gnu::visibility("default")]] restored restore_snapshot(const std::filesystem::path& snapshot, const new_home&,
                                                         std::error_code&);

/// Recovers a cluster that has permanently lost its quorum. The function reads `home`, the data directory of a stopped
/// member, and writes the data directory for the first node of a replacement cluster. `home` is not modified. Use it
/// only if the old cluster can never regain its quorum.
///
/// Every entry in the member's log is treated as committed. Acknowledged writes that the member had not received are
/// lost, so choose the member whose status shows the highest `applied` index. The function fails with
/// errc::bad_argument if `home` is not a member's data directory, errc::unavailable if its data is corrupt, and
/// errc::exists if a running node is using it. Errors for the new directory are the same as in restore_snapshot().
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&);
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&,
                                                          std::error_code&);

/// Recovers a cluster in the same way, with options. It also fails with errc::bad_argument if the member's saved state
/// already contains the entry `before`, or if its log does not reach that entry. Every form skips entries that cannot
/// be decoded and says so in restored::warning, and fails with errc::unavailable if applying an entry throws an
/// exception.
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&,
                                                          const recovery_options&);
[[gnu::visibility("default")]] restored recover_from_home(const std::filesystem::path& home, const new_home&,
                                                          const recovery_options&, std::error_code&);

}  // namespace coterie
