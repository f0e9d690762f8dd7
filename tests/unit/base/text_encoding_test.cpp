// Byte order marks, UTF-16 and hexadecimal digits.
#include "base/text_encoding.hpp"

#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "catch.hpp"

using namespace coterie;
using namespace std::string_view_literals;

namespace {

/// Returns the text or the error, and checks that the size of the parts makes no difference.
std::string decoded_in_parts(std::string_view saved) {
  const auto whole = decode_text(saved);
  const auto expected = whole ? *whole : whole.error().message;
  for (std::size_t size = 1; size <= saved.size(); ++size) {
    text_decoder decoder;
    std::string text;
    result<void> added;
    for (std::size_t at = 0; added && at < saved.size(); at += size)
      added = decoder.add(saved.substr(at, size), false, text);
    if (added) added = decoder.add({}, true, text);
    CHECK((added ? text : added.error().message) == expected);
  }
  return expected;
}

}  // namespace

TEST_CASE("a byte order mark selects the encoding, and is removed") {
  const std::string text = "a\xc3\xa4\n\xf0\x9f\x98\x80";
  CHECK(decoded_in_parts(text) == text);
  CHECK(decoded_in_parts("\xef\xbb\xbf" + text) == text);
  CHECK(decoded_in_parts("\xff\xfe\x61\0\xe4\0\n\0\x3d\xd8\0\xde"sv) == text);
  CHECK(decoded_in_parts("\xfe\xff\0\x61\0\xe4\0\n\xd8\x3d\xde\0"sv) == text);
  for (const auto* only_mark : {"", "\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"}) CHECK(decoded_in_parts(only_mark).empty());
}

TEST_CASE("a text without a mark passes unchanged, even if it is not UTF-8") {
  for (const auto text : {"\xef\xbb"sv, "\xff"sv, "\xef\xbb\n"sv, "t\xe4glich"sv, "a\nb\0c"sv})
    CHECK(decoded_in_parts(text) == text);
}

TEST_CASE("a zero byte in the first line is refused with its likely cause") {
  for (const auto saved : {"a\0\n\0"sv, "\0a\0\n"sv, "\n\0a\0"sv, "\x2d\x4e\n\0"sv, "\xff\xfe\0\0a\0\0\0"sv})
    CHECK(decoded_in_parts(saved).starts_with("line 1 has a zero byte, so this is probably UTF-16 without"));
}

TEST_CASE("half of a UTF-16 character is refused with its line") {
  for (const auto half : {"\x3d\xd8"sv, "\x3d\xd8\x61\0"sv, "\0\xde\x61\0"sv, "a"sv})
    CHECK(decoded_in_parts(std::string("\xff\xfe\x61\0\n\0"sv).append(half)).starts_with("line 2 has half"));
}

TEST_CASE("a line is converted without waiting for more input") {
  for (const auto saved : {"\n"sv, "\xef\xbb\xbf\n"sv, "\xff\xfe\n\0"sv}) {
    std::string text;
    REQUIRE(text_decoder().add(saved, false, text));
    CHECK(text == "\n");
  }
}

TEST_CASE("hexadecimal digits are written in lower case, and read in either") {
  bytes read(2);
  REQUIRE(from_hex("0aFf", read));
  CHECK(to_hex(read) == "0aff");
  for (const auto* wrong : {"0a", "0af", "0aff00", "0afg", "0a\xe9z", "\xb0\xb1\xb2\xb3", "0x0a", "+a-f", " aff"})
    CHECK_FALSE(from_hex(wrong, read));
}
