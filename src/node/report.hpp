// What there is to say about this node and its cluster: status, members, and the events that people follow.
#pragma once

#include <optional>
#include <string>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/leader/joining.hpp"
#include "kernel/log/disk_watch.hpp"
#include "kernel/log/healer.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/levels.hpp"
#include "kernel/members/member_history.hpp"
#include "kernel/members/names.hpp"
#include "kernel/members/other_clusters.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/reads.hpp"
#include "kernel/tree/relay.hpp"
#include "kernel/tree/tree_keeper.hpp"
#include "node/activities.hpp"
#include "node/activity.hpp"
#include "node/cluster_health.hpp"
#include "node/incident_log.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class reporter {
 public:
  struct parts {
    const swim::membership& members;
    const std::optional<swim::genesis>& genesis;
    const std::optional<coterie::engine::replica>& replica;
    const std::optional<coterie::engine::healer>& healer;
    const coterie::engine::session& session;
    const coterie::engine::joining& joining;
    const coterie::engine::relay& relay;
    const tree_keeper& tree;
    const coterie::engine::levels& levels;
    const coterie::engine::names& names;
    const coterie::engine::activity& activity;
    const coterie::engine::activities& activities;
    const coterie::engine::other_clusters& others;
    coterie::engine::reads& reads;
    const cluster_health& health;
    const coterie::engine::disk_watch& disk_watch;
    incident_log& incidents;
  };
  reporter(context& c, event_feed& e, const parts& p) : ctx_(c), events_(e), all_(p) {}

  wire::status_info status() const;
  /// Serves wire::get_brief_status.
  wire::status_info brief_status() const;
  /// Describes one member, without the fields that need the whole list, such as its place in the relay tree.
  std::optional<wire::member_info> member(node_id) const;
  wire::member_list members(bool places = true) const;
  result<wire::explanation> explain(const std::string& node) const;
  result<wire::round_trip> round_trip(const wire::get_round_trip&) const;

  void say(const swim::event&);
  /// Turns one of the kernel's happenings into events.
  void announce(const machine::happening&);
  /// Whoever drives the node, and those who follow it, hear how far it has come.
  void watch_phase();

  void chore();
  /// Logs the changes of the health conditions now, instead of in a later chore, by which time they may be over.
  void log_conditions();
  void log_leader();

 private:
  wire::node_phase phase() const;
  bool keeps_up() const;
  void watch_log();
  void log_raft_violations();
  void log_agreed(node_id, incident_log::member_change);
  void log_expiry(const machine::session_ended&);
  void log_removal(const machine::member_record&);
  void log_restore();
  void log_phase(wire::node_phase now, wire::node_phase before);
  context& ctx_;
  event_feed& events_;
  parts all_;
  member_history history_;
  wire::node_phase shown_ = wire::node_phase::unknown;
  bool shown_open_ = false;
  bool has_had_session_ = false;  // since this start
  instant next_conditions_ = instant::min();
  counters logged_violations_;
  struct mark {
    log_index committed;
    instant at = instant::min();
  };
  mark mark_;                         // a moment, and what was committed then
  instant reached_ = instant::min();  // the last one whose entries are all applied
};

}  // namespace coterie::engine
