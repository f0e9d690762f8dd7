// The long values that were written or read last, up to a number of bytes: they need no look at the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>

#include "base/hash.hpp"
#include "services/kv/types.hpp"

namespace coterie::engine {

class recent_texts {
 public:
  explicit recent_texts(std::size_t most_bytes) : most_bytes_(most_bytes) {}

  /// Null when that revision of the key is not here. Valid until the next change.
  const std::string* find(std::string_view key, std::uint64_t revision);
  /// Unless a later revision is here.
  void keep(const std::string& key, const std::string& value, std::uint64_t revision);
  void forget(std::string_view key);

 private:
  using list = std::list<machine::kv_text>;
  /// Ordered by the hash, so that a search compares few texts.
  struct hashed_key {
    explicit hashed_key(std::string_view k) : hash(hash64(k)), key(k) {}
    bool operator<(const hashed_key& other) const { return hash != other.hash ? hash < other.hash : key < other.key; }
    std::uint64_t hash;
    std::string_view key;
  };
  void drop(list::iterator);

  std::size_t most_bytes_, bytes_ = 0;
  list by_use_;  // the one that was used last is at the end
  std::map<hashed_key, list::iterator> by_key_;
};

}  // namespace coterie::engine
