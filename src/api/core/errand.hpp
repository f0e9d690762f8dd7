// A call of the API as data: what it asks the engine, and what it makes of the answers. So it stands once, for threads
// that wait (calls::wait_for) and for those that don't (under_way.hpp). Knows no threads.
#pragma once

#include <functional>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/result.hpp"
#include "coterie/common.hpp"
#include "wire/parts.hpp"

namespace coterie::detail {

/// The result, or what is to be asked for it.
template <class T>
using next_step = std::variant<result<T>, wire::request>;

template <class T>
struct errand {
  using reader = std::function<next_step<T>(result<wire::response>)>;
  errand(wire::request what, reader r) : first(std::move(what)), read(std::move(r)) {}
  /// Nothing has to be asked.
  explicit errand(result<T> known) : first(std::move(known)) {}
  // NOLINTNEXTLINE(google-explicit-constructor): a refusal is returned as it is from functions with a result
  errand(tl::unexpected<failure> refusal) : first(result<T>(std::move(refusal))) {}

  /// For each request, instead of the node's call_timeout and of what the caller has said.
  errand&& with_patience(ms limit) && {
    patience = limit;
    return std::move(*this);
  }

  next_step<T> first;
  /// Gets each answer; on the loop thread where nobody waits. So it neither waits nor calls the host.
  reader read{};
  std::optional<ms> patience{};
};

/// An answer of another kind is an error; wire::response stands for whatever says that it is done.
template <class Answer>
result<Answer> answer_as(result<wire::response>&& r) {
  if (!r) return tl::unexpected(std::move(r.error()));
  if constexpr (std::is_same_v<Answer, wire::response>)
    return std::move(r);
  else if (auto* wanted = std::get_if<Answer>(&*r))
    return std::move(*wanted);
  else
    return fail(errc::unavailable, "internal error: the node returned an unexpected type of response");
}

/// `read` takes a result<Answer>, and gives a result<T> or a next_step<T>.
template <class T, class Answer, class Read>
errand<T> reading(wire::request what, Read read) {
  return {std::move(what), [read = std::move(read)](result<wire::response> r) mutable -> next_step<T> {
            return read(answer_as<Answer>(std::move(r)));
          }};
}

/// One request, whose failure is that of the call. `make` takes the Answer.
template <class T, class Answer, class Make>
errand<T> asking(wire::request what, Make make) {
  return {std::move(what), [make = std::move(make)](result<wire::response> r) -> next_step<T> {
            auto a = answer_as<Answer>(std::move(r));
            return a ? result<T>(make(std::move(*a))) : result<T>(tl::unexpected(std::move(a.error())));
          }};
}

/// The same for an answer that tells nothing more.
inline errand<void> ordering(wire::request what) {
  return asking<void, wire::response>(std::move(what), [](const wire::response&) { return result<void>(); });
}

/// A whole list, in parts. `make` takes the result<List>.
template <class T, class List, class Request, class Make>
errand<T> listing(Request what, Make make) {
  wire::list_in_parts<Request, List> parts(std::move(what));
  wire::request first = parts.next();
  return reading<T, List>(std::move(first), [parts, make = std::move(make)](result<List> part) mutable -> next_step<T> {
    if (!part) return result<T>(make(std::move(part)));
    if (parts.add(std::move(*part))) return wire::request(parts.next());
    return result<T>(make(result<List>(parts.take())));
  });
}

}  // namespace coterie::detail
