// The thread that owns the store: does the engine's disk work in the order given, joins writes that wait together into
// one synced step (group commit), and watches the disk; ranges are read beside it. Knows actions and the store.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <variant>
#include <vector>

#include "base/histogram.hpp"
#include "kernel/seam.hpp"
#include "store/store.hpp"
#include "threads/worker_thread.hpp"

namespace coterie::runtime {

class store_thread {
 public:
  using task = std::variant<engine::write, engine::read, engine::open_view, engine::close_view, engine::install_begin,
                            engine::install_chunk, engine::install_commit>;
  /// Gets what came of the work, on the store thread, in order; of reads on the reading thread. Must not block.
  using sink = std::function<void(std::vector<engine::event>)>;
  struct options {
    std::chrono::milliseconds watch_period{1'000};  ///< time between looks at free space, failures and the synced mark
    std::size_t max_joined_bytes = 16u << 20;       ///< bytes of values in one step
    std::size_t max_quiet_bytes = 1u << 20;         ///< bytes of quiet writes that wait for something urgent
    std::size_t watch_bytes = 4u << 20;  ///< after writing so many bytes of values it looks at free space, too
    /// Called on any thread, at most once a minute, when the store begins to wait for a file descriptor.
    std::function<void()> on_descriptor_wait{};
    /// Called on any thread, instead of a disk_failed event, when an allocation has failed. It is repeated if it
    /// throws.
    std::function<void()> on_lack_of_memory{};
  };

  store_thread(std::unique_ptr<store>, sink, options);
  /// Finishes what is being done, drops the rest, closes the store.
  ~store_thread();

  /// Never blocks on the disk. The engine bounds what is under way. All of one call is seen at once by the thread.
  void submit(std::vector<task>);
  /// Returns the durations of the synced writes. Any thread may call it.
  histogram sync_latency();

 private:
  struct range_read {
    engine::read_id id;
    store::scan scan;
    bool may_fail;
  };

  void run();
  void work(std::vector<task>&);
  std::size_t write_some(std::vector<task>&, std::size_t first);
  void do_one(const engine::write&) {}  // joined by write_some
  void do_one(const engine::read&);
  void do_one(const engine::open_view&);
  void do_one(const engine::close_view&);
  void do_one(const engine::install_begin&);
  void do_one(const engine::install_chunk&);
  void do_one(const engine::install_commit&);
  void read_page(const range_read&);
  void report_descriptor_wait();
  void watch();
  void watch_space();
  void on_grown(std::size_t bytes);
  bool check(const result<void>&);
  bool is_data_deleted();
  void fail_disk(const std::string& reason);
  void on_exception() noexcept;
  void report_lack_of_memory() noexcept;

  // RocksDB's threads can use these until the store is closed.
  const options opt_;
  std::atomic<std::chrono::steady_clock::time_point> next_wait_report_{};

  const std::unique_ptr<store> store_;
  const sink sink_;
  std::stop_source end_of_waiting_;

  std::atomic<bool> failed_{false};

  // Only the store's thread uses these.
  std::uint64_t steps_ = 0;  // since the last look around
  std::size_t written_ = 0;  // bytes since the last look at free space
  bool low_ = false, has_reported_deletion_ = false;
  std::size_t pace_ = 0;  // as the engine was told

  std::mutex mutex_;
  std::condition_variable more_;
  std::vector<task> queue_;      // under mutex_
  std::size_t quiet_bytes_ = 0;  // quiet bytes in queue_; under mutex_
  bool urgent_ = false;          // something in queue_ may not wait; under mutex_
  bool stop_ = false;            // under mutex_
  histogram sync_latency_;       // under mutex_

  // Reads have their own thread, so that a long one never delays a synced write.
  worker_thread<range_read> reads_;
  std::thread thread_;  // last: starts when the rest is there
};

}  // namespace coterie::runtime
