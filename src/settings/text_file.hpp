// Reads text as editors save it, in any of the usual encodings and with any line endings. It knows no file format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace coterie::settings {

/// Makes UTF-8 of what comes in parts: a byte-order mark goes, UTF-16 is converted, with or without such a mark.
class text_decoder {
 public:
  void add(std::string_view bytes, std::string& to);
  /// No more comes.
  void end(std::string& to);

 private:
  enum class kind : std::uint8_t { unknown, utf8, little, big };
  void convert(std::string& to);
  kind kind_ = kind::unknown;
  std::string rest_;
};

/// Returns a whole file as UTF-8. Fails with errc::bad_argument if it cannot be read, is too large or is not text.
result<std::string> read_text(const std::string& file, std::size_t max_bytes = 1u << 20);
/// Replaces a leading ~ with the user's home directory.
std::string expand_home(const std::string& path);

}  // namespace coterie::settings
