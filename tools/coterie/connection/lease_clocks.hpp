// The clocks by which a node tells the end of its lease (docs/services/locks.md), as another process of its machine
// reads them. Knows nothing of what is held.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "wire/request.hpp"

namespace coterie::command {

/// Both clocks, or an end of validity by each of them: the sooner one counts.
struct clock_pair {
  std::int64_t raw = 0, boot = 0;
  static clock_pair now();
  std::chrono::nanoseconds left() const;
};

/// How far the node's clocks are ahead of ours, by its answer to a get_status that was `asked` then. A container may
/// have a time namespace of its own, whose clocks differ from the node's, always by as much. Nothing when the answer
/// took too long to tell.
std::optional<clock_pair> clocks_ahead(clock_pair asked, const wire::response& answer);

/// So long before the end of a lease that was not renewed a command is asked to end.
std::chrono::nanoseconds grace_of(std::chrono::nanoseconds ttl);

}  // namespace coterie::command
