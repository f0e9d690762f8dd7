// How a cache hashes and compares keys. Most are short, and need no call then: they are two words that may overlap.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "base/hash.hpp"

namespace coterie::local {

/// All bytes of a key of 4 to 16.
struct short_key {
  static bool fits(std::string_view key) noexcept { return key.size() >= 4 && key.size() <= 16; }
  static short_key of(std::string_view key) noexcept {
    return key.size() <= 8 ? ends<std::uint32_t>(key) : ends<std::uint64_t>(key);
  }
  template <class Word>
  static short_key ends(std::string_view key) noexcept {
    Word first = 0, last = 0;
    std::memcpy(&first, key.data(), sizeof first);
    std::memcpy(&last, key.data() + key.size() - sizeof last, sizeof last);
    return {first, last};
  }
  friend bool operator==(const short_key&, const short_key&) = default;

  std::uint64_t first, last;
};

inline bool same_key(std::string_view a, std::string_view b) noexcept {
  if (a.size() != b.size()) return false;
  if (!short_key::fits(b)) [[unlikely]]
    return a == b;
  return short_key::of(a) == short_key::of(b);
}

/// For this process alone.
inline std::uint64_t key_hash(std::string_view key) noexcept {
  if (!short_key::fits(key)) [[unlikely]]
    return hash64(key);
  const auto [first, last] = short_key::of(key);
  const auto fold = [](std::uint64_t x) { return x ^ x >> 32; };
  const auto both = first * 0x94d0'49bb'1331'11eb ^ (std::rotl(last * 0xbf58'476d'1ce4'e5b9, 23) + key.size());
  return fold(fold(both) * 0x9e37'79b9'7f4a'7c15);
}

}  // namespace coterie::local
