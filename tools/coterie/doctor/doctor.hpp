// What `coterie doctor` finds: one finding a check. Each group of checks is a file of its own; they read, measure and
// tell, and change nothing.
#pragma once

#include <string>
#include <vector>

#include "run/settings.hpp"

namespace coterie::command {

enum class verdict { ok, warning, wrong };

inline const char* to_string(verdict v) {
  return v == verdict::ok ? "ok" : v == verdict::warning ? "warning" : "wrong";
}

struct finding {
  std::string check;  ///< one of a fixed set of names; programs go by it
  verdict result = verdict::ok;
  std::string value;   ///< what was seen
  std::string remedy;  ///< empty when it is ok
};
using findings = std::vector<finding>;

/// Turns an error message, which ends with its remedy, into a finding.
finding refusal(std::string check, const std::string& message);
/// Returns false if the settings are only those that a running node has already started with.
bool has_settings_to_check(const looked_at&);

/// Checks where its data lie: the directory, its file system, space, and how long a synced write takes.
findings check_disk(const looked_at&);
/// The clock, and what the machine gives to a process: that of the node when it runs, else this one.
findings check_machine(const looked_at&);
findings check_certificates(const looked_at&);
/// Its ports and addresses, and its seeds, each of which is connected to once.
findings check_network(const looked_at&, ms patience);

/// Runs all checks as the node's user, which takes a few seconds. If none fails and the node is not running, a trial
/// start follows, which takes as long as a restart.
findings examine(looked_at, ms patience);
json to_json(const findings&);
/// Shows them.
int doctor(const common&, const run_options& said);

}  // namespace coterie::command
