// What the messages of this node may be, questions and their answers included.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/result.hpp"
#include "kernel/options.hpp"

namespace coterie::engine {

result<void> check_channel(const message_rules&, std::string_view);
result<void> check_body(const message_rules&, std::string_view);
/// Checks that peers can read these names of a sender. Those that the HTTP API accepts always pass.
result<void> check_sender(std::string_view client_id, std::string_view instance);

}  // namespace coterie::engine
