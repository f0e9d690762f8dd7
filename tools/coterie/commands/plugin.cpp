// Which plugins the hosts of a cluster have, and what is wrong with them or with their manifests.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/sort.hpp"
#include "commands.hpp"
#include "run/manifests.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

struct plugin_finding {
  std::string about, what;  ///< a plugin, a node or a file
};

wire::plugins_info plugins_of(const common& c) { return c.connect().ask(wire::get_plugins{}, c.patience()); }

std::string joined(const std::vector<std::string>& all) { return fmt::format("{}", fmt::join(all, ", ")); }

/// Manifests, and what else there is to say of them.
void look_at_manifests(const manifests& all, std::vector<plugin_finding>& found) {
  for (const auto& w : all.wrong) found.push_back({"manifest", w});
  for (const auto& [name, m] : all.plugins)
    if (!m.cluster_compatible)
      found.push_back({name, fmt::format("{} does not declare cluster_compatible = true: ask its author whether it "
                                         "works on several nodes at once",
                                         m.file)});
}

/// The same set is on all nodes, and is what the manifests say.
void look_at_nodes(const wire::plugins_info& s, const manifests& all, std::vector<plugin_finding>& found) {
  const auto& here = s.sets.front();
  for (const auto& [name, m] : all.plugins)
    if (const auto runs = here.plugins.find(name); runs == here.plugins.end())
      found.push_back({name, fmt::format("{} is not in use on {}: restart the nodes", m.version, here.nodes.front())});
    else if (runs->second != m.version)
      found.push_back({name, fmt::format("{} has {}, its manifest says {}: restart the nodes, or change --plugin",
                                         here.nodes.front(), runs->second, m.version)});
  std::map<std::string, std::map<std::string, std::vector<std::string>>> versions;  // by name; empty = none
  for (const auto& set : s.sets)
    for (const auto& [name, version] : set.plugins) versions[name];
  for (const auto& set : s.sets) {
    if (!set.known) found.push_back({joined(set.nodes), "different plugins, not yet reported"});
    for (auto& [name, all_of_it] : versions) {
      const auto v = set.plugins.find(name);
      auto& nodes = all_of_it[v == set.plugins.end() ? "" : v->second];
      if (set.known) nodes.insert(nodes.end(), set.nodes.begin(), set.nodes.end());
    }
  }
  for (auto& [name, all_of_it] : versions) {
    std::erase_if(all_of_it, [](const auto& v) { return v.second.empty(); });
    if (all_of_it.size() < 2) continue;
    std::vector<std::string> parts;
    for (const auto& [version, nodes] : all_of_it)
      parts.push_back(fmt::format("{} on {}", version.empty() ? "none" : version, joined(nodes)));
    found.push_back({name, "differs: " + fmt::format("{}", fmt::join(parts, ", "))});
  }
}

}  // namespace

int plugin_list(const common& c) {
  const auto s = plugins_of(c);
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> all;  // nodes by name and version
  std::vector<std::string> unknown;
  for (const auto& set : s.sets) {
    for (const auto& plugin : set.plugins) {
      auto& nodes = all[plugin];
      nodes.insert(nodes.end(), set.nodes.begin(), set.nodes.end());
    }
    if (!set.known) unknown.insert(unknown.end(), set.nodes.begin(), set.nodes.end());
  }
  for (auto& [plugin, nodes] : all) sort_by(nodes);
  if (c.as_json) {
    json list = json::array();
    for (const auto& [plugin, nodes] : all)
      list.push_back({{"name", plugin.first}, {"version", plugin.second}, {"nodes", nodes}});
    print(list);
    return ok;
  }
  table t({"PLUGIN", "VERSION", "NODES"});
  for (const auto& [plugin, nodes] : all) t.add({plugin.first, plugin.second, joined(nodes)});
  print_text(t.text());
  if (!unknown.empty()) print_text(fmt::format("different plugins, not yet reported: {}\n", joined(unknown)));
  if (!all.empty() && !s.silent.empty()) print_text(fmt::format("no plugins are reported by: {}\n", joined(s.silent)));
  return ok;
}

int plugin_check(const common& c, const std::string& shared_home) {
  std::optional<wire::plugins_info> nodes;
  if (shared_home.empty()) nodes = plugins_of(c);
  const std::string home = nodes ? nodes->shared_home : expand_home(shared_home);
  const auto all = home.empty() ? manifests() : read_manifests(home, c.patience());
  if (!shared_home.empty() && !all.found)
    throw command_error(
        failed,
        fmt::format("{} has no folder `plugins`: specify the directory that the nodes use as their --shared-home",
                    home));
  std::vector<plugin_finding> found;
  look_at_manifests(all, found);
  if (nodes) look_at_nodes(*nodes, all, found);
  if (c.as_json) {
    json list = json::array();
    for (const auto& f : found) list.push_back({{"about", f.about}, {"what", f.what}});
    print(list);
  } else {
    for (const auto& f : found)
      print_text(fmt::format("{} {}: {}\n", paint(colour::yellow, "warning:"), visible(f.about), visible(f.what)));
    if (found.empty())
      print_text(fmt::format("{} manifests{}: no problems found\n", all.plugins.size(),
                             nodes ? fmt::format(", {} plugins in use", nodes->sets.front().plugins.size()) : ""));
  }
  return found.empty() ? ok : failed;
}

}  // namespace coterie::command
