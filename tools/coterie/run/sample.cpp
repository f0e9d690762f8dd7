// The sample of a file for --config. Packages install it, and coterie.toml(5) is made from it.
#include <cctype>
#include <sstream>

#include <fmt/format.h>

#include "run/settings.hpp"
#include "settings/check.hpp"

namespace coterie::command {

namespace {

constexpr std::string_view sample_head = R"(
# Settings of the node that `coterie run --config FILE` starts; the service reads /etc/coterie/coterie.toml.
# As they stand they make a cluster of one that only this machine reaches. It can grow: see docs/how-to/add-and-replace-nodes.md.
# Take the # away before a setting to use it. An option on the command line wins over its setting here.
# SIGHUP (systemctl reload coterie) reads `log` and the runners again; all else needs a restart.
)";

constexpr std::string_view sample_runner = R"(
# A runner is a command that jobs start, here by `coterie job add nightly --cron '0 30 2 * * ?' --runner backup`.
#[runner.backup]
# The program and its arguments. No shell reads them.
#command = ["/usr/local/bin/backup", "--full"]
# Whose rights, groups and HOME it has, instead of the node's. Only a node of root can give it another user's.
#user = "coterie"
# Where it starts; ~ is the user's own directory. Without it: where the node was started.
#directory = "/srv"
# After this time it gets SIGTERM ...
#timeout = "1h"
# ... and SIGKILL so much later.
#grace = "5s"
# Variables of its environment.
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
  const auto bracket = s.help.rfind(" [");
  std::string text(s.help.substr(0, bracket));
  text.front() = static_cast<char>(std::toupper(text.front()));
  if (const auto may = allowed(s); !may.empty() && s.example.empty()) text += fmt::format(" ({})", may);
  if (bracket != s.help.npos)
    text += fmt::format(". Without it: {}", s.help.substr(bracket + 2, s.help.size() - bracket - 3));
  return fmt::format("{}. {} Since {}.", text, s.more, s.since);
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
