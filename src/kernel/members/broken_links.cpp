#include "kernel/members/broken_links.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/sort.hpp"
#include "kernel/members/health_report.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_link_conditions = 6;

using link_ends = std::pair<const swim::member*, const swim::member*>;
using link_faults = std::map<std::pair<node_id, node_id>, std::set<link_fault>>;

link_faults reported_faults(const swim::membership& members, const raft::configuration* within) {
  const auto counts = [&](node_id id) { return within == nullptr || within->contains(id); };
  link_faults all;
  for (const auto& m : members.everybody())
    for (const auto& [peer, seen] : counts(m.info.id) ? health_reported_by(m, members) : health_report()) {
      if (peer == m.info.id || !members.lives(peer) || !counts(peer)) continue;
      const std::pair out(m.info.id, peer), in(peer, m.info.id);
      if (seen.has(symptom::no_datagrams)) all[in].insert(link_fault::udp);
      if (seen.has(symptom::no_connection)) all[out].insert(link_fault::tcp);
      if (seen.has(symptom::no_large_frames)) all[out].insert(link_fault::large_packets);
      if (seen.has(symptom::packet_loss)) all[in].insert(link_fault::packet_loss);
      if (seen.has(symptom::packet_loss)) all[out].insert(link_fault::packet_loss);
    }
  return all;
}

/// Drops the symptoms that another one explains.
std::set<link_fault> causes(std::set<link_fault> there, const std::set<link_fault>& back) {
  const auto is_blocked = [](const auto& f) { return f.contains(link_fault::tcp) && f.contains(link_fault::udp); };
  if (is_blocked(there)) return {link_fault::blocked};
  if (is_blocked(back)) return {};  // A connection or a ping needs both directions.
  if (there.contains(link_fault::udp) || back.contains(link_fault::udp)) there.erase(link_fault::packet_loss);
  if (there.contains(link_fault::packet_loss)) return {link_fault::packet_loss};
  return there;
}

std::string fault_phrase(const faulty_link& l, std::string_view from, std::string_view to) {
  const auto ends = l.is_mutual ? fmt::format("between {} and {}", from, to) : fmt::format("from {} to {}", from, to);
  switch (l.fault) {
    case link_fault::blocked:
      return fmt::format("TCP and UDP {} are blocked", ends);
    case link_fault::large_packets:
      return fmt::format("large packets {} are lost (an MTU black hole)", ends);
    case link_fault::tcp:
      return fmt::format("TCP connections {} fail", ends);
    case link_fault::udp:
      return fmt::format("UDP {} is blocked", ends);
    case link_fault::packet_loss:
      return fmt::format("many packets {} are lost", ends);
  }
  return {};
}

/// Returns the machine that several links have in common, or both machines of a single link.
std::string suspected_machines(const std::vector<faulty_link>& group) {
  std::vector<std::string> machines;
  for (const auto* end : {group.front().from, group.front().to})
    if (std::ranges::all_of(group, [&](const faulty_link& l) { return l.from == end || l.to == end; }))
      machines.push_back(fmt::format("{} ({})", end->info.name, end->info.at.host));
  return fmt::format("{}", fmt::join(machines, " and "));
}

std::string remedy(const std::vector<faulty_link>& group) {
  const auto& l = group.front();
  if (l.fault == link_fault::large_packets)
    return fmt::format(
        R"(use the same MTU along the whole path to {}, or allow ICMP "fragmentation needed" and "packet too big")",
        suspected_machines(group));
  if (l.fault == link_fault::packet_loss)
    return "check the network interface and its load at " + suspected_machines(group);
  for (const auto& [one, other] : {link_ends(l.to, l.from), link_ends(l.from, l.to)})
    if (one->info.at.is_loopback() && !other->info.at.is_loopback())
      return fmt::format("{} advertises the loopback address {}; set its advertise to an address that others can reach",
                         one->info.name, one->info.at.str());
  std::set<std::string> targets;
  for (const auto& each : group) {
    targets.insert(each.to->info.at.str());
    if (each.is_mutual) targets.insert(each.from->info.at.str());
  }
  const char* const protocols = l.carries_udp() ? "TCP" : l.carries_tcp() ? "UDP" : "TCP and UDP";
  return fmt::format("check that firewalls and routes pass {} to {}", protocols, fmt::join(targets, ", "));
}

wire::condition condition_of_links(const std::vector<faulty_link>& group, std::string summary, std::string remedy) {
  // The order is that of link_fault.
  constexpr wire::condition_code codes[] = {"link_blocked", "link_mtu", "link_tcp", "link_udp", "link_packet_loss"};
  std::set<std::string> ends;
  for (const auto& l : group) ends.insert({l.from->info.name, l.to->info.name});
  return wire::make_condition(codes[static_cast<std::size_t>(group.front().fault)], std::move(summary),
                              std::move(remedy), {ends.begin(), ends.end()});
}
}  // namespace

std::vector<faulty_link> faulty_links(const swim::membership& members, const raft::configuration* within) {
  const auto all = reported_faults(members, within);
  const std::set<link_fault> none;
  std::vector<faulty_link> out;
  for (const auto& [ends, there] : all) {
    const auto opposite = all.find({ends.second, ends.first});
    const auto& back = opposite == all.end() ? none : opposite->second;
    const auto causes_back = causes(back, there);
    const bool stops_log = there.contains(link_fault::large_packets) ||
                           (there.contains(link_fault::tcp) && back.contains(link_fault::tcp));
    for (const auto fault : causes(there, back))
      out.push_back({members.find(ends.first), members.find(ends.second), fault, causes_back.contains(fault),
                     causes_back.empty(), stops_log});
  }
  sort_by(out, [](const faulty_link& l) { return std::tie(l.from->info.name, l.to->info.name); });
  return out;
}

wire::broken_link described(const faulty_link& l) {
  const auto &from = l.from->info.name, &to = l.to->info.name;
  const bool swaps = l.is_mutual && to < from;  // Both directions get the same text.
  return {to, l.carries_tcp(), l.carries_udp(), l.is_one_way, fault_phrase(l, swaps ? to : from, swaps ? from : to)};
}

wire::conditions link_conditions(std::vector<faulty_link> rest) {
  wire::conditions out;
  while (!rest.empty() && out.size() < max_link_conditions) {
    // The member that most links have in common is the likely cause.
    std::vector<faulty_link> group;
    bool shares_source = false;
    for (const bool by_source : {true, false}) {
      std::map<std::tuple<link_fault, bool, std::string_view>, std::vector<faulty_link>> groups;
      for (const auto& l : rest) groups[{l.fault, l.is_mutual, (by_source ? l.from : l.to)->info.name}].push_back(l);
      for (auto& [key, links] : groups)
        if (links.size() > group.size()) group = std::move(links), shares_source = by_source;
    }
    std::vector<std::string_view> names;
    for (const auto& l : group) names.emplace_back((shares_source ? l.to : l.from)->info.name);
    const auto& first = group.front();
    const auto others = fmt::format("{}", fmt::join(names, ", "));
    out.push_back(condition_of_links(group,
                                     shares_source ? fault_phrase(first, first.from->info.name, others)
                                                   : fault_phrase(first, others, first.to->info.name),
                                     remedy(group)));
    std::erase_if(rest, [&](const faulty_link& l) {
      return std::ranges::any_of(group, [&](const faulty_link& g) {
        return g.fault == l.fault &&
               ((g.from == l.from && g.to == l.to) || (g.is_mutual && g.from == l.to && g.to == l.from));
      });
    });
  }
  if (!rest.empty())
    out.push_back(
        condition_of_links(rest, fmt::format("{} more links are broken", rest.size()), "see coterie members"));
  return out;
}

}  // namespace coterie::engine
