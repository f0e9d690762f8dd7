// What an application asks of its managed node: the first line that `coterie attach` reads.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "commands.hpp"

namespace coterie::command {

struct node_request {
  enum class sender : std::uint8_t { application, launcher };
  /// Reads the line from standard input. A launcher appends the configuration file as it was when its process attached.
  /// Throws command_error if the line or a setting is invalid. It touches no directory.
  static node_request read(sender);
  /// Returns `data`, or else the directory of the project's development node. Throws command_error if nobody has asked
  /// for such a node.
  std::filesystem::path choose_directory() const;
  /// Adds the defaults that the data directory stores, which are the name and a development node's key.
  void use_directory(const std::filesystem::path& data);
  /// Returns a text that differs between any two requests that would start different nodes. It contains secrets.
  std::string describe() const;

  std::string line;  ///< The node's process reads the same line again.
  run_options given;
  run_options settings;  ///< These include the environment and the configuration file.
  bool is_development = false;
  std::optional<bool> wants_development, waits_for_stop;
  ms linger{5'000};
};

}  // namespace coterie::command
