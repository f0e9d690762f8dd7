#include "shell/screen.hpp"

#include <algorithm>
#include <limits>
#include <string>

#include <sys/ioctl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {

struct screen_size {
  std::ptrdiff_t rows = std::numeric_limits<int>::max(), columns = std::numeric_limits<int>::max();
};

/// The last row is left to the cursor, because writing a newline there would scroll the screen.
screen_size usable_screen() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) return {};
  return {std::max(size.ws_row - 1, 2), size.ws_col};
}

/// Drops the characters beyond the screen, which would overwrite its last column, and keeps all colour sequences.
std::string truncated(std::string_view line, std::ptrdiff_t columns) {
  std::string kept;
  bool is_colour = false;
  for (const char c : line) {
    is_colour = is_colour || c == '\x1b';
    if (!is_colour && (static_cast<unsigned char>(c) & 0xc0) != 0x80) --columns;
    if (is_colour || columns >= 0) kept += c;
    is_colour = is_colour && c != 'm';
  }
  return kept;
}

/// Each row is erased just before it is written, which flickers less than clearing the whole screen.
std::string screen_rows(std::string_view text, screen_size size) {
  const auto total = std::ranges::count(text, '\n');
  const auto shown = total <= size.rows ? total : size.rows - 1;
  std::string rows;
  for (std::ptrdiff_t i = 0; i < shown; ++i) {
    const auto length = text.find('\n');
    rows += fmt::format("\x1b[K{}\n", truncated(text.substr(0, length), size.columns));
    text.remove_prefix(length + 1);
  }
  return shown == total ? rows : fmt::format("{}\x1b[K... and {} more lines\n", rows, total - shown);
}

}  // namespace

void redraw_screen(std::string_view body, std::string_view footer) {
  const auto [rows, columns] = usable_screen();
  const auto footer_rows =
      std::min(std::ranges::count(footer, '\n'), std::max(rows / 2, rows - std::ranges::count(body, '\n')));
  // Line wrapping is restored in the same write, so that an interrupt leaves the terminal as it was.
  print_text(fmt::format("\x1b[H\x1b[?7l{}{}\x1b[?7h\x1b[J", screen_rows(body, {rows - footer_rows, columns}),
                         screen_rows(footer, {footer_rows, columns})));
}

}  // namespace coterie::command
