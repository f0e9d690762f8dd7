#include "shell/wrap.hpp"

#include <algorithm>
#include <cstddef>
#include <limits>

#include <sys/ioctl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/utf8.hpp"

namespace coterie::command {

namespace {

std::size_t terminal_columns() {
  winsize size{};
  const bool is_known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  return is_known ? size.ws_col : std::numeric_limits<std::size_t>::max();
}

/// On a narrow terminal, the space below a long label is used too.
std::size_t indent_after(std::size_t label_width) {
  constexpr std::size_t min_text_columns = 30, narrow_indent = 4;
  return label_width + min_text_columns <= terminal_columns() ? label_width : std::min(label_width, narrow_indent);
}

std::size_t width_of_text(std::string_view text) { return points_of(text).value_or(text.size()); }

std::string_view first_unbreakable(std::string_view text) {
  const auto closing = text.starts_with('`') ? text.find('`', 1) : text.npos;
  return text.substr(0, text.find(' ', closing == text.npos ? 0 : closing));
}

}  // namespace

std::string wrapped(std::string_view label, std::string_view text, colour label_colour) {
  const auto columns = terminal_columns();
  auto column = width_of_text(label);
  const auto indent = indent_after(column);
  auto lines = paint(label_colour, label);
  for (std::string_view space; !text.empty(); space = " ") {
    const auto word = first_unbreakable(text);
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    if (column > indent && column + space.size() + width_of_text(word) > columns) {
      lines.append("\n").append(indent, ' ');
      column = indent;
      space = {};
    }
    lines.append(space).append(word);
    column += space.size() + width_of_text(word);
  }
  return lines + "\n";
}

std::string wrapped_remedy(std::size_t label_width, std::string_view remedy) {
  return wrapped(fmt::format("{:>{}}", "  fix: ", indent_after(label_width)), remedy);
}

}  // namespace coterie::command
