// Keeps CLI11 from changing a word in brackets. Depending on its version, it splits `[1,2]` into a list, and reads
// `[[]]` as an escaped `[]`.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace coterie::command {

/// Prepares `app` and `words` for parsing, so that options and arguments receive such words unchanged. A command that
/// takes a list still accepts it in brackets, as in `--seeds [a,b]`, unless they belong to IPv6 addresses.
void protect_brackets(CLI::App& app, std::vector<std::string>& words);

}  // namespace coterie::command
