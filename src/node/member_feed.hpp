// Serves wire::watch_members. It compares the members that may have changed with what the subscribers know, and sends
// the differences. It keeps no state while it has no subscribers, and it does not decide anything about a member.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "node/activities.hpp"
#include "node/report.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class member_feed {
 public:
  struct parts {
    const std::optional<coterie::engine::replica>& replica;
    const coterie::engine::activities& activities;
    const reporter& report;
  };
  member_feed(context& c, const parts& p) : ctx_(c), all_(p) {}

  void follow(call_id);
  bool cancel(call_id);

  /// Notes that the member may have changed.
  void mark(node_id id) {
    if (!subscribers_.empty()) marked_.insert(id);
  }
  void on_datum(const swim::user_datum& d) {
    if (activities::is_about_activity(d)) mark(d.origin);
  }
  void on_happening(const machine::happening&);
  void on_installed() { is_all_marked_ = true; }
  /// Sends the turn's changes, and a snapshot to each new subscriber. It must be called at the end of each turn.
  void publish();

 private:
  void mark_unannounced_changes();
  void update(node_id, std::optional<wire::member_info> now);
  void update_all();
  void set_leader(node_id);
  void send(wire::membership_change, const wire::member_info&);
  void send_snapshots();

  context& ctx_;
  parts all_;
  std::set<call_id> newcomers_, subscribers_;  // Only the latter have received their snapshot.
  std::set<node_id> marked_;
  bool is_all_marked_ = false;

  // What the subscribers know.
  std::map<node_id, wire::member_info> known_;
  node_id leader_;
  std::optional<raft::configuration> roles_;  // empty without a replica
};

}  // namespace coterie::engine
