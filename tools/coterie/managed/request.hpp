// What an application asks of its managed node: the first line that `coterie attach` reads. It touches no directory.
#pragma once

#include <optional>
#include <string>

#include "commands.hpp"

namespace coterie::command {

struct node_request {
  /// Reads the line from standard input, and nothing after it. Throws command_error if it or a setting is invalid.
  static node_request read();

  std::string line;  ///< The node's process reads the same line again.
  run_options given;
  run_options settings;  ///< These include the environment and the configuration file.
  bool is_development = false;
  ms linger{5'000};
  bool waits_for_stop = false;
};

}  // namespace coterie::command
