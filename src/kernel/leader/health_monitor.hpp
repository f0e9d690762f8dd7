// Fills the health table from gossip, the replicated state, Raft and the link checks, and keeps the history that these
// lack. It runs on every node, tests addresses, and shares what only this node knows, but decides no role.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "kernel/kernel.hpp"
#include "kernel/leader/health_table.hpp"

namespace coterie::engine {

/// Returns true if the condition impairs its subjects. A critical one that only a newer version knows is assumed to.
bool impairs(const wire::condition&);

class health_monitor {
 public:
  explicit health_monitor(kernel& k) : k_(k) {}

  /// Evaluates the members' health conditions. The node sets this before its first turn.
  std::function<wire::conditions()> find_conditions;
  /// The leader calls this when it is elected and then every second. Any node calls it before it lets a node stop.
  void refresh_conditions() { impairments_ = impairments_in(find_conditions()); }

  /// Returns the table for the voters, the standbys and this node. It works without a leader, but needs a replica.
  health_table replicas() const { return build(impairments_, scope::replicas); }
  health_table replicas(const wire::conditions& current) const {
    return build(impairments_in(current), scope::replicas);
  }
  /// Returns the table for all members, which takes longer in a large cluster.
  health_table all_members() const { return build(impairments_, scope::all); }
  /// Omits the observers that are non-voters, which are most members of such a cluster.
  health_table electable_members() const { return build(impairments_, scope::electable); }
  /// The leader calls this every 100 ms instead. It also tests addresses, and fills in `behind_for` and `stalled_for`.
  health_table watch();

  /// Only for the leader: returns how long gossip has reported the member as down, or has not known it.
  duration down_for(node_id) const;

  void on_member(const swim::event&);
  void on_forgotten(node_id id) { down_since_.erase(id); }
  void on_disk_space(bool is_low);
  /// This node has announced a stop, or has withdrawn the announcement.
  void on_announcement(bool is_stopping);
  void on_new_leader();
  void on_report(node_id from, const wire::site_report&);
  void chore();

 private:
  struct history {
    instant stored_at, caught_up_at, reported_at = instant::min();
    log_index stored{};
    wire::site_report report{};
  };
  enum class scope : std::uint8_t { replicas, electable, all };
  using impairments = std::map<std::string, std::string>;  ///< a summary for each name

  static impairments impairments_in(const wire::conditions&);
  health_table build(const impairments&, scope) const;
  member_row& add_row(health_table&, node_id) const;
  void add_replication(health_table&) const;
  void share_report();
  void test_addresses();

  kernel& k_;
  impairments impairments_;
  std::map<node_id, instant> alive_since_, down_since_;
  instant next_report_ = instant::min(), announced_until_ = instant::min();
  // Only the leader keeps these.
  instant leads_since_ = instant::min();
  std::map<node_id, history> history_;            // of the voters and standbys
  std::map<node_id, instant> unconfirmed_since_;  // the members whose addresses are being tested
};

}  // namespace coterie::engine
