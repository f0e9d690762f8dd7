// Sets one field of any plain struct to a value at or beyond a limit. It knows nothing of what the fields mean.
#pragma once

#include <array>
#include <limits>

#include "unit/wire/fields.hpp"

namespace fields {

/// Fields are numbered depth first. That includes the first element of a list, and the fields of absent values.
struct stretch {
  std::size_t field = 0;
  std::size_t step = 0;  ///< Selects one of the field's values.
  char letter = 'x';
};

struct stretched {
  std::string what{};  ///< It is empty if there is no such field.
  bool is_last_step = false;
  std::size_t length = 0;  ///< The new length of a text, list or map. It grows with each step.
};

class stretcher {
 public:
  template <class T>
  static stretched apply(T& value, const stretch& s) {
    stretcher one(s);
    one.walk(value);
    return one.out_;
  }

 private:
  // The last length exceeds a frame, for a list if its elements take 32 bytes.
  static constexpr std::array<std::size_t, 5> text_lengths{0, 255, 256, 70'000, 33u << 20};
  static constexpr std::array<std::size_t, 5> list_lengths{0, 256, 8'000, 10'001, 1'100'000};
  static constexpr std::chrono::milliseconds longest{std::int64_t{1} << 43};

  explicit stretcher(const stretch& s) : wanted_(s) {}

  bool is_next() { return passed_++ == wanted_.field; }
  std::size_t length_from(std::span<const std::size_t> lengths, const std::string& kind) {
    const auto length = lengths[wanted_.step];
    out_ = {kind + " of length " + std::to_string(length), wanted_.step + 1 == lengths.size(), length};
    return length;
  }
  template <class T>
  bool choose(T& v, T low, T high) {
    if (!is_next()) return false;
    v = wanted_.step == 0 ? low : high;
    out_ = {wanted_.step == 0 ? "the low extreme" : "the high extreme", wanted_.step != 0};
    return true;
  }
  /// Walks the value at `present`. If there is none, `holder` gets one only if the wanted field is in it.
  template <class T, class Holder>
  bool walk_or_create(T* present, Holder& holder) {
    if (present != nullptr) return walk(*present);
    T fresh = T();
    if (!walk(fresh)) return false;
    holder = Holder{std::move(fresh)};
    return true;
  }

  template <class T>
  bool walk(std::optional<T>& v) {
    return walk_or_create(v ? &*v : nullptr, v);
  }
  template <class... T>
  bool walk(std::variant<T...>& v) {
    return (walk_or_create(std::get_if<T>(&v), v) || ...);
  }
  template <class T>
  bool walk(std::vector<T>& v) {
    if (!is_next()) return walk_or_create(v.empty() ? nullptr : v.data(), v);
    v.resize(length_from(list_lengths, "a list"), v.empty() ? T() : v.front());
    return true;
  }
  template <class T, class Less>
  bool walk(std::map<std::string, T, Less>& v) {
    std::pair<std::string, T> first("key", T());
    if (!v.empty()) first = *v.begin();
    if (is_next()) {
      v.clear();
      for (auto n = length_from(list_lengths, "a map"); n > 0; --n) v.emplace(std::to_string(n), first.second);
      return true;
    }
    if (!walk(first.first) && !walk(first.second)) return false;
    v.clear();
    v.insert(std::move(first));
    return true;
  }
  template <class T>
  bool walk(T& v) {
    if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, secret_text>) {
      if (!is_next()) return false;
      v = T(std::string(length_from(text_lengths, "a text"), wanted_.letter));
      return true;
    } else if constexpr (std::is_empty_v<T> || std::is_same_v<T, std::byte>) {
      return false;
    } else if constexpr (std::is_enum_v<T>) {
      return choose(v, last_of<T>(), static_cast<T>(static_cast<int>(last_of<T>()) + 1));
    } else if constexpr (std::is_arithmetic_v<T>) {
      return choose(v, std::numeric_limits<T>::lowest(), std::numeric_limits<T>::max());
    } else if constexpr (std::is_same_v<T, std::chrono::milliseconds> || std::is_same_v<T, wall_time>) {
      return choose(v, T(-longest), T(longest));
    } else if constexpr (std::is_same_v<T, std::chrono::minutes>) {
      return choose(v, T::min(), T::max());
    } else if constexpr (std::is_same_v<T, std::chrono::year_month_day>) {
      return choose(v, std::chrono::year::min() / 1 / 1, std::chrono::year::max() / 12 / 31);
    } else if constexpr (std::is_same_v<T, std::chrono::month_day>) {
      return choose(v, std::chrono::February / 29, std::chrono::February / 30);
    } else if constexpr (is_strong<T>) {
      return walk(v.value);
    } else {
      return std::apply([this](auto&... field) { return (this->walk(field) || ...); }, tie_fields(v));
    }
  }

  stretch wanted_;
  std::size_t passed_ = 0;
  stretched out_;
};

}  // namespace fields
