// The sample of a file for --config. Packages install it, and coterie.toml(5) is made from it.
#include <sstream>

#include <fmt/format.h>

#include "run/settings.hpp"
#include "settings/check.hpp"

namespace coterie::command {

namespace {

constexpr std::string_view sample_head = R"(
# This file configures the node that `coterie run --config FILE` starts. The systemd service reads
# /etc/coterie/coterie.toml. Unchanged, it creates a single-node cluster that only its own user on
# this machine can join. To add nodes, see docs/how-to/add-and-replace-nodes.md.
# Uncomment a setting to use it. Environment variables, such as COTERIE_NODE_SEEDS for `seeds`,
# override the settings in this file, and command-line options override both.
# SIGHUP (systemctl reload coterie) reloads `log` and the runners. Other changes need a restart.
)";

constexpr std::string_view sample_runner = R"(
# A runner is a named command that jobs execute. To schedule this one, run
# `coterie job add nightly --cron '0 30 2 * * ?' --runner backup`.
#[runner.backup]
# Run this program with these arguments. They are not interpreted by a shell.
#command = ["/usr/local/bin/backup", "--full"]
# Run with this user's permissions, groups and HOME. Default: the node's user. Only a node that runs
# as root can switch to another user, who inherits only PATH, TZ and the locale from the node.
#user = "coterie"
# Start in this directory; ~ is the user's home directory. Default: the node's working directory.
#directory = "/srv"
# Send SIGTERM if the command runs for longer than this. Default: no timeout.
#timeout = "1h"
# Send SIGKILL this long after SIGTERM. Default: 5s.
#grace = "5s"
# Set these environment variables. A PATH here is searched for the program before the node's PATH.
#env = {TARGET = "/srv"}
)";

std::string as_comment(const std::string& text) {
  constexpr std::size_t columns = 100;
  std::string all, line = "#";
  std::istringstream in(text);
  for (std::string word; in >> word; line += " " + word)
    if (line.size() + word.size() >= columns) all += std::exchange(line, "#") + "\n";
  return all + line + "\n";
}

std::string described(const settings::setting& s) {
  constexpr std::string_view marker = " [default: ";
  const auto bracket = s.help.rfind(marker);
  auto text = fmt::format("{}. {}", s.help.substr(0, bracket), s.more);
  if (const auto may = allowed(s); !may.empty()) text += fmt::format(" Allowed values: {}.", may);
  if (bracket != s.help.npos) {
    const auto value = s.help.substr(bracket + marker.size());
    text += fmt::format(" Default: {}.", value.substr(0, value.size() - 1));
  }
  return text;
}

}  // namespace

int show_sample() {
  std::string all(sample_head.substr(1));
  for (const auto& s : settings::table()) {
    const bool is_set = s.name == "data" || s.name == "bootstrap";  // all that a cluster of one needs
    all += fmt::format("\n{}{}{} = {}\n", as_comment(described(s)), is_set ? "" : "#", s.name,
                       s.example.empty() ? value_of(s, {}).dump() : s.example);
  }
  print_text(all.append(sample_runner));
  return ok;
}

}  // namespace coterie::command
