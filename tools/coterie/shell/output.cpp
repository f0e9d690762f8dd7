#include "shell/output.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <limits>

#include <unistd.h>

#include <fmt/format.h>

#include "render/items.hpp"

#include "base/utf8.hpp"

namespace coterie::command {

wall_time wall_now() { return std::chrono::floor<milliseconds>(std::chrono::system_clock::now()); }
std::string clock_of(wall_time t) { return rfc3339(t).substr(11, 8); }

bool stdout_is_terminal() { return ::isatty(STDOUT_FILENO) == 1; }

std::string paint(colour c, std::string_view s) {
  const char* no = std::getenv("NO_COLOR");
  if (c == colour::none || !stdout_is_terminal() || (no != nullptr && *no != '\0')) return std::string(s);
  const char* code = c == colour::bold     ? "1"
                     : c == colour::red    ? "31"
                     : c == colour::green  ? "32"
                     : c == colour::yellow ? "33"
                                           : "90";
  return fmt::format("\x1b[{}m{}\x1b[0m", code, s);
}

colour colour_of(std::string_view s) {
  if (s == "alive" || s == "success" || s == "active") return colour::green;
  if (s == "suspect" || s == "stopping" || s == "aborted" || s == "skipped") return colour::yellow;
  if (s == "unreachable" || s == "failed" || s == "lost" || s == "unavailable") return colour::red;
  return s == "left" || s == "stopped" ? colour::grey : colour::none;
}

std::string table::text() const {
  const auto width = [](const cell& c) { return points_of(visible(c.text)).value_or(0); };
  std::vector<std::size_t> widths;
  for (const auto& r : rows_) {
    widths.resize(std::max(widths.size(), r.size()));
    for (std::size_t i = 0; i < r.size(); ++i) widths[i] = std::max(widths[i], width(r[i]));
  }
  std::string out;
  for (const auto& r : rows_) {
    std::string line;
    for (std::size_t i = 0; i < r.size(); ++i) {
      line += paint(r[i].tint, visible(r[i].text));
      line.append(widths[i] - width(r[i]) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + "\n";
  }
  return out;
}

std::string visible(std::string_view s, std::string_view kept) {
  std::string out;
  for (std::size_t at = 0; at < s.size();) {
    const auto begin = at;
    const auto point = next_point(s, at);
    if (!point)
      out += fmt::format("\\x{:02x}", static_cast<unsigned char>(s[at++]));
    else if ((*point >= 0x20 && *point < 0x7f) || *point >= 0xa0 || kept.find(s[begin]) != kept.npos)
      out += s.substr(begin, at - begin);
    else
      out += *point == U'\n' ? "\\n" : fmt::format("\\x{:02x}", static_cast<unsigned>(*point));
  }
  return out;
}

std::string json_text(const json& j, int indent) {
  const auto text = j.dump(indent, ' ', false, json::error_handler_t::replace);
  // JSON allows the C1 controls U+0080 to U+009F unescaped, but some terminals obey them.
  std::string out;
  std::size_t copied = 0;
  for (auto at = text.find('\xc2'); at != text.npos; at = text.find('\xc2', at + 1)) {
    const auto point = static_cast<unsigned char>(text[at + 1]);
    if (point >= 0xa0) continue;
    out.append(text, copied, at - copied).append(fmt::format("\\u{:04x}", point));
    copied = at + 2;
  }
  out.append(text, copied).push_back('\n');
  return out;
}

void print_data(std::string_view s) { stdout_is_terminal() ? print_text(visible(s, "\n\t")) : print_text(s); }

void print_text(std::string_view s) {
  const bool whole = std::fwrite(s.data(), 1, s.size(), stdout) == s.size() && std::fflush(stdout) == 0;
  if (whole) return;
  if (errno == EPIPE) std::_Exit(ok);
  complain(command_error(failed, "cannot write to standard output: " + reason(errno)));
  std::_Exit(failed);
}

void print(const json& j) { print_text(json_text(j, 2)); }
void print_list(const char* name, json list, const std::optional<wire::as_of>& as_of) {
  if (as_of)
    print(json{{name, std::move(list)}, {"as_of", to_json(*as_of)}});
  else
    print(list);
}

std::string words(const wire::as_of& x) {
  return fmt::format("as of entry {}, {}", x.index,
                     x.age ? fmt::format("at most {} ms old", x.age->count()) : "of unknown age");
}

void print_line(const json& j) { print_text(json_text(j)); }

namespace {

bool complains_in_json = false;

std::string complaint_with(std::string_view s, const json& more) {
  if (!complains_in_json) return fmt::format("coterie: {}\n", visible(s, "\n\t"));
  json j{{"message", s}};
  j.update(more);
  return json_text(j);
}

void print_complaint(const std::string& line) { std::fwrite(line.data(), 1, line.size(), stderr); }

}  // namespace

void complain_in_json() { complains_in_json = true; }

std::string complaint(std::string_view s) { return complaint_with(s, json::object()); }

std::string complaint(const command_error& e) {
  json more{{"exit_status", e.exit_status()}};
  if (const auto code = code_to_tell(e); code != errc{}) more["code"] = coterie::to_string(code);
  if (e.earlier_entry != 0) more["id"] = e.earlier_entry;
  if (e.last_earlier_entry != 0) more["ids"] = render::stored_ids(e.earlier_entry, e.last_earlier_entry);
  return complaint_with(e.what(), more);
}

void complain(std::string_view s) { print_complaint(complaint(s)); }
void complain(const command_error& e) { print_complaint(complaint(e)); }

}  // namespace coterie::command
