// One node: what passes between its parts, in one place, in one order.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>

#include "kernel/members/key_changes.hpp"
#include "kernel/members/plugins.hpp"
#include "node/activities.hpp"
#include "node/activity.hpp"
#include "node/cluster_health.hpp"
#include "node/comparisons.hpp"
#include "node/ending.hpp"
#include "node/incident_log.hpp"
#include "node/journal_lags.hpp"
#include "node/lost_locks.hpp"
#include "node/member_feed.hpp"
#include "node/overview.hpp"
#include "node/report.hpp"
#include "node/services.hpp"

namespace coterie::engine {

/// The components that concern the whole node, and therefore come after the services.
struct node_parts {
  kernel& base;
  service_list& services;
  incident_log incidents{[&ctx = base.ctx](log_line line) { ctx.emit(std::move(line)); }};
  journal_lags lags{base.ctx, base.replica, services.journals.calls};
  coterie::engine::overview overview{base.ctx,
                                     {base.links, base.members, base.names, lags, services.messages.bus, base.events}};
  coterie::engine::key_changes key_changes{base.ctx, base.links, base.members, base.replica};
  coterie::engine::plugins plugins{base.ctx, {base.links, base.members, base.names, base.events}};
  coterie::engine::activity activity{base.ctx, base.disk, base.outbox,  base.session,
                                     services, plugins,   base.replica, base.initial.passive};
  coterie::engine::activities activities{base.ctx,
                                         {base.members, base.replica, base.names, activity, base.events, incidents}};
  coterie::engine::ending ending{
      base.ctx,
      {base.members, base.replica, base.session, base.outbox, *base.leader, base.member_waits, services, activity}};
  coterie::engine::own_conditions own_conditions{
      base, plugins, activity, services.journals.sharing, lags, services.messages.bus};
  state_scan scan{base.ctx};
  coterie::engine::comparisons comparisons{base, scan, services.queues.loader};
  coterie::engine::cluster_health cluster_health{base,        own_conditions,      plugins, activities,
                                                 comparisons, services.jobs.local, lags};
  reporter report{base.ctx,
                  base.events,
                  {base.members, base.genesis, base.replica, base.healer, base.session, base.leader->joining,
                   base.relay, base.tree, base.levels, base.names, activity, activities, base.other_clusters,
                   base.reads, cluster_health, base.disk_watch, incidents}};
  coterie::engine::member_feed member_feed{base.ctx, {base.replica, activities, report}};
  coterie::engine::lost_locks lost_locks{base, services.locks.calls, incidents};
};
COTERIE_COMPONENTS(node_parts, base, services, incidents, lags, overview, key_changes, plugins, activity, activities,
                   ending, own_conditions, scan, comparisons, cluster_health, report, member_feed, lost_locks)

struct node : kernel, service_list, node_parts {
  node(const options&, recovered_state, const times& now, std::uint64_t seed);

  // ---- turns.cpp: a turn, from its events to rest ----
  void step(std::span<event>);
  void notice_pause();
  void handle(event&);
  void settle();
  bool settle_once();
  void run_timers();
  void retry();
  void chores();
  instant next_wake() const;
  void on_read(const read_done&);
  void on_written(std::uint64_t sequence);
  void on_disk_failed(const disk_failed&);
  void on_data_deleted();

  // ---- peers.cpp: what other nodes say, and the cluster that comes of it ----
  void on_stream_down(const stream_down&);
  void on_seed_resolved(const seed_resolved&);
  void on_frame(const frame_in&);
  void on_datagram(const datagram_in&);
  void on_refused(const address&);
  void on_peer(node_id from, wire::peer_message);
  void on_kernel_message(node_id from, wire::peer_message&);
  void on_raft(node_id from, const raft::message&);
  bool settle_genesis();
  void form();
  void begin_log(recovered_state&);
  void on_healed();
  bool settle_members();
  void dial_members();

  // ---- applied.cpp: what follows from the log ----
  bool settle_log();
  void abstain();
  void on_new_leader();
  void on_applied(applied_command&);
  void on_happening(const machine::happening&);
  void on_kernel_happening(const machine::happening&);
  void on_installed();
  void on_read_state(const raft::read_state&);
  void tend_session();
  bool lets_session_expire();
  void on_keepalive_ack(const wire::keepalive_ack&);

  // ---- calls.cpp: what clients ask ----
  void on_call(call&);
  result<void> admit(const wire::request&, const wire::operation&) const;
  void on_cluster_call(const admitted_call&, const wire::request&);
  void on_cancel(const cancel_call&);
  void discard(call_id, cluster_id record);
  result<void> set_tags(const wire::set_tags&);
  void remove(call_id, const std::string& node, duration timeout);

  std::map<std::uint64_t, call_id> discards;  // by genesis write
  std::set<node_id> unanswered;               // pings, for the leader, with the next renewal
  bool has_former = false;                    // the disk knows of a cluster that it came from
  instant old_locks_until = instant::min();   // in that cluster
  instant next_chores = instant::min(), next_request_tick = instant::min();
  instant last_turn;
  const wall_time start_time = ctx.now.wall;
};

/// Calls `f` with each component that exists, in the order of their construction. Gossip and genesis are left out,
/// because the node drives them directly.
template <class F>
void each_part(node& n, F f) {
  const auto give = [&f]<class Part>(Part& part) {
    if constexpr (std::is_same_v<Part, swim::membership> || std::is_same_v<Part, std::optional<swim::genesis>>)
      return;
    else if constexpr (!requires { part.has_value(); })
      f(part);
    else if (part)
      f(*part);
  };
  const auto give_all = [&give](auto&... part) { (give(part), ...); };
  const auto give_of_kernel = [&]<class Part>(Part& part) {
    if constexpr (std::is_same_v<Part, std::unique_ptr<leader_parts>>)
      with_components(*part, give_all);
    else
      give(part);
  };
  with_components(static_cast<kernel&>(n), [&](auto&... part) { (give_of_kernel(part), ...); });
  each_service(n, [&](auto& service) { with_components(service, give_all); });
  with_components(static_cast<node_parts&>(n), give_all);
}
template <class F>
void each_part(const node& n, F f) {
  each_part(const_cast<node&>(n), [&f](const auto& part) { f(part); });
}

}  // namespace coterie::engine
