#include "gateway/arguments.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "gateway/request.hpp"
#include "gateway/shapes.hpp"

namespace coterie::gateway {

namespace {

constexpr std::uint64_t longest_span_ms = 10ULL * 366 * 24 * 3'600'000;

[[noreturn]] void is_not(std::string_view name, std::string_view what) {
  refuse(errc::bad_argument, fmt::format("'{}' must be {}", name, what));
}

[[noreturn]] void is_unknown(std::string_view name, std::span<const std::string_view> known) {
  refuse(errc::bad_argument, fmt::format("unknown parameter or field '{:.64}': expected one of {}", name,
                                         fmt::join(known.begin(), known.end(), ", ")));
}

template <class T>
std::optional<T> number_in(std::string_view text, int base = 10) {
  T n{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), n, base);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(n) : std::nullopt;
}

std::optional<char> byte_at(std::string_view digits, std::size_t at) {
  const auto n = at + 2 <= digits.size() ? number_in<unsigned char>(digits.substr(at, 2), 16) : std::nullopt;
  return n ? std::optional(static_cast<char>(*n)) : std::nullopt;
}

/// Returns the decimal digits of a number or string. Many encoders write the whole number 5 as 5.0.
std::string digits_of(const json& v) {
  constexpr double exact_below = 0x1p53;
  if (v.is_number_float())
    if (const auto d = v.get<double>(); std::abs(d) < exact_below && std::trunc(d) == d)
      return fmt::to_string(static_cast<std::int64_t>(d));
  if (!v.is_string()) return text_of(v);
  auto digits = v.get<std::string>();
  if (const auto last = digits.find_last_not_of('0'); last != digits.npos && digits[last] == '.') digits.resize(last);
  return digits;
}

bool is_json_space(char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; }

/// Returns the position after the first quote from `i` on that is not escaped, or the end of the text.
std::size_t end_of_string(std::string_view text, std::size_t i) {
  for (; (i = text.find('"', i)) != text.npos; ++i) {
    const auto backslashes = i - 1 - text.find_last_not_of('\\', i - 1);
    if (backslashes % 2 == 0) return i + 1;
  }
  return text.size();
}

/// A body that is cheap to parse, and cheap to refuse. In the parser a value costs many times its bytes, each member of
/// an object is compared with all earlier ones, and copies recurse. Its error message quotes the last token with the
/// white space around it, at a high cost for each line end, so white space is shortened first.
class bounded_json {
 public:
  /// Throws a problem if the body exceeds a limit.
  explicit bounded_json(std::string_view body) {
    constexpr std::size_t max_values = 200'000, max_members = 1'000, max_token = 8u << 20;
    std::array<std::size_t, 8> members{};
    std::size_t depth = 0, values = 0, unquoted = 0;
    text.reserve(body.size());
    for (std::size_t i = 0; i < body.size();) {
      const auto piece = piece_at(body, i);
      const char c = piece.front();
      if ((c == '}' || c == ']') && depth > 0) members.at(depth--) = 0;
      const bool opens = c == '{' || c == '[';
      if ((opens && ++depth == members.size()) || ((opens || c == ',') && ++values > max_values) ||
          (c == ':' && ++members.at(depth) > max_members) || piece.size() > max_token || ++unquoted > max_token)
        throw oversized(
            fmt::format("the JSON body is too large or complex: the limits are {} nesting levels, {} values, {} fields "
                        "per object and {} bytes per string",
                        members.size() - 1, max_values, max_members, max_token));
      text += piece;
    }
  }

  /// Translates a position in `text` into one in the body. Both count from 1.
  static std::size_t position_in(std::string_view body, std::size_t position) {
    for (std::size_t i = 0; i < body.size();) {
      const auto start = i;
      const auto size = piece_at(body, i).size();
      if (position <= size) return start + position;
      position -= size;
    }
    return body.size() + position;
  }

  /// Returns a whole string, one space for a run of white space, or one other byte, and advances `i` past it.
  static std::string_view piece_at(std::string_view body, std::size_t& i) {
    const auto start = i++;
    if (is_json_space(body[start])) {
      while (i < body.size() && is_json_space(body[i])) ++i;
      return " ";
    }
    if (body[start] == '"') i = end_of_string(body, i);
    return body.substr(start, i - start);
  }

  std::string text;
};

}  // namespace

std::optional<std::uint64_t> decimal_in(std::string_view text) { return number_in<std::uint64_t>(text); }

std::string decoded(std::string_view text) {
  if (text.find('%') == text.npos) return std::string(text);
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = text[i] == '%' ? byte_at(text, i + 1) : text[i];
    if (!byte)
      refuse(errc::bad_argument,
             "invalid percent-encoding in the URL: % must be followed by two hexadecimal digits; write %25 for a "
             "literal %");
    i += text[i] == '%' ? 2 : 0;
    out += *byte;
  }
  return out;
}

void refuse_repeated_fields(std::string_view valid_json) {
  std::vector<std::set<std::string>> open_objects;
  std::string_view quoted;  // the latest string
  for (std::size_t i = 0; i < valid_json.size();) {
    const auto piece = bounded_json::piece_at(valid_json, i);
    if (piece.front() == '"') quoted = piece;
    if (piece == "{") open_objects.emplace_back();
    if (piece == "}") open_objects.pop_back();
    if (piece == "}" && open_objects.empty()) return;  // The parser ignores whatever follows a NUL byte here.
    if (piece != ":") continue;
    const auto name = quoted.find('\\') == quoted.npos ? std::string(quoted.substr(1, quoted.size() - 2))
                                                       : json::parse(quoted).get<std::string>();
    if (!open_objects.back().insert(name).second) is_not(fmt::format("{:.64}", name), "specified only once");
  }
}

arguments arguments::of_query(std::string_view query, std::span<const std::string_view> allowed) {
  arguments out;
  for (const auto part : parts_of(query, '&')) {
    std::string pair(part);
    std::ranges::replace(pair, '+', ' ');
    const auto end = pair.find('=');
    const auto name = decoded(std::string_view(pair).substr(0, end));
    if (std::ranges::find(allowed, name) == allowed.end()) is_unknown(name, allowed);
    if (out.all_.contains(name)) is_not(name, "specified only once");
    out.all_[name] = end == pair.npos ? "true" : decoded(std::string_view(pair).substr(end + 1));
  }
  return out;
}

arguments arguments::of_json(std::string_view text, std::string_view shape) {
  if (text.empty()) return {};
  try {
    return of_object(json::parse(bounded_json(text).text), shape);
  } catch (const json::parse_error& e) {
    refuse(errc::bad_argument, fmt::format("the body is not valid UTF-8 JSON: syntax error at byte {}",
                                           bounded_json::position_in(text, e.byte)));
  } catch (const json::out_of_range&) {
    refuse(errc::bad_argument, "a number in the body is too large");
  }
}

arguments arguments::of_object(json object, std::string_view shape) {
  if (!object.is_object()) is_not(shape.substr(0, shape.find('|')), "a JSON object");
  std::vector<std::string_view> known;
  for (const auto alternative : parts_of(shape, '|'))
    for (const auto& m : members_of(alternative))
      if (std::ranges::find(known, m.name) == known.end()) known.push_back(m.name);
  for (const auto& [name, value] : object.items())
    if (std::ranges::find(known, name) == known.end()) is_unknown(name, known);
  arguments out;
  out.all_ = std::move(object);
  return out;
}

const json* arguments::find(const char* name) const {
  if (all_.empty()) return nullptr;
  const auto it = all_.find(name);
  return it == all_.end() || it->is_null() ? nullptr : &*it;
}

void arguments::need(std::initializer_list<const char*> names) const {
  for (const auto* name : names)
    if (!has(name)) is_not(name, "specified");
}

std::string arguments::text(const char* name, std::string usual) const {
  const auto* v = find(name);
  if (v == nullptr) return usual;
  if (!v->is_string()) is_not(name, "a string");
  return v->get<std::string>();
}

std::optional<std::string> arguments::bytes(const char* name) const {
  const auto other = fmt::format("{}_hex", name);
  if (!has(other.c_str())) return has(name) ? std::optional(text(name)) : std::nullopt;
  if (has(name)) is_not(name, "omitted when its _hex form is specified");
  return from_hex(other.c_str());
}

std::string arguments::from_hex(const char* name) const {
  const auto digits = text(name);
  std::string out(digits.size() / 2, '\0');
  if (!coterie::from_hex(digits, std::as_writable_bytes(std::span(out))))
    is_not(name, "a string of two hexadecimal digits per byte");
  return out;
}

bool arguments::flag(const char* name, bool usual) const {
  const auto* v = find(name);
  if (v == nullptr) return usual;
  if (v->is_boolean()) return v->get<bool>();
  const auto said = v->is_string() ? lowered(text(name)) : "";
  if (said != "true" && said != "1" && said != "false" && said != "0") is_not(name, "true or false");
  return said == "true" || said == "1";
}

std::int64_t arguments::integer(const char* name, std::int64_t usual) const {
  const auto* v = find(name);
  if (v == nullptr) return usual;
  const auto n = number_in<std::int64_t>(digits_of(*v));
  if (!n) is_not(name, "a whole number that fits in a signed 64-bit integer");
  return *n;
}

std::optional<std::uint64_t> arguments::up_to(const char* name, std::uint64_t most) const {
  const auto* v = find(name);
  if (v == nullptr) return std::nullopt;
  const auto n = number_in<std::uint64_t>(digits_of(*v));
  if (!n || *n > most) is_not(name, fmt::format("a whole number from 0 to {}", most));
  return n;
}

std::optional<milliseconds> arguments::span(const char* name) const {
  const auto n = up_to(name, longest_span_ms);
  return n ? std::optional(milliseconds(*n)) : std::nullopt;
}

std::optional<wall_time> arguments::time(const char* name) const {
  if (!has(name)) return std::nullopt;
  const auto t = render::parse_rfc3339(text(name));
  constexpr std::chrono::sys_days last(std::chrono::year(2200) / 1 / 1);
  if (!t || *t < wall_time() || *t >= last)
    is_not(name, "an RFC 3339 time in the years 1970 to 2199, e.g. 2026-11-21T02:30:00Z");
  return t;
}

std::size_t arguments::place_among(const char* name, std::initializer_list<std::string_view> words) const {
  const auto* found = std::ranges::find(words, lowered(text(name)));
  if (found == words.end()) is_not(name, fmt::format("one of {}", fmt::join(words.begin(), words.end(), ", ")));
  return static_cast<std::size_t>(found - words.begin());
}

std::vector<std::string> arguments::texts(const char* name) const {
  const auto* v = find(name);
  if (v == nullptr) return {};
  if (!v->is_array() || !std::all_of(v->begin(), v->end(), [](const json& x) { return x.is_string(); }))
    is_not(name, "an array of strings");
  return v->get<std::vector<std::string>>();
}

std::map<std::string, std::optional<std::string>> arguments::pairs(const char* name) const {
  std::map<std::string, std::optional<std::string>> out;
  const auto* v = find(name);
  if (v == nullptr) return out;
  if (!v->is_object()) is_not(name, "an object with string values");
  for (const auto& [key, value] : v->items()) {
    if (!value.is_string() && !value.is_null()) is_not(name, "an object with string values");
    out[key] = value.is_null() ? std::nullopt : std::optional(value.get<std::string>());
  }
  return out;
}

std::optional<arguments> arguments::object(const char* name, std::string_view shape) const {
  const auto* v = find(name);
  return v == nullptr ? std::nullopt : std::optional(of_object(*v, shape));
}

std::vector<arguments> arguments::list(const char* name, std::string_view shape) const {
  std::vector<arguments> out;
  const auto* v = find(name);
  if (v == nullptr) return out;
  if (!v->is_array()) is_not(name, "an array");
  for (const auto& one : *v) out.push_back(of_object(one, shape));
  return out;
}

}  // namespace coterie::gateway
