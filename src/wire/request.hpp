// The envelopes of requests and responses. The C++ API, the HTTP API and the CLI send a node the same requests. Those
// of the services are declared in services/NAME/protocol.hpp, as wire/operation.hpp describes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/envelope.hpp"
#include "base/result.hpp"
#include "machine/command.hpp"
#include "wire/operation.hpp"

namespace coterie::wire {

template <class T>
struct request_list {};
template <class T>
struct response_list {};

/// Returns the unqualified name of a type, such as list_jobs.
template <class T>
consteval std::string_view type_name() {
  std::string_view s = __PRETTY_FUNCTION__;  // "... [with T = coterie::wire::list_jobs; ...]"
  s.remove_prefix(s.find("T = ") + 4);
  s = s.substr(0, s.find_first_of(";]"));
  return s.substr(s.rfind(':') + 1);
}

struct request_descriptor : descriptor<request_list> {
  template <declared_request T>
  constexpr explicit request_descriptor(std::type_identity<T> type)
      : descriptor(type),
        name(type_name<T>()),
        traits([](const void* r) { return static_cast<const T*>(r)->traits(); }),
        payload_size([]([[maybe_unused]] const void* r) -> std::size_t {
          if constexpr (requires { &T::payload_size; }) return static_cast<const T*>(r)->payload_size();
          return 0;
        }),
        response_limit([]([[maybe_unused]] const void* r) -> std::size_t {
          if constexpr (requires { &T::response_limit; }) return static_cast<const T*>(r)->response_limit();
          return 0;
        }) {}

  std::string_view name;
  operation (*traits)(const void*);
  std::size_t (*payload_size)(const void*);
  std::size_t (*response_limit)(const void*);
};

struct request : envelope<request_descriptor> {
  using envelope::envelope;
  /// Only the HTTP API sets this, after it has authenticated the caller. It is never encoded.
  machine::client_header client{};
};

inline operation traits_of(const request& r) { return r.type().traits(r.data()); }
inline std::size_t payload_size(const request& r) { return r.type().payload_size(r.data()); }
inline std::size_t response_limit(const request& r) { return r.type().response_limit(r.data()); }

struct response_descriptor : descriptor<response_list> {
  template <class T>
  constexpr explicit response_descriptor(std::type_identity<T> type)
      : descriptor(type), payload_size([]([[maybe_unused]] const void* r) -> std::size_t {
          if constexpr (std::is_trivially_copyable_v<T> || std::is_same_v<T, failure>)
            return 0;
          else
            return static_cast<const T*>(r)->payload_size();
        }) {}

  std::size_t (*payload_size)(const void*);
};

using response = envelope<response_descriptor>;

/// Estimates the memory that the large parts of a response occupy (docs/services/overload.md).
inline std::size_t response_size(const response& r) { return r.type().payload_size(r.data()); }

/// The response to a request that returns no value.
struct done {};

/// The response to a request that adds entries to a journal or a queue.
struct appended {
  std::vector<std::uint64_t> ids;
  /// The positions of the queue items that added nothing, because their idempotency keys were in use.
  std::vector<std::uint64_t> duplicates{};

  static constexpr std::size_t payload_size() { return 0; }
};

/// Precedes the response to a session's write if that response is its committed outcome.
struct client_committed {
  log_index index;
};

/// Replaces the response to any request of a session that has ended or was revoked.
struct client_gone {};

using common_responses = type_list<failure, done, appended, client_committed, client_gone>;
template <listed_in<common_responses> T>
struct response_list<T> : common_responses {};

}  // namespace coterie::wire
