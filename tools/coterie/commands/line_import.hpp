// Adds one entry for each line of standard input, for `queue add -` and `journal append -`.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "connection/client.hpp"

namespace coterie::command {

/// Adds all of these lines or none, and returns their ids. Throws command_error.
using batch_adder = std::function<std::vector<std::uint64_t>(client&, const std::vector<std::string>&)>;

/// Adds the lines in batches and prints their ids. After a failure or a signal it still prints the ids of the earlier
/// batches, and ends the process with an error that says how many lines were added.
void import_lines(client, const batch_adder&, bool as_json);

}  // namespace coterie::command
