#include "doctor/doctor.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <future>
#include <thread>

#include <sys/stat.h>

#include <fmt/format.h>

#include "shell/text.hpp"

namespace coterie::command {

namespace {

const char* to_string(verdict v) { return v == verdict::ok ? "ok" : v == verdict::warning ? "warning" : "wrong"; }

/// "what happened: what to do", or "what happened: why; what to do", apart.
finding refused(const std::string& what) {
  const auto end = what.find_last_of(":;");
  if (end == what.npos || end + 2 >= what.size() || what[end + 1] != ' ')
    return {"settings", verdict::wrong, what, "see coterie run --help"};
  return {"settings", verdict::wrong, what.substr(0, end), what.substr(end + 2)};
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

std::future<findings> begin(std::function<findings()> checks) {
  std::packaged_task<findings()> task(std::move(checks));
  auto r = task.get_future();
  std::thread(std::move(task)).detach();
  return r;
}

finding about(const wire::status_info& s, const wire::other_cluster& o) {
  return {"clusters", verdict::wrong,
          fmt::format("{} is in cluster {}, {} at {} in {}, and both are called '{}'", s.node, s.id.short_str(), o.node,
                      o.at.str(), o.id.short_str(), s.cluster),
          fmt::format("keep one cluster: restart each node of the other with the seeds of the one you keep and "
                      "--rejoin=ID, where ID is the cluster to abandon ({} or {})",
                      s.id.short_str(), o.id.short_str())};
}

finding check_node(const looked_at& l, ms patience, findings& all) {
  try {
    const auto s = client(l.socket).ask(wire::get_status{}, patience);
    for (const auto& o : s.other_clusters) all.push_back(about(s, o));
    const auto value =
        fmt::format("{} is {}{}", s.node, wire::to_string(s.state), s.ready ? " and ready" : ", not ready");
    if (s.warnings.empty() && s.ready) return {"node", verdict::ok, value, ""};
    return {"node", verdict::warning, s.warnings.empty() ? value : fmt::format("{}: {}", value, s.warnings.front()),
            "see coterie status"};
  } catch (const command_error& e) {
    return {"node", verdict::wrong, fmt::format("{} (pid {}) hangs: {}", l.node, l.pid, e.what()),
            "collect diagnostics with coterie debug, then restart the node"};
  }
}

findings check_settings(const looked_at& l) {
  findings all;
  try {
    if (l.node.empty()) refuse_what_cannot_run(l.options);
    all.push_back({"settings", verdict::ok, l.node.empty() ? "the settings are valid" : l.node + " runs", ""});
  } catch (const command_error& e) {
    all.push_back(refused(e.what()));
  }
  check_file(l.options, all);
  return all;
}

}  // namespace

findings examine(const looked_at& l, ms patience) {
  // A disk or a name server that does not answer holds up its own checks alone; they are left to themselves then.
  struct group {
    const char *check, *remedy;
    std::future<findings> found;
  };
  std::array<group, 4> groups{
      group{"settings", "check the DNS server, or bind to an IP address", begin([l, patience] {
              auto all = check_settings(l);
              if (!l.node.empty()) {
                auto node = check_node(l, std::min(patience, ms(3'000)), all);
                all.push_back(std::move(node));
              }
              return all;
            })},
      group{"disk speed", "the disk hangs: see the kernel's log", begin([l] { return check_disk(l); })},
      group{"clock", "the machine is unresponsive: check what else runs on it",
            begin([l] { return check_machine(l); })},
      group{"port", "check the DNS server, or bind to an IP address",
            begin([l, patience] { return check_network(l, patience); })}};
  const auto until = in(ms(8'000));
  findings all;
  for (auto& g : groups) {
    if (g.found.wait_until(until) == std::future_status::ready)
      for (auto& f : g.found.get()) all.push_back(std::move(f));
    else
      all.push_back({g.check, verdict::wrong, "no answer within 8 s", g.remedy});
  }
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
    auto l = look_at(c, said);
    l.options = in_force(std::move(l.options));
    all = examine(l, c.timeout);
  } catch (const command_error& e) {
    if (said.given.empty()) throw;
    // The file can't be read; what has nothing to do with it can still be said.
    all = {refused(e.what())};
    for (auto& f : check_machine({})) all.push_back(std::move(f));
  }
  if (c.as_json) {
    print(to_json(all));
  } else {
    std::size_t longest = 0;
    for (const auto& f : all) longest = std::max(longest, f.check.size());
    for (const auto& f : all) {
      const auto paints = f.result == verdict::ok        ? colour::green
                          : f.result == verdict::warning ? colour::yellow
                                                         : colour::red;
      print_text(fmt::format("{}{}  {:<{}}  {}{}\n", paint(paints, to_string(f.result)),
                             std::string(7 - std::string_view(to_string(f.result)).size(), ' '), f.check, longest,
                             visible(f.value), f.remedy.empty() ? "" : ": " + visible(f.remedy)));
    }
  }
  return std::any_of(all.begin(), all.end(), [](const auto& f) { return f.result == verdict::wrong; }) ? failed : ok;
}

}  // namespace coterie::command
