// Jobs that have something to begin, by what that needs of a node: whoever waits for nodes that are busy stands in
// nobody else's way. Knows no jobs, only names and times.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.hpp"

namespace coterie::machine {

class job_lines {
 public:
  /// When it may begin, and whose it is: the job's id, or of the first in a line the line's name.
  using place = std::pair<wall_time, std::string_view>;
  using line = std::set<place>;

  const line& of(std::string_view name) const { return lines_.find(name)->second; }
  /// The first of each line.
  const std::set<place>& heads() const { return heads_; }

  /// `id` outlives its place.
  void add(const std::string& name, wall_time from, std::string_view id) {
    const auto it = lines_.try_emplace(name).first;
    change(it, [&](line& l) { l.emplace(from, id); });
  }
  void remove(const std::string& name, wall_time from, std::string_view id) {
    const auto it = lines_.find(name);
    change(it, [&](line& l) { l.erase({from, id}); });
    if (it->second.empty()) lines_.erase(it);
  }

 private:
  using map = std::map<std::string, line, std::less<>>;
  template <class F>
  void change(map::iterator it, F f) {
    auto& l = it->second;
    if (!l.empty()) heads_.erase({l.begin()->first, it->first});
    f(l);
    if (!l.empty()) heads_.emplace(l.begin()->first, it->first);
  }

  map lines_;
  std::set<place> heads_;
};

}  // namespace coterie::machine
