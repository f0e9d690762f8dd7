// From what the disk holds to what a node starts with, and the keys of `meta`, `log` and `local`. Pure.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/disk.hpp"
#include "base/ids.hpp"
#include "base/result.hpp"
#include "kernel/log/packed_records.hpp"
#include "machine/machine.hpp"
#include "raft/core.hpp"
#include "swim/genesis.hpp"

namespace coterie::engine {

/// `state` keys from here on are on disk alone; drivers load those below into disk::image::state.
bytes state_memory_begin();
bytes state_memory_end();

/// How far this node has processed a journal: the last id, and that entry's ordinal.
struct cursor {
  std::uint64_t id = 0, ordinal = 0;
  friend bool operator==(const cursor&, const cursor&) = default;
};

/// Keys name the log that they are about, by a number that is zero: of an entry, and of what `meta` says of the log.
/// All entries are from log_key(0) on, and below log_end().
bytes log_key(log_index);
bytes log_end();
std::optional<log_index> parse_log_key(const bytes&);
bytes log_meta_key(std::string_view what);
disk::op erase_log(log_index from);  ///< and all behind it
/// Entries up to there are committed. Stands among them, where entry 0 would be, so that the log alone tells. `held`,
/// of other members, is from level 4 on.
disk::op mark_committed(log_index, const std::vector<raft::acknowledged>& held = {});
bytes cursor_key(std::string_view place);  ///< as of journal_calls
bytes cursor_value(cursor);

/// Why nothing can be done with an identity any more but --rejoin, which takes a new one.
enum class end_of_identity : std::uint8_t {
  left,
  removed,
  outdated,   ///< an older copy of the disk: what it promised and acknowledged since is not on it
  given_up,   ///< for another cluster of that name: it goes there at its next start, whatever it is told
  forgotten,  ///< it was gone for long: its next start takes a new one by itself, and keeps the cursors
};
/// Beside an installed state: what `meta` says of it, and which entries go. `kept`: those behind it stay.
disk::batch installed_writes(const raft::snapshot_meta&, hash128_value chain, bool kept,
                             const std::vector<machine::record>& state);
/// What a directory needs whose state has this level: earlier versions would go by their own rules
/// (docs/how-to/upgrade.md).
std::optional<disk::op> format_of(feature_level);
disk::op mark_ended(end_of_identity);
/// Stores the key of a node that has none yet.
disk::op keep_node_key(byte_view);
/// An operator keeps the cluster at its feature level, by this node.
disk::op mark_level_held(bool);
/// Records that this node grants leases to client caches.
disk::op mark_lease_grantor();
/// Somebody wants the node passive, also after a restart.
disk::op mark_passive(bool);
bool was_passivated(const disk::image&);
std::string farewell(end_of_identity);  ///< for people, with what to do

/// What a node brings along that gave its former cluster up.
struct former_cluster {
  std::chrono::milliseconds locks{0};  ///< so long commands may still go on that have locks there
  log_index grants;                    ///< no lock there was granted under a larger number
  friend bool operator==(const former_cluster&, const former_cluster&) = default;
};
disk::op forget_former();  ///< the first session after that is open

/// Something is damaged that every peer has: applied state, or entries before the log's end. Identity, genesis record,
/// term, vote and the end of the log are whole.
struct damage {
  std::string what;     ///< for people
  log_index needed;     ///< a state from here on replaces all that is damaged, and takes back nothing
  hash128_value chain;  ///< running hash after the first of recovered_state::log's entries
};

/// What a node remembers of the comparisons of replicas across restarts.
struct comparison_history {
  wall_time last_marker{};       ///< The log time of the newest marker that it has applied.
  std::set<node_id> suspects{};  ///< The members that it has seen differ, which may include itself.
};
disk::op keep_comparisons(const comparison_history&);

struct recovered_state {
  node_id self;
  boot_epoch boot;  ///< this start's epoch, already durable
  swim::acceptor_state acceptor;
  raft::recovered log;
  std::vector<raft::acknowledged> held;  ///< as of mark_committed()
  hash128_value log_chain;               ///< running hash at the end of the log
  hash128_value base_chain;              ///< running hash at log.snapshot.index
  std::vector<machine::record> state;    ///< globals, members and sessions
  packed_records packed;                 ///< all other records that are held in memory
  std::map<std::string, cursor, std::less<>> cursors;
  /// Then this is no state to start from before it is healed (healer.hpp): `state` is empty, and the entries are those
  /// that are whole up to the end of the log, without a gap.
  std::optional<damage> damaged;
  bool level_held = false, passive = false, lease_grantor = false;
  bytes node_key;        ///< that this identity signs with, as it was drawn; empty = none yet
  std::string left_out;  ///< why salvage() left some entries out
  std::optional<former_cluster> former;
  bytes other_clusters;  ///< as other_clusters.hpp keeps them
  bytes replacement;     ///< as replacement.hpp keeps it
  /// It is set in a copy that has never run, and has the addresses of the origin's voters if it takes a member's place.
  std::optional<std::vector<address>> old_voters;
  wall_time only_copy_since;  ///< as node/only_copy.hpp keeps it
  comparison_history comparisons;
};
/// Nobody else ever had a place in its cluster, so that nobody else was promised anything by it.
bool always_alone(const recovered_state&);
/// Nor was anybody here: the whole log has no lock, job, journal or value.
bool never_used(const recovered_state&);

/// What the next start of a node has to know that gives its cluster up, for its empty disk.
former_cluster former_of(const recovered_state&);
disk::op keep_other_clusters(bytes);
disk::op keep_replacement(bytes);
disk::op keep_only_copy_since(wall_time);
disk::op keep_old_voters(const std::vector<address>&);
disk::op forget_old_voters();

/// The machine as of log.applied: from its records, or, of a founder that has applied nothing yet, from
/// the genesis record.
void restore(machine::machine&, const recovered_state&);
/// Does the same, but consumes recovered_state::packed, so that the state is not in memory twice.
void restore_and_release(machine::machine&, recovered_state&);
void restore(machine::machine&, const std::vector<machine::record>&, packed_records);
disk::op state_write(machine::write);
/// What applying changed since the last call, for the disk.
disk::batch state_writes(machine::machine&);

/// What every founder starts from: the genesis record as log entry 1 with a constant term (docs/internals/membership.md
/// 2, step 6).
raft::snapshot_meta founder_base(const swim::genesis_record&);
std::vector<machine::member_record> founder_members(const swim::genesis_record&);

/// What must be written and synced before the engine starts: identity when there is none, boot epoch + 1, and, with
/// `rejoin` after a removal, a fresh start (old identity and state dropped). So does a cluster that was given up, or
/// that nobody ever used while the seeds name others.
struct prepared {
  recovered_state state;
  disk::batch first_write;
  std::string note;                  ///< for the log: what was dropped; empty = nothing
  std::optional<cluster_id> leaves;  ///< what is on the disk is to be kept aside
  bool needs_member = false;         ///< Nothing may change until a member of a cluster has answered.
};
/// Checks everything (contiguous indexes, checksums, chain, applied within the log). What others can heal is told in
/// recovered_state::damaged; a failure says what else is broken and what to do.
result<prepared> recover(const disk::image&, std::uint64_t fresh_random_hi, std::uint64_t fresh_random_lo, bool rejoin,
                         bool seeds_name_others = false);
/// Returns the start of a node that gives up a damaged store to rejoin.
prepared replace_damaged(const disk::image&, std::uint64_t fresh_random_hi, std::uint64_t fresh_random_lo);
/// Returns true if what can still be read of a damaged store names another member.
bool names_other_member(const disk::image&);
/// Whether `seeds_name_others` would drop this cluster: it was never used, or the node has no place in it yet.
bool gives_way_to_seeds(const recovered_state&);
/// For whoever makes a new cluster of what one node has left: of a damaged log the entries that lead on from the stored
/// state.
result<recovered_state> salvage(const disk::image&);

}  // namespace coterie::engine
