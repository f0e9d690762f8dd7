// An embedded cluster node, which is the entry point to all services. See docs/how-to/embedding.md.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/backup.hpp"
#include "coterie/caches.hpp"
#include "coterie/common.hpp"
#include "coterie/election.hpp"
#include "coterie/health.hpp"
#include "coterie/instances.hpp"
#include "coterie/jobs.hpp"
#include "coterie/journal.hpp"
#include "coterie/kv.hpp"
#include "coterie/locks.hpp"
#include "coterie/membership.hpp"
#include "coterie/messages.hpp"
#include "coterie/node_settings.hpp"
#include "coterie/queue.hpp"

namespace coterie {

/// The subdirectories of the data directory that are reserved for the application. Coterie never replicates, backs up
/// or deletes their contents.
enum class local_folder {
  logs,    ///< The `logs` directory, for the application's log files.
  tmp,     ///< The `tmp` directory, for temporary files.
  caches,  ///< The `caches` directory, for files that can be regenerated, such as a search index.
};

/// The standard subdirectories of the shared directory (the setting `shared-home`).
enum class shared_folder {
  data,     ///< The `data` directory, for attachments and other user content.
  caches,   ///< The `caches` directory, for files that can be regenerated.
  exports,  ///< The `export` directory, for exported files.
  imports,  ///< The `import` directory, for files to import.
  plugins,  ///< The `plugins` directory, for the application's plugins and their manifests.
};

/// The lifecycle state of a node. The states stopped, left and failed are final.
enum class node_state {
  starting,  ///< The node is initializing.
  forming,   ///< The initial members have not formed the cluster yet.
  /// The node is waiting to be admitted to the cluster or to obtain a session lease. It also returns to this state
  /// after a network partition.
  joining,
  active,       ///< The node holds a valid session lease. All services work while a quorum is reachable.
  stopping,     ///< stop() was called. The node is releasing its locks and work but remains a member.
  leaving,      ///< leave() was called. The node is giving up its membership.
  stopped,      ///< The node has stopped. Call node::start() again to restart it.
  left,         ///< The node has left the cluster. It can return only with the setting `rejoin`.
  failed,       ///< The node had a disk failure or an internal error, or was rejected. See node::end_reason().
  passive,      ///< The node is a member but acquires no locks and runs no jobs. See node::passivate().
  activating,   ///< The node is changing from passive to active.
  passivating,  ///< The node is draining its work before it becomes passive.
};

/// Returns the name of the state.
[[gnu::visibility("default")]] const char* to_string(node_state) noexcept;

/// Selects whether a node that was drained with node::passivate() stays passive after a restart.
enum class passive_until {
  activated,  ///< The node takes no work until node::activate() is called, even across restarts.
  restart,    ///< The node is active again after its next start. Use this for a graceful shutdown.
};

/// A cluster member that runs inside this process. It owns threads for networking, disk I/O, callbacks, leases and
/// jobs. Service handles may outlive the node; their calls then fail with errc::closed. Do not destroy a node inside
/// one of its own callbacks or job runs. Move-only. All functions are thread-safe.
class [[gnu::visibility("default"), nodiscard("discarding the node stops it")]] node {
 public:
  /// Opens the data directory, starts listening and returns the node. The node forms or joins the cluster in the
  /// background; use wait_ready() to wait for that. Throws coterie::error if an address is in use, the data directory
  /// is in use or corrupt, or the settings do not fit together (errc::bad_argument).
  ///
  /// The node's threads run your callbacks with the signal mask that the calling thread has now, except that they never
  /// block a synchronous signal such as SIGSEGV. Block the signals that you wait for before this call.
  static node start(const node_settings&);
  /// Starts a node and reports errors in the error_code. After an error, the returned node may only be destroyed.
  static node start(const node_settings&, std::error_code&);
  /// Validates the settings without starting a node or opening its data directory or ports. Invalid settings cause the
  /// same errors as in start().
  static void check(const node_settings&);
  static void check(const node_settings&, std::error_code&);

  node(node &&) noexcept;
  node& operator=(node&&) noexcept;
  /// Calls stop() with a timeout of 5 s, unless the node has already stopped.
  ~node();

  /// Shuts the node down gracefully without removing it from the cluster. The node asks running jobs and queue handlers
  /// to stop, releases its locks, closes its session and transfers leadership. Any step that exceeds `timeout` is
  /// aborted. If a job ignores its stop token, stop() waits up to `timeout` once more and then returns with that job
  /// still running.
  ///
  /// Pending and later calls on the node fail with errc::closed, and no more callbacks run. Calling stop() again does
  /// nothing. Fails with errc::in_callback if called from a callback.
  void stop(ms timeout = ms(5'000));
  void stop(ms timeout, std::error_code&);
  /// Permanently removes this node from the cluster, waiting up to `timeout` for the removal, and then stops the node.
  /// If the call fails with errc::no_quorum, errc::timeout or errc::unavailable (this node is the last member), the
  /// node keeps running. If it fails with errc::indeterminate, the removal may still take effect later.
  void leave(ms timeout = ms(10'000));
  void leave(ms timeout, std::error_code&);
  /// Backs up the cluster's replicated state to a new file, as `coterie cluster snapshot` does, while the cluster keeps
  /// working. The file appears only when it is complete and durable, and only this user can read it. The call timeout
  /// applies to each part that is read from the node, and not to the file system. See restore_snapshot().
  ///
  /// Fails with errc::exists if the file exists, errc::not_found if its directory is missing, errc::limit if there is
  /// no space or four snapshots are being read from this node, and errc::unavailable for other I/O errors. It can also
  /// fail like a read. No file remains after an error, except that errc::indeterminate means that the file is complete,
  /// but may not survive a power loss.
  snapshot_info save_snapshot(const std::filesystem::path& file,
                              snapshot_consistency = snapshot_consistency::linearizable) const;
  snapshot_info save_snapshot(const std::filesystem::path& file, snapshot_consistency, std::error_code&) const;
  snapshot_info save_snapshot(const std::filesystem::path& file, std::error_code& ec) const {
    return save_snapshot(file, snapshot_consistency::linearizable, ec);
  }

  /// Puts a passive node back into service, clears its caches, and waits up to `timeout` until it can acquire locks and
  /// run jobs. Does nothing if the node is already active.
  ///
  /// The call also waits up to 5 s until the on_state() callbacks have been notified of `activating` and `active`. If
  /// those callbacks can run only on the calling thread, this wait is limited to 100 ms.
  ///
  /// Fails with errc::timeout, errc::closed or errc::in_callback, or with errc::unavailable if
  /// the setting `refuse-on-plugin-mismatch` prevents activation. The node stays passive after an error.
  void activate(ms timeout = ms(10'000));
  void activate(ms timeout, std::error_code&);
  /// Drains the node for maintenance, standby or shutdown, and blocks until it is passive. A passive node still
  /// replicates, votes and processes journals, but it acquires no locks and runs no jobs or queue handlers.
  ///
  /// Draining has three steps:
  /// 1. The node fails its readiness check but keeps working until the drain delay has elapsed.
  /// 2. accepting_requests() becomes false. Running jobs and bound_executor() tasks have up to `drain` to finish,
  ///    but new locks are refused with errc::passive. A queue entry whose handler throws that error is requeued, and a
  ///    run with job_config::rerun_if_lost that fails is repeated.
  /// 3. The node loses its locks and asks the remaining jobs to stop. The call waits 2 s for them, and a run that
  ///    continues stays active until it returns. Queue handlers are also asked to stop, and keep their entries until
  ///    they return. The call waits for them for at most one session TTL.
  ///
  /// The call also waits up to 5 s until the on_state() callbacks have been notified of `passivating` and `passive`. If
  /// those callbacks can run only on the calling thread, this wait is limited to 100 ms.
  ///
  /// By default, the node is active again after a restart. Pass passive_until::activated to keep it passive, as
  /// `coterie passivate` does. A node that is already passive is not drained again. Fails with errc::closed or
  /// errc::in_callback.
  void passivate(ms drain = ms(30'000));
  void passivate(ms drain, std::error_code&);
  void passivate(ms drain, passive_until);
  void passivate(ms drain, std::error_code&, passive_until);
  /// Returns true if the application should accept user requests: the node has been activated and is not stopping.
  /// After passivate() is called, the result stays true until the drain delay has elapsed. A network partition
  /// does not change the result. Never blocks.
  [[nodiscard("reject the request if this returns false")]] bool accepting_requests() const noexcept;
  /// Returns an executor that runs application tasks on a pool of up to 16 threads owned by the node. While
  /// accepting_requests() is false, submitting a task throws coterie::error with errc::passive or errc::closed.
  executor bound_executor() const;
  /// Blocks until the completion handlers of asynchronous calls and the bound_executor() tasks that are running on
  /// other threads have returned and been destroyed. Call it before you unload their code, once the last of them has
  /// started. It does not cover a handler that you gave its own executor. Returns false if `timeout` elapses first.
  [[nodiscard("false means that a handler or task is still running")]] bool wait_for_completions(ms timeout) const;

  /// Returns the distributed lock service. The reference is valid as long as this node object exists.
  lock_service& locks() noexcept;
  /// Returns the job scheduler. The reference is valid as long as this node object exists.
  job_service& jobs() noexcept;
  /// Returns the cache manager. The reference is valid as long as this node object exists.
  cache_manager& caches() noexcept;
  /// Returns the pub/sub messaging service. The reference is valid as long as this node object exists.
  messenger& messages() noexcept;
  /// Returns the key-value store. The reference is valid as long as this node object exists.
  kv_store& kv() noexcept;
  /// Returns a handle for listing and watching the application instances that have a client session. Never blocks.
  instance_registry instances() const noexcept;
  /// Returns a handle to the named election without contacting the cluster. Elections and locks share one namespace, so
  /// no lock may use the same name. Fails with errc::bad_name unless `name` is a valid lock name.
  coterie::election election(std::string_view name);
  /// Returns a handle to the named journal, a replicated append-only log. Passing `retention` also sets how long all
  /// nodes keep its entries (48 hours for a new journal), which needs a quorum. Fails with errc::bad_name unless `name`
  /// is 1 to 255 characters from `a-z 0-9 _ .`.
  journal open_journal(std::string_view name, std::optional<ms> retention = {});
  journal open_journal(std::string_view name, std::optional<ms> retention, std::error_code&);
  /// Returns a handle to the named work queue. The queue is created automatically when an entry is added or a worker
  /// starts. Passing queue_options also changes the queue's settings cluster-wide, which needs a quorum. Without
  /// options, the call does not contact the cluster. Fails with errc::bad_name unless `name` is 1 to 255 characters
  /// from `a-z 0-9 _ . -`.
  queue open_queue(std::string_view name, std::optional<queue_options> = {});
  queue open_queue(std::string_view name, std::optional<queue_options>, std::error_code&);

  /// Returns the node's last known lifecycle state. Never blocks.
  node_state state() const noexcept;
  /// Returns a message that explains why the node has stopped and what to do, or an empty string while it is running.
  /// Never blocks.
  std::string end_reason() const;
  /// Calls the function with the current state and then with every state change, in order. This includes the final
  /// state of a node that has ended by itself, even before this call. After stop() or leave() has stopped the node, the
  /// function is not called at all.
  subscription on_state(std::function<void(node_state)>, executor = {});
  /// Returns true if the node is active, can reach a quorum and has caught up with the replicated log. Blocks briefly
  /// to query the node's event loop. Fails with errc::in_callback if called on the node's callback thread.
  bool ready() const;
  /// Blocks until ready() is true. Returns false if `timeout` elapses or the node stops first. In that case, the node's
  /// log output explains why it was not ready. Fails with errc::in_callback if called on the node's callback thread.
  bool wait_ready(ms timeout) const;

  /// Returns all members that this node knows, sorted by name. Needs no quorum.
  std::vector<member> members() const;
  std::vector<member> members(std::error_code&) const;
  /// Returns the cluster's health conditions, and each member's lag and broken links. Needs no quorum. Fails with
  /// errc::closed or errc::in_callback.
  health_status health() const;
  health_status health(std::error_code&) const;
  /// Calls the function with a snapshot of the members and then with every change, in order and without a gap. If the
  /// function falls 1,024 events behind, a new snapshot replaces them. Needs no quorum, and may be called from a
  /// callback. Fails with errc::closed or errc::limit. See docs/services/membership.md.
  subscription watch_members(std::function<void(const member_event&)>, executor = {}) const;
  /// Updates this node's tags, which all members can see. Tags in `set` are added or overwritten, and tags named in
  /// `remove` are deleted if they exist. A restart resets the tags to the setting `tag`. Fails with errc::limit if the
  /// tags exceed 512 bytes in total, and with errc::bad_argument for an empty key.
  void set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove = {});
  void set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove,
                std::error_code&);
  /// Maps a key to the name of an active node by rendezvous hashing, for example for sticky sessions. Nodes that see
  /// the same members return the same name. If a node leaves or becomes passive, only its keys move. Returns an empty
  /// string if all nodes are passive. Never blocks.
  std::string owner_of(std::string_view key) const;

  /// Returns the name of this node.
  const std::string& name() const noexcept;
  /// Returns the HOST:PORT on which the node listens for peers, with the actual port if port 0 was requested.
  std::string address() const;
  /// Returns the absolute path of the node's data directory, or an empty path if it has none. Once a symbolic link in
  /// the configured path has been deleted or changed, it returns the real path.
  std::filesystem::path data_directory() const;
  /// Returns a subdirectory of the data directory, creating it if necessary. Fails with errc::not_found if the node has
  /// no data directory, with errc::unavailable if the subdirectory cannot be created, and with errc::closed if the node
  /// has stopped.
  std::filesystem::path data_directory(local_folder) const;
  std::filesystem::path data_directory(local_folder, std::error_code&) const;
  /// Returns the absolute path of the shared directory (the setting `shared-home`), or an empty path if none is
  /// configured. The call does not access the directory.
  std::filesystem::path shared_home() const;
  /// Returns a subdirectory of the shared directory, creating it if necessary. Fails with errc::no_shared_home if no
  /// shared directory is configured, with errc::timeout if the file system does not respond within 5 s, with
  /// errc::unavailable if the subdirectory cannot be created, and with errc::closed if the node has stopped.
  std::filesystem::path shared_home(shared_folder) const;
  std::filesystem::path shared_home(shared_folder, std::error_code&) const;
  /// Returns the actual HOST:PORT of the `http` listener, or an empty string if it is disabled.
  std::string http_address() const;

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  /// Waits asynchronously until the node is ready. The result is false if `timeout` elapses first. If the node stops
  /// first, the call completes with false or fails with errc::closed.
  async_call<bool> async_wait_ready(ms timeout) const;
  /// Asynchronously puts a passive node back into service, waiting up to `timeout`. Unlike activate(), it may be called
  /// from a callback, and it may complete before the on_state() callbacks have been notified of the new state.
  async_call<void> async_activate(ms timeout);
  /// Asynchronously drains the node so that it takes no more work. Running jobs have up to `drain` to finish, and `end`
  /// selects whether the node stays passive after a restart. Unlike passivate(), this function may be called from a
  /// callback, and it may complete before the on_state() callbacks have been notified of the new state.
  async_call<void> async_passivate(ms drain, passive_until end = passive_until::restart);
  /// Saves a snapshot on a thread of the node. A call that is cancelled just before its end may still create the file.
  async_call<snapshot_info> async_save_snapshot(const std::filesystem::path& file,
                                                snapshot_consistency = snapshot_consistency::linearizable) const;
  async_call<std::vector<member>> async_members() const;
  async_call<health_status> async_health() const;
  async_call<void> async_set_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& remove = {});
  /// Waits asynchronously, for up to `timeout`, until the node is ready, and delivers the result to an Asio completion
  /// token. Include coterie/asio.hpp to use any overload that takes a token.
  auto async_wait_ready(any_duration timeout, auto token) const { return async_wait_ready(timeout)(std::move(token)); }
  auto async_activate(any_duration timeout, auto token) { return async_activate(timeout)(std::move(token)); }
  auto async_passivate(any_duration drain, detail::token_but<passive_until> auto token) {
    return async_passivate(drain)(std::move(token));
  }
  auto async_passivate(any_duration drain, passive_until end, auto token) {
    return async_passivate(drain, end)(std::move(token));
  }
  auto async_save_snapshot(const std::filesystem::path& file, detail::token_but<snapshot_consistency> auto token)
      const {
    return async_save_snapshot(file)(std::move(token));
  }
  auto async_save_snapshot(const std::filesystem::path& file, snapshot_consistency consistency, auto token) const {
    return async_save_snapshot(file, consistency)(std::move(token));
  }
  auto async_members(auto token) const { return async_members()(std::move(token)); }
  auto async_health(auto token) const { return async_health()(std::move(token)); }
  auto async_set_tags(const std::map<std::string, std::string>& set,
                      detail::token_but<std::vector<std::string>> auto token) {
    return async_set_tags(set)(std::move(token));
  }
  auto async_set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove,
                      auto token) {
    return async_set_tags(set, remove)(std::move(token));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  void stop(detail::inexact_duration timeout) { stop(timeout.rounded); }
  void stop(detail::inexact_duration timeout, std::error_code & ec) { stop(timeout.rounded, ec); }
  void leave(detail::inexact_duration timeout) { leave(timeout.rounded); }
  void leave(detail::inexact_duration timeout, std::error_code & ec) { leave(timeout.rounded, ec); }
  void activate(detail::inexact_duration timeout) { activate(timeout.rounded); }
  void activate(detail::inexact_duration timeout, std::error_code & ec) { activate(timeout.rounded, ec); }
  void passivate(detail::inexact_duration drain, passive_until end = passive_until::restart) {
    passivate(drain.rounded, end);
  }
  void passivate(detail::inexact_duration drain, std::error_code & ec, passive_until end = passive_until::restart) {
    passivate(drain.rounded, ec, end);
  }
  [[nodiscard("false means that a handler or task is still running")]] bool wait_for_completions(
      detail::inexact_duration timeout) const {
    return wait_for_completions(timeout.rounded);
  }
  journal open_journal(std::string_view name, detail::inexact_duration retention) {
    return open_journal(name, retention.rounded);
  }
  journal open_journal(std::string_view name, detail::inexact_duration retention, std::error_code & ec) {
    return open_journal(name, retention.rounded, ec);
  }
  async_call<bool> async_wait_ready(detail::inexact_duration timeout) const {
    return async_wait_ready(timeout.rounded);
  }
  async_call<void> async_activate(detail::inexact_duration timeout) { return async_activate(timeout.rounded); }
  async_call<void> async_passivate(detail::inexact_duration drain, passive_until end = passive_until::restart) {
    return async_passivate(drain.rounded, end);
  }

 private:
  struct impl;
  explicit node(std::shared_ptr<detail::node_core>);
  explicit node(std::unique_ptr<impl>) noexcept;
  std::unique_ptr<impl> impl_;
};

}  // namespace coterie
