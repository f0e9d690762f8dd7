// Named values that a client gave, in a query or as a JSON object, by their types. Whatever is wrong is thrown as a
// problem that names it. Null counts as not given.
#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/time.hpp"
#include "gateway/problems.hpp"
#include "render/fields.hpp"

namespace coterie::gateway {

using milliseconds = std::chrono::milliseconds;

/// Of a path or a query: %XX is a byte.
std::string decoded(std::string_view);
/// Returns the value of a text that consists of decimal digits.
std::optional<std::uint64_t> decimal_in(std::string_view);
/// Refuses valid JSON in which an object has two fields with one name. The parser would keep only the last of them.
void refuse_repeated_fields(std::string_view valid_json);

class arguments {
 public:
  arguments() = default;
  /// Names that `allowed` does not have are refused: `wait` for `wait_ms` must not wait for ever.
  static arguments of_query(std::string_view query, std::span<const std::string_view> allowed);
  /// An object with the members of that shape (shapes.hpp), and no others. An empty text is one without any.
  static arguments of_json(std::string_view text, std::string_view shape);

  bool has(const char* name) const { return find(name) != nullptr; }
  /// Refuses when one is not given.
  void need(std::initializer_list<const char*>) const;
  std::string text(const char* name, std::string usual = {}) const;
  /// From `name`, or from the hexadecimal digits of `name_hex`.
  std::optional<std::string> bytes(const char* name) const;
  /// Returns the bytes that the hexadecimal digits of `name` stand for.
  std::string from_hex(const char* name) const;
  bool flag(const char* name, bool usual = false) const;
  std::int64_t integer(const char* name, std::int64_t usual) const;
  /// Also from a text, as fences are.
  template <class T = std::uint64_t>
  T number(const char* name, T usual = 0, T max = std::numeric_limits<T>::max()) const {
    return static_cast<T>(up_to(name, max).value_or(usual));
  }
  std::optional<milliseconds> span(const char* name) const;
  std::optional<wall_time> time(const char* name) const;
  /// The place of its word among these, as an enumerator.
  template <class Enum>
  Enum word(const char* name, std::initializer_list<std::string_view> words, Enum usual = {}) const {
    return has(name) ? static_cast<Enum>(place_among(name, words)) : usual;
  }
  std::vector<std::string> texts(const char* name) const;
  /// An object of texts; null is nothing.
  std::map<std::string, std::optional<std::string>> pairs(const char* name) const;
  /// A list of objects of that shape.
  std::vector<arguments> list(const char* name, std::string_view shape) const;
  std::optional<arguments> object(const char* name, std::string_view shape) const;
  const json* find(const char* name) const;
  /// Returns `to` with the fields that the client specified. The other members keep their values.
  template <class Struct, std::size_t N>
  Struct parse(const render::field<Struct> (&fields)[N], Struct to = {}) const {
    for (const auto& f : fields)
      if (has(f.key)) std::visit([&](auto member) { this->assign(to.*member, f.key, f.max); }, f.member);
    return to;
  }

 private:
  void assign(std::string& to, const char* name, std::uint64_t) const { to = text(name); }
  void assign(milliseconds& to, const char* name, std::uint64_t) const { to = span(name).value_or(to); }
  void assign(wall_time& to, const char* name, std::uint64_t) const { to = time(name).value_or(to); }
  void assign(bool& to, const char* name, std::uint64_t) const { to = flag(name); }
  template <std::unsigned_integral T>
  void assign(T& to, const char* name, std::uint64_t max) const {
    to = number(name, to, static_cast<T>(std::min<std::uint64_t>(max, std::numeric_limits<T>::max())));
  }
  static arguments of_object(json, std::string_view shape);
  std::optional<std::uint64_t> up_to(const char* name, std::uint64_t most) const;
  std::size_t place_among(const char* name, std::initializer_list<std::string_view>) const;

  json all_;
};

}  // namespace coterie::gateway
