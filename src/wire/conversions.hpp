// How the generated codecs convert between C++ members and schema fields (wire/schemas/codec.capnp). A member of a new
// type needs an overload here. Private to src/wire.
#pragma once

#include <type_traits>

#include "base/secret_text.hpp"
#include "wire/coding.hpp"
#include "wire/states.hpp"

namespace coterie::wire {

template <class T>
concept plain_number = std::is_arithmetic_v<T>;
template <class T>
concept byte_enum = std::is_enum_v<T> && sizeof(T) == 1;
/// An enum that is encoded as its name.
template <class T>
concept named_state = (!names_of<T>.empty());

// ---- encoding ------------------------------------------------------------------------------------------------------

auto to_wire(plain_number auto v) { return v; }
std::uint8_t to_wire(byte_enum auto v) { return static_cast<std::uint8_t>(v); }
template <class Tag, class Rep>
Rep to_wire(strong<Tag, Rep> v) {
  return v.value;
}
inline std::uint16_t to_wire(errc v) { return put_code(v); }
inline std::int64_t to_wire(wall_time v) { return put_time(v); }
inline std::int64_t to_wire(std::chrono::milliseconds v) { return v.count(); }
inline std::int16_t to_wire(std::chrono::minutes v) { return put_offset(v); }

/// The names are string literals, so they end with the zero that Text requires.
capnp::Text::Reader text(named_state auto v) { return {to_string(v).data(), to_string(v).size()}; }
inline capnp::Data::Reader blob(const secret_text& v) { return blob(as_bytes(v.view())); }

bool is_empty(const auto& v) { return v.empty(); }
inline bool is_empty(const public_key& v) { return !is_set(v); }

void set_each(auto list, const auto& values, auto convert) {
  capnp::uint i = 0;
  for (const auto& v : values) list.set(i++, convert(v));
}

// ---- decoding ------------------------------------------------------------------------------------------------------

template <plain_number T>
void from_wire(T from, T& v) {
  v = from;
}
template <class Tag, class Rep>
void from_wire(Rep from, strong<Tag, Rep>& v) {
  v.value = from;
}
inline void from_wire(std::uint16_t from, errc& v) { v = get_code(from); }
inline void from_wire(std::int64_t from, wall_time& v) { v = get_time(from); }
inline void from_wire(std::int64_t from, std::chrono::milliseconds& v) { v = get_duration(from); }
inline void from_wire(std::int16_t from, std::chrono::minutes& v) { v = std::chrono::minutes(from); }

inline void from_wire(capnp::Text::Reader from, std::string& v) { v = get_text(from); }
template <named_state T>
void from_wire(capnp::Text::Reader from, T& v) {
  v = parse_state<T>(get_text(from));
}
inline void from_wire(capnp::Data::Reader from, std::string& v) { v = get_string(from); }
inline void from_wire(capnp::Data::Reader from, bytes& v) { v = get_bytes(from); }
inline void from_wire(capnp::Data::Reader from, secret_text& v) { v = secret_text(as_text(get_view(from))); }
inline void from_wire(capnp::Data::Reader from, public_key& v) { get_proof(from, v); }

/// For a count that earlier versions did not write.
inline std::uint32_t at_least_one(std::uint32_t n) { return std::max(n, 1u); }
template <plain_number T>
T at_most(T n, std::type_identity_t<T> max) {
  require(n <= max, "a number is out of range");
  return n;
}

template <class T>
void get_each(auto list, std::vector<T>& values, auto get_one) {
  require_room(list);
  values = std::vector<T>(list.size());
  for (capnp::uint i = 0; i < list.size(); ++i) get_one(list[i], values[i]);
}
template <class T, std::size_t N>
void get_each(auto list, std::array<T, N>& values, auto get_one) {
  require_room(list);
  require(list.size() == N, "a list has the wrong length");
  for (capnp::uint i = 0; i < N; ++i) get_one(list[i], values[i]);
}
template <class Key, class Value, class Less>
void get_each(auto list, std::map<Key, Value, Less>& values, auto get_one) {
  values = get_map<std::map<Key, Value, Less>>(list, [&](auto from) {
    std::pair<Key, Value> entry{};
    get_one(from, entry);
    return entry;
  });
}

namespace schema {

/// Lets generated code use a hand-written get() that returns its value.
template <class Reader, class T>
auto get(Reader r, T& v) -> decltype(void(v = get(r))) {
  v = get(r);
}

/// Lets hand-written code use a generated get().
template <class T, class Reader>
T get_as(Reader r) {
  T v{};
  get(r, v);
  return v;
}

}  // namespace schema

}  // namespace coterie::wire
