// Decides what a word in brackets means, which CLI11 does differently in each version. It may split `[1,2]` for any
// option that can be repeated, and read `[[]]` as an escaped `[]`.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace coterie::command {

/// Prepares `app`, and returns the words for it to parse. An option or argument that takes any number of words also
/// takes them as a list, as in `--seeds [a,b]`. All others receive a word in brackets unchanged.
std::vector<std::string> protect_brackets(CLI::App& app, const std::vector<std::string>& words);

/// Returns the words that the parser had no use for.
std::vector<std::string> unexpected_words(const CLI::App& app);

}  // namespace coterie::command
