// Records what the engine is working on, so that its driver can name the cause of an exception. The engine itself
// catches none. This header must not depend on any part of the engine.
#pragma once

#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "kernel/seam.hpp"

namespace coterie::engine {

struct current_work {
  call_id call{};             ///< The call that is being served, or zero.
  bool is_committed = false;  ///< The call's write has been applied, and only its response is being built.
  log_index entry{};          ///< The log entry that is being read or applied, or zero.
  term_number term{};         ///< The term of that entry.
};

/// Returns the last message of a node that cannot apply a log entry, with the remedies in the order to try them.
std::string failed_entry_message(log_index, term_number, std::string_view why);

}  // namespace coterie::engine
