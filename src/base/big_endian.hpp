// Numbers in keys: big endian, so that byte order is their order.
#pragma once

#include <cstdint>
#include <optional>

#include <boost/endian/conversion.hpp>

#include "base/bytes.hpp"

namespace coterie {

inline void put_big_endian(bytes& to, std::uint64_t v) {
  to.resize(to.size() + 8);
  boost::endian::store_big_u64(reinterpret_cast<unsigned char*>(&to[to.size() - 8]), v);
}
inline bytes big_endian(std::uint64_t v) {
  bytes b;
  put_big_endian(b, v);
  return b;
}
/// nullopt unless there are exactly 8 bytes.
inline std::optional<std::uint64_t> from_big_endian(byte_view b) {
  if (b.size() != 8) return std::nullopt;
  return boost::endian::load_big_u64(reinterpret_cast<const unsigned char*>(b.data()));
}

}  // namespace coterie
