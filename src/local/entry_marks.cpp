#include "local/entry_marks.hpp"

#include "local/cache_table.hpp"

namespace coterie::local {

void entry_marks::add(cache_entry& e, time ends, const std::vector<std::string>& marks) {
  if (ends == time::max() && marks.empty()) return;
  e.own = std::make_unique<own>(own{ends, {}});
  e.own->marks.reserve(marks.size());
  if (ends != time::max()) by_end_.emplace(ends, &e);
  for (const auto& mark : marks) {
    const auto it = by_mark_.try_emplace(mark).first;
    if (it->second.insert(&e).second) e.own->marks.push_back(it);
  }
}

void entry_marks::remove(cache_entry& e) noexcept {
  if (!e.own) return;
  by_end_.erase({e.own->ends, &e});
  for (const auto it : e.own->marks) {
    it->second.erase(&e);
    if (it->second.empty()) by_mark_.erase(it);
  }
  e.own.reset();
}

cache_entry* entry_marks::marked(std::string_view mark) const {
  const auto it = by_mark_.find(mark);
  return it == by_mark_.end() || it->second.empty() ? nullptr : *it->second.begin();
}

}  // namespace coterie::local
