// Hashes the stored rows of the replicated state, so that healthy replicas of one version agree at one log index. It
// does not know where the rows come from. The hash is not a format, and may change with each version.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "machine/machine.hpp"

namespace coterie::engine {

/// The parts of the state that have a hash of their own, as operators see them.
inline constexpr auto state_parts =
    std::to_array<std::string_view>({"cluster", "locks", "clients", "jobs", "journals", "kv", "queues", "tokens"});
using part_hashes = std::array<std::uint64_t, state_parts.size()>;

class state_hasher {
 public:
  /// The machine must be at the index of the rows. It may change afterwards.
  explicit state_hasher(const machine::machine&);

  /// Adds the next row in key order. Returns false if it does not decode, or if it is stored under the wrong key.
  [[nodiscard]] bool add(byte_view key, byte_view value);
  const part_hashes& hashes() const { return hashes_; }

 private:
  std::map<std::string, std::uint64_t> trimmed_;  // the last expired id of each journal
  part_hashes hashes_{};
};

}  // namespace coterie::engine
