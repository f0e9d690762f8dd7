// Worlds of their own that a schedule asks for, beside the one that it happens to: clusters that are founded
// carelessly, and one that is made anew from what a node of this one had.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/planted_bug.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

struct side_world {
  std::vector<std::string> wrong;  ///< with its time
  std::uint64_t hash = 0;          ///< of all actions
};

/// Three machines begin alone or together, get other seeds with a restart, a new disk, or --rejoin, in any order. Then
/// people do what the warnings say, and there has to be one cluster (docs/how-to/add-and-replace-nodes.md).
side_world found_carelessly(std::uint64_t seed, planted_bug, bool trace);

/// Fewer than twice the expected number of nodes start with one DNS name, whose answers are partial, differ and change.
/// They must form one cluster, find each other again at new addresses, and admit a node through the name.
side_world found_by_name(std::uint64_t seed, planted_bug, bool trace);

/// Members keep being replaced, by stops and crashes and through partitions, with or without a log. Their caches must
/// stay fresh and in use, and the departed members must leave nothing behind.
side_world run_fleet(std::uint64_t seed, planted_bug, bool trace);

/// A new cluster gets partial faults that last. Its leader and its votes must move as documented, and then stay.
side_world run_steady_faults(std::uint64_t seed, planted_bug, bool trace);

/// What clients of a cluster were given, and keep.
struct client_memory {
  struct entry {
    std::uint64_t id = 0;
    std::string message;
  };
  std::map<std::string, std::uint64_t> fences;          ///< the last one of each lock
  std::map<std::string, entry> entries;                 ///< the last acknowledged one of each journal
  std::uint64_t revision = 0;                           ///< the last one of the kv store
  std::map<std::string, std::uint64_t> queue_fences{};  ///< the last one of each queue
  std::uint64_t entry_id = 0;                           ///< the last one of all queues
};

/// The cluster is lost as a whole, but for what one of its nodes had on its disk some time before; `tail`: with the
/// entries that it had not applied. A new one is made of that, and its clients go on
/// (docs/how-to/backup-and-disaster-recovery.md).
side_world restore(const test::memory_disk&, bool tail, const client_memory&, wall_time now, const schedule&,
                   planted_bug, bool trace);

}  // namespace coterie::sim
