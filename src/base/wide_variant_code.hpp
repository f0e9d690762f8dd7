// The members of a wide_variant, for the one file that instantiates it.
#pragma once

#include <array>

#include "base/wide_variant.hpp"

namespace coterie {

template <class Variant, std::size_t Index>
Variant moved_into_variant(void* value) {
  return Variant(std::in_place_index<Index>,
                 std::move(*static_cast<std::variant_alternative_t<Index, Variant>*>(value)));
}

template <class Variant, std::size_t... Index>
Variant moved_into_variant(std::size_t index, void* value, std::index_sequence<Index...>) {
  static constexpr std::array<Variant (*)(void*), sizeof...(Index)> ways{moved_into_variant<Variant, Index>...};
  return ways[index](value);
}

template <class Variant>
compiled_once<Variant>::compiled_once(std::size_t index, void* value) noexcept
    : Variant(moved_into_variant<Variant>(index, value, std::make_index_sequence<std::variant_size_v<Variant>>())) {}

template <class Variant>
compiled_once<Variant>::compiled_once() = default;
/// The copy of the alternative is moved in: each way into a variant costs the compiler the same again.
template <class Variant>
compiled_once<Variant>::compiled_once(const compiled_once& other)
    : Variant(std::visit(
          []<class T>(const T& value) {
            T copy = value;
            return moved_into_variant<Variant, index_of<T>>(&copy);
          },
          other)) {}
template <class Variant>
compiled_once<Variant>::compiled_once(compiled_once&&) noexcept = default;
template <class Variant>
compiled_once<Variant>::~compiled_once() = default;
template <class Variant>
compiled_once<Variant>& compiled_once<Variant>::operator=(compiled_once&&) noexcept = default;
template <class Variant>
compiled_once<Variant>& compiled_once<Variant>::operator=(const compiled_once& other) {
  return *this = compiled_once(other);
}

}  // namespace coterie
