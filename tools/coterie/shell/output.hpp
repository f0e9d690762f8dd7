// What people and programs read: tables, times, durations, colours, JSON. Knows nothing of where the data comes from.
#pragma once

#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/duration_text.hpp"
#include "base/time.hpp"
#include "render/items.hpp"
#include "shell/errors.hpp"
#include "wire/request.hpp"

namespace coterie::command {

using render::human;
using render::json;
using render::json_of;
using render::or_null;
using render::parse_rfc3339;
using render::put_bytes;
using render::to_json;
using milliseconds = std::chrono::milliseconds;

/// Now, UTC.
wall_time wall_now();
/// "14:02:06".
std::string clock_of(wall_time);

enum class colour { none, bold, red, green, yellow, grey };
/// With escape codes when standard output is a terminal and NO_COLOR is not set.
std::string paint(colour, std::string_view);
/// The colour of a member's or an outcome's state.
colour colour_of(std::string_view state);
/// A state of wire/states.hpp, in its colour.
template <class State>
std::string painted(State s) {
  const std::string text(to_string(s));
  return paint(colour_of(text), text);
}
bool stdout_is_terminal();

/// Aligned columns below a heading. Control characters in cells are escaped.
class table {
 public:
  struct cell {
    cell(std::string s, colour c = colour::none) : text(std::move(s)), tint(c) {}
    cell(const char* s) : text(s) {}
    std::string text;
    colour tint = colour::none;
  };
  /// Returns a cell with the name of a state, in that state's colour.
  static cell state(std::string_view name) { return {std::string(name), colour_of(name)}; }

  explicit table(const std::vector<std::string>& heading) { add(heading); }
  void add(std::initializer_list<cell> row) { rows_.emplace_back(row); }
  void add(const std::vector<std::string>& row) { rows_.emplace_back(row.begin(), row.end()); }
  std::string text() const;

 private:
  std::vector<std::vector<cell>> rows_;
};

/// Makes users' text harmless to a terminal: control characters and invalid UTF-8 become \n or \x1b. The characters
/// in `kept` stay as they are.
std::string visible(std::string_view, std::string_view kept = {});
/// Returns a document and a line end, on one line unless `indent` is given. All control characters are escaped.
std::string json_text(const json&, int indent = -1);

/// Prints users' data unchanged to a pipe or file, and escaped to a terminal.
void print_data(std::string_view);
/// Writes and flushes the text. The process exits quietly if the reader is gone, and fails on any other write error.
void print_text(std::string_view);
void print(const json&);       ///< a document
void print_line(const json&);  ///< one line
/// A list under its name beside what it is as of, when that was said; else the list alone.
void print_list(const char* name, json list, const std::optional<wire::as_of>&);
/// "as of entry 42, at most 120 ms old".
std::string words(const wire::as_of&);
/// To standard error, with "coterie: " in front. The command goes on.
void complain(std::string_view);
/// The same for what ends the command.
void complain(const command_error&);
/// The line that complain() writes.
std::string complaint(std::string_view);
std::string complaint(const command_error&);
/// From then on each complaint is a document of one line: {"message"}. What ends the command has its "exit_status",
/// too, and a "code" where there is one.
void complain_in_json();

}  // namespace coterie::command
