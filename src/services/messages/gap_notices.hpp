// Decides when this node's subscribers learn that they may have missed messages, because the node was cut off from the
// majority (docs/services/pub-sub.md). Sequence numbers cannot show that loss if the publishers have moved to another
// node meanwhile. It must not depend on channels or messages.
#pragma once

#include <cstdint>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/messages/bus.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class gap_notices {
 public:
  gap_notices(const context& c, const std::optional<replica>& r, const swim::membership& m, bus& b)
      : ctx_(c), replica_(r), members_(m), bus_(b), contact_(c.now.steady) {}

  /// Notifies the subscribers once a lasting loss of the quorum has ended and the peers send to this node again. A
  /// subscriber that reloads its state at that time misses nothing.
  void chore();

 private:
  /// A pause of this process, or a time without a quorum that was longer than an ordinary election.
  struct outage {
    instant began;
    std::uint64_t accusations;  // The value of accusations_ when it began.
    bool is_long = false;       // It counts even if no peer has suspected this node.
    instant ended = never;
  };
  bool has_settled(const outage&) const;

  const context& ctx_;
  const std::optional<replica>& replica_;
  const swim::membership& members_;
  bus& bus_;
  instant contact_;                // The last chore that found a quorum.
  std::uint64_t accusations_ = 0;  // The value of membership::accusations_heard() at that time.
  std::optional<outage> outage_;
};

}  // namespace coterie::engine
