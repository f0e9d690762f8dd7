// What a wrong or unfinished command line may mean: advice for errors, and candidates for the shells' completion.
#pragma once

#include <string>
#include <vector>

#include "words/grammar.hpp"

namespace coterie::command {

/// Returns what is wrong with words that the parser refused, or an empty string if it knows nothing better than the
/// parser. `has_program` says whether a program follows `--`.
std::string advice(const CLI::App& all, const std::vector<std::string>& words, bool has_program);

/// Returns the help of the command that the words name. Throws command_error if there is no such command.
std::string help_for(const std::vector<std::string>& names);

/// Returns the candidates for the last word, each as a line with an optional tab and description. Without candidates,
/// a shell offers file names.
std::string completions_for(std::vector<std::string> words);

}  // namespace coterie::command
