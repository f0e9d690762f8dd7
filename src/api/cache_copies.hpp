// Values of one cache on their way to other nodes and from them (cache_settings::by_copy). All nodes keep the latest
// one of a key: local/copy_order. Knows neither what the values are nor how they travel.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "coterie/caches.hpp"
#include "local/cache_contents.hpp"
#include "local/copy_order.hpp"
#include "services/messages/protocol.hpp"
#include "wire/request.hpp"

namespace coterie::detail {

/// Thread-safe. Nothing waits long for its mutex, which is taken inside that of the contents.
class cache_copies {
 public:
  cache_copies(node_id self, const cache_types& t, std::size_t max_value)
      : types_(t), max_value_(max_value), order_(self) {}

  /// What goes to the others with a change of this node, but for its time. Null: the key has no value any more.
  wire::cache_copy encode(const cache_core::value&) const;
  /// The time of a change that is being made.
  std::uint64_t stamp(const std::string& key);
  std::uint64_t stamp_all();
  /// Orders all further changes after this time, and accepts no earlier value.
  void start_after(std::uint64_t time);

  /// What the loop hears, in force when it returns. True: have apply() called soon.
  bool hear(const wire::invalidation_out&, local::cache_contents&);
  /// Puts the values that have come since. Runs the host's code, and passes its exceptions to `report`.
  void apply(local::cache_contents&, local::cache_contents::time now,
             const std::function<void(const std::string&)>& report);

 private:
  struct arrival {
    local::copy_stamp stamp;
    std::string value;
  };

  const cache_types& types_;
  const std::size_t max_value_;
  std::mutex mutex_;
  local::copy_order order_;
  std::map<std::string, arrival> arrived_;
  std::size_t arrived_bytes_ = 0;
};

}  // namespace coterie::detail
