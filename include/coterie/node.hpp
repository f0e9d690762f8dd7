// A node: one member of the cluster inside this process, and the way to all services.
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

/// How a node starts. Addresses are HOST or HOST:PORT; the port is 7400 unless given, and 0 is any free one. Relative
/// names of files count from the directory that the process is in at the start.
struct node_options {
  std::string name{};                  ///< shown to people; the machine's name when empty
  std::string cluster = "default";     ///< nodes of another cluster name are strangers
  std::vector<std::string> seeds{};    ///< the first members, the same list on every node; names are resolved
  std::string bind{};                  ///< where to listen; loopback when empty
  std::string advertise{};             ///< where others reach it; the bind address when empty
  std::filesystem::path local_home{};  ///< the directory of this node's data; required unless gossip_only
  std::filesystem::path
      key_file{};  ///< the cluster's keys (docs/how-to/tls-and-authentication.md); empty = nothing is encrypted
  std::map<std::string, std::string> tags{};  ///< shown to all members; up to 512 bytes
  executor callbacks{};                       ///< where callbacks run; one thread of the node when empty
  /// One call at a time, on a thread of the node for it. Without one, warnings and errors go to standard error.
  std::function<void(const std::string& line)> log{};
  ms session_ttl{5'000};  ///< how long locks outlive a node that is gone, 1 to 120 s
  /// May be a cluster by itself when there is none that its address belongs to. Does not count when the seeds name
  /// others: then they found one together, or it joins theirs.
  bool bootstrap_single = false;
  bool gossip_only = false;  ///< membership, caches and messages, without the log and what needs it
  /// Come back with a new identity after leaving, being removed, or losing data. A node that is alone in its cluster
  /// goes over to that of its seeds, if they are in another one (docs/how-to/add-and-replace-nodes.md).
  bool rejoin = false;
  bool insecure = false;  ///< needed to listen beyond loopback without a key
  // How the log is spread; the same on all nodes. The defaults suit clusters of all sizes.
  unsigned max_voters = 5;     ///< 1, 3, 5 or 7 vote, when so many are there
  unsigned standbys = 2;       ///< 0 to 8 more are kept ready to vote
  unsigned relay_fan_out = 8;  ///< 1 to 64 of the others are fed by one node
  bool start_passive = false;  ///< takes no work until activate(); a node that was passivated starts so anyway
  /// HOST:PORT for load balancers, Prometheus and people (docs/how-to/run-a-cluster.md); it tells anybody, and changes
  /// nothing.
  std::string http{};
  /// How long a node that is being passivated goes on as before, up to 60 s: load balancers see that it is not ready,
  /// and send their requests elsewhere, before gate() closes.
  ms gate_delay{2'000};
  /// A directory that all nodes see, for files of the hosts (docs/how-to/shared-files-and-plugins.md); empty = none. No
  /// service of coterie needs it, and the node starts and works without an answer from there.
  std::filesystem::path shared_home{};
  /// What this host is made of: versions by name, as of its plugins. All nodes should have the same; who differs is
  /// named in the warnings. Up to 1'000, each name and version of 1 to 255 bytes of printable UTF-8.
  std::map<std::string, std::string> plugins{};
  /// Keeps the node passive while an active node has other plugins; it becomes active by itself when none has.
  bool refuse_on_plugin_mismatch = false;
  /// With a key: talks also to nodes that have none, as long as a cluster is on its way from none to one.
  bool accept_unencrypted = false;
  /// HOST or HOST:PORT (7410) where the command gets in from other machines, with the cluster's key; empty = nowhere.
  std::string control{};
  /// A Unix socket for people of the process's group who only watch: the command shows things there, and changes
  /// nothing. Empty = none.
  std::filesystem::path read_socket{};
  // Beside a key, for who has an authority: streams between nodes go by certificates
  // (docs/how-to/tls-and-authentication.md). PEM files.
  std::filesystem::path certificate_file{};      ///< this node's, for its name; empty = streams go by the key
  std::filesystem::path certificate_key_file{};  ///< its private key; empty = in the same file
  std::filesystem::path authority_file{};        ///< whose certificates are believed
  /// Nodes without a certificate get in by the key, as long as a cluster is on its way to certificates.
  bool accept_uncertified = false;
  /// All caches are of this node alone, whatever their settings say: nothing about them is sent or received.
  bool local_caches_only = false;
  /// How long calls without a time-out of their own wait for a majority or an answer before they fail with no_quorum,
  /// timeout or indeterminate: 10 ms to 10 min. coterie::call_within sets it for some calls of a thread.
  ms call_timeout{5'000};
  // What this node's messages, questions and answers may be; the same on all nodes.
  std::size_t max_channel = 64;   ///< bytes, 1 to 255
  std::size_t max_body = 65'536;  ///< bytes, 1 to 1'000'000
  /// "jira": also, a channel has 1 to 20 letters and digits, and a body up to 200 characters. Empty = none.
  std::string message_profile{};
  std::size_t messages_per_second = 0;  ///< that this node sends, questions included; 0 = as many as go
};

struct [[gnu::abi_tag("since_0_4")]] start_terms;
/// Further options for node::start(). They are separate because released programs fix the size of node_options.
using start_options = start_terms;
/// Older name of start_options.
struct [[gnu::abi_tag("since_0_4")]] start_terms {
  /// With node_options::rejoin: the id of the cluster to give up for that of the seeds, or its beginning. Needed where
  /// the cluster has other members.
  std::string give_up{};
  /// Errors and the log name settings as `coterie run` does (`--data`) instead of `node_options::local_home`.
  bool names_of_the_command = false;
  /// Under thousands of calls a second the node's loop looks for the next one for up to 300 us before it sleeps. Calls
  /// are quicker then, and the loop takes up to about three times the processor time. With this it sleeps at once.
  bool no_busy_wait = false;

  // The HTTP API (docs/how-to/use-the-http-api.md). The node's own user always has it at `api.sock` in the local home.
  std::string api{};  ///< HOST or HOST:PORT (7420) for programs with a token; empty = none
  /// PEM, with its chain. Needed for `api` beyond loopback. The key may be in the same file.
  std::filesystem::path api_certificate{}, api_certificate_key{};
  std::vector<std::string> api_names{};   ///< the host names by which clients reach `api`
  std::filesystem::path api_socket{};     ///< a Unix socket for the process's group; empty = none
  std::string api_socket_role = "write";  ///< what that group may do: "read", "write" or "operate"
  bool api_audit = false;                 ///< each change by the API is logged

  /// The node never votes or leads, so stopping it cannot cost the cluster its quorum. Use it for short-lived nodes.
  bool non_voter = false;
  /// The memory, in MiB, that requests, responses and watches may occupy at once. Work beyond it waits or is refused.
  /// 0 selects the default.
  std::size_t memory_budget_mib = 0;
};

/// What belongs where in the shared home.
enum class shared_folder {
  data,     ///< `data`: attachments and all that users gave
  caches,   ///< `caches`: what can be made again, and others may use
  exports,  ///< `export`
  imports,  ///< `import`
  plugins,  ///< `plugins`: what the hosts are made of, with their manifests
};

/// Where a node is in its life. stopped, left and failed are final.
enum class node_state {
  starting,     ///< nothing is known yet
  forming,      ///< the founders have not agreed on a cluster yet
  joining,      ///< it has the log but no place in the cluster, or no valid session (also after losing contact)
  active,       ///< a member with a valid session: all services work as far as a majority is in contact
  stopping,     ///< stop() was called: ends what it holds, keeps its place
  leaving,      ///< leave() was called: gives its place up
  stopped,      ///< it was stopped; start a new node object to come back
  left,         ///< it gave its place up; only a new identity (rejoin) comes back
  failed,       ///< its disk failed, or the cluster refused it; the log says why
  passive,      ///< a member that gets no locks and starts no runs; see node::passivate()
  activating,   ///< on the way from passive to active
  passivating,  ///< on the way from active to passive: it ends what it has under way
};

/// The name of a state.
[[gnu::visibility("default")]] const char* to_string(node_state) noexcept;

/// What ends a passivation.
enum class passive_until {
  activated,  ///< activate() alone: a restart on the same data does not
  restart,    ///< for a host that ends: its next start is active again
};

/// A member, as this node sees it.
struct member {
  std::string name;
  std::string id;       ///< 32 hexadecimal digits, for the life of its data
  std::string address;  ///< host:port
  std::string state;    ///< alive, suspect, stopping, unreachable, failed or left
  std::string role;     ///< voter, standby, observer, or empty while there is no log
  std::string version;
  wall_time since;               ///< of the state
  std::optional<double> rtt_ms;  ///< round trip
  std::map<std::string, std::string> tags;
  bool leader = false, self = false;
  bool passive = false;  ///< it is there, and takes no work until it is activated
};

/// A node. Move-only; all functions are thread-safe. It owns a few threads (network and protocol, disk, callbacks,
/// leases, running jobs). Services and handles may outlive it and then fail with errc::closed. It must not be destroyed
/// inside one of its own callbacks or runs.
class [[gnu::visibility("default"), nodiscard("the node ends with this object: keep it")]] node {
 public:
  /// Opens the home, listens, and returns; forming or joining the cluster goes on in the background (wait_ready).
  /// Throws with what to do: address in use, home in use or damaged, bad_argument.
  [[gnu::abi_tag("since_0_3")]] static node start(node_options);
  /// The same; on an error the node is of no use but to be destroyed.
  [[gnu::abi_tag("since_0_3")]] static node start(node_options, std::error_code&);
  static node start(node_options, const start_options&);
  static node start(node_options, const start_options&, std::error_code&);
  /// Throws what start() would say of these options before it opens the home or a port. Changes nothing.
  static void check(const node_options&, const start_options& = {});
  static void check(const node_options&, const start_options&, std::error_code&);

  node(node &&) noexcept;
  node& operator=(node&&) noexcept;
  /// stop() with 5 s, unless it was stopped before.
  ~node();

  /// Ends this process's part, and keeps the node's place in the cluster: asks running jobs and handlers of queues to
  /// stop, releases locks, closes the session, hands over leadership. Whatever has not ended by `timeout` is cut off;
  /// runs that ignore their stop token get as long again, and are then left to themselves. Pending calls fail with
  /// closed, callbacks end. Afterwards everything fails with closed. Repeating it does nothing. Throws in_callback.
  void stop(ms timeout = ms(5'000));
  void stop(ms timeout, std::error_code&);
  /// Gives up the node's place for good, then stops. On an error (no_quorum, timeout, unavailable for the last member)
  /// the node goes on; after indeterminate it may find later that it has left.
  void leave(ms timeout = ms(10'000));
  void leave(ms timeout, std::error_code&);

  /// Makes a passive node take work again, and returns when it can get locks and runs: all caches are empty then, and
  /// the callbacks of on_state() have seen `activating` and `active`. On an error (timeout, closed; unavailable: an
  /// active node has other plugins, see node_options::refuse_on_plugin_mismatch) it stays passive. Does nothing on an
  /// active node. Throws in_callback. On the one thread that runs the callbacks it does not wait for these.
  void activate(ms timeout = ms(10'000));
  void activate(ms timeout, std::error_code&);
  /// For maintenance, or for a node that stands by: it replicates, votes and processes journals, and gets no lock and
  /// no run. First it goes on as before for node_options::gate_delay, but is not ready. Then gate() closes. Runs, and
  /// what bound_executor() began, have `drain` from there on to end by themselves; then runs are asked to stop,
  /// locks are lost, and a run that goes on for 2 s more counts as aborted, unless it is to be repeated. The callbacks
  /// of on_state() have seen `passivating` and `passive` when it returns, unless it was called on the one thread that
  /// runs them. Hosts do that before they end, too, so the next start is active again; for maintenance say
  /// passive_until::activated, as `coterie passivate` does. Does nothing more on a passive node. Throws closed,
  /// in_callback.
  void passivate(ms drain = ms(30'000));
  void passivate(ms drain, std::error_code&);
  void passivate(ms drain, passive_until);
  void passivate(ms drain, std::error_code&, passive_until);
  /// Whether this node should take requests of users now: it was activated, and does not stop. Closes a while after
  /// a passivation began (node_options::gate_delay). A node that has lost contact with the others still takes them.
  /// Never waits.
  [[nodiscard("it stops nothing: refuse the request when it is false")]] bool accepting_requests() const noexcept {
    return gate();
  }
  /// Older name of accepting_requests().
  [[nodiscard("it stops nothing: refuse the request when it is false")]] bool gate() const noexcept;
  /// Runs work on threads of the node, up to 16, while gate() is open; else it throws errc::passive, or closed.
  executor bound_executor() const;

  /// The services, for the life of the node object.
  lock_service& locks() noexcept;
  job_service& jobs() noexcept;
  cache_manager& caches() noexcept;
  messenger& messages() noexcept;
  kv_store& kv() noexcept;
  /// A handle, without any message. `name`: as for locks, else bad_name; no lock may have the same.
  coterie::election election(std::string_view name);
  /// 1 to 255 of `a-z 0-9 _ .`, else bad_name. With `retention` entries are kept so long, on all nodes (48 h until it
  /// is set); setting it waits for a majority.
  journal open_journal(std::string_view name, std::optional<ms> retention = {});
  journal open_journal(std::string_view name, std::optional<ms> retention, std::error_code&);
  /// `name`: as of a journal, else bad_name. Without options it is a handle, and no message is sent: the queue comes
  /// into being with its first entry or worker. Options are declared for all nodes, which waits for a majority.
  queue open_queue(std::string_view name, std::optional<queue_options> = {});
  queue open_queue(std::string_view name, std::optional<queue_options>, std::error_code&);

  /// As last heard from the node's loop; never waits.
  node_state state() const noexcept;
  /// Why the node is over and what to do, for people; empty while it runs. Never waits.
  std::string end_reason() const;
  /// Every state from now on, in order, and the present one first.
  subscription on_state(std::function<void(node_state)>, executor = {});
  /// Active, with a majority in contact and the log caught up. Asks the loop; false once it is over. Throws
  /// in_callback.
  bool ready() const;
  /// Waits until it is ready; false after `timeout`, or when the node is over: the log says what is missing. Throws
  /// in_callback.
  bool wait_ready(ms timeout) const;

  /// All members that are known, by name. Needs no majority.
  std::vector<member> members() const;
  std::vector<member> members(std::error_code&) const;
  /// Sets tags of this node and removes others (those that are not there are no error); all members see it as an
  /// update. Lasts until the node ends: the next start begins with node_options::tags again. Throws limit when all tags
  /// together take more than 512 bytes, bad_argument for an empty key.
  void set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove = {});
  void set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove,
                std::error_code&);
  /// The name of the node that a key belongs to (rendezvous hashing over the members that are active): the same on all
  /// nodes that see the same members, and when one goes or becomes passive only its keys move. For sticky sessions.
  /// Never waits; empty while all are passive.
  std::string owner_of(std::string_view key) const;

  /// As given or found out.
  const std::string& name() const noexcept;
  /// host:port where it listens, with the real port.
  std::string address() const;
  /// The directory of this node's data: absolute, the same for the life of the node; empty without one.
  std::filesystem::path data_directory() const { return local_home(); }
  /// Older name of data_directory().
  std::filesystem::path local_home() const;
  /// node_options::shared_home, in the same way. Never looks there.
  std::filesystem::path shared_home() const;
  /// A folder of the shared home, made when it is not there. Throws no_shared_home when the node has none, timeout when
  /// the shared home does not answer within 5 s, unavailable when the folder can't be made, closed.
  std::filesystem::path shared_home(shared_folder) const;
  std::filesystem::path shared_home(shared_folder, std::error_code&) const;
  /// host:port of node_options::http, with the real port; empty without it.
  std::string http_address() const;

  // ---- without a thread that waits (coterie/async.hpp)
  /// When the node ends meanwhile: false, or closed.
  async_call<bool> async_wait_ready(ms timeout) const;
  /// These two may end before the callbacks of on_state() have seen the state, and may be begun in callbacks.
  async_call<void> async_activate(ms timeout);
  async_call<void> async_passivate(ms drain, passive_until end = passive_until::restart);
  async_call<std::vector<member>> async_members() const;
  async_call<void> async_set_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& remove = {});
  /// The same with a completion token (coterie/asio.hpp).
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
