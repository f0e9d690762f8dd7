// A new cluster that begins with the state of another one: what the disk of its first node holds. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "base/address.hpp"
#include "base/disk.hpp"
#include "base/ids.hpp"
#include "base/planted_bug.hpp"
#include "base/time.hpp"
#include "machine/machine.hpp"
#include "services/jobs/jobs.hpp"
#include "swim/genesis.hpp"

namespace coterie::engine {

struct new_cluster {
  std::string cluster;      ///< its name
  std::uint64_t nonce = 0;  ///< See set_origin().
  node_id self;             ///< random: with it the id is a new one, so nothing of the old cluster ever merges
  std::string name;         ///< the name of its first node, which is the only voter until others join
  address at;
  log_index index;  ///< the state is the one after this entry
  term_number term;
  wall_time now;                      ///< by the machine that makes it
  std::vector<node_id> old_voters{};  ///< If it is empty, all other members of the old cluster count as voters.
  planted_bug bug = planted_bug::none;

  /// Records whose state this is, so that both clusters can report it if they meet.
  void set_origin(cluster_id old) { nonce = swim::nonce_for_copy_of(old); }
};

/// Records the job runs that the old cluster may have started as lost, so that the new one does not repeat them. Call
/// this before first_node(), and store the state's writes with its result.
machine::restored_jobs lose_due_runs(const new_cluster&, machine::machine& state, const calendar::zone_set*);

/// For an empty disk, together with the state itself. The old members are marked as removed; their sessions are kept
/// and expire, so that what they held is given on.
///
/// The old cluster may have gone on behind that state, and so may others that were made of it. Nothing that their
/// clients remember is given again: entries (of which fences are made), ids of journals and revisions of the kv store
/// go on far behind. Only a program of this version makes the first node, so the state has the newest feature level.
disk::batch first_node(const new_cluster&, const machine::machine& state);
/// Returns true if these functions need this record in their state. A caller may omit the others to save memory.
bool concerns_first_node(const machine::record&);

}  // namespace coterie::engine
