#include "kernel/current_work.hpp"

#include <fmt/format.h>

namespace coterie::engine {

std::string failed_entry_message(log_index index, term_number term, std::string_view why) {
  return fmt::format(
      "internal error in log entry {0} of term {1} ({2}): restart this node, and upgrade it if it stops again. Only if "
      "coterie status --verbose then shows no node that has applied this entry, use coterie cluster recover. Only if "
      "that fails or skips the entry, use coterie cluster recover --before {0}, which omits writes; see "
      "docs/how-to/troubleshooting.md",
      index.value, term.value, why);
}

}  // namespace coterie::engine
