#include "base/text_encoding.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include <fmt/format.h>
#include <boost/endian/conversion.hpp>
#include <boost/locale/utf.hpp>

namespace coterie {

namespace {

constexpr std::array<byte_order_mark, 3> known_marks{{{"\xef\xbb\xbf", text_encoding::utf8},
                                                      {"\xff\xfe", text_encoding::utf16_little},
                                                      {"\xfe\xff", text_encoding::utf16_big}}};

bool is_incomplete_mark(std::string_view text) {
  return std::ranges::any_of(
      known_marks, [&](const auto& mark) { return text.size() < mark.bytes.size() && mark.bytes.starts_with(text); });
}

}  // namespace

byte_order_mark byte_order_mark_of(std::string_view text) {
  const auto* found = std::ranges::find_if(known_marks, [&](const auto& mark) { return text.starts_with(mark.bytes); });
  return found != known_marks.end() ? *found : byte_order_mark{};
}

result<void> text_decoder::add(std::string_view part, bool is_last, std::string& to) {
  pending_ += part;
  if (!encoding_) {
    if (!is_last && is_incomplete_mark(pending_)) return {};
    const auto mark = byte_order_mark_of(pending_);
    encoding_ = mark.encoding;
    pending_.erase(0, mark.bytes.size());
  }
  const auto start = to.size();
  if (encoding_ == text_encoding::utf8) {
    to += pending_;
    pending_.clear();
  } else if (auto converted = convert_utf16(is_last, to); !converted) {
    return converted;
  }
  return check_first_line(std::string_view(to).substr(start));
}

result<void> text_decoder::convert_utf16(bool is_last, std::string& to) {
  namespace utf = boost::locale::utf;
  std::u16string units(pending_.size() / 2, u'\0');
  for (std::size_t i = 0; i < units.size(); ++i) {
    const auto* unit = reinterpret_cast<const unsigned char*>(&pending_[2 * i]);
    units[i] = encoding_ == text_encoding::utf16_little ? boost::endian::load_little_u16(unit)
                                                        : boost::endian::load_big_u16(unit);
  }
  auto done = units.cbegin();
  utf::code_point point = 0;
  for (auto next = done;; done = next) {
    point = utf::utf_traits<char16_t>::decode(next, units.cend());
    if (!utf::is_valid_codepoint(point)) break;
    utf::utf_traits<char>::encode(point, std::back_inserter(to));
    if (point == '\n') ++line_;
  }
  pending_.erase(0, 2 * static_cast<std::size_t>(done - units.cbegin()));
  if (point == utf::illegal || (is_last && !pending_.empty()))
    return fail(errc::bad_argument,
                fmt::format("line {} has half of a UTF-16 character: correct it, or save the text again", line_));
  return {};
}

// The byte after the LF counts as part of the line, because it is the LF's second half in little-endian UTF-16.
result<void> text_decoder::check_first_line(std::string_view converted) {
  for (const char c : converted) {
    if (is_first_line_checked_) break;
    if (c == '\0')
      return fail(errc::bad_argument,
                  "line 1 has a zero byte, so this is probably UTF-16 without a byte order mark, UTF-32 or binary "
                  "data: save the text as UTF-8");
    is_first_line_checked_ = has_line_end_;
    has_line_end_ = c == '\n';
  }
  return {};
}

result<std::string> decode_text(std::string_view saved) {
  std::string text;
  return text_decoder().add(saved, true, text).map([&] { return std::move(text); });
}

}  // namespace coterie
