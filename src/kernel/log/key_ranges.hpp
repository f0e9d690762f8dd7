// A set of keys of the disk, as ranges.
#pragma once

#include <cstddef>
#include <map>

#include "base/disk.hpp"

namespace coterie::engine {

class key_ranges {
 public:
  /// from <= key < to. Ranges that overlap become one.
  void add(bytes from, bytes to);
  void remove(const bytes& key);
  bool contains(const bytes& key) const { return range_of(key) != ends_.end(); }
  /// Each range's end by its first key.
  const std::map<bytes, bytes>& all() const { return ends_; }

 private:
  std::map<bytes, bytes>::const_iterator range_of(const bytes& key) const;

  std::map<bytes, bytes> ends_;
};

}  // namespace coterie::engine
