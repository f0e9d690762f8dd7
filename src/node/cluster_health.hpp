// Describes the health of the whole cluster from what its members gossip: who is down, who lags, which links are broken
// and which machines have problems. It asks no other node, so it also works without a quorum.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/health_report.hpp"
#include "kernel/members/health_watch.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

class cluster_health {
 public:
  struct parts {
    const swim::membership& members;
    const std::optional<coterie::engine::replica>& replica;
    const coterie::engine::names& names;
    const health_watch& own;
  };
  cluster_health(const context& c, const parts& p) : ctx_(c), all_(p), started_(c.now.steady) {}

  void on_member(const swim::event&);
  void on_forgotten(node_id id) { stopped_.erase(id); }
  bool has_announced_stop(node_id id) const { return stopped_.contains(id); }

  /// Adds warnings, and lowers `may_fail` if voters cannot reach each other.
  void add_to(wire::status_info&) const;
  /// Adds each member's lag and broken links.
  void add_to(wire::member_list&) const;

 private:
  std::map<node_id, observation> laggards() const;
  void warn_of_missing_members(std::vector<std::string>&) const;
  void warn_of_lag(std::vector<std::string>&) const;
  void warn_of_machines(std::vector<std::string>&) const;
  void warn_of_outdated_nodes(std::vector<std::string>&) const;

  const context& ctx_;
  parts all_;
  instant started_;
  std::set<node_id> stopped_;  // members that announced their shutdown
};

}  // namespace coterie::engine
