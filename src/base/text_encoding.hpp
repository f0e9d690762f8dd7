// The encoding of a text file or stream. Its byte order mark alone selects it, and a text without one is UTF-8.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace coterie {

enum class text_encoding : std::uint8_t { utf8, utf16_little, utf16_big };

struct byte_order_mark {
  std::string_view bytes;  ///< This is empty if the text has no mark.
  text_encoding encoding = text_encoding::utf8;
};

byte_order_mark byte_order_mark_of(std::string_view text);

/// Converts a text that arrives in parts to UTF-8 without a mark. UTF-8 passes through unchecked.
class text_decoder {
 public:
  /// Appends the complete characters to `to`. Fails with errc::bad_argument, naming the line, if UTF-16 is invalid, or
  /// if the first line has a zero byte. Do not call it again after a failure or the last part.
  result<void> add(std::string_view part, bool is_last, std::string& to);

 private:
  result<void> convert_utf16(bool is_last, std::string& to);
  result<void> check_first_line(std::string_view converted);

  std::optional<text_encoding> encoding_;
  std::string pending_;
  std::size_t line_ = 1;  // Only UTF-16 counts its lines.
  bool has_line_end_ = false, is_first_line_checked_ = false;
};

/// Converts a whole text, as text_decoder does.
result<std::string> decode_text(std::string_view);

}  // namespace coterie
