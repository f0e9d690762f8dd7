// An envelope holds one value of an open set of types, such as a request to any service. Unlike a std::variant, it does
// not name those types, so code that only passes values on need not include them.
//
// Each type belongs to one type_list, and each family of envelopes has a template that maps the type to that list:
//
//   using token_commands = type_list<token_add, token_remove>;
//   template <listed_in<token_commands> T>
//   struct command_list<T> : token_commands {};
//
// A type that is in no list cannot be put into an envelope, and visit_in() requires a handler for each type of a list.
#pragma once

#include <cstddef>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/assert.hpp"

namespace coterie {

template <class... T>
struct type_list {
  using list = type_list;
  static constexpr std::size_t size = sizeof...(T);
  /// The address of this member identifies the list at run time.
  static constexpr char id = 0;

  /// Returns the position of U, or `size` if it is not in the list.
  template <class U>
  static consteval std::size_t index_of() {
    constexpr bool is_match[] = {std::is_same_v<U, T>..., true};
    std::size_t i = 0;
    while (!is_match[i]) ++i;
    return i;
  }
  /// Concatenates two lists, for use in decltype.
  template <class... More>
  constexpr type_list<T..., More...> operator+(type_list<More...>) const {
    return {};
  }
};

template <class T, class List>
concept listed_in = (List::template index_of<T>() < List::size);

/// What an envelope knows about the type of its value. Each family extends it with the functions that it requires.
template <template <class> class ListOf>
struct descriptor {
  template <class T>
  using list_of = typename ListOf<T>::list;

  template <class T>
  constexpr explicit descriptor(std::type_identity<T>)
      : list(&list_of<T>::id),
        index(list_of<T>::template index_of<T>()),
        copy([](const void* value) -> void* { return new T(*static_cast<const T*>(value)); }),
        destroy([](void* value) { delete static_cast<T*>(value); }) {}

  const char* list;
  std::size_t index;
  void* (*copy)(const void*);
  void (*destroy)(void*);
};

/// The value is on the heap. A default-constructed envelope has neither a type nor a value, and a moved-from one has
/// only its type.
template <class Descriptor>
class envelope {
 public:
  template <class T>
  using list_of = typename Descriptor::template list_of<T>;

  envelope() = default;
  template <class Value, class T = std::remove_cvref_t<Value>, class = list_of<T>>
  // NOLINTNEXTLINE(*-explicit-*,bugprone-forwarding-reference-overload): it converts only the listed types
  envelope(Value&& value) : type_(&type_of<T>), value_(new T(std::forward<Value>(value))) {}
  envelope(const envelope& other)
      : type_(other.type_), value_(other.value_ != nullptr ? type_->copy(other.value_) : nullptr) {}
  envelope(envelope&& other) noexcept : type_(other.type_), value_(std::exchange(other.value_, nullptr)) {}
  envelope& operator=(envelope other) noexcept {
    std::swap(type_, other.type_);
    std::swap(value_, other.value_);
    return *this;
  }
  ~envelope() {
    if (value_ != nullptr) type_->destroy(value_);
  }

  bool has_value() const { return value_ != nullptr; }
  const Descriptor& type() const {
    COTERIE_ASSERT(type_ != nullptr);
    return *type_;
  }
  /// Returns the value, for the functions of type().
  const void* data() const {
    COTERIE_ASSERT(has_value());
    return value_;
  }
  void* data() { return const_cast<void*>(std::as_const(*this).data()); }
  template <class List>
  bool is_in() const {
    return type_ != nullptr && type_->list == &List::id;
  }

 private:
  template <class T>
  static constexpr Descriptor type_of{std::type_identity<T>()};

  const Descriptor* type_ = nullptr;
  void* value_ = nullptr;
};

// These work like their namesakes for std::variant, except that get() asserts instead of throwing.

template <class T, class Descriptor>
bool holds_alternative(const envelope<Descriptor>& e) {
  using list = typename Descriptor::template list_of<T>;
  return e.template is_in<list>() && e.type().index == list::template index_of<T>();
}
template <class T, class Descriptor>
const T* get_if(const envelope<Descriptor>* e) {
  return e != nullptr && holds_alternative<T>(*e) ? static_cast<const T*>(e->data()) : nullptr;
}
template <class T, class Descriptor>
T* get_if(envelope<Descriptor>* e) {
  return e != nullptr && holds_alternative<T>(*e) ? static_cast<T*>(e->data()) : nullptr;
}
template <class T, class Descriptor>
const T& get(const envelope<Descriptor>& e) {
  COTERIE_ASSERT(holds_alternative<T>(e));
  return *static_cast<const T*>(e.data());
}
template <class T, class Descriptor>
T& get(envelope<Descriptor>& e) {
  COTERIE_ASSERT(holds_alternative<T>(e));
  return *static_cast<T*>(e.data());
}
template <class T, class Descriptor>
T get(envelope<Descriptor>&& e) {
  return std::move(get<T>(e));
}

/// Calls `f` with the envelope's value, whose type must be in the list, and returns the result.
template <class First, class... Rest, class Envelope, class F>
auto visit_in(type_list<First, Rest...>, Envelope& e, F&& f) {
  using result_type = decltype(f(*get_if<First>(&e)));
  if constexpr (std::is_void_v<result_type>) {
    const bool is_listed = (holds_alternative<First>(e) && (f(*get_if<First>(&e)), true)) ||
                           (... || (holds_alternative<Rest>(e) && (f(*get_if<Rest>(&e)), true)));
    COTERIE_ASSERT(is_listed);
  } else {
    std::optional<result_type> out;
    const bool is_listed = (holds_alternative<First>(e) && (out.emplace(f(*get_if<First>(&e))), true)) ||
                           (... || (holds_alternative<Rest>(e) && (out.emplace(f(*get_if<Rest>(&e))), true)));
    COTERIE_ASSERT(is_listed);
    return std::move(*out);
  }
}

}  // namespace coterie
