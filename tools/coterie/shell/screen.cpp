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

/// The last row is left to the cursor, because writing a newline there would scroll the screen.
std::ptrdiff_t usable_screen_rows() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0) return std::numeric_limits<int>::max();
  return std::max(size.ws_row - 1, 2);
}

/// Each row is erased just before it is written, which flickers less than clearing the whole screen.
std::string screen_rows(std::string_view text, std::ptrdiff_t max_rows) {
  const auto total = std::ranges::count(text, '\n');
  const auto shown = total <= max_rows ? total : max_rows - 1;
  std::string rows;
  for (std::ptrdiff_t i = 0; i < shown; ++i) {
    const auto length = text.find('\n') + 1;
    rows.append("\x1b[K").append(text.substr(0, length));
    text.remove_prefix(length);
  }
  return shown == total ? rows : fmt::format("{}\x1b[K... and {} more lines\n", rows, total - shown);
}

}  // namespace

void redraw_screen(std::string_view body, std::string_view footer) {
  const auto rows = usable_screen_rows();
  const auto footer_rows =
      std::min(std::ranges::count(footer, '\n'), std::max(rows / 2, rows - std::ranges::count(body, '\n')));
  // Line wrapping is restored in the same write, so that an interrupt leaves the terminal as it was.
  print_text(fmt::format("\x1b[H\x1b[?7l{}{}\x1b[?7h\x1b[J", screen_rows(body, rows - footer_rows),
                         screen_rows(footer, footer_rows)));
}

}  // namespace coterie::command
