// Where the leader stands (docs/how-to/multi-region.md). Voters and standbys measure the ways between them and tell
// their leader, who hands over as lead_rules.hpp says, and tells all members why it leads.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/distances.hpp"
#include "kernel/leader/lead_rules.hpp"
#include "kernel/links.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class lead_placement {
 public:
  struct parts {
    coterie::engine::links& links;
    swim::membership& members;
    coterie::engine::distances& distances;
    const disk_queue& disk;
    std::optional<coterie::engine::replica>& replica;
    const coterie::engine::names& names;
  };
  lead_placement(context& c, const parts& p) : ctx_(c), all_(p) {}

  /// Role, leader or term changed.
  void on_role();
  void on_report(node_id from, const wire::site_report&);
  /// An operator wants this node to lead, and it does.
  void hold();
  void chore();

  /// Leader only: the voters as of the last look, the best leader first.
  const std::vector<lead_candidate>& ranking() const { return ranking_; }
  /// Whether an operator may name that zone: one without a member is a slip of the hand.
  result<void> check_zone(const std::string&) const;

 private:
  struct report {
    instant came;
    wire::site_report what;
  };
  wire::site_report own_report() const;
  void tell_leader();
  site site_of(const swim::member&, const std::vector<raft::progress_view>&) const;
  site_map survey() const;
  void look();
  std::string reason(const lead_damper::verdict&) const;

  context& ctx_;
  parts all_;
  lead_damper damper_;
  std::map<node_id, report> reports_;  // of those in the configuration, while this node leads
  std::vector<lead_candidate> ranking_;
  std::optional<std::string> zone_;  // as the log had it at the last look
  std::string told_;
  node_id leader_;
  term_number term_;
  instant next_ = instant::min();
};

/// What that leader says of why it leads; empty = nothing.
std::string reason_of(node_id leader, const swim::membership&);

/// Gossiped by whoever has no room on its disk.
inline constexpr std::string_view low_disk_key = "disk";
bool has_room(node_id, const swim::membership&);
/// Returns true unless the member gossips that its disk is nearly full or failing.
bool can_store(node_id, const swim::membership&);

}  // namespace coterie::engine
