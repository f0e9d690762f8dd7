#include "base/bytes.hpp"

#include <boost/algorithm/hex.hpp>

namespace coterie {

std::string to_hex(byte_view b) {
  std::string out(2 * b.size(), '\0');
  boost::algorithm::hex_lower(as_text(b), out.data());
  return out;
}

bool from_hex(std::string_view digits, std::span<std::byte> out) {
  if (digits.size() != 2 * out.size()) return false;
  try {
    boost::algorithm::unhex(digits, reinterpret_cast<unsigned char*>(out.data()));
    return true;
  } catch (const boost::algorithm::hex_decode_error&) {
    return false;
  }
}

}  // namespace coterie
