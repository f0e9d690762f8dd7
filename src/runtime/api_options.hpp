// Where a node serves the HTTP API (docs/how-to/use-the-http-api.md), beside api.sock in its home.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "services/tokens/types.hpp"

namespace coterie::runtime {

struct api_options {
  address port{};                              ///< empty = none
  std::filesystem::path certificate{}, key{};  ///< empty = the port is plain
  std::vector<std::string> names{};            ///< of the port
  std::filesystem::path group_socket{};        ///< empty = none
  machine::role group_role = machine::role::write;
  bool audit = false;
};

}  // namespace coterie::runtime
