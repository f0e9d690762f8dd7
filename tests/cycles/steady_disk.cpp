#include "cycles/steady_disk.hpp"

#include <atomic>
#include <cstdlib>
#include <functional>
#include <utility>

#include <unistd.h>

#include <rocksdb/threadpool.h>

#include "cycles/meters.hpp"
#include "threads/worker_thread.hpp"

namespace coterie::test {
namespace {

using job = std::function<void()>;

/// Most of the time would otherwise go to creating and deleting the files of tiny tables.
[[maybe_unused]] const bool uses_tmpfs = ::access("/dev/shm", W_OK) == 0 && ::setenv("TMPDIR", "/dev/shm", 1) == 0;

std::atomic<std::size_t> submitted_compactions, pools;

/// All pools share one thread, so that jobs never overlap.
runtime::worker_thread<job>& background() {
  static runtime::worker_thread<job> thread("background", [](const job& run) {
    const store_allocations scope;
    run();
  });
  return thread;
}

struct shared_pool final : rocksdb::ThreadPool {
  void SubmitJob(const job& j) override { SubmitJob(job(j)); }
  void SubmitJob(job&& j) override {
    if (compacts) ++submitted_compactions;
    background().submit(std::move(j));
  }
  void WaitForJobsAndJoinAllThreads() override { finish_background_jobs(); }
  void JoinAllThreads() override { finish_background_jobs(); }
  void SetBackgroundThreads(int) override {}
  int GetBackgroundThreads() override { return 1; }
  unsigned GetQueueLen() const override { return 0; }

  /// A store creates one pool for flushes, and then one for compactions.
  const bool compacts = pools++ % 2 == 1;
};

}  // namespace

void finish_background_jobs() { background().drain(); }

std::size_t compactions() { return submitted_compactions; }

}  // namespace coterie::test

rocksdb::ThreadPool* rocksdb::NewThreadPool(int) { return new coterie::test::shared_pool; }

extern "C" int fsync(int) { return 0; }
extern "C" int fdatasync(int) { return 0; }
// RocksDB reserves megabytes for each table, which tmpfs would have to allocate. The label is needed because
// <fcntl.h> may rename the function.
extern "C" int skip_fallocate(int, int, off_t, off_t) __asm__("fallocate");
extern "C" int skip_fallocate(int, int, off_t, off_t) { return 0; }
