#include "settings/text_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <system_error>

#include <pwd.h>
#include <unistd.h>

#include <fmt/format.h>

namespace coterie::settings {

namespace {
void put(std::string& to, std::uint32_t c) {
  const auto more = [&](int shift) { to += static_cast<char>(0x80 | ((c >> shift) & 0x3f)); };
  if (c < 0x80) {
    to += static_cast<char>(c);
  } else if (c < 0x800) {
    to += static_cast<char>(0xc0 | (c >> 6));
    more(0);
  } else if (c < 0x10000) {
    to += static_cast<char>(0xe0 | (c >> 12));
    more(6);
    more(0);
  } else {
    to += static_cast<char>(0xf0 | (c >> 18));
    more(12);
    more(6);
    more(0);
  }
}

/// Whether so short a beginning can be nothing else. UTF-16 begins with a mark, or has a zero in its first letter.
bool is_surely_utf8(std::string_view s) {
  if (s == "\n") return true;  // an empty line: nobody writes half a letter
  const bool marked = s.starts_with("\xff\xfe") || s.starts_with("\xfe\xff") || s.starts_with("\xef\xbb");
  return s.size() >= 2 && s[0] != '\0' && s[1] != '\0' && !marked;
}
}  // namespace

void text_decoder::add(std::string_view bytes, std::string& to) {
  rest_ += bytes;
  if (kind_ == kind::unknown && rest_.size() < 4 && is_surely_utf8(rest_)) kind_ = kind::utf8;  // somebody may wait
  if (kind_ == kind::unknown && rest_.size() >= 4) {
    const auto starts = [&](std::string_view mark) { return rest_.starts_with(mark); };
    const auto zeros = [&](std::size_t from) { return rest_[from] == '\0' && rest_[from + 2] == '\0'; };
    const auto letters = [&](std::size_t from) { return rest_[from] != '\0' && rest_[from + 2] != '\0'; };
    kind_ = starts("\xff\xfe") || (zeros(1) && letters(0))   ? kind::little
            : starts("\xfe\xff") || (zeros(0) && letters(1)) ? kind::big
                                                             : kind::utf8;
    if (starts("\xef\xbb\xbf"))
      rest_.erase(0, 3);
    else if (starts("\xff\xfe") || starts("\xfe\xff"))
      rest_.erase(0, 2);
  }
  if (kind_ != kind::unknown) convert(to);
}

void text_decoder::end(std::string& to) {
  if (kind_ == kind::unknown) {
    if (rest_.starts_with("\xef\xbb\xbf")) rest_.erase(0, 3);
    if (rest_ == "\xff\xfe" || rest_ == "\xfe\xff") rest_.clear();
    kind_ = kind::utf8;
  }
  convert(to);
  if (!rest_.empty()) put(to, 0xfffd);  // half a character
  rest_.clear();
}

void text_decoder::convert(std::string& to) {
  if (kind_ == kind::utf8) {
    to += rest_;
    rest_.clear();
    return;
  }
  const auto unit = [&](std::size_t at) {
    const auto a = static_cast<unsigned char>(rest_[at]), b = static_cast<unsigned char>(rest_[at + 1]);
    return static_cast<std::uint32_t>(kind_ == kind::little ? b << 8 | a : a << 8 | b);
  };
  std::size_t at = 0;
  while (at + 2 <= rest_.size()) {
    const auto first = unit(at);
    if (first < 0xd800 || first > 0xdfff) {
      put(to, first);
      at += 2;
      continue;
    }
    if (first < 0xdc00 && at + 4 > rest_.size()) break;
    const auto second = first < 0xdc00 ? unit(at + 2) : 0;
    const bool pair = second >= 0xdc00 && second <= 0xdfff;
    put(to, pair ? 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00) : 0xfffd);
    at += pair ? 4 : 2;
  }
  rest_.erase(0, at);
}

result<std::string> read_text(const std::string& file, std::size_t max_bytes) {
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::string all(max_bytes + 1, '\0');
  in.read(all.data(), static_cast<std::streamsize>(all.size()));
  all.resize(static_cast<std::size_t>(in.gcount()));
  if (!in.is_open() || in.bad())
    return fail(errc::bad_argument, fmt::format("cannot read {} ({}): check the path and its permissions", file,
                                                std::generic_category().message(errno != 0 ? errno : EISDIR)));
  if (all.size() > max_bytes)
    return fail(errc::bad_argument,
                fmt::format("{} has more than {} KiB: check that it is the right file", file, max_bytes >> 10));
  std::string text;
  text_decoder d;
  d.add(all, text);
  d.end(text);
  if (text.find('\n') == text.npos) std::ranges::replace(text, '\r', '\n');
  if (const auto zero = text.find('\0'); zero != text.npos)
    return fail(errc::bad_argument,
                fmt::format("{}: line {} has a zero byte: the file must be text in UTF-8 or UTF-16", file,
                            std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(zero), '\n') + 1));
  return text;
}

std::string expand_home(const std::string& path) {
  if (path != "~" && !path.starts_with("~/")) return path;
  const char* home = std::getenv("HOME");
  passwd account{};
  std::array<char, 16'384> strings{};
  if (home == nullptr || *home == '\0') {
    passwd* user = nullptr;
    ::getpwuid_r(::geteuid(), &account, strings.data(), strings.size(), &user);
    home = user != nullptr ? user->pw_dir : nullptr;
  }
  return home == nullptr ? path : home + path.substr(1);
}

}  // namespace coterie::settings
