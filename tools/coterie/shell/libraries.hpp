// Libraries that the command loads only when it needs them, for loading takes longer than to ask a node. The build
// finds out what is used of them (tools/libraries/loaded_on_demand.py). Knows none of them by its name.
#pragma once

#include <cstddef>
#include <mutex>
#include <span>
#include <string_view>

namespace coterie::command {

/// Loads all now. For a process that becomes a node: it shall not find out later, in its loop, that one is missing or
/// that no descriptor is left. One that can't be loaded ends the process with 127, as the system's loader would.
/// `unused`: how the names of those begin that this node has no use for.
void load_libraries(std::span<const std::string_view> unused = {});

struct late_symbol {
  const char* name;
  std::size_t place;  ///< in bytes, from the library's `places`
  std::size_t size;   ///< of a constant, which is copied there; zero for a function, whose address is put there
};

struct late_library {
  const char* soname;
  std::span<const late_symbol> symbols;  ///< by their places; constants first, which are there when any function is
  std::byte* places;                     ///< whole pages; zero until the library is loaded, and read-only from then on
  std::once_flag loaded{};
};

/// Made by the build.
std::span<late_library> late_libraries();
/// What the stand-in of a function calls while its place is empty. Any thread may.
extern "C" void coterie_load_library(std::size_t index) noexcept;

}  // namespace coterie::command
