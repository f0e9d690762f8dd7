// Tracks which nodes grant leases to client caches. A lease outlives its node, so an invalidation must keep waiting for
// a grantor that has departed or restarted. A node therefore grants its first lease only after its disk and all live
// nodes know that it is a grantor. Nodes that appear later learn it by gossip.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/disk_queue.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class lease_grantors {
 public:
  lease_grantors(context& c, links& l, swim::membership& m, disk_queue& d)
      : ctx_(c), links_(l), members_(m), disk_(d) {}

  /// Starts or repeats this node's announcement, and returns true once it is complete. The announcement is an
  /// invalidation with an empty cache name, which nodes of every version acknowledge.
  bool announce(const std::vector<node_id>& live);
  void on_confirmed(node_id from) { confirmed_.insert(from); }

  void add(node_id grantor);
  void on_datum(const swim::user_datum&);
  /// Returns true if a departed grantor has come back before its leases expired.
  bool update(node_id, bool is_live);
  void forget(node_id);

  const std::set<node_id>& all() const { return grantors_; }
  /// Returns the grantors that are no longer live, with the time at which their leases expire.
  const std::map<node_id, instant>& departed() const { return departed_; }
  std::vector<node_id> take_expired();
  instant next_wake() const;

 private:
  context& ctx_;
  links& links_;
  swim::membership& members_;
  disk_queue& disk_;
  bool is_started_ = false, is_saved_ = false, is_announced_ = false;
  instant next_attempt_ = instant::min();
  std::set<node_id> confirmed_, grantors_;
  std::map<node_id, instant> departed_;
};

}  // namespace coterie::engine
