// What every request declares about itself, so that the engine, the listeners, the API and the CLI need not repeat it:
//
//   using response_type = queue_changed;     its response, or the first one of a stream; any request may also fail
//   static constexpr operation traits();      not static if they depend on the request's fields
//   std::size_t payload_size() const;        only if the request can be large: the bytes that it occupies
//   std::size_t response_limit() const;      only if the response can be large: the bytes to reserve for it
//
// A response that has strings or lists declares payload_size() too. It may return 0 if they are always small.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/level.hpp"

namespace coterie::wire {

enum class access_mode : std::uint8_t {
  read,             ///< It changes nothing, and the read-only socket allows it.
  privileged_read,  ///< It changes nothing, but the read-only socket refuses it.
  write,            ///< It may change something, so its outcome is unknown if no response arrives.
};

enum class prerequisite : std::uint8_t {
  none,
  log,             ///< A gossip-only node refuses it. Before the cluster has formed, it waits.
  formed_cluster,  ///< The same, but it is refused before the cluster has formed.
  client_session,  ///< The same, and request::client must name a session.
};

/// Says when a node accepts a request that it would otherwise refuse.
enum class admitted : std::uint8_t {
  normally,
  while_stopping,
  under_overload,  ///< It ends work that was admitted earlier.
  always,          ///< Both of these apply.
};

struct operation {
  /// Only the last argument is optional. `tools/check routes` requires it unless the HTTP API offers the request.
  constexpr operation(access_mode a, prerequisite p, admitted when, std::string_view why_no_route = {})
      : access(a), needs(p), admission(when), no_route(why_no_route) {}
  /// Returns these traits for a request that uses a feature above `base_level`.
  constexpr operation from_level(feature_level needed) const {
    auto traits = *this;
    traits.level = std::max(level, needed);
    return traits;
  }

  access_mode access;
  prerequisite needs;
  /// The request waits for this feature level before it submits a command or makes a linearizable read.
  feature_level level = base_level;
  admitted admission;
  std::string_view no_route;

  constexpr bool writes() const { return access == access_mode::write; }
  constexpr bool while_stopping() const {
    return admission == admitted::while_stopping || admission == admitted::always;
  }
  constexpr bool releases() const { return admission >= admitted::under_overload; }
};

template <class T>
concept declared_request = requires(const T& r) {
  typename T::response_type;
  { r.traits() } -> std::same_as<operation>;
};
template <declared_request Request>
using response_to = typename Request::response_type;

/// Sizes of list items for response_limit(): one with a payload, and one that only describes something.
inline constexpr std::size_t largest_item = 1u << 20, described_item = 1u << 10;

/// A page has at most 10,000 items, and ends with the item that takes it beyond 8 MiB. A `max_items` of 0 means all.
constexpr std::size_t page_size_of(std::size_t max_items, std::size_t each) {
  return std::min((max_items == 0 ? 10'000 : max_items) * each, 9 * largest_item);
}

/// Each item of a list counts this many bytes in addition to its strings.
inline constexpr std::size_t item_overhead = 128;

/// Requests and responses up to this size need no reservation, so they keep working under overload.
inline constexpr std::size_t small_payload = 32u << 10;

/// A payload exists up to this many times at once: as bytes, as a struct, and in transit between threads.
inline constexpr std::size_t payload_copies = 3;

}  // namespace coterie::wire
