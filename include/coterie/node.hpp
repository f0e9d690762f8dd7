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

#include "coterie/caches.hpp"
#include "coterie/common.hpp"
#include "coterie/election.hpp"
#include "coterie/jobs.hpp"
#include "coterie/journal.hpp"
#include "coterie/kv.hpp"
#include "coterie/locks.hpp"
#include "coterie/messages.hpp"
#include "coterie/queue.hpp"

namespace coterie {

/// The options for node::start(). Addresses have the form HOST or HOST:PORT. The default port is 7400, and port 0
/// selects any free port. Relative paths are resolved against the working directory when the node starts.
struct node_options {
  std::string name{};                  ///< The node's display name. Defaults to the machine's host name.
  std::string cluster = "default";     ///< The cluster name. Only nodes with the same cluster name connect.
  std::vector<std::string> seeds{};    ///< The initial members' addresses or DNS names, the same on every node.
  std::string bind{};                  ///< The address on which to listen for peers. Defaults to loopback.
  std::string advertise{};             ///< The address at which peers reach this node. Defaults to `bind`.
  std::filesystem::path local_home{};  ///< The node's data directory. Required unless gossip_only is set.
  /// The cluster key file (see docs/how-to/tls-and-authentication.md). If empty, traffic between nodes is unencrypted.
  std::filesystem::path key_file{};
  std::map<std::string, std::string> tags{};  ///< Metadata that all members can see, up to 512 bytes in total.
  executor callbacks{};                       ///< Runs callbacks. Defaults to the node's own callback thread.
  /// Receives log lines, one at a time, on a dedicated thread. If unset, warnings and errors go to standard error.
  std::function<void(const std::string& line)> log{};
  /// The lease duration, from 1 to 120 s. The locks of a crashed or partitioned node are released after this time.
  ms session_ttl{5'000};
  /// Allows the node to create a single-node cluster if it does not belong to a cluster yet. Ignored if `seeds` lists
  /// other nodes: the node then forms a cluster with them or joins theirs.
  bool bootstrap_single = false;
  /// Runs only membership, caches and messaging, without the replicated log and the services that need it.
  bool gossip_only = false;
  /// Joins with a new identity after the node has left, was removed or has lost data. If the node is the only member of
  /// its cluster and its seeds belong to another, it moves to that cluster. See docs/how-to/add-and-replace-nodes.md.
  bool rejoin = false;
  bool insecure = false;  ///< Allows listening on a non-loopback address without a cluster key.

  // The replication topology. Use the same values on all nodes. The defaults suit clusters of all sizes.
  unsigned max_voters = 5;     ///< The maximum number of voting members: 1, 3, 5 or 7.
  unsigned standbys = 2;       ///< The number of non-voters kept ready to replace a voter, from 0 to 8.
  unsigned relay_fan_out = 8;  ///< The number of nodes to which one node relays the log, from 1 to 64.

  /// Starts the node in the passive state, in which it takes no work until activate(). A node that was passivated with
  /// passive_until::activated starts passive regardless of this option.
  bool start_passive = false;
  /// Serves read-only health checks, status and metrics on this HOST:PORT, without authentication or TLS. Disabled if
  /// empty. See docs/how-to/monitoring.md.
  std::string http{};
  /// The drain delay, up to 60 s. After passivate(), the node reports that it is not ready but keeps working for this
  /// long, so that load balancers can redirect traffic before accepting_requests() becomes false.
  ms gate_delay{2'000};
  /// An optional directory that all nodes share, for the application's files. No coterie service depends on it, and the
  /// node works even if it is unresponsive. See docs/how-to/shared-files-and-plugins.md.
  std::filesystem::path shared_home{};
  /// The versions of the application's plugins or components, by name. Nodes whose versions differ are reported in the
  /// status warnings. Up to 1,000 entries; each name and version is 1 to 255 bytes of printable UTF-8.
  std::map<std::string, std::string> plugins{};
  /// Keeps this node passive while any active node has different `plugins`, and activates it automatically once no
  /// active node differs.
  bool refuse_on_plugin_mismatch = false;
  /// Allows a node that has a cluster key to communicate with nodes that have none. Use it only while enabling
  /// encryption in a running cluster.
  bool accept_unencrypted = false;
  /// The address (default port 7410) for remote CLI connections, which authenticate with the cluster key. Disabled if
  /// empty.
  std::string control{};
  /// The path of a Unix socket that gives users in the process's group read-only CLI access. Disabled if empty.
  std::filesystem::path read_socket{};

  // Mutual TLS between nodes with your own CA, in addition to the cluster key. All files are in PEM format. See
  // docs/how-to/tls-and-authentication.md.
  /// This node's certificate, issued for its name. If empty, connections authenticate with the cluster key.
  std::filesystem::path certificate_file{};
  /// The certificate's private key. If empty, it is read from certificate_file.
  std::filesystem::path certificate_key_file{};
  std::filesystem::path authority_file{};  ///< The certificates of the trusted CAs.
  /// Accepts nodes that have the cluster key but no certificate. Use it only while introducing certificates in a
  /// running cluster.
  bool accept_uncertified = false;

  /// Makes every cache private to this node regardless of its settings, so no invalidations are sent or received.
  bool local_caches_only = false;
  /// The default timeout of calls, from 10 ms to 10 min. When it elapses, a call fails with errc::no_quorum,
  /// errc::timeout or errc::indeterminate. Use call_within to override it for one thread.
  ms call_timeout{5'000};

  // Limits for published messages, requests and replies. Use the same values on all nodes.
  std::size_t max_channel = 64;   ///< The maximum length of a channel name in bytes, from 1 to 255.
  std::size_t max_body = 65'536;  ///< The maximum size of a message body in bytes, from 1 to 1,000,000.
  /// An optional set of stricter message limits. "jira" restricts channel names to 1 to 20 letters and digits, and
  /// bodies to 200 characters.
  std::string message_profile{};
  std::size_t messages_per_second = 0;  ///< The rate limit for outgoing messages and requests. 0 means unlimited.
};

struct [[gnu::abi_tag("since_0_4")]] start_terms;
/// Additional options for node::start(). They are separate from node_options to preserve binary compatibility.
using start_options = start_terms;
/// Older name of start_options.
struct [[gnu::abi_tag("since_0_4")]] start_terms {
  /// The id (or an id prefix) of the cluster that this node abandons to join the cluster of its seeds. Required with
  /// node_options::rejoin if the abandoned cluster has other members.
  std::string give_up{};
  /// If true, errors and log lines refer to settings by their CLI names, such as `--data`, instead of their C++ names,
  /// such as `node_options::local_home`.
  bool names_of_the_command = false;
  /// Disables busy waiting. At thousands of calls per second, the event loop normally polls for up to 300 microseconds
  /// before it sleeps, which lowers latency but uses up to about three times as much CPU time.
  bool no_busy_wait = false;

  // Settings of the HTTP API (see docs/how-to/use-the-http-api.md). The user who runs the node can always reach the API
  // through `api.sock` in the data directory.
  /// The address (default port 7420) on which to serve the API to clients that have a token. Disabled if empty.
  std::string api{};
  /// The API's TLS certificate chain and private key as PEM files; the key may be in the certificate file. Required if
  /// `api` is not a loopback address.
  std::filesystem::path api_certificate{}, api_certificate_key{};
  std::vector<std::string> api_names{};   ///< The host names that clients use to reach the API.
  std::filesystem::path api_socket{};     ///< An optional Unix socket that serves the API to the process's group.
  std::string api_socket_role = "write";  ///< The role of clients on api_socket: "read", "write" or "operate".
  bool api_audit = false;                 ///< If true, every change made through the API is logged.

  /// If true, the node never votes or leads, so stopping it cannot cost the cluster its quorum. Use it for short-lived
  /// nodes.
  bool non_voter = false;
  /// The memory, in MiB, that requests, responses and watches may occupy at once. Work that would exceed this budget
  /// waits or is refused. 0 selects the default.
  std::size_t memory_budget_mib = 0;
};

/// The standard subdirectories of the shared directory (node_options::shared_home).
enum class shared_folder {
  data,     ///< The `data` directory, for attachments and other user content.
  caches,   ///< The `caches` directory, for files that can be regenerated.
  exports,  ///< The `export` directory, for exported files.
  imports,  ///< The `import` directory, for files to import.
  plugins,  ///< The `plugins` directory, for the application's plugins and their manifests.
};

/// The lifecycle state of a node. The states stopped, left and failed are final.
enum class node_state {
  starting,     ///< The node is initializing.
  forming,      ///< The initial members have not formed the cluster yet.
  joining,      ///< The node is waiting for membership or for a valid session, including after a partition.
  active,       ///< The node has a valid session. All services work while a quorum is reachable.
  stopping,     ///< stop() was called. The node is releasing its locks and work but remains a member.
  leaving,      ///< leave() was called. The node is giving up its membership.
  stopped,      ///< The node has stopped. Call node::start() again to restart it.
  left,         ///< The node has left the cluster. It can return only with node_options::rejoin.
  failed,       ///< The node's disk failed or the cluster rejected the node. See node::end_reason().
  passive,      ///< The node is a member but acquires no locks and runs no jobs. See node::passivate().
  activating,   ///< The node is changing from passive to active.
  passivating,  ///< The node is draining its work before it becomes passive.
};

/// Returns the name of the state.
[[gnu::visibility("default")]] const char* to_string(node_state) noexcept;

/// Selects whether a passivated node stays passive after a restart.
enum class passive_until {
  activated,  ///< The node stays passive until activate() is called, even across restarts.
  restart,    ///< The node is active again after its next start. Use this for a graceful shutdown.
};

/// A cluster member, as seen from this node.
struct member {
  std::string name;
  std::string id;       ///< The node id (32 hexadecimal digits), which lasts as long as its data directory.
  std::string address;  ///< The member's address, as HOST:PORT.
  std::string state;    ///< One of "alive", "suspect", "stopping", "unreachable", "failed" and "left".
  std::string role;     ///< One of "voter", "standby" and "observer", or empty without a replicated log.
  std::string version;
  wall_time since;               ///< When the member entered its current state.
  std::optional<double> rtt_ms;  ///< The round-trip time to the member in milliseconds, if known.
  std::map<std::string, std::string> tags;
  bool leader = false, self = false;
  bool passive = false;  ///< True if the member takes no work until it is activated.
};

/// A cluster member that runs inside this process. It owns threads for networking, disk I/O, callbacks, leases and
/// jobs. Service handles may outlive the node; their calls then fail with errc::closed. Do not destroy a node inside
/// one of its own callbacks or job runs. Move-only. All functions are thread-safe.
class [[gnu::visibility("default"), nodiscard("discarding the node stops it")]] node {
 public:
  /// Opens the data directory, starts listening and returns the node. The node forms or joins the cluster in the
  /// background; use wait_ready() to wait for that. Throws coterie::error if an address is in use, the data directory
  /// is in use or corrupt, or an option is invalid (errc::bad_argument).
  [[gnu::abi_tag("since_0_3")]] static node start(node_options);
  /// Starts a node and reports errors in the error_code. After an error, the returned node may only be destroyed.
  [[gnu::abi_tag("since_0_3")]] static node start(node_options, std::error_code&);
  /// Starts a node with additional options.
  static node start(node_options, const start_options&);
  static node start(node_options, const start_options&, std::error_code&);
  /// Validates the options as start() does, without opening the data directory or any port. Fails if they are invalid.
  static void check(const node_options&, const start_options& = {});
  static void check(const node_options&, const start_options&, std::error_code&);

  node(node &&) noexcept;
  node& operator=(node&&) noexcept;
  /// Calls stop() with a timeout of 5 s, unless the node has already stopped.
  ~node();

  /// Shuts the node down gracefully; it remains a member of the cluster. The node asks job runs and queue handlers to
  /// stop, releases its locks, closes its session and transfers leadership. Steps that exceed `timeout` are aborted.
  /// Runs that ignore their stop token get another `timeout` and are then abandoned, still running.
  ///
  /// Pending and later calls fail with errc::closed, and no more callbacks run. Calling stop() again does nothing.
  /// Fails with errc::in_callback if called from a callback.
  void stop(ms timeout = ms(5'000));
  void stop(ms timeout, std::error_code&);
  /// Permanently removes this node from the cluster and then stops it. Fails with errc::no_quorum or errc::timeout, or
  /// with errc::unavailable if it is the last member; the node keeps running in these cases. After errc::indeterminate,
  /// the removal may still take effect later.
  void leave(ms timeout = ms(10'000));
  void leave(ms timeout, std::error_code&);

  /// Activates a passive node and blocks until it can acquire locks and run jobs. All its caches are cleared. The call
  /// also waits until the on_state() callbacks have seen `activating` and `active`, unless it is made on the only
  /// thread that runs them. Does nothing if the node is active.
  ///
  /// Fails with errc::timeout, errc::closed or errc::in_callback, or with errc::unavailable if
  /// node_options::refuse_on_plugin_mismatch prevents activation. The node stays passive after an error.
  void activate(ms timeout = ms(10'000));
  void activate(ms timeout, std::error_code&);
  /// Drains the node for maintenance, standby or shutdown, and blocks until it is passive. A passive node still
  /// replicates, votes and processes journals, but gets no locks, job runs or queue entries.
  ///
  /// During the drain delay (node_options::gate_delay), the node keeps working but reports that it is not ready. Then
  /// accepting_requests() becomes false, and job runs and bound_executor() tasks get the duration `drain` to finish.
  /// After that, runs are asked to stop and locks are lost. A run that continues for another 2 s is recorded as
  /// aborted, unless its job has rerun_if_lost. The call also waits until the on_state() callbacks have seen
  /// `passivating` and `passive`, unless it is made on the only thread that runs them.
  ///
  /// By default, the node is active again after a restart. Pass passive_until::activated to keep it passive, as
  /// `coterie passivate` does. A node that is already passive is not drained again. Fails with errc::closed or
  /// errc::in_callback.
  void passivate(ms drain = ms(30'000));
  void passivate(ms drain, std::error_code&);
  void passivate(ms drain, passive_until);
  void passivate(ms drain, std::error_code&, passive_until);
  /// Returns true if the application should accept user requests: the node has been activated and is not stopping.
  /// After passivate() is called, the result stays true until node_options::gate_delay has elapsed. A network partition
  /// does not change the result. Never blocks.
  [[nodiscard("reject the request if this returns false")]] bool accepting_requests() const noexcept { return gate(); }
  /// Older name of accepting_requests().
  [[nodiscard("reject the request if this returns false")]] bool gate() const noexcept;
  /// Returns an executor that runs tasks on up to 16 threads of the node. While accepting_requests() is false,
  /// submitting a task throws coterie::error with errc::passive or errc::closed.
  executor bound_executor() const;

  /// Return the node's services. The references are valid as long as this object exists.
  lock_service& locks() noexcept;
  job_service& jobs() noexcept;
  cache_manager& caches() noexcept;
  messenger& messages() noexcept;
  kv_store& kv() noexcept;
  /// Returns a handle to the named election without contacting the cluster. Elections and locks share one namespace, so
  /// no lock may use the same name. Fails with errc::bad_name unless `name` is a valid lock name.
  coterie::election election(std::string_view name);
  /// Returns a handle to the named journal. If `retention` is given, the call needs a quorum and sets how long all
  /// nodes keep the entries (initially 48 hours). Fails with errc::bad_name unless `name` is 1 to 255 characters from
  /// `a-z 0-9 _ .`.
  journal open_journal(std::string_view name, std::optional<ms> retention = {});
  journal open_journal(std::string_view name, std::optional<ms> retention, std::error_code&);
  /// Returns a handle to the named queue, which is created by its first entry or worker. If options are given, the call
  /// needs a quorum and sets them for all nodes; otherwise it does not contact the cluster. Fails with errc::bad_name
  /// unless `name` is 1 to 255 characters from `a-z 0-9 _ .`.
  queue open_queue(std::string_view name, std::optional<queue_options> = {});
  queue open_queue(std::string_view name, std::optional<queue_options>, std::error_code&);

  /// Returns the node's most recently reported state. Never blocks.
  node_state state() const noexcept;
  /// Returns a message that explains why the node has stopped and what to do, or an empty string while it is running.
  /// Never blocks.
  std::string end_reason() const;
  /// Calls the function with the current state and then with every state change, in order.
  subscription on_state(std::function<void(node_state)>, executor = {});
  /// Returns true if the node is active, can reach a quorum and has caught up with the replicated log. Blocks briefly
  /// to query the node's event loop. Fails with errc::in_callback on the node's callback thread.
  bool ready() const;
  /// Blocks until ready() is true. Returns false if `timeout` elapses or the node stops first; the log explains why it
  /// is not ready. Fails with errc::in_callback on the node's callback thread.
  bool wait_ready(ms timeout) const;

  /// Returns all members that this node knows, sorted by name. Needs no quorum.
  std::vector<member> members() const;
  std::vector<member> members(std::error_code&) const;
  /// Sets the tags in `set` on this node and deletes those in `remove`, ignoring any that do not exist. All members see
  /// the update. The change is not persisted: after a restart, node_options::tags applies again. Fails with errc::limit
  /// if the tags exceed 512 bytes in total, and with errc::bad_argument for an empty key.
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
  /// Returns the absolute path of the node's data directory, or an empty path if it has none.
  std::filesystem::path data_directory() const { return local_home(); }
  /// Older name of data_directory().
  std::filesystem::path local_home() const;
  /// Returns the absolute path of the shared directory, or an empty path if there is none. Does not access it.
  std::filesystem::path shared_home() const;
  /// Returns a subdirectory of the shared directory, creating it if necessary. Fails with errc::no_shared_home if no
  /// shared directory is configured, with errc::timeout if the file system does not respond within 5 s, with
  /// errc::unavailable if the subdirectory cannot be created, and with errc::closed if the node has stopped.
  std::filesystem::path shared_home(shared_folder) const;
  std::filesystem::path shared_home(shared_folder, std::error_code&) const;
  /// Returns the actual HOST:PORT of the node_options::http listener, or an empty string if it is disabled.
  std::string http_address() const;

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  /// The asynchronous form of wait_ready(). If the node stops first, it completes with false or fails with
  /// errc::closed.
  async_call<bool> async_wait_ready(ms timeout) const;
  /// Unlike their blocking forms, async_activate() and async_passivate() may be called from callbacks, and may complete
  /// before the on_state() callbacks have seen the new state.
  async_call<void> async_activate(ms timeout);
  async_call<void> async_passivate(ms drain, passive_until end = passive_until::restart);
  async_call<std::vector<member>> async_members() const;
  async_call<void> async_set_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& remove = {});
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
  auto async_wait_ready(ms timeout, auto token) const { return async_wait_ready(timeout)(std::move(token)); }
  auto async_activate(ms timeout, auto token) { return async_activate(timeout)(std::move(token)); }
  auto async_passivate(ms drain, detail::token_but<passive_until> auto token) {
    return async_passivate(drain)(std::move(token));
  }
  auto async_passivate(ms drain, passive_until end, auto token) {
    return async_passivate(drain, end)(std::move(token));
  }
  auto async_members(auto token) const { return async_members()(std::move(token)); }
  auto async_set_tags(const std::map<std::string, std::string>& set,
                      detail::token_but<std::vector<std::string>> auto token) {
    return async_set_tags(set)(std::move(token));
  }
  auto async_set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove,
                      auto token) {
    return async_set_tags(set, remove)(std::move(token));
  }

 private:
  struct impl;
  friend struct detail::maker;
  explicit node(std::shared_ptr<detail::node_core>);
  explicit node(std::unique_ptr<impl>) noexcept;
  std::unique_ptr<impl> impl_;
};

}  // namespace coterie
