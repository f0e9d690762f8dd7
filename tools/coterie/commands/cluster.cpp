// Members, status, events, leaving: what a node knows of its cluster. Knows requests and how their answers are shown.
#include <algorithm>
#include <thread>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "connection/answers.hpp"
#include "connection/restarts.hpp"
#include "render/documents.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

std::string role_text(wire::member_role r) { return r == wire::member_role::none ? "-" : std::string(to_string(r)); }

table::cell state_cell(const wire::member_info& m) {
  auto cell = table::state(to_string(m.state));
  if (m.activity == wire::member_activity::passive) cell.text += ", passive";
  return cell;
}

std::string to_text(const wire::member_list& l) {
  table t({"NODE", "ID", "ADDRESS", "STATE", "ROLE", "LOG", "RTT", "SINCE", "VERSION", "TAGS"});
  const auto now = wall_now();
  for (const auto& m : l.members) {
    std::string tags;
    for (const auto& [k, v] : m.tags) tags += fmt::format("{}{}={}", tags.empty() ? "" : " ", k, v);
    t.add({m.name, m.id.short_str(), m.at.str(), state_cell(m), role_text(m.role),
           m.log == 0 ? "-" : fmt::format("{}{}", m.log, m.leader ? " *" : ""),
           m.rtt_ms ? fmt::format("{:.2f} ms", *m.rtt_ms) : "-", m.since == wall_time() ? "-" : human(now - m.since),
           m.version, tags});
  }
  return t.text();
}

void show(const common& c, const wire::member_list& l) {
  if (c.as_json)
    print(render::to_json(l));
  else
    print_text(to_text(l));
}

std::string level_text(const wire::level_info& l) {
  if (l.now == 0) return "no feature level yet: the cluster is not formed\n";
  if (l.now >= l.supported) return fmt::format("feature level {}\n", l.now);
  return fmt::format("feature level {}: {} waits for {}\n", l.now, l.supported,
                     l.waits_for.empty() ? "the leader" : fmt::format("{}", fmt::join(l.waits_for, ", ")));
}

/// Until the cluster is formed and so many are alive; also until the node answers at all.
int wait_for_members(const common& c, std::uint32_t count) {
  const auto until = in(c.timeout);
  std::string why = "no node answers";
  int status = no_node;
  do {
    try {
      auto node = c.connect();
      for (;;) {
        const auto left = std::chrono::ceil<ms>(until - std::chrono::steady_clock::now());
        if (left.count() <= 0) break;
        const auto call = node.send(wire::wait_members{count}, left);
        const auto a = node.next(until + ms(1'000));  // it knows best what is missing
        if (!a) {
          node.cancel(call);
          break;
        }
        if (const auto* list = get_if<wire::member_list>(&a->what)) {
          show(c, *list);
          return ok;
        }
        const auto* f = get_if<failure>(&a->what);
        if (f == nullptr || f->code != errc::timeout) raise(f != nullptr ? *f : failure{errc::closed, ""});
        why = f->message;
        status = timed_out;
      }
      if (status == no_node) {
        status = timed_out;
        why = fmt::format("the cluster does not have {} members yet: see coterie status", count);
        const auto s = node.ask(wire::get_status{}, ms(1'000));
        if (!s.warnings.empty()) why += fmt::format(" ({})", s.warnings.front());
      }
    } catch (const command_error& e) {
      if (e.exit_status() != no_node && e.exit_status() != timed_out) throw;
      why = e.what();
      status = e.exit_status();
    }
    std::this_thread::sleep_for(ms(50));
  } while (std::chrono::steady_clock::now() < until);
  throw command_error(status, why);
}

int watch_members(const common& c) {
  auto node = c.connect();
  for (std::string shown;;) {
    const auto l = node.ask(wire::get_members{}, c.patience());
    if (c.as_json) {
      print_line(render::to_json(l));
    } else if (stdout_is_terminal()) {
      print_text(fmt::format("\x1b[H\x1b[2J{}", to_text(l)));
    } else {
      print_text(to_text(l) + "\n");
    }
    std::this_thread::sleep_for(ms(1'000));
  }
}

std::string text(const wire::event_out& e) {
  std::string r = fmt::format("{}  {:<18}", clock_of(e.time), e.kind);
  for (const auto& [k, v] : e.fields)
    if (!v.empty() && !(k == "id" && v.size() == 32)) r += fmt::format("  {} {}", k, v);
  return visible(r) + "\n";
}

}  // namespace

json to_json(const wire::explanation& e) {
  auto j = render::to_json(e.who);
  j["incarnation"] = {{"epoch", e.epoch}, {"counter", e.counter}};
  j["local_health"] = e.local_health;
  j["transitions"] = json::array();
  for (const auto& t : e.transitions)
    j["transitions"].push_back({{"time", rfc3339(t.when)}, {"what", t.what}, {"evidence", t.evidence}});
  return j;
}

int members(const common& c, bool watch, std::optional<std::uint32_t> wait) {
  if (wait) {
    const int r = wait_for_members(c, *wait);
    if (!watch) return r;
  }
  if (watch) return watch_members(c);
  show(c, c.connect().ask(wire::get_members{}, c.patience()));
  return ok;
}

int show_ready(const common& c) {
  try {
    return c.connect().ask(wire::get_status{}, c.patience()).ready ? ok : failed;
  } catch (const command_error& e) {
    if (e.exit_status() == timed_out) throw command_error(no_node, e.what());
    throw;
  }
}

namespace {
/// A released version does not know the question: by what that node hears.
wire::replaceable_info replaceable(const common& c) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  if (s.level.supported >= level_with::moving_votes) return node.ask(wire::get_replaceable{}, c.patience());
  if (!s.quorum)
    throw command_error(no_quorum, "no node can be stopped safely: there is no contact with a majority of the voters");
  const auto spare = s.quorum_alive - std::min(s.quorum_alive, s.quorum_size / 2 + 1);
  return {spare > 0, spare, spare > 0 ? "" : fmt::format("{} of {} voters live", s.quorum_alive, s.quorum_size)};
}

/// Each of one or two voters is needed, however long anybody waits. But of three members two vote for some seconds
/// after a disk was replaced.
bool stays_needed(const common& c) {
  auto node = c.connect();
  const auto voters = node.ask(wire::get_status{}, c.patience()).quorum_size;
  if (voters != 2) return voters < 2;
  const auto all = node.ask(wire::get_members{}, c.patience()).members;
  return std::ranges::count_if(all, [](const auto& m) { return m.state != wire::member_standing::left; }) < 3;
}

wire::replaceable_info replaceable_within(const common& c, ms wait) {
  const auto until = std::chrono::steady_clock::now() + wait;
  const auto gives_up = [&] { return std::chrono::steady_clock::now() >= until || stays_needed(c); };
  for (;; std::this_thread::sleep_for(ms(250))) {
    try {
      if (auto gate = replaceable(c); gate.is || gives_up()) return gate;
    } catch (const command_error& e) {
      if (e.exit_status() != no_quorum || gives_up()) throw;  // an election may be under way
    }
  }
}
}  // namespace

int show_replaceable(const common& c, ms wait) {
  try {
    const auto g = replaceable_within(c, wait);
    if (c.as_json)
      print(json{{"replaceable", g.is}, {"may_fail", g.may_fail}, {"why", or_null(g.why)}});
    else if (!g.is)
      print_text("not now: " + g.why + "\n");
    return g.is ? ok : failed;
  } catch (const command_error& e) {
    if (e.exit_status() == timed_out) throw command_error(no_node, e.what());
    throw;
  }
}

int show_status(const common& c) {
  auto node = c.connect();
  const auto s = node.ask(wire::get_status{}, c.patience());
  if (c.as_json) {
    print(render::to_json(s));
    return ok;
  }
  print_text(fmt::format("node {} ({})  {}{}        cluster {}{}  view {}\n", s.node, s.self.short_str(),
                         painted(s.state), s.ready ? ", ready" : ", not ready", s.cluster,
                         s.id ? fmt::format(" ({})", s.id.short_str()) : "", s.view));
  if (s.quorum_size > 0)
    print_text(fmt::format("leader {}  term {}  commit {}  applied {}  quorum {}{} of {}{}\n",
                           s.leader.empty() ? "none" : s.leader, s.term, s.commit, s.applied,
                           s.quorum ? "" : "lost: ", s.quorum_alive, s.quorum_size,
                           s.quorum && s.may_fail ? fmt::format(", {} may fail", *s.may_fail) : ""));
  else
    print_text(s.ready ? "no log: this node runs with --gossip-only\n" : "no log yet\n");
  if (!s.leader_reason.empty() && s.quorum_size > 1)
    print_text(fmt::format("{} leads: {}{}\n", s.leader, visible(s.leader_reason),
                           s.lead_zone.empty() ? "" : fmt::format(" (lead-from {})", s.lead_zone)));
  if (s.place.role != wire::member_role::none)
    print_text(
        fmt::format("role {}{}{}\n", to_string(s.place.role),
                    s.place.parent.empty() ? "" : fmt::format("  fed by {} at depth {}", s.place.parent, s.place.depth),
                    s.place.children == 0 ? "" : fmt::format("  feeds {}", s.place.children)));
  for (const auto& m : node.ask(wire::get_members{}, c.patience()).members)
    if (m.self && !m.keys.empty()) print_text(fmt::format("encrypts with {}\n", m.keys.substr(0, m.keys.find(' '))));
  if (!s.passive.empty()) print_text(fmt::format("passive until coterie activate: {}\n", fmt::join(s.passive, ", ")));
  if (s.level.now > 0 && s.level.now < s.level.supported) print_text(level_text(s.level));
  const auto count = [&](const char* name) {
    const auto it = s.counters.find(name);
    return it == s.counters.end() ? 0 : it->second;
  };
  if (const auto slow = count("loop.slow_turns"); slow > 0)
    print_text(fmt::format("slow turns {}  longest {} ms: see the log\n", slow, count("loop.longest_turn_us") / 1'000));
  for (const auto& w : s.warnings) print_text(fmt::format("{} {}\n", paint(colour::yellow, "warning:"), visible(w)));
  return ok;
}

int events(const common& c, std::uint64_t since) {
  const auto follow = [&](client& node) -> int {
    node.send(wire::follow_events{std::exchange(since, 0), true});
    for (;;) {
      const auto e = node.next_of<wire::event_out>();
      c.as_json ? print_line(to_json(e)) : print_text(text(e));
    }
  };
  return through_restarts([&] { return c.connect(); },
                          {"events may have been missed in the meantime, and event indexes start again"}, follow);
}

int why(const common& c, const std::string& node) {
  const auto e = c.connect().ask(wire::explain_member{node}, c.patience());
  if (c.as_json) {
    print(to_json(e));
    return ok;
  }
  print_text(fmt::format("{} ({}) at {} is {}{}\n", e.who.name, e.who.id.short_str(), e.who.at.str(),
                         painted(e.who.state), e.who.since == wall_time() ? "" : " since " + clock_of(e.who.since)));
  print_text(fmt::format("incarnation {}.{}; local health score of the reporting node: {}\n", e.epoch, e.counter,
                         e.local_health == 0 ? "good" : fmt::format("{} (0 is good)", e.local_health)));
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
  c.connect().ask(wire::remove_node{node}, c.patience());
  if (c.as_json)
    print(json{{"node", node}, {"state", "removed"}});
  else
    print_text(
        fmt::format("{} was removed from the cluster; it can return only with a new identity (run --rejoin)\n", node));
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

/// Those with a vote first, then those that may get one, then those that observe, with who feeds them.
int cluster_voters(const common& c) {
  auto l = c.connect().ask(wire::get_members{}, c.patience());
  using enum wire::member_role;
  std::erase_if(l.members, [](const auto& m) {
    return m.role == none || (m.role == observer && m.state == wire::member_standing::left);
  });
  std::ranges::stable_sort(l.members, {}, [](const auto& m) { return std::pair(m.role, m.depth); });
  if (c.as_json) {
    print(render::to_json(l));
    return ok;
  }
  table t({"NODE", "ROLE", "ZONE", "STATE", "LOG", "FED BY", "ADDRESS"});
  for (const auto& m : l.members) {
    const auto zone = m.tags.find("zone");
    t.add({m.name, role_text(m.role), zone == m.tags.end() ? "-" : zone->second, state_cell(m),
           m.log == 0 ? "-" : fmt::format("{}{}", m.log, m.leader ? " *" : ""),
           m.parent.empty() ? "-" : fmt::format("{} ({})", m.parent, m.depth), m.at.str()});
  }
  print_text(t.text());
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

int cluster_level(const common& c, std::optional<bool> hold) {
  auto node = c.connect();
  if (hold) node.ask(wire::hold_level{*hold}, c.patience());
  const auto l =
      (hold ? node.read_back(wire::get_status{}, c.patience()) : node.ask(wire::get_status{}, c.patience())).level;
  if (c.as_json)
    print(render::to_json(l));
  else
    print_text(level_text(l));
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
    if (e.exit_status() == no_node)
      shared.emplace();  // an earlier version has none
    else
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
