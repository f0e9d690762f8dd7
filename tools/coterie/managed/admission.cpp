#include "managed/admission.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/version.hpp"
#include "net/host_names.hpp"
#include "run/manifests.hpp"
#include "run/run_notes.hpp"
#include "run/settings.hpp"

namespace coterie::command {

namespace {
constexpr ms status_timeout{1'000}, time_for_seeds{2'000};

[[noreturn]] void refuse_seeds(const node_request& r, std::string_view why) {
  throw command_error(
      failed,
      fmt::format("{} holds the data of a single-node cluster, but {}. To join the seeds' cluster and set that data "
                  "aside, start once with rejoin. To let other nodes join this one, include its address in seeds",
                  r.settings.local_home.string(), why),
      errc::bad_argument);
}
}  // namespace

bool admission::has_foreign_seeds(const wire::member_info& self) const {
  const auto own = net::addresses_of(self.at.host);
  return std::ranges::none_of(request_.settings.seeds, [&](const std::string& text) {
    const auto seed = address::parse(text);
    if (!seed || seed->port != self.at.port) return false;
    const auto there = net::addresses_of(seed->host);
    return seed->host == self.at.host || std::ranges::find_first_of(there, own) != there.end();
  });
}

// A node that waits for its seeds is admitted, because they may be started only when this application is running.
std::optional<json> admission::check() {
  const auto& wanted = request_.settings;
  wire::status_info s;
  std::vector<wire::member_info> members;
  pid_t process = 0;
  try {
    client node(wanted.local_home / "control.sock");
    s = node.ask(wire::get_status{}, status_timeout);
    members = node.ask(wire::get_members{}, status_timeout).members;
    process = process_behind(node);
  } catch (const command_error&) {
    return std::nullopt;
  }
  if (s.cluster != wanted.cluster)
    throw command_error(
        failed,
        fmt::format("the node in {} belongs to the cluster '{}', not to '{}': use another data directory",
                    wanted.local_home.string(), s.cluster, wanted.cluster),
        errc::bad_argument);
  std::erase_if(members, [](const auto& m) { return m.state == wire::member_standing::left; });
  const bool is_alone = members.size() == 1 && (s.id ? s.quorum_size == 1 : wanted.seeds.empty());
  const bool has_recovered = s.has_recovered || s.version.starts_with("0.4.");  // That version does not report it.
  if (is_alone && !(s.quorum && has_recovered)) return std::nullopt;
  if (is_alone && !wanted.seeds.empty() && !wanted.rejoin) {
    if (!s.other_clusters.empty())
      refuse_seeds(request_, fmt::format("the seed {} is in another cluster", s.other_clusters.front().at.str()));
    if (!seeds_answered_ && has_foreign_seeds(members.front())) refuse_seeds(request_, "it is not among the seeds");
    if (!seeds_answered_) seeds_answered_ = in(wanted.seeds.size() > 1 ? time_for_seeds : ms(0));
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

std::string admission::reason_to_restart() const {
  try {
    client node(request_.settings.local_home / "control.sock");
    const auto s = node.ask(wire::get_status{}, status_timeout);
    if (s.cluster != request_.settings.cluster) return {};
    if (auto others = differences(s.version); !others.empty()) return others;
    settings::values wanted = request_.settings;
    add_manifests(wanted, [](const std::string&) {});
    return node.ask(wire::get_plugins{}, status_timeout).sets.front().plugins == wanted.plugins ? "" : "its plugins";
  } catch (const command_error&) {
    return {};
  }
}

}  // namespace coterie::command
