// A std::variant of dozens of types that is made, copied, moved and destroyed by code of one source file. What these
// cost the compiler grows with the square of the alternatives: some seconds for each such variant in each file.
//
//   struct request : wide_variant<get_status, get_members> { using compiled_once::compiled_once; };
//   template class compiled_once<request::alternatives>;  // in one file, with base/wide_variant_code.hpp
//
// std::visit, std::get and std::get_if take it as they take any variant.
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>
#include <variant>

namespace coterie {

/// Where T stands among the alternatives; std::variant_npos when it is none of them.
template <class T, class... Of>
consteval std::size_t alternative_index(const std::variant<Of...>*) {
  constexpr bool same[] = {__is_same(T, Of)...};
  for (std::size_t i = 0; i < sizeof...(Of); ++i)
    if (same[i]) return i;
  return std::variant_npos;
}

template <class Variant>
class compiled_once : public Variant {
  template <class T>
  static constexpr std::size_t index_of = alternative_index<T>(static_cast<const Variant*>(nullptr));

 public:
  using alternatives = Variant;

  compiled_once();
  /// From an alternative itself: nothing is converted to one.
  template <class T, std::size_t Index = index_of<T>, std::enable_if_t<Index != std::variant_npos, int> = 0>
  compiled_once(T value) noexcept : compiled_once(Index, &value) {}  // NOLINT(*-explicit-*): as a variant
  compiled_once(const compiled_once&);
  compiled_once(compiled_once&&) noexcept;
  compiled_once& operator=(const compiled_once&);
  compiled_once& operator=(compiled_once&&) noexcept;
  ~compiled_once();

 private:
  /// Moves from `value`, which is of that alternative.
  compiled_once(std::size_t index, void* value) noexcept;
};

template <class... T>
using wide_variant = compiled_once<std::variant<T...>>;

/// Some alternatives of a wide variant, so that each header can list its own.
template <class... T>
struct type_list {
  template <class U>
  static constexpr bool has = (std::is_same_v<U, T> || ...);
  using variant = wide_variant<T...>;
  template <class... More>
  type_list<T..., More...> operator+(type_list<More...>) const;
};

template <class... Lists>
using joined_variant = typename decltype((Lists() + ...))::variant;
template <class T, class List>
concept listed_in = List::template has<T>;

}  // namespace coterie
