// Whether nodes give a cache the same settings. Each says by gossip what it gave, as digests; a difference is an event.
// Nothing is done about it: each node keeps its own (docs/services/caches.md).
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/members/names.hpp"
#include "services/messages/bus.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class cache_agreement {
 public:
  struct parts {
    swim::membership& members;
    const coterie::engine::names& names;
    const coterie::engine::bus& bus;
    event_feed& events;
  };
  cache_agreement(context& c, const parts& p) : ctx_(c), all_(p) {}

  void on_datum(const swim::user_datum&);
  /// Now and then.
  void chore();

 private:
  struct digest {
    std::uint32_t name = 0, settings = 0;
    bool is_mixed = false;  // The users of this node differ among themselves.
    friend auto operator<=>(const digest&, const digest&) = default;
  };
  std::vector<digest> own() const;
  void say();
  void compare();

  context& ctx_;
  parts all_;
  std::vector<digest> said_;  // by name
  bool news_ = false;
  std::set<std::pair<node_id, std::uint32_t>> differ_;  // differences that an event has reported
};

}  // namespace coterie::engine
