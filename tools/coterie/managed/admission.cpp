#include "managed/admission.hpp"

#include <algorithm>
#include <cerrno>

#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/level.hpp"
#include "base/version.hpp"
#include "net/host_names.hpp"
#include "net/listening.hpp"
#include "run/run_notes.hpp"
#include "run/settings.hpp"
#include "secure/key_file.hpp"
#include "settings/seeds.hpp"

namespace coterie::command {

namespace {
constexpr ms status_timeout{1'000}, time_for_seeds{2'000};

std::vector<address> requested_seeds(const node_request& r) {
  return settings::read_seeds(r.settings.seeds).value_or(settings::seed_list()).addresses;
}

[[noreturn]] void refuse_seeds(const node_request& r, std::string_view why) {
  throw command_error(
      failed,
      fmt::format("{} holds the data of a single-node cluster, but {}. To join the seeds' cluster and set that data "
                  "aside, start once with rejoin. To let other nodes join this one, include its address in seeds",
                  r.settings.local_home.string(), why),
      errc::bad_argument);
}

struct node_report {
  wire::status_info status;
  std::vector<wire::member_info> members;
  pid_t process = 0;
};

/// A node of this version cannot run beside members that keep their cluster below the base level, so the update would
/// take this machine out of the cluster. A node that supports a later level raises its cluster's level by itself.
void refuse_low_level(const node_report& r) {
  const auto& s = r.status;
  const bool is_only_member = r.members.size() == 1 && s.quorum_size <= 1;
  if (is_only_member || s.state == wire::node_phase::stopping) return;
  const auto refuse = [](const std::string& cause, std::string_view remedy) {
    throw command_error(failed,
                        fmt::format("{}, but version {} needs a cluster at feature level {}: {}, or stop the "
                                    "application and its node on all machines before you deploy this version",
                                    cause, coterie_version, base_level, remedy),
                        errc::bad_argument);
  };
  if (s.level.supported < base_level)
    refuse(fmt::format("{} runs version {}", s.node, s.version),
           fmt::format("first deploy {} on all machines", previous_release));
  // A level that waits for nobody is about to rise, as in a new cluster.
  if (s.level.supported == base_level && s.level.now < base_level && !s.level.waits_for.empty())
    refuse(fmt::format("an older version or a hold on {} keeps the cluster at level {}",
                       fmt::join(s.level.waits_for, ", "), s.level.now),
           fmt::format("first deploy {} or run coterie cluster level release there", previous_release));
}

/// Returns nothing unless the node responds. Throws if it is not for this application.
std::optional<node_report> ask_running_node(const run_options& wanted) {
  const auto socket = wanted.local_home / "control.sock";
  node_report r;
  try {
    client node(socket);
    r = {node.ask(wire::get_status{}, status_timeout), node.ask(wire::get_members{false}, status_timeout).members,
         process_behind(node)};
  } catch (const command_error&) {
    if (::access(socket.c_str(), W_OK) == 0 || errno != EACCES) return std::nullopt;
    throw command_error(failed, fmt::format("another user's node has used {}: stop that node, and give everything in "
                                            "that directory to this user",
                                            wanted.local_home.string()));
  }
  if (r.status.cluster != wanted.cluster)
    throw command_error(
        failed,
        fmt::format("the node in {} belongs to the cluster '{}', not to '{}': use another data directory",
                    wanted.local_home.string(), r.status.cluster, wanted.cluster),
        errc::bad_argument);
  std::erase_if(r.members, [](const auto& m) { return m.state == wire::member_standing::left; });
  refuse_low_level(r);
  return r;
}

std::vector<address> listeners_of(const run_options& o) {
  std::vector<address> all;
  for (const auto& [text, port] : {std::pair(o.bind, default_port),
                                   {o.http, default_port},
                                   {o.control, default_control_port},
                                   {o.api, default_api_port}})
    if (const auto at = address::parse(text, port)) all.push_back(*at);
  return all;
}

bool has_free_udp_port(int tcp_listener) {
  sockaddr_storage storage{};
  auto* at = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  ::getsockname(tcp_listener, at, &size);
  const int udp = ::socket(at->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool is_free = ::bind(udp, at, size) == 0;
  ::close(udp);
  return is_free;
}

void refuse_unusable_listeners(const run_options& running, const run_options& wanted) {
  const auto taken = listeners_of(running);
  const auto all = listeners_of(in_force(wanted));
  for (auto at : all) {
    const bool is_for_peers = at == all.front();
    if (std::ranges::find(taken, at.port, &address::port) != taken.end()) at.port = 0;
    const auto listener = net::listen_at(at);
    if (!listener) throw command_error(failed, listener.error().message, listener.error().code);
    const bool is_free = !is_for_peers || at.port == 0 || has_free_udp_port(listener->fd);
    ::close(listener->fd);
    if (!is_free)
      throw command_error(failed, fmt::format("the UDP port of {} is in use: choose another bind address", at.str()));
  }
  for (const auto& socket : {wanted.read_socket, wanted.api_socket})
    if (!socket.empty() && ::access(absolute(socket).parent_path().c_str(), W_OK) != 0)
      throw command_error(
          failed, fmt::format("cannot create the socket {} ({}): check its directory", socket.string(), reason(errno)),
          errc::bad_argument);
}

[[noreturn]] void refuse_keys(std::string_view why) {
  throw command_error(failed, fmt::format("a node with these settings could not talk to the cluster: {}", why),
                      errc::bad_argument);
}

/// Returns the names of the keys in the form of member_info::keys.
std::string key_names(const run_options& o) {
  const auto keys = secure::load_keys(o.key_file, o.key_data, o.cluster);
  std::string names;
  for (std::size_t i = 0; o.has_key() && keys && i < (*keys)->size(); ++i)
    names += (i > 0 ? " " : "") + (*keys)->id(i).str();
  return names;
}

void refuse_unusable_keys(const run_options& running, const run_options& wanted,
                          const std::vector<wire::member_info>& members) {
  const auto keys = key_names(wanted);
  const auto self = std::ranges::find(members, true, &wire::member_info::self);
  if (self == members.end() || (self->keys == keys && running.accept_unencrypted == wanted.accept_unencrypted)) return;
  const auto in_use = [](const std::string& names) { return names.substr(0, names.find(' ')); };
  const auto requires_key = [](const run_options& o) { return o.has_key() && !o.accept_unencrypted; };
  for (const auto& peer : members) {
    if (peer.self || peer.state != wire::member_standing::alive) continue;
    if (requires_key(running) ? keys.empty() : requires_key(wanted) && peer.keys.empty())
      refuse_keys("to add or remove the cluster key, first update all nodes to the key with accept-unencrypted");
    if (keys.empty() || peer.keys.empty()) continue;
    if (keys.find(in_use(peer.keys)) == std::string::npos)
      refuse_keys(fmt::format("{} encrypts with the key {}, so deploy the cluster's current key file", peer.name,
                              in_use(peer.keys)));
    if (peer.keys.find(in_use(keys)) == std::string::npos)
      refuse_keys(fmt::format("{} lacks the key {}, so run coterie key install first", peer.name, in_use(keys)));
  }
}

}  // namespace

void refuse_what_cannot_replace(const run_options& wanted) {
  const auto node = ask_running_node(wanted);
  const auto notes = run_notes{wanted.local_home}.settings();
  if (!node || !notes) return;
  const auto running = options_from(notes->at("settings"));
  refuse_unusable_listeners(running, wanted);
  if (!wanted.rejoin) refuse_unusable_keys(running, wanted, node->members);
}

bool admission::is_seed(const address& at) const {
  const auto resolved = net::addresses_of(at.host);
  return std::ranges::any_of(requested_seeds(request_), [&](const address& seed) {
    if (seed.port != at.port) return false;
    const auto there = net::addresses_of(seed.host);
    return seed.host == at.host || std::ranges::find_first_of(there, resolved) != there.end();
  });
}

// A node that waits for its seeds is admitted, because they may be started only when this application is running.
std::optional<json> admission::check() {
  const auto& wanted = request_.settings;
  const auto node = ask_running_node(wanted);
  if (!node || node->status.state == wire::node_phase::stopping) return std::nullopt;
  const auto& [s, members, process] = *node;
  // A replaced node gets no quorum until an operator resumes it, for which it has to keep running.
  const bool is_replaced = std::ranges::any_of(s.conditions, [](const auto& c) { return c.is("cluster_replaced"); });
  const bool is_alone = !is_replaced && members.size() == 1 && (s.id ? s.quorum_size == 1 : wanted.seeds.empty());
  if (is_alone && !(s.quorum && s.has_recovered)) return std::nullopt;
  // The first node of a restored or recovered cluster is alone on purpose, whatever its seeds are.
  if (is_alone && !s.is_restored && !wanted.seeds.empty() && !wanted.rejoin) {
    for (const auto& other : s.other_clusters)
      if (is_seed(other.at)) refuse_seeds(request_, fmt::format("the seed {} is in another cluster", other.at.str()));
    if (!seeds_answered_ && !is_seed(members.front().at)) refuse_seeds(request_, "it is not among the seeds");
    if (!seeds_answered_) seeds_answered_ = in(requested_seeds(request_).size() > 1 ? time_for_seeds : ms(0));
    if (in(ms(0)) < *seeds_answered_) return std::nullopt;
  }
  return json{{"type", "ready"},      {"data", std::filesystem::absolute(wanted.local_home).string()},
              {"node", s.node},       {"pid", process},
              {"version", s.version}, {"development", request_.is_development}};
}

std::string admission::differences(const std::string& node_version) const {
  std::vector<std::string> all;
  if (node_version != coterie_version)
    all.push_back(fmt::format("its version ({}, not {})", node_version, coterie_version));
  if (const auto notes = run_notes{request_.settings.local_home}.settings(); notes && notes->contains("settings")) {
    const auto running = options_from(notes->at("settings")), wanted = in_force(request_.settings);
    for (const auto& row : settings::table())
      if (row.name != "data" && value_of(row, running) != value_of(row, wanted)) all.emplace_back(row.name);
  }
  return fmt::format("{}", fmt::join(all, ", "));
}

}  // namespace coterie::command
