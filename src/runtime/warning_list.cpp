#include "runtime/warning_list.hpp"

#include <utility>

namespace coterie::runtime {

void warning_list::set(source of, wire::conditions found, const void* owner) {
  const bool is_same = std::exchange(by_source_[{of, owner}], found) == found;
  if (found.empty()) by_source_.erase({of, owner});
  if (is_same) return;
  wire::conditions all;
  for (const auto& [from, list] : by_source_) all.insert(all.end(), list.begin(), list.end());
  changed_({std::move(all)});
}

}  // namespace coterie::runtime
