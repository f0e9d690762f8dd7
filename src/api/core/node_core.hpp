// What all services of one node stand on. It puts the parts beside it together, starts them, and knows the order of
// their end. Knows of the services only how each is made.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "api/core/calls.hpp"
#include "api/core/host_calls.hpp"
#include "api/core/life.hpp"
#include "api/core/owners.hpp"
#include "api/core/running_terms.hpp"
#include "api/edge.hpp"
#include "coterie/node.hpp"
#include "settings/table.hpp"
#include "threads/lease_watch.hpp"
#include "threads/run_pool.hpp"

namespace coterie::runtime {
class api_server;
class shared_home;
}  // namespace coterie::runtime

namespace coterie::detail {

/// Thread-safe. Always owned by a shared_ptr; services and handles share it, the node ends it.
class node_core : public std::enable_shared_from_this<node_core> {
 public:
  static result<std::shared_ptr<node_core>> start(const settings::values&);
  ~node_core();

  const std::shared_ptr<host_calls> host;
  detail::calls calls;
  detail::life life;
  detail::owners owners;
  std::shared_ptr<detail::life> shared_life() { return {shared_from_this(), &life}; }

  // What the start has settled.
  std::string name, bound, cluster, http_address;
  std::filesystem::path home, home_alias, shared_home;  // absolute, or empty
  /// Returns the data directory by the path that the application gave, or by its real path once that leads elsewhere.
  std::filesystem::path data_directory() const;
  engine::message_rules messages;
  std::size_t max_cached = 0;  // bytes of a key, and of a value that travels
  duration session_ttl{};
  const bool local_caches_only;

  // ---- the lease
  bool valid(session_epoch e) const noexcept { return left(e) > duration::zero(); }
  /// A few loads and two clock readings.
  duration left(session_epoch e) const noexcept { return calls.here() ? page_->left(e) : duration::zero(); }
  runtime::lease_watch& watch() noexcept { return *watch_; }
  const runtime::contact_page& contact() const noexcept { return *contact_; }

  /// Runs of local jobs take no place of the cluster's.
  runtime::run_pool& runs(bool local) noexcept { return local ? local_runs_ : runs_; }
  /// Each candidate of an election has a thread.
  static constexpr std::size_t max_candidates = 1'000;
  runtime::run_pool& candidates() noexcept { return candidates_; }
  running_terms& election_terms() noexcept { return election_terms_; }
  /// For the handlers of queues. It may have a thread for each place of the workers that use it.
  runtime::run_pool& workers() noexcept { return workers_; }
  void add_worker_threads(std::int64_t more) noexcept;
  /// Its threads write the files of node::async_save_snapshot().
  runtime::run_pool& snapshots() noexcept { return snapshots_; }
  /// Its stop is requested when the node no longer waits for the threads that write snapshots.
  std::stop_token abandons_snapshots() const noexcept { return abandons_snapshots_.get_token(); }
  result<std::filesystem::path> folder(local_folder);
  result<std::filesystem::path> folder(shared_folder);
  /// What this process knows of one of the node's journal cursors. Its address marks a thread that uses the cursor.
  struct cursor_use {
    std::atomic<std::uint64_t> reported_gap = 0;  ///< The last id of the gap that the next call passes, or 0.
  };
  cursor_use& use_of(const std::string& journal, const std::string& consumer);

  // ---- the end
  /// `f` is called when the node ends, with nothing of it running any more.
  void on_close(std::function<void()> f);
  result<void> stop(ms timeout);
  result<void> leave(ms timeout);
  /// Returns true once stop() or leave() has completed. Only callbacks that ignored it may still be running.
  bool has_finished() const noexcept { return finished_; }
  /// It can't be destroyed: this is a child, or the process exits inside a callback.
  bool abandoned() const noexcept { return abandoned_ || !calls.here(); }

 private:
  explicit node_core(const settings::values&);
  void begin(std::unique_ptr<runtime::driver>);
  result<void> serve_pages(const std::string& at);
  void finish(ms patience);
  void end_driver();
  void on_exit_of_process();

  std::shared_ptr<const runtime::lease_page> page_;       // the driver's; set once, before any service is made
  std::shared_ptr<const runtime::contact_page> contact_;  // the same
  std::unique_ptr<runtime::lease_watch> watch_;
  running_terms election_terms_;
  runtime::run_pool runs_, local_runs_, candidates_, workers_, snapshots_;
  std::stop_source abandons_snapshots_;
  std::unique_ptr<runtime::api_server> http_;     // ends after the driver, which calls it
  std::shared_ptr<runtime::shared_home> shared_;  // null without one; set once

  std::optional<runtime::exit_call> at_exit_;
  std::mutex end_mutex_;                   // held while the node ends
  std::recursive_mutex driver_end_mutex_;  // makes exit() wait while another thread closes the database
  std::atomic<bool> ended_ = false, finished_ = false, abandoned_ = false;
  std::mutex lists_mutex_;
  std::vector<std::function<void()>> closers_;
  std::map<std::pair<std::string, std::string>, cursor_use> cursor_uses_;
  std::int64_t worker_threads_ = 0;
};

class lock_core;
class job_core;
std::shared_ptr<lock_core> make_lock_core(std::shared_ptr<node_core>);
std::shared_ptr<job_core> make_job_core(std::shared_ptr<node_core>);
std::shared_ptr<cache_manager::impl> make_cache_core(std::shared_ptr<node_core>);
// Messages, journals and queues keep nothing of their own: their sources work on the node_core itself.

}  // namespace coterie::detail
