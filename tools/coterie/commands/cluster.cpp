// The commands that explain or change one member, and those that change settings of the whole cluster.
#include <algorithm>

#include <fmt/format.h>

#include "commands.hpp"
#include "connection/answers.hpp"
#include "render/documents.hpp"
#include "shell/output.hpp"

namespace coterie::command {

json to_json(const wire::explanation& e) {
  auto j = render::to_json(e.who);
  j["incarnation"] = {{"epoch", e.epoch}, {"counter", e.counter}};
  j["local_health"] = e.local_health;
  j["transitions"] = json::array();
  for (const auto& t : e.transitions)
    j["transitions"].push_back({{"time", rfc3339(t.when)}, {"what", t.what}, {"evidence", t.evidence}});
  return j;
}

int why(const common& c, const std::string& node) {
  const auto e = c.connect().ask(wire::explain_member{node}, c.patience());
  if (c.as_json) {
    print(to_json(e));
    return ok;
  }
  print_text(fmt::format("{} ({}) at {} is {}{}\n", e.who.name, e.who.id.short_str(), e.who.at.str(),
                         e.who.stopped ? "stopped" : painted(e.who.state),
                         e.who.since == wall_time() ? "" : " since " + clock_of(e.who.since)));
  print_text(fmt::format("its gossip incarnation is {}.{}\n", e.epoch, e.counter));
  if (e.local_health > 0)
    print_text(fmt::format(
        "the reporting node may be slow or poorly connected itself, so it waits {} times as long for replies\n",
        e.local_health + 1));
  if (e.transitions.empty()) {
    print_text("no membership event was recorded for it since this node started\n");
    return ok;
  }
  table t({"TIME", "WHAT", "EVIDENCE"});
  for (const auto& x : e.transitions) t.add({clock_of(x.when), table::state(x.what), x.evidence});
  print_text(t.text());
  return ok;
}

int rtt(const common& c, std::vector<std::string> nodes) {
  if (nodes.size() == 1) nodes.insert(nodes.begin(), "");
  const auto r = c.connect().ask(wire::get_round_trip{nodes[0], nodes[1]}, c.patience());
  if (c.as_json) {
    print(json{{"from", r.from},
               {"to", r.to},
               {"estimated_ms", or_null(r.estimated_ms)},
               {"measured_ms", or_null(r.measured_ms)},
               {"error", r.error}});
    return ok;
  }
  print_text(fmt::format("{} - {}: {}{}\n", r.from, r.to,
                         r.estimated_ms
                             ? fmt::format("estimated {:.2f} ms (+-{:.0f} %)", *r.estimated_ms, r.error * 100)
                             : "not estimated yet, because the network coordinates have not converged",
                         r.measured_ms ? fmt::format(", measured {:.2f} ms", *r.measured_ms) : ""));
  return ok;
}

int remove_member(const common& c, const std::string& node) {
  auto connection = c.connect();
  const auto who = connection.ask(wire::explain_member{node}, c.patience()).who;
  connection.ask(wire::remove_node{node}, c.patience());
  const bool has_log = who.role != wire::member_role::none || who.state == wire::member_standing::left;
  if (c.as_json)
    print(json{{"node", node}, {"state", "removed"}, {"name", who.name}, {"id", who.id.str()}});
  else
    print_text(fmt::format("{} was removed from the cluster (id {}){}\n", visible(who.name), who.id.short_str(),
                           has_log ? "; it can return only with a new identity (run --rejoin)" : ""));
  return ok;
}

int leave(const common& c) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  node.ask(wire::leave_cluster{}, std::max(c.timeout, ms(15'000)));
  if (c.as_json)
    print(json{{"node", s.node}, {"state", "left"}});
  else
    print_text(fmt::format("{} has left the cluster {}\n", s.node, s.cluster));
  return ok;
}

int activate(const common& c) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  node.ask(wire::activate_node{}, std::max(c.timeout, ms(10'000)));
  if (c.as_json)
    print(json{{"node", s.node}, {"state", "active"}});
  else
    print_text(fmt::format("{} takes locks and runs\n", s.node));
  return ok;
}

int passivate(const common& c, ms drain) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  // The gate's delay comes before the drain; behind it runs and locks have at most a session's time to live to end.
  node.ask(wire::passivate_node{drain}, drain + std::max(c.timeout, ms(190'000)));
  if (c.as_json)
    print(json{{"node", s.node}, {"state", "passive"}});
  else
    print_text(fmt::format("{} is passive: it gets no locks and no runs until coterie activate, also after a restart\n",
                           s.node));
  return ok;
}

int cluster_transfer(const common& c, const std::string& node) {
  c.connect().ask(wire::transfer_leadership{node}, c.patience());
  if (c.as_json)
    print(json{{"leader", node}});
  else
    print_text(fmt::format("{} leads\n", node));
  return ok;
}

/// What is in force follows the setting within a moment, as soon as no other change of the configuration is under way.
int cluster_read_lease(const common& c, std::optional<ms> lease) {
  auto node = c.connect();
  if (lease)
    node.ask(wire::set_read_lease{*lease}, c.patience());
  else
    lease = ms(node.ask(wire::get_status{}, c.patience()).read_lease_ms);
  if (c.as_json)
    print(json{{"read_lease_ms", lease->count()}});
  else
    print_text(lease->count() == 0 ? "off: a quorum confirms each read\n"
                                   : fmt::format("{} ms: leaders read without a quorum\n", lease->count()));
  return ok;
}

int cluster_lead_from(const common& c, std::optional<std::string> zone) {
  auto node = c.connect();
  if (zone)
    node.ask(wire::set_lead_zone{*zone}, c.patience());
  else
    zone = node.ask(wire::get_status{}, c.patience()).lead_zone;
  if (c.as_json)
    print(json{{"lead_zone", or_null(*zone)}});
  else
    print_text(zone->empty() ? "anywhere: the voter that is nearest to all members leads\n"
                             : fmt::format("{}: a voter of this zone leads, as long as one is healthy\n", *zone));
  return ok;
}

int cluster_resume(const common& c, const std::string& id) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  node.ask(wire::resume_cluster{id}, c.patience());
  if (c.as_json)
    print(json{{"cluster_id", s.id.str()}, {"state", "resumed"}});
  else
    print_text(fmt::format("cluster {} serves as soon as it has a quorum\n", s.id.short_str()));
  return ok;
}

/// Formation by the operator's word. What that word is has to be seen whatever is asked for.
int cluster_init(const common& c, const cluster_init_options& o) {
  if (o.without.empty() == o.discard.empty())
    throw command_error(wrong_usage,
                        "'coterie cluster init' requires either --without SEED... or --discard RECORD; it is not "
                        "needed when all seeds are reachable");
  if (!o.discard.empty()) {
    const auto record = cluster_id::parse(o.discard);
    if (!record)
      throw command_error(
          wrong_usage,
          fmt::format("--discard {}: expected a record id of 32 digits, as shown by 'coterie status'", o.discard));
    c.connect().ask(wire::discard_record{*record}, c.patience());
    complain(
        fmt::format("the formation record {} is erased on this node. This is safe only if no node has formed a cluster "
                    "from it; otherwise there will be two clusters",
                    o.discard));
    if (c.as_json) print(json{{"discarded", o.discard}});
    return ok;
  }
  wire::init_without request;
  json left_out = json::array();
  std::string names;
  for (const auto& text : o.without) {
    auto a = address::parse(text);
    if (!a) throw command_error(wrong_usage, a.error().message, a.error().code);
    left_out.push_back(a->str());
    names += (names.empty() ? "" : ", ") + a->str();
    request.seeds.push_back(std::move(*a));
  }
  c.connect().ask(request, c.patience());
  complain(
      fmt::format("{} will not be waited for. This is safe only if no such node ever returns with its data and no "
                  "other seed has lost its data; otherwise there may be two clusters. The decision applies on this "
                  "node until it stops or you change it",
                  names));
  if (c.as_json) print(json{{"without", left_out}});
  return ok;
}

std::pair<std::string, std::string> parse_tag(const std::string& what, const std::string& text) {
  const auto eq = text.find('=');
  if (eq == 0 || eq == std::string::npos)
    throw command_error(wrong_usage, fmt::format("{} {}: write it as KEY=VALUE", what, text));
  return {text.substr(0, eq), text.substr(eq + 1)};
}

/// Changes the node's tags when told to, and shows them.
int tag(const common& c, const tag_options& o) {
  wire::set_tags request{{}, o.remove};
  for (const auto& t : o.set) {
    auto [k, v] = parse_tag("tag", t);
    request.set[k] = std::move(v);
  }
  for (const auto& k : o.remove)
    if (request.set.contains(k))
      throw command_error(wrong_usage, fmt::format("tag {} is both set and removed: specify only one of the two", k));
  auto node = c.connect();
  const bool changes = !o.set.empty() || !o.remove.empty();
  if (changes) node.ask(request, c.patience());
  const auto all =
      changes ? node.read_back(wire::get_members{}, c.patience()) : node.ask(wire::get_members{}, c.patience());
  for (const auto& m : all.members) {
    if (!m.self) continue;
    if (c.as_json)
      print(json{{"node", m.name}, {"tags", render::to_json(m).at("tags")}});
    else
      for (const auto& [k, v] : m.tags) print_text(fmt::format("{}={}\n", k, v));
  }
  return ok;
}

int home(const common& c) {
  const auto socket = find_node(c.node, c.timeout);
  client answers(socket);
  const auto directory = home_of(socket);
  if (!directory)
    throw command_error(failed,
                        "cannot determine the data directory from the path of the node's control socket: look up the "
                        "--data option that the node was started with");
  std::optional<std::string> shared;
  try {
    shared = c.connect().ask(wire::get_plugins{}, c.patience()).shared_home;
  } catch (const command_error& e) {
    complain(fmt::format("cannot determine whether the node has a shared directory: {}", e.what()));
  }
  if (c.as_json) {
    json j{{"local", directory->string()}};
    if (shared) j["shared"] = or_null(*shared);
    print(j);
  } else {
    print_text(directory->string() + "\n" + (shared.value_or("").empty() ? "" : *shared + "\n"));
  }
  return ok;
}

}  // namespace coterie::command
