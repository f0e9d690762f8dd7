// Numbers as the write-ahead log and what stands in it have them. Private to src/store.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace coterie {

/// In place of what is there.
template <class T>
void put_at(std::string& to, std::size_t at, T v) {
  char* const out = &to[at];
#pragma GCC unroll 8
  for (std::size_t i = 0; i < sizeof v; ++i) out[i] = static_cast<char>(v >> (8 * i));
}
template <class T>
void put(std::string& to, T v) {
  const auto at = to.size();
  to.resize(at + sizeof v);
  put_at(to, at, v);
}
template <class T>
T get(std::string_view from, std::size_t at) {
  T v = 0;
  for (std::size_t i = 0; i < sizeof v; ++i)
    v |= static_cast<T>(static_cast<T>(static_cast<unsigned char>(from[at + i])) << (8 * i));
  return v;
}

}  // namespace coterie
