// Decides where a page of a list ends. It does not know what the items are.
#pragma once

#include <cstddef>

#include "wire/frame.hpp"
#include "wire/reading.hpp"

namespace coterie::engine {

/// A page ends at the requested number of items, or earlier if its response would not fit a frame.
class page_budget {
 public:
  /// `used` is the encoded size of what the response contains already.
  explicit page_budget(const wire::page& part, std::size_t used = 0) : max_items_(part.max), bytes_(used) {}

  bool is_full() const { return max_items_ != 0 && items_ == max_items_; }
  /// Counts an item of at most this encoded size, or returns false if it belongs to the next page. The first item
  /// always fits. A request without a maximum gets all items, because its sender does not ask for further pages.
  bool take(std::size_t size) {
    constexpr std::size_t envelope_bytes = 1'024;
    const bool fits = envelope_bytes + bytes_ + size <= wire::max_frame_body(wire::frame_kind::response);
    if (is_full() || (!fits && max_items_ != 0 && items_ != 0)) return false;
    ++items_;
    bytes_ += size;
    return true;
  }

 private:
  std::size_t max_items_, bytes_, items_ = 0;
};

}  // namespace coterie::engine
