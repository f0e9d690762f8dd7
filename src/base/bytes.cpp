#include "base/bytes.hpp"

#include <array>
#include <cstdint>

#include <boost/algorithm/hex.hpp>

namespace coterie {

namespace {
/// The value of each hexadecimal digit, and -1 for other characters. Random digits defeat branch prediction, which
/// makes boost::algorithm::unhex ten times as slow as this table.
constexpr auto digit_values = [] {
  std::array<std::int8_t, 256> values{};
  values.fill(-1);
  for (std::int8_t i = 0; i < 16; ++i) values["0123456789abcdef"[i]] = values["0123456789ABCDEF"[i]] = i;
  return values;
}();

int value_of_digit(char c) { return digit_values[static_cast<unsigned char>(c)]; }
}  // namespace

std::string to_hex(byte_view b) {
  std::string out(2 * b.size(), '\0');
  boost::algorithm::hex_lower(as_text(b), out.data());
  return out;
}

bool from_hex(std::string_view digits, std::span<std::byte> out) {
  if (digits.size() != 2 * out.size()) return false;
  for (std::size_t i = 0; i < out.size(); ++i) {
    const int high = value_of_digit(digits[2 * i]), low = value_of_digit(digits[2 * i + 1]);
    if (high < 0 || low < 0) return false;
    out[i] = static_cast<std::byte>(high * 16 + low);
  }
  return true;
}

}  // namespace coterie
