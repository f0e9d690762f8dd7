// Whether what a cache of this node keeps may be believed. It may while this node hears of a majority, and has all that
// others are known to have invalidated (docs/services/caches.md). Knows no keys and no values.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class cache_trust {
 public:
  cache_trust(const context& c, const std::optional<replica>& r, const swim::membership& m)
      : ctx_(c), replica_(r), members_(m), contact_(c.now.steady), last_turn_(c.now) {}

  /// Watches a cache for one of its callers. `patience`: how old this node's knowledge of others may be.
  void watch(call_id, std::string cache, duration patience);
  void drop(call_id id) { watched_.erase(id); }

  struct verdict {
    call_id whose;
    bool verified = true;
  };
  /// Before the events of a turn, which may bring fresh contact: who heard nobody until then, for it stood still, may
  /// have missed what nobody repeats. Those that may not be believed.
  std::vector<verdict> look_back();
  /// Those that changed. `lacking`: caches that lack something, and since when.
  std::vector<verdict> tick(const std::map<std::string_view, instant>& lacking);
  instant next_wake() const { return wake_; }
  /// When there was contact with a majority; while there are callers.
  instant heard() const;
  /// Something else is lacking than before.
  void hurry() { wake_ = ctx_.now.steady; }
  /// Caches with a caller that may not believe what it has.
  std::set<std::string_view> unverified() const;

 private:
  struct watched {
    std::string cache;
    duration patience{};
    bool verified = true;
  };
  instant last_contact();

  const context& ctx_;
  const std::optional<replica>& replica_;
  const swim::membership& members_;
  std::map<call_id, watched> watched_;
  instant contact_;  // the last; a node that has just started had some
  times last_turn_;
  duration shortest_ = duration::max();  // patience that anybody had
  instant wake_ = never;
};

}  // namespace coterie::engine
