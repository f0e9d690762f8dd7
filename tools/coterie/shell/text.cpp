#include "shell/text.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/deferred_signals.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {
constexpr std::size_t longest_line = 16u << 20;
constexpr std::size_t most_before_first_lf = 2u << 20;  // This is more than any message may have.
}  // namespace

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
  auto text = settings::read_text(file, max_bytes);
  if (!text) throw command_error(wrong_usage, text.error().message);
  return std::move(*text);
}

// ---- lines ---------------------------------------------------------------------------------------------------------

bool line_source::read(bool wait) {
  if (ended_) return false;
  std::array p{pollfd{fd_, POLLIN, 0}, pollfd{signals_ != nullptr ? signals_->fd() : -1, POLLIN, 0}};
  if (::poll(p.data(), p.size(), wait ? -1 : 0) <= 0) return false;
  if (signals_ != nullptr) signals_->check();
  std::array<char, 65'536> room;
  const auto n = ::read(fd_, room.data(), room.size());
  if (n < 0 && (errno == EINTR || errno == EAGAIN)) return true;
  if (n < 0) throw command_error(failed, "cannot read the input: " + reason(errno));
  text_.erase(0, std::exchange(at_, 0));
  ended_ = n == 0;
  if (const auto added = decoder_.add({room.data(), static_cast<std::size_t>(n)}, ended_, text_); !added)
    throw command_error(wrong_usage, added.error().message);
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

}  // namespace coterie::command
