// The structs that node_settings has superseded. They must not depend on the node, and their layouts never change.
#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "coterie/common.hpp"
#include "coterie/legacy/deprecation.h"

namespace coterie {

/// The options for node::start() up to version 0.4.0. Later settings exist only in node_settings, so prefer that class.
///
/// Addresses have the form HOST or HOST:PORT. The default port is 7400, and port 0 selects any free port. Relative
/// paths are resolved against the working directory when the node starts.
struct COTERIE_DEPRECATED("use node_settings") node_options {
  std::string name{};               ///< The node's display name. Defaults to the machine's host name.
  std::string cluster = "default";  ///< The cluster name. Only nodes with the same cluster name connect.
  /// The addresses or DNS names of the cluster's initial members. Use the same list on every node.
  std::vector<std::string> seeds{};
  std::string bind{};                  ///< The address on which to listen for peers. Defaults to loopback.
  std::string advertise{};             ///< The address at which peers reach this node. Defaults to `bind`.
  std::filesystem::path local_home{};  ///< The node's data directory. Required unless gossip_only is set.
  /// The path of the file that holds the cluster key, a secret shared by all nodes. If the path is empty, traffic
  /// between nodes is unencrypted. See docs/how-to/tls-and-authentication.md.
  std::filesystem::path key_file{};
  std::map<std::string, std::string> tags{};  ///< Metadata that all members can see, up to 512 bytes in total.
  /// The executor that runs the application's callbacks. By default, they run on a dedicated thread of the node.
  executor callbacks{};
  /// Receives log lines, one at a time, on a dedicated thread. If unset, warnings and errors go to standard error.
  std::function<void(const std::string& line)> log{};
  /// The TTL of this node's session lease, from 1 to 120 s. If the node crashes or is partitioned from the cluster, its
  /// locks are released after this time.
  ms session_ttl{5'000};
  /// If true, a node that does not belong to a cluster yet creates a single-node cluster. This option is ignored if
  /// `seeds` lists other nodes, because the node then forms or joins a cluster with those nodes.
  bool bootstrap_single = false;
  /// If true, the node provides only membership, caches and messaging. It has no replicated log, so services that need
  /// consensus, such as locks and the key-value store, are unavailable.
  bool gossip_only = false;
  /// Lets this node join its cluster again under a new node id. Set it after the node has left, been removed or lost
  /// data. This option also lets the only member of a single-node cluster abandon that cluster and join the one that
  /// `seeds` points to. See docs/how-to/add-and-replace-nodes.md.
  bool rejoin = false;
  bool insecure = false;  ///< Allows listening on a non-loopback address without a cluster key.

  // The replication topology. Use the same values on all nodes. The defaults suit clusters of all sizes.
  unsigned max_voters = 5;  ///< The maximum number of voting members: 1, 3, 5 or 7.
  unsigned standbys = 2;    ///< The number of non-voters kept ready to replace a voter, from 0 to 8.
  /// Limits how many observers each node forwards the replicated log to, from 1 to 64. An observer is a member that
  /// neither votes nor is kept ready to replace a voter.
  unsigned relay_fan_out = 8;

  /// If true, the node starts passive: it is a cluster member but takes no work until you call node::activate(). A node
  /// that was drained with passive_until::activated also starts passive, regardless of this option.
  bool start_passive = false;
  /// Serves read-only health checks, status and metrics on this HOST:PORT, without authentication or TLS. Disabled if
  /// empty. See docs/how-to/monitoring.md.
  std::string http{};
  /// How long the node keeps accepting requests after node::passivate() is called, up to 60 s. Its readiness check
  /// already fails during this delay, which gives load balancers time to redirect traffic. Afterwards,
  /// node::accepting_requests() returns false.
  ms gate_delay{2'000};
  /// The path of an optional directory, such as an NFS mount, in which the application shares files between all nodes.
  /// No coterie service depends on it, so the node keeps working if that file system hangs. See
  /// docs/how-to/shared-files-and-plugins.md.
  std::filesystem::path shared_home{};
  /// A map from the name of each application plugin or component to its version. `coterie status` warns if the versions
  /// differ between nodes. The map can have up to 1,000 entries, and each name and version must be 1 to 255 bytes of
  /// printable UTF-8. To compare the plugins' contents too, use plugin_version() from coterie/files.hpp.
  std::map<std::string, std::string> plugins{};
  /// If true, this node stays passive (takes no work) while its `plugins` versions differ from those of any active
  /// node. It activates automatically once the mismatch is gone.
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
  /// The PEM file with this node's certificate for mutual TLS between nodes. The certificate must be issued for the
  /// node's name. If the path is empty, connections authenticate with the cluster key.
  std::filesystem::path certificate_file{};
  /// The PEM file with the private key for certificate_file. If the path is empty, the key is read from
  /// certificate_file itself.
  std::filesystem::path certificate_key_file{};
  /// The PEM file with the CA certificates that are used to verify other nodes.
  std::filesystem::path authority_file{};
  /// Accepts nodes that have the cluster key but no certificate. Use it only while introducing certificates in a
  /// running cluster.
  bool accept_uncertified = false;

  /// If true, this node neither sends nor receives cache invalidations, regardless of each cache's own settings.
  bool local_caches_only = false;
  /// The default timeout for calls to the node's services, from 10 ms to 10 min. A call that times out fails with
  /// errc::no_quorum, errc::timeout or errc::indeterminate. To override the timeout on one thread, create a
  /// coterie::call_within object.
  ms call_timeout{5'000};

  // Limits for published messages, requests and replies. Use the same values on all nodes.
  std::size_t max_channel = 64;   ///< The maximum length of a channel name in bytes, from 1 to 255.
  std::size_t max_body = 65'536;  ///< The maximum size of a message body in bytes, from 1 to 1,000,000.
  /// The name of a preset that tightens the pub/sub message limits, or empty for none. The preset "jira" restricts
  /// channel names to between 1 and 20 letters and digits, and message bodies to 200 characters.
  std::string message_profile{};
  std::size_t messages_per_second = 0;  ///< The rate limit for outgoing messages and requests. 0 means unlimited.
};

struct [[gnu::abi_tag("since_0_4")]] start_terms;
/// The options that versions 0.3.0 and 0.4.0 added to node_options. Prefer node_settings, which has all of them.
using start_options COTERIE_DEPRECATED("use node_settings") = start_terms;
/// Older name of start_options.
struct [[gnu::abi_tag("since_0_4")]] COTERIE_DEPRECATED("use node_settings") start_terms {
  /// Confirms that this node should abandon its current cluster and join the one that node_options::seeds points to.
  /// Set it to the current cluster's id or a prefix of that id, and also set node_options::rejoin. This confirmation is
  /// required only if the current cluster has other members.
  std::string give_up{};
  /// If true, errors and log lines refer to settings by their CLI names, such as `--data`, instead of their C++ names,
  /// such as `node_options::local_home`.
  bool names_of_the_command = false;
  /// If true, the event loop never busy-waits. By default, under a load of thousands of calls per second, it polls for
  /// up to 300 microseconds before it sleeps. That polling lowers latency but can roughly triple the event loop's CPU
  /// usage.
  bool no_busy_wait = false;

  // Settings of the HTTP API (see docs/how-to/use-the-http-api.md). The user who runs the node can always reach the API
  // through `api.sock` in the data directory.
  /// The address on which to serve the HTTP API (default port 7420). Clients must authenticate with an API token. If
  /// the address is empty, this listener is disabled.
  std::string api{};
  /// The PEM files with the HTTP API's TLS certificate chain and private key. A certificate is required unless `api` is
  /// a loopback address or node_options::insecure is set. Leave api_certificate_key empty if the certificate file also
  /// contains the key.
  std::filesystem::path api_certificate{}, api_certificate_key{};
  /// The host names that the HTTP API accepts in the Host header. IP addresses and localhost are always accepted.
  std::vector<std::string> api_names{};
  /// The path of an optional Unix socket that serves the HTTP API to users in this process's Unix group.
  std::filesystem::path api_socket{};
  /// The access level of clients that connect through api_socket: "read", "write" or "operate" (administrator).
  std::string api_socket_role = "write";
  bool api_audit = false;  ///< If true, the HTTP API logs every change and every refused request.

  /// If true, the node never votes or leads, so stopping it cannot cost the cluster its quorum. Use it for short-lived
  /// nodes.
  bool non_voter = false;
  /// The maximum memory, in MiB, for in-flight requests, responses and watches. Work that would exceed this budget
  /// waits or is refused. If this is 0, the budget is 256 MiB.
  std::size_t memory_budget_mib = 0;
};

}  // namespace coterie
