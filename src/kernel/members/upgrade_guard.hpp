// Stops a node that was upgraded before its cluster reached `base_level` (docs/internals/protocol.md, Reaching the base
// level). This file does not know how a level is raised.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class upgrade_guard {
 public:
  struct parts {
    coterie::engine::links& links;
    const swim::membership& members;
    const std::optional<coterie::engine::replica>& replica;
    /// Asks a quorum to confirm the state, and returns true if one has done so since the start.
    std::function<bool()> confirm_state;
  };
  upgrade_guard(context& c, parts p) : ctx_(c), all_(std::move(p)) {}

  /// Records the refused hello of a member that does not support `base_level`.
  void on_old_member(const swim::hello&);
  /// Withdraws that record, because a later hello of the member was accepted.
  void on_accepted(node_id id) { old_members_.erase(id); }

  /// Returns true if the member was removed and has left the configuration, so that the rise cannot affect it.
  bool is_former_member(node_id) const;
  /// Returns true if the member is running, and has stated that it supports `base_level`.
  bool has_greeted(node_id) const;
  /// Describes each member or hold that forbids a forced rise. The node must have a replica.
  std::vector<std::string> obstacles() const;
  /// Halts the node if an obstacle persists, unless the node may merely be behind its cluster.
  void chore();

 private:
  bool runs_beside_older_member() const;
  bool may_be_behind() const;
  bool has_old_majority() const;

  context& ctx_;
  parts all_;
  std::map<node_id, std::string> old_members_;  // with the description of each
  instant blocked_since_ = never;
};

/// Returns a sentence without a period that says why the sender of the hello does not support `base_level`.
std::string obstacle_in(const swim::hello&);

}  // namespace coterie::engine
