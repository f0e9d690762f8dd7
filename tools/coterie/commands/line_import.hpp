// Adds one entry for each line of standard input, for `queue add -` and `journal append -`.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/result.hpp"

namespace coterie::command {

struct line_importer {
  /// Adds all of these lines or none, and returns their ids. Throws command_error.
  std::function<std::vector<std::uint64_t>(const std::vector<std::string>&)> add;
  /// Validates one line as the node does. It is used to find the line for which a batch was refused.
  std::function<result<void>(const std::string&)> check;
};

/// Adds the lines in batches and prints their ids. After a failure it still prints the ids of the earlier batches, and
/// throws a command_error that names the line and the number of lines that were added.
void import_lines(const line_importer&, bool as_json);

}  // namespace coterie::command
