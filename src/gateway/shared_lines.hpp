// Keeps the line of an event that several streams send, so that it is not serialized again for each of them. It knows
// nothing of routes or callers: a stream finds a line only by presenting all the data in it. For the hub's thread only.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_budget.hpp"
#include "gateway/hub.hpp"

namespace coterie::gateway {

/// Everything that a line depends on, beginning with its type. It refers to the texts, and does not copy them.
struct line_source {
  std::initializer_list<std::string_view> texts;
  std::array<std::uint64_t, 3> numbers{};
};

/// A line is kept only once a second stream has built it, so an event with a single recipient is never copied. The
/// lines count against the memory budget. All of them are dropped when they fill their part of it, and after
/// `lifetime`.
class shared_lines {
 public:
  static constexpr duration lifetime = 250ms;

  explicit shared_lines(hub&);

  /// Returns the line that was built from the same source, or null. It is valid until the hub's next event or offer().
  const std::string* find(const line_source&) const;
  /// Notes that a stream has built this line, and keeps it if that has happened before and there is room.
  void offer(const line_source&, std::string line);

 private:
  struct kept_line {
    std::vector<std::string> texts;
    decltype(line_source::numbers) numbers;
    std::string line;
  };
  void clear();

  const std::size_t capacity_;
  std::array<std::uint64_t, 4'096> offered_{};  // Each hash replaces an earlier one at its position.
  std::map<std::uint64_t, kept_line> kept_;     // by the hash of the source
  reservation memory_;
  alarm expiry_;
};

}  // namespace coterie::gateway
