// Follows a command line word by word, to tell what the parser expects next without running it.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace coterie::command {

/// The state of the parser after some words.
struct parse_position {
  const CLI::App* command;
  const CLI::Option* awaits_value = nullptr;
  std::size_t arguments = 0;
  bool is_after_separator = false;
  std::string unknown_command{}, unknown_option{}, node{};

  /// Moves past one word. The position stays at an unknown command.
  void advance(const std::string& word);

  /// Returns the option of the command or its parents that `--name` or `--name=value` names here, or null.
  const CLI::Option* option_in(const std::string& word) const;

  /// Returns the option or argument that would receive a value here, or null.
  const CLI::Option* receiver() const;
};

parse_position position_after(const CLI::App& all, const std::vector<std::string>& words);

}  // namespace coterie::command
