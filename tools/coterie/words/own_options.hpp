// Lists a command's options in the same way with every version of CLI11.
#pragma once

#include <algorithm>
#include <vector>

namespace coterie::command {

/// Returns the options and arguments that a CLI::App declares itself. Use this instead of get_options(), to which
/// newer versions of CLI11 add those of the parent commands.
auto own_options(auto& command) {
  auto options = command.get_options();
  if (auto* parent = command.get_parent())
    std::erase_if(options,
                  [inherited = parent->get_options()](auto* o) { return std::ranges::count(inherited, o) > 0; });
  return options;
}

}  // namespace coterie::command
