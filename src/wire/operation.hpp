// What every request declares about itself, so that the engine, the listeners, the API and the CLI need not repeat it:
//
//   using response_type = queue_changed;     its response, or the first one of a stream; any request may also fail
//   static constexpr operation traits();      not static if they depend on the request's fields
//   std::size_t payload_size() const;        only if the request can be large: the bytes that it occupies
//   std::size_t response_limit() const;      only if the response can be large: the bytes to reserve for it
#pragma once

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/level.hpp"
#include "base/wide_variant.hpp"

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

struct operation {
  access_mode access = access_mode::write;
  prerequisite needs = prerequisite::log;
  /// The request waits for this feature level before it submits a command or makes a linearizable read.
  feature_level level = first_level;
  bool while_stopping = false;  ///< A node that is stopping still accepts it.
  bool releases = false;        ///< It ends work that was admitted earlier, so an overloaded node still accepts it.
  std::string_view no_route{};  ///< The reason why the HTTP API does not offer it. `tools/check routes` requires one.

  constexpr bool writes() const { return access == access_mode::write; }
};

template <class T>
concept declared_request = requires(const T& r) {
  typename T::response_type;
  { r.traits() } -> std::same_as<operation>;
};
template <declared_request Request>
using response_to = typename Request::response_type;

/// The response to a request that returns no value.
struct done {};
/// The response to a request that adds entries to a journal or a queue.
struct appended {
  std::vector<std::uint64_t> ids;
};

/// Sizes of list items for response_limit(): one with a payload, and one that only describes something.
inline constexpr std::size_t largest_item = 1u << 20, described_item = 1u << 10;

/// A page has at most 10,000 items, and ends with the item that takes it beyond 8 MiB. A `max_items` of 0 means all.
constexpr std::size_t page_size_of(std::size_t max_items, std::size_t each) {
  return std::min((max_items == 0 ? 10'000 : max_items) * each, 9 * largest_item);
}

}  // namespace coterie::wire
