#include "api/cache_platform.hpp"

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include <linux/membarrier.h>
#include <malloc.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>
#if __has_include(<sys/rseq.h>)
#include <sys/rseq.h>
#endif

namespace coterie::detail {

namespace {

/// glibc leaves what was freed in small pieces to whoever needs memory next. After a million entries that one waits for
/// a second: a thread of the host, or of a node. To join them it looks through all free pieces, the host's too: it gets
/// no more time for that than there was in between.
void join_freed_memory() {
#ifdef __GLIBC__
  using clock = std::chrono::steady_clock;
  static thread_local clock::time_point next{};
  const auto begun = clock::now();
  if (begun < next) return;
  ::malloc_trim(0);
  const auto end = clock::now();
  next = end + (end - begun);
#endif
}

/// membarrier(2); null where the kernel or a sandbox has none.
local::read_lanes::barrier barrier_of_process() {
  static const bool can = ::syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
  if (!can) return nullptr;
  return [] {
    while (::syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) != 0) {
      if (errno == ENOMEM) continue;  // for a moment
      // A reader may be where nobody sees him: to go on could free what he reads.
      std::fputs(
          "coterie: membarrier(2) was blocked after caches started using it: allow it, or install the system call "
          "filter before creating a cache\n",
          stderr);
      std::abort();
    }
  };
}

/// What sched_getcpu reads where the C library has registered restartable sequences.
local::read_lanes::processor_place place_of_processor() {
#ifdef RSEQ_SIG
  if (__rseq_size > 0) return __rseq_offset + static_cast<std::ptrdiff_t>(offsetof(rseq, cpu_id));
#endif
  return std::nullopt;
}

}  // namespace

local::cache_contents::options platform_cache_options() {
  local::cache_contents::options o;
  o.freed_many = join_freed_memory;
  o.processor = ::sched_getcpu;
  o.processor_at = place_of_processor();
  o.barrier = barrier_of_process();
  return o;
}

}  // namespace coterie::detail
