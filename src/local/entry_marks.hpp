// What entries of a cache have of their own, where its host says so: an end, and marks by which they go together.
// Whoever changes it is alone.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::local {

struct cache_entry;

class entry_marks {
 public:
  using time = std::chrono::steady_clock::time_point;
  using by_mark = std::map<std::string, std::set<cache_entry*>, std::less<>>;
  /// An entry has one of these while it is known here.
  struct own {
    time ends = time::max();
    std::vector<by_mark::iterator> marks;
  };

  /// Of an entry that has none. When it throws, remove() has to follow.
  void add(cache_entry&, time ends, const std::vector<std::string>& marks);
  void remove(cache_entry&) noexcept;
  /// Any one with that mark; null when there is none.
  cache_entry* marked(std::string_view mark) const;
  /// The one that ends first; null when none has an end.
  cache_entry* first_to_end() const { return by_end_.empty() ? nullptr : by_end_.begin()->second; }

 private:
  by_mark by_mark_;
  std::set<std::pair<time, cache_entry*>> by_end_;
};

}  // namespace coterie::local
