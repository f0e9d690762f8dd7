// Evaluates the conditions that only this node can know, and gossips them. Their texts never say "this node" and have
// no figure that changes often, because other nodes show them too.
#pragma once

#include <bitset>

#include "kernel/kernel.hpp"
#include "kernel/members/plugins.hpp"
#include "node/activity.hpp"
#include "node/journal_lags.hpp"
#include "services/journals/shared_cursors.hpp"
#include "services/messages/bus.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class own_conditions {
 public:
  own_conditions(kernel& k, const plugins& p, const activity& a, const shared_cursors& c, const journal_lags& l,
                 const bus& b)
      : k_(k), plugins_(p), activity_(a), cursors_(c), lags_(l), bus_(b) {}

  void chore();
  /// Returns the current conditions without their subject, the most important one first.
  wire::conditions list() const;

 private:
  bool can_commit() const;
  void add_storage(wire::conditions&) const;
  void add_connectivity(wire::conditions&) const;
  void add_gossip(wire::conditions&) const;
  void add_settings(wire::conditions&) const;

  kernel& k_;
  const plugins& plugins_;
  const activity& activity_;
  const shared_cursors& cursors_;
  const journal_lags& lags_;
  const bus& bus_;
  instant next_ = instant::min();
  std::bitset<10> was_unable_;  // One bit for each recent second in which the node could not commit.
};

}  // namespace coterie::engine
