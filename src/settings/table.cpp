#include "settings/table.hpp"

#include <algorithm>

namespace coterie::settings {

namespace {

constexpr std::monostate any;

constexpr std::string_view identity_heading = "Node and network options";
constexpr std::string_view plugin_heading = "Shared file and plugin options";
constexpr std::string_view service_heading = "Service options";
constexpr std::string_view security_heading = "Security options";
constexpr std::string_view monitoring_heading = "Monitoring and administration options";
constexpr std::string_view api_heading = "HTTP API options";
constexpr std::string_view membership_heading = "Membership options";
constexpr std::string_view resource_heading = "Resource options";

constexpr setting rows[] = {
    {"name", &values::name, any, identity_heading, "NAME", "Set the node's name [default: the machine's hostname]",
     R"("a")", "It must be unique in the cluster."},
    {"bind", &values::bind, an_address{}, identity_heading, "HOST[:PORT]",
     "Listen for other nodes on this local address [default: 127.0.0.1:7400]", R"("127.0.0.1:7400")",
     "The node uses both TCP and UDP on this port. Other machines cannot reach the default address."},
    {"advertise", &values::advertise, an_address{}, identity_heading, "HOST[:PORT]",
     "Tell other nodes to connect to this node at this address [default: the bind address]", R"("127.0.0.1:7400")",
     "Set it if other nodes cannot connect to the bind address, e.g. behind NAT."},
    {"seeds", &values::seeds, an_address{}, identity_heading, "ADDRESS,...",
     "Contact the nodes at these addresses to form or join the cluster; use the same list on every node",
     R"(["10.0.0.1", "10.0.0.2", "10.0.0.3"])", "A new cluster forms when the seeds have found each other."},
    {"data", &values::local_home, any, identity_heading, "DIR", "Store the node's data in this directory",
     R"("/var/lib/coterie")", "The directory contains the node's identity, so never copy it to another node."},
    {"shared-home", &values::shared_home, any, plugin_heading, "DIR",
     "Set the directory where your application keeps files that all nodes share, e.g. an NFS mount", R"("/mnt/shop")",
     "No coterie service depends on it."},
    {"cluster", &values::cluster, any, identity_heading, "NAME", "Set the cluster's name", "",
     "Nodes with different cluster names do not join each other."},
    {"bootstrap", &values::bootstrap_single, one_of{{"single"}}, identity_heading, "MODE",
     "Form a single-node cluster if the node does not belong to a cluster yet", R"("single")",
     "This is ignored if `seeds` lists other nodes, or if `bootstrap-expect` is set."},
    {"bootstrap-expect", &values::bootstrap_expect, range{0, 32}, identity_heading, "",
     "Form a new cluster when exactly this many nodes have found each other through --seeds, which may be one DNS name "
     "with several addresses; 0 means unset",
     "3", "Use the same value on all founding nodes, and remove it once the cluster has formed."},
    {"session-ttl", &values::session_ttl, range{1'000, 120'000}, service_heading, "",
     "Set the TTL of the node's session (its lease). If the node cannot renew the session for this long, it loses its "
     "locks"},
    {"call-timeout", &values::call_timeout, range{10, 600'000}, service_heading, "",
     "Set the default timeout for operations that need a quorum"},
    {"message-profile", &values::message_profile, one_of{{"jira"}}, service_heading, "PROFILE",
     "Apply stricter pub/sub limits: the 'jira' profile limits channel names to 20 letters and digits, and messages to "
     "200 characters",
     R"("jira")", "Use the same value on all nodes."},
    {"max-channel", &values::max_channel, range{1, 255}, service_heading, "",
     "Limit pub/sub channel names to this many bytes", "", "Use the same value on all nodes."},
    {"max-body", &values::max_body, range{1, 1'000'000}, service_heading, "",
     "Limit pub/sub messages, requests and replies to this many bytes", "", "Use the same value on all nodes."},
    {"messages-per-second", &values::messages_per_second, any, service_heading, "",
     "Limit the rate at which this node sends pub/sub messages and requests; 0 means no limit"},
    {"tag", &values::tags, any, identity_heading, "KEY=VALUE", "Label the node with a tag that all members can see",
     R"({zone = "a"})", "The cluster spreads its voters across the values of the `zone` tag."},
    {"plugin", &values::plugins, any, plugin_heading, "NAME=VERSION",
     "Declare a plugin that your application has installed, so that nodes can detect version mismatches",
     R"({search = "2.1"})",
     "Nodes whose plugins differ cause a warning. Manifests in the shared directory add to this list."},
    {"refuse-on-plugin-mismatch", &values::refuse_on_plugin_mismatch, any, plugin_heading, "",
     "Keep this node passive while its plugins (see --plugin) differ from those of an active node. A passive node does "
     "not hold locks, run jobs or process queue entries"},
    {"key", &values::key_file, any, security_heading, "FILE",
     "Encrypt and authenticate traffic between nodes with the cluster key in this file",
     R"("/var/lib/coterie/cluster.key")",
     "Create it with `coterie key generate`. Only the user that runs the node should be able to read it."},
    {"accept-unencrypted", &values::accept_unencrypted, any, security_heading, "",
     "Accept unencrypted traffic from nodes that have no cluster key yet; use this while you enable encryption in a "
     "running cluster"},
    {"certificate", &values::certificate_file, any, security_heading, "FILE",
     "Use this PEM certificate for mutual TLS (mTLS) between nodes", R"("/etc/coterie/node.pem")",
     "This setting also requires the settings `key` and `ca`."},
    {"certificate-key", &values::certificate_key_file, any, security_heading, "FILE",
     "Read the node certificate's private key from this file [default: the certificate file]",
     R"("/etc/coterie/node.key")"},
    {"ca", &values::authority_file, any, security_heading, "FILE",
     "Trust node certificates that are signed by a certificate authority (CA) in this PEM file",
     R"("/etc/coterie/ca.pem")"},
    {"accept-uncertified", &values::accept_uncertified, any, security_heading, "",
     "Accept nodes that have the cluster key but no certificate yet; use this while you enable mutual TLS in a running "
     "cluster"},
    {"insecure", &values::insecure, any, security_heading, "",
     "Admit nodes of other users and other machines without a cluster key, and allow --api without a certificate", "",
     "Anyone who can reach the node's port then has full access, so use this only on a trusted network."},
    {"control", &values::control, an_address{}, monitoring_heading, "HOST[:PORT]",
     "Listen for remote CLI connections on this address; the default port is 7410. Clients authenticate with the "
     "cluster key",
     R"("127.0.0.1:7410")", "Connect with `coterie --cluster-key FILE --node HOST`."},
    {"read-socket", &values::read_socket, any, monitoring_heading, "PATH",
     "Create a Unix socket through which users in the node's Unix group can run read-only CLI commands",
     R"("/run/coterie/reads.sock")", "The group needs access to the socket's directory."},
    {"http", &values::http, an_address{}, monitoring_heading, "HOST:PORT",
     "Serve health checks and metrics on this address, without authentication or TLS", R"("127.0.0.1:8400")"},
    {"api", &values::api, an_address{}, api_heading, "HOST[:PORT]",
     "Serve the HTTP API on this address to clients that have a token; the default port is 7420", R"("127.0.0.1:7420")",
     "Create tokens with `coterie token add`. The node's own user needs no token on `api.sock` in the data directory."},
    {"api-certificate", &values::api_certificate, any, api_heading, "FILE",
     "Serve the HTTP API over TLS with this PEM certificate; required unless --api is a loopback address",
     R"("/etc/coterie/api.pem")"},
    {"api-certificate-key", &values::api_certificate_key, any, api_heading, "FILE",
     "Read the API certificate's private key from this file [default: the certificate file]",
     R"("/etc/coterie/api.key")"},
    {"api-names", &values::api_names, any, api_heading, "HOST,...",
     "Allow these hostnames in the Host header of HTTP API requests", R"(["coterie.example.org"])",
     "IP addresses and localhost are always accepted."},
    {"api-socket", &values::api_socket, any, api_heading, "PATH",
     "Serve the HTTP API on this Unix socket to users in the node's Unix group", R"("/run/coterie/api.sock")",
     "The group needs access to the socket's directory."},
    {"api-socket-role", &values::api_socket_role, one_of{{"read", "write", "operate"}}, api_heading, "ROLE",
     "Set the permissions of clients that connect through --api-socket; 'operate' gives administrator access"},
    {"api-audit", &values::api_audit, any, api_heading, "",
     "Log every change made through the HTTP API, and every refused request"},
    {"log", &values::log_level, one_of{{"debug", "info", "warn", "error"}}, monitoring_heading, "LEVEL",
     "Log messages of this level and above"},
    {"log-format", &values::log_format, one_of{{"text", "json"}}, monitoring_heading, "FORMAT",
     "Write the log as plain text, or as one JSON document per line"},
    {"rejoin", &values::rejoin, or_text{&values::give_up}, membership_heading, "",
     "Join the cluster in --seeds as a new member, and copy its data. Use this if the node has left, was removed or "
     "has lost data. The node's own data is set aside once a member has answered. To move a node out of a different "
     "multi-node cluster, pass that old cluster's ID as --rejoin=ID",
     "", "A node that is alone in its old cluster can move without the ID. In a file, write `rejoin = \"ID\"`."},
    {"hold-level", &values::hold_level, any, membership_heading, "",
     "Keep an existing cluster at its feature level from the start, so that an upgrade can be rolled back", "",
     "A new cluster still begins at the newest level."},
    {"gossip-only", &values::gossip_only, any, membership_heading, "",
     "Run without Raft or a data directory; the node then provides only membership, caches and pub/sub", "",
     "Such a node has no locks, jobs, queues, journals or key-value store. It joins any gossip-only node that has the "
     "same cluster name and key."},
    {"non-voter", &values::non_voter, any, membership_heading, "",
     "Prevent this node from becoming a Raft voter or leader; use this for short-lived nodes", "",
     "Stopping such nodes cannot cost the cluster its quorum."},
    {"transfer-vote-on-stop", &values::transfer_vote_on_stop, any, membership_heading, "",
     "If this node is the only voter, transfer its vote to another member before a graceful stop, when its machine is "
     "passive, and at 'coterie cluster transfer', so that a two-node cluster stays available; use the same value on "
     "both nodes",
     "", "After both nodes have stopped, only the last voter can start alone."},
    {"passive", &values::start_passive, any, membership_heading, "",
     "Start in passive mode: the node does not hold locks, run jobs or process queue entries until you run 'coterie "
     "activate'",
     "",
     "A node also restarts passive after 'coterie passivate'. An embedding application chooses that when it passivates "
     "its node."},
    {"drain-delay", &values::gate_delay, range{0, 60'000}, membership_heading, "",
     "Give load balancers this long to notice that the node is being drained. During this time, the node fails its "
     "readiness check but still accepts requests",
     "", "Draining starts when the node is passivated, e.g. with `coterie passivate`."},
    {"max-voters", &values::max_voters, range{1, 7, 2}, membership_heading, "",
     "Limit the cluster to this many Raft voters; use the same value on all nodes"},
    {"standbys", &values::standbys, range{0, 8}, membership_heading, "",
     "Keep this many non-voting nodes (Raft learners) ready to replace a failed voter; use the same value on all "
     "nodes"},
    {"relay-fan-out", &values::relay_fan_out, range{1, 64}, membership_heading, "",
     "Let each node forward committed Raft log entries to at most this many other nodes; use the same value on all "
     "nodes"},
    {"verify-interval", &values::verify_interval, range{0, 8'760 * 3'600'000LL}, membership_heading, "",
     "Compare the replicas of the voters and standbys this often, or never if it is 0; use the same value on all nodes",
     "", "`coterie cluster verify` compares all members, regardless of this setting."},
    {"job-concurrency", &values::job_places, range{1, 1'000}, resource_heading, "",
     "Run at most this many jobs at once on this node"},
    {"memory-budget", &values::memory_budget_mib, range{0, 1'048'576}, resource_heading, "",
     "Limit the memory for requests, responses and watches to this many MiB; 0 derives the budget from the cgroup's "
     "memory limit",
     "", "Work beyond the budget waits or is refused."},
    {"no-busy-wait", &values::no_busy_wait, any, resource_heading, "",
     "Sleep between requests instead of busy-waiting. This saves CPU time under load but increases latency", "",
     "By default, a loaded node polls for the next call for up to 300 microseconds before it sleeps."},
};

}  // namespace

std::span<const setting> table() noexcept { return rows; }

std::string_view released_name(const setting& s) noexcept {
  if (s.name == "ca") return "authority";
  if (s.name == "drain-delay") return "gate-delay";
  if (s.name == "job-concurrency") return "job-places";
  return s.name;
}

const setting* find(std::string_view name) noexcept {
  const auto* s = std::find_if(std::begin(rows), std::end(rows),
                               [&](const setting& x) { return x.name == name || released_name(x) == name; });
  return s == std::end(rows) ? nullptr : s;
}

texts names() {
  texts all;
  for (const auto& s : rows) all.emplace_back(s.name);
  return all;
}

bool is_for_cli_only(const setting& s) noexcept {
  return s.name == "log" || s.name == "log-format" || s.name == "job-concurrency";
}

texts one_of::list() const { return {words.begin(), std::find(words.begin(), words.end(), "")}; }

}  // namespace coterie::settings
