// A running hash over records, which is the same on every node. It is not a format: it is never stored, and never
// compared across versions. A struct is hashed by an overload of add_fields() that lists its fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "base/bytes.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

class digest_builder {
 public:
  template <class... T>
  void add(const T&... values) {
    (field(values), ...);
  }
  std::uint64_t value();

 private:
  template <class T>
  void field(const T& v) {
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>)
      number(static_cast<std::uint64_t>(v));
    else
      add_fields(*this, v);
  }
  void field(double);
  void field(std::string_view);
  void field(const std::string& s) { field(std::string_view(s)); }
  template <class Tag, class Rep>
  void field(strong<Tag, Rep> v) {
    number(v.value);
  }
  void field(node_id v) { add(v.hi, v.lo); }
  void field(wall_time v) { field(v.time_since_epoch()); }
  void field(milliseconds v) { field(v.count()); }
  template <class T>
  void field(const std::optional<T>& v) {
    number(v.has_value());
    if (v) field(*v);
  }
  void number(std::uint64_t);
  void fold();

  bytes buffer_;
  std::uint64_t hash_ = 0;
};

void add_fields(digest_builder&, const answer&);
void add_fields(digest_builder&, const global_record&);
void add_fields(digest_builder&, const member_record&);
void add_fields(digest_builder&, const session_record&);

}  // namespace coterie::machine
