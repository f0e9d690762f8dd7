// Unsigned numbers in frames, log entries and the store's files, with the lowest byte first.
#pragma once

#include <concepts>

#include <boost/endian/conversion.hpp>

namespace coterie {

template <std::unsigned_integral T>
T load_little(const void* from) {
  return boost::endian::endian_load<T, sizeof(T), boost::endian::order::little>(
      static_cast<const unsigned char*>(from));
}

template <std::unsigned_integral T>
void store_little(void* to, T v) {
  boost::endian::endian_store<T, sizeof(T), boost::endian::order::little>(static_cast<unsigned char*>(to), v);
}

/// Appends to a string or a byte vector.
template <class Buffer, std::unsigned_integral T>
void append_little(Buffer& to, T v) {
  to.resize(to.size() + sizeof v);
  store_little(&to[to.size() - sizeof v], v);
}

}  // namespace coterie
