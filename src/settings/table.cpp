#include "settings/table.hpp"

#include <algorithm>

namespace coterie::settings {

namespace {

constexpr std::monostate any;

constexpr setting rows[] = {
    // Who it is, and whom it knows
    {"name", "node_options::name", &values::name, any, "0.1.0", "what people call the node [the machine's name]",
     R"("a")", "It is unique in the cluster."},
    {"bind", "node_options::bind", &values::bind, any, "0.1.0", "HOST or HOST:PORT to listen on [127.0.0.1:7400]",
     R"("127.0.0.1:7400")", "For TCP and UDP. Other machines need an address that they can reach."},
    {"advertise", "node_options::advertise", &values::advertise, any, "0.1.0",
     "where other nodes reach it [the bind address]", R"("127.0.0.1:7400")"},
    {"seeds", "node_options::seeds", &values::seeds, any, "0.1.0", "the first members, the same list on every node",
     R"(["10.0.0.1", "10.0.0.2", "10.0.0.3"])", "The cluster forms when they have found each other."},
    {"data", "node_options::local_home", &values::local_home, any, "0.1.0", "the directory of this node's data",
     R"("/var/lib/coterie")", "It is the node's identity: never copy it."},
    {"shared-home", "node_options::shared_home", &values::shared_home, any, "0.2.0",
     "a directory that all nodes see, for files of the hosts", R"("/mnt/shop")", "Nothing of coterie needs it."},
    {"cluster", "node_options::cluster", &values::cluster, any, "0.1.0", "name of the cluster", "",
     "Nodes with another one are strangers."},
    {"bootstrap", "node_options::bootstrap_single", &values::bootstrap_single, one_of{{"single"}}, "0.1.0",
     "the node may be a cluster by itself when there is none", R"("single")",
     "Does not count when `seeds` names others."},
    // Services
    {"session-ttl", "node_options::session_ttl", &values::session_ttl, range{1'000, 120'000}, "0.1.0",
     "how long locks outlive a node that is gone"},
    {"call-timeout", "node_options::call_timeout", &values::call_timeout, range{10, 600'000}, "0.2.0",
     "how long calls without a time-out wait for a majority"},
    {"message-profile", "node_options::message_profile", &values::message_profile, one_of{{"jira"}}, "0.2.0",
     "channels have up to 20 letters and digits, messages up to 200 characters", R"("jira")", "The same on all nodes."},
    {"max-channel", "node_options::max_channel", &values::max_channel, range{1, 255}, "0.2.0",
     "bytes of a message's channel", "", "The same on all nodes."},
    {"max-body", "node_options::max_body", &values::max_body, range{1, 1'000'000}, "0.2.0",
     "bytes of a message, question or answer", "", "The same on all nodes."},
    {"messages-per-second", "node_options::messages_per_second", &values::messages_per_second, any, "0.2.0",
     "messages and questions that this node sends at most, 0 = as many as go"},
    {"tag", "node_options::tags", &values::tags, any, "0.1.0", "shown to all members", R"({zone = "a"})",
     "Votes are spread over zones."},
    {"plugin", "node_options::plugins", &values::plugins, any, "0.2.0", "what the host is made of: versions by name",
     R"({search = "2.1"})", "Nodes that differ are named in the warnings. Manifests in the shared home add to it."},
    {"refuse-on-plugin-mismatch", "node_options::refuse_on_plugin_mismatch", &values::refuse_on_plugin_mismatch, any,
     "0.2.0", "stay passive while an active node has other plugins"},
    // Whom it trusts
    {"key", "node_options::key_file", &values::key_file, any, "0.2.0",
     "the file with the cluster's keys: nodes with the same one trust each other", R"("/var/lib/coterie/cluster.key")",
     "`coterie key generate` makes one. It is for the user that runs the node."},
    {"accept-unencrypted", "node_options::accept_unencrypted", &values::accept_unencrypted, any, "0.2.0",
     "talk also to nodes without a key, while a cluster gets its first"},
    {"certificate", "node_options::certificate_file", &values::certificate_file, any, "0.2.0",
     "PEM file: with it streams between nodes go by certificates", R"("/etc/coterie/node.pem")",
     "It needs `key` as well."},
    {"certificate-key", "node_options::certificate_key_file", &values::certificate_key_file, any, "0.2.0",
     "the certificate's private key, when that is in a file of its own", R"("/etc/coterie/node.key")"},
    {"authority", "node_options::authority_file", &values::authority_file, any, "0.2.0",
     "PEM file: whose certificates are believed", R"("/etc/coterie/authority.pem")"},
    {"accept-uncertified", "node_options::accept_uncertified", &values::accept_uncertified, any, "0.2.0",
     "let nodes without a certificate in by their key, while a cluster gets certificates"},
    {"insecure", "node_options::insecure", &values::insecure, any, "0.1.0", "listen beyond loopback without a key", "",
     "Only on a network that you trust."},
    // How people look at it
    {"control", "node_options::control", &values::control, any, "0.2.0",
     "HOST or HOST:PORT (7410) for administrators elsewhere, who need the key", R"("127.0.0.1:7410")",
     "They get in with `coterie --cluster-key`."},
    {"read-socket", "node_options::read_socket", &values::read_socket, any, "0.2.0",
     "a socket for the node's group, which only shows things", R"("/run/coterie/reads.sock")",
     "The group must reach its folder."},
    {"http", "node_options::http", &values::http, any, "0.2.0",
     "HOST:PORT for health checks, status and metrics; it tells anybody", R"("127.0.0.1:8400")"},
    {"api", "start_terms::api", &values::api, any, "0.3.0",
     "HOST or HOST:PORT (7420) of the HTTP API, for programs with a token", R"("127.0.0.1:7420")",
     "`coterie token add` makes one. The node's own user needs none at api.sock in the data."},
    {"api-certificate", "start_terms::api_certificate", &values::api_certificate, any, "0.3.0",
     "PEM file: the API's port speaks TLS; needed beyond loopback", R"("/etc/coterie/api.pem")"},
    {"api-certificate-key", "start_terms::api_certificate_key", &values::api_certificate_key, any, "0.3.0",
     "its private key, when that is in a file of its own", R"("/etc/coterie/api.key")"},
    {"api-names", "start_terms::api_names", &values::api_names, any, "0.3.0",
     "the host names by which clients reach the API's port", R"(["coterie.example.org"])",
     "Addresses and localhost need not be named."},
    {"api-socket", "start_terms::api_socket", &values::api_socket, any, "0.3.0",
     "a socket with the HTTP API for the node's group", R"("/run/coterie/api.sock")",
     "The group must reach its folder."},
    {"api-socket-role", "start_terms::api_socket_role", &values::api_socket_role, one_of{{"read", "write", "operate"}},
     "0.3.0", "what that group may do"},
    {"api-audit", "start_terms::api_audit", &values::api_audit, any, "0.3.0",
     "log each change by the API, and each refusal"},
    {"log", "", &values::log_level, one_of{{"debug", "info", "warn", "error"}}, "0.1.0", "least level to log"},
    {"log-format", "", &values::log_format, one_of{{"text", "json"}}, "0.2.0",
     "how the log is written; json is one document a line"},
    // What it does in the cluster
    {"rejoin", "node_options::rejoin", &values::rejoin, or_text{"start_terms::give_up", &values::give_up}, "0.1.0",
     "come back with a new identity after leaving, being removed, or losing data, or go over to the seeds' cluster; "
     "--rejoin=ID gives cluster ID up for that, also where it has other members",
     "", R"(Here that is rejoin = "ID".)"},
    {"gossip-only", "node_options::gossip_only", &values::gossip_only, any, "0.1.0",
     "membership and messages without the log; needs no directory", "", "Such a node has no locks, jobs and journals."},
    {"non-voter", "start_terms::non_voter", &values::non_voter, any, "0.4.0",
     "never vote or lead; use it for short-lived nodes", "", "Stopping such nodes cannot cost the cluster its quorum."},
    {"passive", "node_options::start_passive", &values::start_passive, any, "0.2.0",
     "take no locks and runs until coterie activate", "", "A node that was passivated starts so anyway."},
    {"gate-delay", "node_options::gate_delay", &values::gate_delay, range{0, 60'000}, "0.2.0",
     "how long a node that is being passivated goes on as before", "", "Load balancers need that time to see it."},
    {"max-voters", "node_options::max_voters", &values::max_voters, range{1, 7, 2}, "0.1.0",
     "so many vote, when they are there; the same on all nodes"},
    {"standbys", "node_options::standbys", &values::standbys, range{0, 8}, "0.1.0",
     "so many more are kept ready to vote; the same on all nodes"},
    {"relay-fan-out", "node_options::relay_fan_out", &values::relay_fan_out, range{1, 64}, "0.1.0",
     "one node feeds the log to so many of the others; the same on all nodes"},
    {"job-places", "", &values::job_places, range{1, 1'000}, "0.3.0", "runs of jobs that it takes at once"},
    {"memory-budget", "start_terms::memory_budget_mib", &values::memory_budget_mib, range{0, 1'048'576}, "0.4.0",
     "MiB for requests, responses and watches; 0 derives it from the cgroup's memory limit", "",
     "Work beyond the budget waits or is refused."},
    {"no-busy-wait", "start_terms::no_busy_wait", &values::no_busy_wait, any, "0.3.0",
     "save processor time under load, where calls then take longer", "",
     "Else the loop looks for the next call for up to 300 us before it sleeps."},
};

}  // namespace

std::span<const setting> table() noexcept { return rows; }

const setting* find(std::string_view name) noexcept {
  const auto* s = std::find_if(std::begin(rows), std::end(rows), [&](const setting& x) { return x.name == name; });
  return s == std::end(rows) ? nullptr : s;
}

texts one_of::list() const { return {words.begin(), std::find(words.begin(), words.end(), "")}; }

}  // namespace coterie::settings
