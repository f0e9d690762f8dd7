// The barrier that hosts' caches have.
#pragma once

#include <linux/membarrier.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "local/read_lanes.hpp"

namespace coterie::test {

/// Null where the kernel has none.
inline local::read_lanes::barrier process_barrier() {
  if (::syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) != 0) return nullptr;
  return [] { ::syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0); };
}

}  // namespace coterie::test
