// Decides when gossip forgets a member that the registry does not have, and when this node may have missed the last
// values of one (docs/internals/membership.md, "A member's life"). It knows nothing of caches.
#pragma once

#include <optional>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class departures {
 public:
  departures(context&, links&, swim::membership&, const std::optional<replica>&);

  void chore();
  /// The log has removed this member.
  void on_removed(node_id);
  void on_forgotten(node_id);
  /// Returns a departed member whose last values this node may lack, if there is a new one.
  std::optional<node_id> take_missed(const swim::output&);

 private:
  const machine::member_record* registered(node_id) const;
  bool has_majority() const;
  bool has_just_returned() const;
  void watch_majority();
  void forget_departed();

  context& ctx_;
  links& links_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  std::optional<node_id> missed_;
  /// These two include the time for which the machine was suspended.
  std::optional<boot_instant> last_majority_, returned_;
  instant majority_since_ = never, minority_since_ = never;
  instant next_ = instant::min();
};

}  // namespace coterie::engine
