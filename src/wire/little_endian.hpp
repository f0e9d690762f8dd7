// Unsigned numbers in the bytes of frames and log entries, the lowest byte first.
#pragma once

#include <concepts>
#include <cstddef>

namespace coterie::wire {

template <std::unsigned_integral T>
T load(const std::byte* from) {
  T v = 0;
  for (std::size_t i = 0; i < sizeof(T); ++i) v |= static_cast<T>(from[i]) << (8 * i);
  return v;
}

template <std::unsigned_integral T>
void store(std::byte* to, T v) {
#pragma GCC unroll 8
  for (std::size_t i = 0; i < sizeof(T); ++i) to[i] = static_cast<std::byte>(v >> (8 * i));
}

}  // namespace coterie::wire
