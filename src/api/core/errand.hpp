// A call of the API as data: what it asks the engine, and what it makes of the answers. So it stands once, for threads
// that wait (calls::wait_for) and for those that don't (under_way.hpp). Knows no threads.
#pragma once

#include <any>
#include <concepts>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/result.hpp"
#include "coterie/common.hpp"
#include "wire/parts.hpp"

namespace coterie::detail {

/// The value of a call of any type, so that the code that runs errands is compiled once. It is empty for void.
struct untyped_value {
  std::any held{};
};

/// The next request of an errand or, if that is empty, its result.
struct untyped_step {
  wire::request request{};
  result<untyped_value> outcome{};
};

/// A reader returns a request, a failure or a result as it is.
template <class T>
struct next_step : untyped_step {
  next_step(wire::request r) : untyped_step{std::move(r)} {}
  next_step(tl::unexpected<failure> f) : untyped_step{.outcome = std::move(f)} {}
  next_step(result<T> r) {
    if (!r)
      outcome = tl::unexpected(std::move(r.error()));
    else if constexpr (!std::is_void_v<T>)
      outcome->held = std::move(*r);
  }
};

struct untyped_errand {
  untyped_step first;
  /// Gets each answer; on the loop thread where nobody waits. So it neither waits nor calls the host.
  std::function<untyped_step(result<wire::response>)> read{};
  /// Something may have changed even if the call is cancelled.
  bool has_effect = first.request.has_value() && traits_of(first.request).writes();
  std::optional<ms> patience{};
};

template <class T>
struct errand : untyped_errand {
  template <class Read>
    requires std::same_as<std::invoke_result_t<Read&, result<wire::response>>, next_step<T>>
  errand(wire::request what, Read r) : untyped_errand{{std::move(what)}, std::move(r)} {}
  /// Nothing has to be asked.
  explicit errand(result<T> known) : untyped_errand{next_step<T>(std::move(known))} {}
  // NOLINTNEXTLINE(google-explicit-constructor): a refusal is returned as it is from functions with a result
  errand(tl::unexpected<failure> refusal) : untyped_errand{{.outcome = std::move(refusal)}} {}

  /// For each request, instead of the node's call_timeout and of what the caller has said.
  errand&& with_patience(ms limit) && {
    patience = limit;
    return std::move(*this);
  }
};

/// Restores the type of an errand's result.
template <class T>
result<T> typed(result<untyped_value> r) {
  if (!r) return tl::unexpected(std::move(r.error()));
  if constexpr (std::is_void_v<T>)
    return {};
  else
    return std::any_cast<T>(std::move(r->held));
}

/// A response of another type is an error.
template <class Response>
result<Response> answer_as(result<wire::response>&& r) {
  if (!r) return tl::unexpected(std::move(r.error()));
  if (auto* wanted = get_if<Response>(&*r)) return std::move(*wanted);
  return fail(errc::unavailable, "internal error: the node returned an unexpected type of response");
}

/// `read` takes the response or its failure, and returns a result<T> or a next_step<T>.
template <class T, wire::declared_request Request, class Read>
errand<T> reading(Request what, Read read) {
  return {std::move(what), [read = std::move(read)](result<wire::response> r) mutable -> next_step<T> {
            return read(answer_as<wire::response_to<Request>>(std::move(r)));
          }};
}

/// Makes one request, whose failure is that of the call. `make` takes the response.
template <class T, wire::declared_request Request, class Make>
errand<T> asking(Request what, Make make) {
  return reading<T>(std::move(what), [make = std::move(make)](result<wire::response_to<Request>> r) {
    return r ? result<T>(make(std::move(*r))) : result<T>(tl::unexpected(std::move(r.error())));
  });
}

/// Makes one request that returns no value.
template <wire::declared_request Request>
errand<void> ordering(Request what) {
  return asking<void>(std::move(what), [](wire::done) { return result<void>(); });
}

/// Reads a whole list, page by page. `make` takes the list or its failure.
template <class T, wire::declared_request Request, class Make>
errand<T> listing(Request what, Make make) {
  using list = wire::response_to<Request>;
  wire::list_in_parts<Request> parts(std::move(what));
  return reading<T>(parts.next(), [parts, make = std::move(make)](result<list> part) mutable -> next_step<T> {
    if (!part) return result<T>(make(std::move(part)));
    if (parts.add(std::move(*part))) return wire::request(parts.next());
    return result<T>(make(result<list>(parts.take())));
  });
}

}  // namespace coterie::detail
