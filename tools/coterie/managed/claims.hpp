// What the attached processes and their node publish to each other. Each fact is a record lock on one byte of
// DATA/run/claims.lock, and the byte's offset is its value. So a fact needs no disk write, disappears with its process,
// and comes with a process id that the kernel has translated to the reader's namespace.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

#include <sys/types.h>

#include "managed/lock_files.hpp"
#include "managed/request_id.hpp"

namespace coterie::command {

inline constexpr const char* claims_name = "claims.lock";

/// A process must open the file only once, because closing any descriptor of it releases all of its record locks.
/// All functions are thread-safe.
class claims {
 public:
  enum class fact : std::uint8_t {
    process_fingerprint,
    process_order,      ///< The process may launch a node, and is not about to exit.
    process_waits,      ///< It waits for the node to be updated. The value is its order.
    process_signalled,  ///< It has received SIGTERM or SIGINT.
    node_fingerprint,
    node_order,
    node_heartbeat,
    node_use,         ///< The value is a `use`. Without it, the node is ready to be killed.
    process_exiting,  ///< It will exit without detaching.
  };
  enum use : std::uint8_t { serving, announcing_stop };
  static constexpr std::uint64_t max_value = (1ull << 56) - 1;

  struct found {
    std::uint64_t value = 0;
    pid_t process = 0;  ///< It is not positive if the process is in an invisible PID namespace.
  };
  struct running_node {
    request_id request;
    found heartbeat;
  };

  explicit claims(const std::filesystem::path& directory) : file_(directory / claims_name) {}

  /// Replaces this process's value of the fact.
  void publish(fact, std::uint64_t value = 0) const;
  void withdraw(fact) const;
  /// Returns any value in the range that another process has published.
  std::optional<found> find(fact, std::uint64_t from = 0, std::uint64_t to = max_value) const;

  bool has(fact f, std::uint64_t value) const { return find(f, value, value).has_value(); }
  /// Returns an order that is higher than those of all processes and of the node.
  std::uint64_t next_order() const;
  /// Returns nothing for a node that is still starting, and for an external node.
  std::optional<running_node> node() const;

 private:
  const lock_file file_;
};

}  // namespace coterie::command
