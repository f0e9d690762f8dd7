#include "runtime/warning_list.hpp"

#include <utility>

namespace coterie::runtime {

void warning_list::set(source of, wire::conditions found) {
  auto& known = by_source_[of];
  if (known == found) return;
  known = std::move(found);
  wire::conditions all;
  for (const auto& [from, list] : by_source_) all.insert(all.end(), list.begin(), list.end());
  changed_({std::move(all)});
}

}  // namespace coterie::runtime
