#include "doctor/doctor.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <future>
#include <thread>

#include <sys/stat.h>

#include <fmt/format.h>

#include "api/trial_start.hpp"
#include "commands/status_text.hpp"
#include "doctor/child_checks.hpp"
#include "doctor/node_user.hpp"
#include "doctor/report.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

bool any_wrong(const findings& all) {
  return std::ranges::any_of(all, [](const auto& f) { return f.result == verdict::wrong; });
}

/// What runners are given may be secret.
void check_file(const run_options& o, findings& all) {
  struct stat s {};
  const bool secrets =
      std::any_of(o.runners.begin(), o.runners.end(), [](const auto& r) { return !r.second.environment.empty(); });
  if (o.config.empty() || !secrets || ::stat(expand_home(o.config).c_str(), &s) != 0) return;
  const auto value =
      fmt::format("{} has mode {:04o} and contains environment variables of runners", o.config, s.st_mode & 07777);
  if ((s.st_mode & 007) != 0)
    all.push_back({"settings file", verdict::warning, value, "if those are secrets: chmod o= " + o.config});
  else
    all.push_back({"settings file", verdict::ok, value, ""});
}

constexpr ms check_timeout(8'000);

template <class Checks>
auto begin(Checks checks) {
  std::packaged_task<decltype(checks())()> task(std::move(checks));
  auto r = task.get_future();
  std::thread(std::move(task)).detach();
  return r;
}

verdict verdict_of(wire::severity s) {
  return s == wire::severity::critical ? verdict::wrong : s == wire::severity::warning ? verdict::warning : verdict::ok;
}

void check_node(const looked_at& l, ms patience, findings& all) {
  try {
    const auto s = client(l.socket).ask(wire::get_status{}, patience);
    const auto value = fmt::format("{} {}", s.node, s.ready ? "is active and ready" : state_phrase(render::to_json(s)));
    if (s.warnings.empty())
      all.push_back({"node", s.ready ? verdict::ok : verdict::warning, value, s.ready ? "" : "see coterie status"});
    for (const auto& c : s.conditions)
      all.push_back({c.is("several_clusters") ? "clusters" : "node", verdict_of(c.level),
                     fmt::format("{}: {} [{}]", value, c.summary, c.code),
                     c.remedy.empty() ? "see coterie status" : c.remedy});
  } catch (const command_error& e) {
    all.push_back({"node", verdict::wrong, fmt::format("{} (pid {}) hangs: {}", l.node, l.pid, e.what()),
                   "collect diagnostics with coterie debug, then restart the node"});
  }
}

findings check_settings(const looked_at& l) {
  findings all;
  try {
    // Root may have read the file, but the node's user must be able to, and to start its runners' commands.
    std::error_code ec;
    if (!l.options.config.empty() && !std::filesystem::is_other(expand_home(l.options.config), ec))
      configured(l.options);
    if (has_settings_to_check(l)) refuse_what_cannot_run(l.options);
    all.push_back(
        {"settings", verdict::ok, has_settings_to_check(l) ? "the settings are valid" : l.node + " runs", ""});
  } catch (const command_error& e) {
    all.push_back(refusal("settings", e.what()));
  }
  for (const auto& w : l.options.warnings) {
    all.push_back(refusal("environment", w));
    all.back().result = verdict::warning;
  }
  check_file(l.options, all);
  return all;
}

finding check_start(const run_options& o) {
  const auto started = detail::trial_start(o);
  return started ? finding{"start", verdict::ok, "a trial start succeeded", ""}
                 : refusal("start", started.error().message);
}

/// A running node has recorded its paths as they were given, so they are relative to its own working directory.
void anchor_paths(looked_at& l) {
  std::error_code ec;
  const auto directory = std::filesystem::read_symlink(fmt::format("/proc/{}/cwd", l.pid), ec);
  if (!l.noted || ec) return;
  l.options.local_home = l.home;  // The recorded path may lead through a link that no longer exists.
  for (const auto& s : settings::table())
    if (const auto* member = std::get_if<std::filesystem::path settings::values::*>(&s.where))
      if (auto& path = l.options.**member; !path.empty()) path = directory / path;
}

/// Finding the node reads its settings and its data directory, whose disks may hang.
findings locate_and_examine(const common& c, const run_options& said) {
  auto located = begin([c, said] { return look_at(c, said); });
  if (located.wait_until(in(c.timeout) + check_timeout) != std::future_status::ready)
    return {{"data directory", verdict::wrong, "reading the node's files does not finish",
             "the disk hangs: see the kernel's log"}};
  auto l = located.get();
  l.options = in_force(std::move(l.options));
  return examine(std::move(l), c.timeout);
}

}  // namespace

finding refusal(std::string check, const std::string& message) {
  const auto end = message.find_last_of(":;");
  if (end == message.npos || end + 2 >= message.size() || message[end + 1] != ' ')
    return {std::move(check), verdict::wrong, message, "see coterie run --help"};
  return {std::move(check), verdict::wrong, message.substr(0, end), message.substr(end + 2)};
}

bool has_settings_to_check(const looked_at& l) { return l.node.empty() || (!l.noted && !l.options.from.empty()); }

findings examine(looked_at l, ms patience) {
  anchor_paths(l);
  const as_node_user user(l);
  const auto disk_checks = start_in_child([l] { return check_disk(l); });
  // A disk or a name server that does not answer holds up its own checks alone; they are left to themselves then.
  struct group {
    const char *check, *remedy;
    std::future<findings> found;
  };
  std::array<group, 4> groups{group{"settings", "check the DNS server, or bind to an IP address", begin([l, patience] {
                                      auto all = check_settings(l);
                                      for (auto& f : check_certificates(l)) all.push_back(std::move(f));
                                      if (!l.node.empty()) check_node(l, std::min(patience, ms(3'000)), all);
                                      return all;
                                    })},
                              group{"disk speed", "the disk hangs: see the kernel's log", begin(disk_checks)},
                              group{"clock", "the machine is unresponsive: check what else runs on it",
                                    begin([l] { return check_machine(l); })},
                              group{"port", "check the DNS server, or bind to an IP address",
                                    begin([l, patience] { return check_network(l, patience); })}};
  const auto until = in(check_timeout);
  findings all;
  if (!user.who().empty()) all.push_back({"user", verdict::ok, "the checks run as " + user.who(), ""});
  for (auto& g : groups) {
    if (g.found.wait_until(until) == std::future_status::ready)
      for (auto& f : g.found.get()) all.push_back(std::move(f));
    else
      all.push_back({g.check, verdict::wrong, "no answer within 8 s", g.remedy});
  }
  if (l.node.empty() && !any_wrong(all)) all.push_back(check_start(l.options));
  return all;
}

json to_json(const findings& all) {
  json r = json::array();
  for (const auto& f : all)
    r.push_back(
        {{"check", f.check}, {"result", to_string(f.result)}, {"value", f.value}, {"remedy", or_null(f.remedy)}});
  return r;
}

int doctor(const common& c, const run_options& said) {
  findings all;
  try {
    all = locate_and_examine(c, said);
  } catch (const command_error& e) {
    if (said.given.empty()) throw;
    // The file can't be read; what has nothing to do with it can still be said.
    all = {refusal("settings", e.what())};
    for (auto& f : check_machine({})) all.push_back(std::move(f));
  }
  c.as_json ? print(to_json(all)) : print_text(report_of(all));
  return any_wrong(all) ? failed : ok;
}

}  // namespace coterie::command
