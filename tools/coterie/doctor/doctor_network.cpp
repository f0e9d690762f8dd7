// Checks of a node's ports and addresses, and of its seeds.
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <set>
#include <sstream>
#include <system_error>
#include <tuple>

#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "doctor/doctor.hpp"
#include "doctor/seed_probe.hpp"
#include "net/endpoint.hpp"
#include "net/host_names.hpp"
#include "net/loopback.hpp"
#include "net/routes.hpp"
#include "net/socket_owners.hpp"
#include "secure/certificate_files.hpp"
#include "secure/key_file.hpp"
#include "settings/seeds.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

// ---- ports ---------------------------------------------------------------------------------------------------------

/// The sockets of this machine that have a local port, by their inodes.
std::set<std::string> sockets_at(std::uint16_t port, bool udp) {
  std::set<std::string> inodes;
  for (const auto* v : {"", "6"}) {
    std::ifstream in(fmt::format("/proc/net/{}{}", udp ? "udp" : "tcp", v));
    std::string line;
    std::getline(in, line);
    while (std::getline(in, line)) {
      std::istringstream words(line);
      std::vector<std::string> w{std::istream_iterator<std::string>(words), {}};
      const bool listens = w.size() > 9 && (udp || w[3] == "0A");
      if (listens && w[1].ends_with(fmt::format(":{:04X}", port)) && w[9] != "0")
        inodes.insert("socket:[" + w[9] + "]");
    }
  }
  return inodes;
}

struct process {
  pid_t pid = 0;  ///< zero: not visible to this user
  std::string name;
};
process owner_of(const std::set<std::string>& inodes) {
  std::error_code ec;
  for (auto it = fs::directory_iterator("/proc", ec); !ec && it != fs::directory_iterator(); it.increment(ec)) {
    const auto pid = std::atoi(it->path().filename().c_str());
    std::error_code closed;
    if (pid <= 0) continue;
    for (auto f = fs::directory_iterator(it->path() / "fd", closed); !closed && f != fs::directory_iterator();
         f.increment(closed)) {
      std::error_code gone;
      if (!inodes.contains(fs::read_symlink(f->path(), gone).string())) continue;
      std::ifstream in(it->path() / "comm");
      process p{pid, ""};
      std::getline(in, p.name);
      return p;
    }
  }
  return {};
}

/// Takes the port for a moment, as a node would.
int try_port(const address& at, bool udp) {
  const auto host = net::numeric(net::host_to_bind(at.host).value_or(""));
  if (!host) return EADDRNOTAVAIL;
  const asio::ip::tcp::endpoint where(*host, at.port);
  const int fd = ::socket(where.protocol().family(), (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0);
  if (fd < 0) return errno;
  const int on = 1;
  if (!udp) ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const int error = ::bind(fd, where.data(), static_cast<socklen_t>(where.size())) == 0 ? 0 : errno;
  ::close(fd);
  return error;
}

finding port(const looked_at& l, const std::string& check, const std::string& option, const address& at, bool udp) {
  const auto what = fmt::format("{} {}", at.str(), udp ? "UDP" : "TCP");
  if (at.port == 0) return {check, verdict::ok, what + ": the system chooses a free port", ""};
  int error = try_port(at, udp);
  // A service may have been granted the right to use a low port, which this command lacks.
  if (error == EACCES && !sockets_at(at.port, udp).empty()) error = EADDRINUSE;
  if (error == 0 && l.pid == 0) return {check, verdict::ok, what + " is free", ""};
  if (error == 0)
    return {check, verdict::warning, fmt::format("{} is free, although {} is running", what, l.node),
            fmt::format("the node listens on another address: restart it, or check its {}", option)};
  if (error == EADDRNOTAVAIL)
    return {check, verdict::wrong, fmt::format("{}: no interface of this machine has that address", what),
            fmt::format("specify an address of this machine with {}", option)};
  if (error == EACCES)
    return {check, verdict::wrong, fmt::format("{}: ports below 1024 require root", what),
            fmt::format("choose a higher port with {}", option)};
  if (error != EADDRINUSE) return {check, verdict::wrong, fmt::format("{}: {}", what, reason(error)), "see " + option};
  const auto who = owner_of(sockets_at(at.port, udp));
  if (l.pid != 0 && (who.pid == l.pid || who.pid == 0))
    return {check, verdict::ok, fmt::format("{}: {} listens", what, l.node), ""};
  return {check, verdict::wrong,
          fmt::format("{} is taken by {}", what,
                      who.pid != 0 ? fmt::format("{} (pid {})", who.name, who.pid) : "another user's process"),
          fmt::format("stop that process, or choose another port with {}", option)};
}

// ---- addresses -----------------------------------------------------------------------------------------------------

bool is_every_address(const address& a) { return a.host == "0.0.0.0" || a.host == "::" || a.host == "0"; }

finding advertised(const net::own_addresses& own, const std::vector<address>& seeds) {
  const std::string check = "advertised address";
  const auto& at = own.advertise;
  if (is_every_address(at))
    return {check, verdict::wrong, at.str() + " is a wildcard address, to which other nodes cannot connect",
            "specify the address at which other nodes reach this one with --advertise"};
  if (const auto p = net::find_loopback(own, seeds, addresses_of))
    return {check, p->certain ? verdict::wrong : verdict::warning, p->what, p->remedy};
  return {check, verdict::ok, at.str() + (at.is_loopback() ? ": reachable from this machine only" : ""), ""};
}

finding encryption(const net::own_addresses& own, const run_options& o) {
  const bool is_variable = o.from.contains("key-data") && o.from.at("key-data").starts_with('$');
  const std::string key_data = is_variable ? "COTERIE_NODE_KEY_DATA" : "the setting key-data";
  if (o.key_data || !o.key_file.empty())
    return {"encryption", o.accept_unencrypted ? verdict::warning : verdict::ok,
            fmt::format("with the keys in {}{}", o.key_data ? key_data : o.key_file.string(),
                        o.accept_unencrypted ? ", but unencrypted traffic is accepted too" : ""),
            o.accept_unencrypted ? "remove --accept-unencrypted once all nodes have the key" : ""};
  const std::string remedy = "give all nodes a key, see docs/how-to/tls-and-authentication.md";
  const auto bound = net::numeric(own.bound);
  if (o.insecure || !bound || !net::unmapped(*bound).is_loopback())
    return {"encryption", verdict::warning,
            fmt::format("none: anyone who can reach port {} has full access", own.bind.port), remedy};
  if (const net::socket_owners owners; !owners.problem().empty())
    return {"encryption", verdict::warning, "none, and no other node can join, because " + owners.problem(),
            "to add nodes, set --key or --insecure on all of them"};
  return {"encryption", verdict::ok, "none, and only the node's user on this machine can connect", ""};
}

// ---- seeds ---------------------------------------------------------------------------------------------------------

struct neighbourhood {
  const looked_at& node;
  net::own_addresses own;
  std::vector<std::string> own_hosts;  ///< the addresses of the advertised host
  std::vector<address> seeds;          ///< sorted, as hellos have them

  bool is_self(const seed_answer& a) const {
    if (a.at == own.advertise) return true;
    return a.at.port == own.advertise.port && std::ranges::find_first_of(a.addresses, own_hosts) != a.addresses.end();
  }
};

finding seed(const neighbourhood& n, const seed_answer& a) {
  const auto at = a.at.str();
  const auto says = [&](verdict v, const std::string& what, const std::string& remedy) {
    return finding{"seed", v, fmt::format("{} {}", at, what), remedy};
  };
  if (!a.resolved)
    return says(verdict::wrong, fmt::format("cannot be resolved ({})", a.why),
                "correct the name, or check the DNS server");
  const bool self = n.is_self(a);
  if (self && !a.connected && n.node.pid == 0) return says(verdict::ok, "is this node", "");
  if (a.why == net::other_family)
    return says(verdict::warning, fmt::format("cannot be reached ({})", a.why),
                "use the same address family on all nodes");
  if (!a.connected)
    return says(verdict::warning, fmt::format("does not answer ({})", a.why),
                fmt::format("start it, or open port {} for TCP and UDP", a.at.port));
  // Without a data directory, root cannot know the node's user.
  if (a.owner.is_refused() && ::geteuid() == 0)
    return says(verdict::warning, "would be refused by a node of root: " + a.owner.reason,
                "run this command as the node's user; " + a.owner.remedy);
  if (a.owner.is_refused()) return says(verdict::wrong, "is refused: " + a.owner.reason, a.owner.remedy);
  if (!a.hello)
    return says(verdict::wrong, "is reachable, but " + a.why,
                "check what listens at that address, or correct the seed");
  const auto& h = *a.hello;
  const auto& o = n.node.options;
  if (h.cluster != o.cluster)
    return says(verdict::wrong, fmt::format("is {} of the cluster {}, not {}", h.name, h.cluster, o.cluster),
                "correct --seeds or --cluster");
  if (self) return says(verdict::ok, "is this node", "");
  if (h.name == o.name)
    return says(verdict::wrong, fmt::format("is called {} like this node", h.name), "give each node its own --name");
  if (a.datagrams.blocked)
    return says(verdict::wrong, fmt::format("is {}, and answers over TCP but not over UDP", h.name),
                fmt::format("allow UDP on port {} in both directions, in firewalls and port mappings{}", a.at.port,
                            o.certificate_file.empty() ? "" : ", and check that it has the same cluster key"));
  if (a.datagrams.lost_packet_bytes != 0)
    return says(
        verdict::wrong,
        fmt::format("is {}, but packets of {} bytes to it vanish while small ones arrive (an MTU black hole)", h.name,
                    a.datagrams.lost_packet_bytes),
        "lower the MTU of the network interfaces to that of the path, or let ICMP \"fragmentation needed\" pass");
  if (!h.cluster_known && !h.seeds.empty() && h.seeds != n.seeds)
    return says(verdict::warning, fmt::format("is {}, with another list of seeds", h.name),
                "give all founding nodes the same --seeds, which must include each of them");
  return says(verdict::ok, fmt::format("is {}, version {}, {} ms away", h.name, h.version, a.took.count()), "");
}

/// Whether the list is one that this node can begin with.
finding list_of_seeds(const neighbourhood& n, const std::vector<seed_answer>& all) {
  const std::string check = "seed list";
  const auto count = fmt::format("{} seed{}", all.size(), all.size() == 1 ? "" : "s");
  std::set<cluster_id> clusters;
  for (const auto& a : all)
    if (a.hello && a.hello->cluster == n.node.options.cluster && a.hello->cluster_known)
      clusters.insert(a.hello->cluster_known);
  if (clusters.size() > 1)
    return {check, verdict::wrong,
            fmt::format("the seeds belong to {} different clusters with the same name", clusters.size()),
            "see docs/how-to/troubleshooting.md"};
  for (const auto& a : all) {
    const auto several = net::ambiguous_addresses(a.at.host, a.addresses, n.own.bound);
    if (several.empty() || !clusters.empty() || n.node.options.gossip_only) continue;
    std::error_code ec;
    const bool may_have_cluster = n.node.pid == 0 && fs::exists(n.node.home / "db", ec);
    return {
        check, may_have_cluster ? verdict::warning : verdict::wrong,
        fmt::format("{} resolves to several addresses ({}), so no new cluster can form from it", a.at.str(),
                    fmt::join(several, ", ")),
        "set --bootstrap-expect to the number of founding nodes, or list each of them in --seeds by its IP address"};
  }
  if (const auto expected = n.node.options.bootstrap_expect; clusters.empty() && expected != 0 && all.size() < expected)
    return {check, verdict::warning, fmt::format("{}, but --bootstrap-expect is {}", count, expected),
            "include every founding node, also this one, in --seeds or in the DNS records of a seed"};
  if (std::any_of(all.begin(), all.end(), [&](const auto& a) { return n.is_self(a); }))
    return {check, verdict::ok, count + ", and this node is one of them", ""};
  if (!clusters.empty()) return {check, verdict::ok, count + ": this node joins their cluster", ""};
  return {check, verdict::warning,
          fmt::format("{}, this node ({}) is not one of them, and no cluster answers", count, n.own.advertise.str()),
          "a founding node must list its own advertised address in --seeds; start the founding nodes first"};
}

}  // namespace

findings check_network(const looked_at& l, ms patience) {
  if (!l.has_settings) {
    auto unchecked = refusal("network", "not checked, because " + missing_settings(l));
    unchecked.result = verdict::warning;
    return {unchecked};
  }
  const auto& o = l.options;
  const auto bind = address::parse(o.bind);
  if (!bind) return {};  // the settings were refused for it
  findings all{port(l, "port", "--bind", *bind, false), port(l, "port", "--bind", *bind, true)};
  for (const auto& [name, text, usual] : {std::tuple("http", o.http, default_port),
                                          {"api", o.api, default_api_port},
                                          {"control", o.control, default_control_port}})
    if (const auto at = address::parse(text, usual); at && !text.empty())
      all.push_back(port(l, fmt::format("{} port", name), fmt::format("--{}", name), *at, false));
  const auto self = address::parse(o.advertise, bind->port).value_or(*bind);
  neighbourhood n{l, {*bind, self, net::host_to_bind(bind->host).value_or("")}, {}, {}};
  const auto listed = settings::read_seeds(o.seeds).value_or(settings::seed_list());
  if (!listed.warning.empty()) all.emplace_back(refusal("seed syntax", listed.warning)).result = verdict::warning;
  n.seeds = listed.addresses;
  std::sort(n.seeds.begin(), n.seeds.end());
  all.push_back(advertised(n.own, n.seeds));
  all.push_back(encryption(n.own, o));
  if (n.seeds.empty()) return all;
  if (o.key_data && o.key_data->view().empty()) {
    all.push_back({"seed", verdict::warning, "not checked, because the node's key is not in a file",
                   "set COTERIE_NODE_KEY_DATA for this command too"});
    return all;
  }
  probe_options how{
      .bound = n.own.bound, .each_address = o.bootstrap_expect != 0, .own_user_only = !o.has_key() && !o.insecure};
  if (o.key_data || !o.key_file.empty()) {
    const auto keys = secure::load_keys(o.key_file, o.key_data, o.cluster);
    if (!keys) {
      if (!has_settings_to_check(l)) all.push_back(refusal("key file", keys.error().message));
      return all;
    }
    secure::certified by{nullptr, o.accept_uncertified};
    if (!o.certificate_file.empty()) {
      const auto own = secure::load_certificates({o.authority_file, o.certificate_file, o.certificate_key_file});
      if (!own) return all;  // another check reports it
      by.own = *own;
    }
    how.keys = *keys;
    how.tls = std::make_shared<const secure::tls_setup>(*keys, secure::tls_setup::purpose::peers, by);
  }
  n.own_hosts = addresses_of(self.host);
  how.until = in(std::min(patience, ms(3'000)));
  const auto answers = probe(n.seeds, how);
  for (const auto& a : answers) all.push_back(seed(n, a));
  all.push_back(list_of_seeds(n, answers));
  return all;
}

}  // namespace coterie::command
