#include "runtime/warning_list.hpp"

#include <algorithm>
#include <utility>

namespace coterie::runtime {

std::optional<warning_list::change> warning_list::set(source of, wire::conditions found) {
  auto& known = by_source_[of];
  if (known == found) return std::nullopt;
  change c;
  for (const auto& one : found)
    if (std::ranges::find(known, one) == known.end()) c.added.push_back(message_of(one));
  known = std::move(found);
  for (const auto& [from, list] : by_source_) c.now.all.insert(c.now.all.end(), list.begin(), list.end());
  return c;
}

}  // namespace coterie::runtime
