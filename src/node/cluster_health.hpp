// Builds the one list of health conditions that every view shows, from this node's state and from gossip. It asks no
// other node, so it also works without a quorum.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kernel/kernel.hpp"
#include "kernel/members/plugins.hpp"
#include "node/activities.hpp"
#include "node/comparisons.hpp"
#include "node/journal_lags.hpp"
#include "node/only_copy.hpp"
#include "node/own_conditions.hpp"
#include "services/clients/passive_applications.hpp"
#include "services/jobs/local_jobs.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

class cluster_health {
 public:
  cluster_health(kernel&, const own_conditions&, const plugins&, const activities&, const comparisons&,
                 const local_jobs&, const journal_lags&);
  cluster_health(const cluster_health&) = delete;

  void on_member(const swim::event&);
  void on_forgotten(node_id id) { stopped_.erase(id); }
  /// It must be called after every turn.
  void watch();
  void chore();

  /// Returns whether a member that is down has closed its session or announced its shutdown.
  bool has_stopped(node_id) const;
  /// Returns all conditions, in no particular order.
  wire::conditions conditions() const;
  /// Adds the conditions, `may_fail` and the time without a quorum.
  void add_to(wire::status_info&) const;
  /// Adds each member's lag, broken links and conditions.
  void add_to(wire::member_list&) const;

 private:
  bool has_quorum() const;
  bool has_met_members() const;
  bool has_reached_seed() const;
  bool is_dispensable(node_id) const;
  std::map<node_id, observation> laggards() const;
  std::vector<std::string> replaced_voters() const;

  /// Returns the conditions that concern members, in no particular order.
  wire::conditions of_members() const;
  void add_unreached_seeds(wire::conditions&) const;
  void add_quorum(wire::conditions&) const;
  void add_sole_voter(wire::conditions&) const;
  /// Returns false if the missing quorum has another cause.
  bool add_sole_voter_down(wire::conditions&) const;
  void add_missing_members(wire::conditions&) const;
  void add_no_active_node(wire::conditions&) const;
  void add_reported(wire::conditions&) const;
  void add_gossiped_state(wire::conditions&) const;
  void add_findings_of_leader(wire::conditions&) const;

  kernel& k_;
  const own_conditions& own_;
  const plugins& plugins_;
  const activities& activities_;
  const comparisons& comparisons_;
  const local_jobs& local_jobs_;
  const journal_lags& lags_;
  passive_applications applications_;
  only_copy only_copy_{k_};
  instant started_ = k_.ctx.now.steady;  // The wait for the cluster to form does not count.
  bool has_reached_seed_ = false;        // A seed name may later resolve to other addresses.
  std::map<node_id, instant> stopped_;   // The members that have announced their shutdown, and when.
};

}  // namespace coterie::engine
