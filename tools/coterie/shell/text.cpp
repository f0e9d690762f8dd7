#include "shell/text.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <fstream>

#include <poll.h>
#include <pwd.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"

namespace coterie::command {

namespace {
constexpr std::size_t longest_line = 16u << 20;
constexpr std::size_t most_before_first_lf = 2u << 20;  // This is more than any message may have.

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

// ---- encodings -----------------------------------------------------------------------------------------------------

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

std::string read_standard_input(const char* what, std::size_t max) {
  std::string all;
  std::array<char, 4096> part{};
  for (;;) {
    const auto n = ::read(STDIN_FILENO, part.data(), part.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) throw command_error(failed, "can't read standard input: " + reason(errno));
    if (n == 0) return all;
    all.append(part.data(), static_cast<std::size_t>(n));
    if (all.size() > max)
      throw command_error(
          failed,
          fmt::format(
              "the {0} is longer than {1} bytes: store the data elsewhere, and use a reference to it as the {0}", what,
              max));
  }
}

std::string read_text(const std::string& file, std::size_t max_bytes) {
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::string all(max_bytes + 1, '\0');
  in.read(all.data(), static_cast<std::streamsize>(all.size()));
  all.resize(static_cast<std::size_t>(in.gcount()));
  if (!in.is_open() || in.bad())
    throw command_error(wrong_usage, fmt::format("cannot read {} ({}): check the path and its permissions", file,
                                                 reason(errno != 0 ? errno : EISDIR)));
  if (all.size() > max_bytes)
    throw command_error(wrong_usage,
                        fmt::format("{} has more than {} KiB: check that it is the right file", file, max_bytes >> 10));
  std::string text;
  text_decoder d;
  d.add(all, text);
  d.end(text);
  if (text.find('\n') == text.npos) std::ranges::replace(text, '\r', '\n');
  if (const auto zero = text.find('\0'); zero != text.npos)
    throw command_error(
        wrong_usage, fmt::format("{}: line {} has a zero byte: the file must be text in UTF-8 or UTF-16", file,
                                 std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(zero), '\n') + 1));
  return text;
}

// ---- lines ---------------------------------------------------------------------------------------------------------

bool line_source::read(bool wait) {
  if (ended_) return false;
  pollfd p{fd_, POLLIN, 0};
  if (::poll(&p, 1, wait ? -1 : 0) <= 0) return false;
  std::array<char, 65'536> room;
  const auto n = ::read(fd_, room.data(), room.size());
  if (n < 0 && (errno == EINTR || errno == EAGAIN)) return true;
  if (n < 0) throw command_error(failed, "cannot read the input: " + reason(errno));
  text_.erase(0, std::exchange(at_, 0));
  if (n > 0) {
    decoder_.add({room.data(), static_cast<std::size_t>(n)}, text_);
  } else {
    decoder_.end(text_);
    ended_ = true;
  }
  if (line_end_ == 0 && text_.find('\n') != text_.npos) line_end_ = '\n';
  if (line_end_ == 0 && (ended_ || text_.size() > most_before_first_lf)) line_end_ = '\r';
  if (line_end_ == '\r') std::ranges::replace(text_, '\r', '\n');
  if (text_.size() > longest_line && text_.find('\n') == text_.npos)
    throw command_error(wrong_usage, "a line has more than 16 MiB: split the input into shorter lines");
  return true;
}

std::optional<std::string> line_source::next() {
  for (;;) {
    auto end = text_.find('\n', at_);
    if (end == text_.npos && ended_) {
      if (at_ == text_.size()) return std::nullopt;
      end = text_.size();
    }
    if (end == text_.npos) {
      read(true);
      continue;
    }
    auto line = text_.substr(at_, end - at_);
    at_ = std::min(end + 1, text_.size());
    if (line.ends_with('\r')) line.pop_back();
    return line;
  }
}

bool line_source::ready() {
  while (text_.find('\n', at_) == text_.npos)
    if (!read(false)) return ended_ && at_ < text_.size();
  return true;
}

std::vector<std::string> line_source::next_batch() {
  constexpr std::size_t most_lines = 1'000, enough_bytes = 512u << 10;
  std::vector<std::string> lines;
  std::size_t size = 0;
  while (auto line = next()) {
    size += line->size();
    lines.push_back(std::move(*line));
    if (lines.size() >= most_lines || size >= enough_bytes || !ready()) break;
  }
  return lines;
}

// ---- words ---------------------------------------------------------------------------------------------------------

std::string cut(std::string_view s, std::size_t size) {
  if (s.size() > size) {
    while (size > 0 && (static_cast<unsigned char>(s[size]) & 0xc0) == 0x80) --size;
    s = s.substr(0, size);
  }
  return std::string(s);
}

std::string beginning_of(const std::string& text, std::size_t size) {
  return cut(text, size) + (text.size() > size ? "..." : "");
}

std::string expand_home(const std::string& path) {
  if (path != "~" && !path.starts_with("~/")) return path;
  const char* home = std::getenv("HOME");
  if (home == nullptr || *home == '\0') {
    const auto* user = ::getpwuid(::geteuid());
    home = user != nullptr ? user->pw_dir : nullptr;
  }
  return home == nullptr ? path : home + path.substr(1);
}

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("_-./:,").find(c) != std::string::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  std::string quoted = "'";
  for (const char c : text) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

}  // namespace coterie::command
