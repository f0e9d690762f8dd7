// Decides whether entries have expired before a node's cursor reached them. It neither stores nor moves a cursor.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/result.hpp"
#include "kernel/log/recovery.hpp"
#include "machine/machine.hpp"

namespace coterie::engine {

struct cursor_gap {
  failure report;
  std::uint64_t end = 0;       ///< A caller that has handled the ids up to this one has handled the whole gap.
  std::optional<cursor> past;  ///< The cursor after the gap. It is empty if the journal no longer exists.
};

/// Returns the gap after a cursor, if it has one. An empty `consumer` is the node's default cursor.
std::optional<cursor_gap> gap_after(cursor, std::string_view journal, std::string_view consumer,
                                    const machine::machine&);

}  // namespace coterie::engine
