// Indexes the deliveries of one queue by session and by deadline. All of it is derived from the cards of the active
// entries and from queue_record::detached.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "services/queues/types.hpp"

namespace coterie::machine {

/// The deliveries that occupy the slots of one session.
struct session_deliveries {
  std::set<std::uint64_t> active;                   ///< Entry ids.
  std::set<std::uint64_t> detached;                 ///< Fencing tokens.
  std::map<std::uint64_t, std::uint64_t> stopping;  ///< The entry id for each fencing token that is asked to stop.
  std::multiset<std::uint32_t> losses;              ///< Of the active entries that have any.
};

class queue_deliveries {
 public:
  /// A card must be removed with the same contents and deadline with which it was added.
  void add(const entry_card&, std::optional<wall_time> deadline);
  void remove(const entry_card&, std::optional<wall_time> deadline);
  void add(std::uint64_t fence, const detached_delivery&);
  void remove(std::uint64_t fence, const detached_delivery&);

  /// Lists only the sessions that have a delivery.
  const std::map<session_epoch, session_deliveries>& by_session() const { return sessions_; }
  const session_deliveries* find(session_epoch) const;
  std::size_t active() const { return active_; }
  /// Returns the deadlines with their entry ids.
  const std::set<std::pair<wall_time, std::uint64_t>>& deadlines() const { return deadlines_; }

 private:
  std::map<session_epoch, session_deliveries> sessions_;
  std::set<std::pair<wall_time, std::uint64_t>> deadlines_;
  std::size_t active_ = 0;
};

}  // namespace coterie::machine
