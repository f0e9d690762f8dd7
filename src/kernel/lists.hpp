// Lists a table one page at a time.
#pragma once

#include <cstddef>

#include "wire/reading.hpp"

namespace coterie::engine {

/// Gives `add` the records of a part, which says whether it took them; true when there may be more of them.
template <class Table, class Add>
bool list_part(const Table& all, const wire::page& part, Add add) {
  std::size_t n = 0;
  for (auto it = all.upper_bound(part.after); it != all.end(); ++it) {
    if (part.max != 0 && n == part.max) return true;
    n += add(it->second);
  }
  return false;
}

}  // namespace coterie::engine
