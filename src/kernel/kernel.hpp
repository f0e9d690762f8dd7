// The components that every service builds on, and the ways in which a service submits a write or serves a read.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kernel/context.hpp"
#include "kernel/distances.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/leader_calls.hpp"
#include "kernel/links.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/disk_watch.hpp"
#include "kernel/log/healer.hpp"
#include "kernel/log/pace.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/clones.hpp"
#include "kernel/members/crossing.hpp"
#include "kernel/members/departures.hpp"
#include "kernel/members/health_watch.hpp"
#include "kernel/members/hellos.hpp"
#include "kernel/members/levels.hpp"
#include "kernel/members/link_checks.hpp"
#include "kernel/members/member_waits.hpp"
#include "kernel/members/names.hpp"
#include "kernel/members/other_clusters.hpp"
#include "kernel/members/replacement.hpp"
#include "kernel/members/session.hpp"
#include "kernel/members/upgrade_guard.hpp"
#include "kernel/members/zone_watch.hpp"
#include "kernel/requests/early_calls.hpp"
#include "kernel/requests/forwards.hpp"
#include "kernel/requests/outbox.hpp"
#include "kernel/requests/quorum_watch.hpp"
#include "kernel/requests/reads.hpp"
#include "kernel/requests/submissions.hpp"
#include "kernel/service.hpp"
#include "kernel/tree/relay.hpp"
#include "kernel/tree/relay_up.hpp"
#include "kernel/tree/tree_keeper.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

struct leader_parts;

/// Each component owns its data, and is constructed with references to the earlier ones that it needs.
struct kernel {
  kernel(const options&, recovered_state, const times& now, std::uint64_t seed);
  ~kernel();

  /// Submits a command for the caller, once the cluster has the level of its request.
  void submit(const admitted_call&, machine::command_body, write_plan);
  /// Serves a linearizable read, once the cluster has the level of its request.
  void serve(const admitted_call&, read_handler);
  /// Does the same unless `stale` is set, in which case it serves the read at once from this node's state.
  void serve(const admitted_call&, const std::optional<wire::staleness>& stale, read_handler);

  /// Calls `go` with the remaining time once the cluster has the level of the request, or refuses the call.
  template <class Go>
  void at_level(const admitted_call& c, Go&& go) {
    const auto is_ready = [this, needed = c.level, asked = ctx.now.steady](bool& for_good) {
      return level_for_call(needed, asked, for_good);
    };
    early.pass(c, is_ready, std::forward<Go>(go));
  }
  /// Returns the feature level of this node's state.
  feature_level level() const { return replica ? replica->machine().globals().level : first_level; }
  /// Fails while the cluster lacks the level, and sets `for_good` if the call should not wait for it. During an
  /// upgrade, a level above `base_level` fails with errc::not_found and that level.
  result<void> level_for_call(feature_level, instant asked, bool& for_good);
  /// Does the same for client sessions and cache leases. A gossip-only node fails with errc::not_found, so that the
  /// client falls back.
  result<void> level_for_clients(bool& for_good) const;

  options opt;
  recovered_state initial;  ///< until the cluster is formed
  context ctx;

  // Whom this node knows, and how it reaches them.
  coterie::engine::links links{ctx};
  swim::membership members;
  std::optional<swim::genesis> genesis{};  ///< none: gossip only
  coterie::engine::distances distances{ctx, members};

  // The log.
  disk_queue disk{ctx};
  coterie::engine::disk_watch disk_watch{ctx, disk};
  coterie::engine::crossing crossing{ctx, disk, initial};
  coterie::engine::other_clusters other_clusters{ctx, disk, initial.other_clusters, always_alone(initial)};
  std::optional<coterie::engine::replica> replica{};  ///< once the cluster is formed and the data are whole
  std::optional<coterie::engine::healer> healer{};    ///< before there is a replica, of a node whose data is damaged
  coterie::engine::outbox outbox{ctx, links};
  coterie::engine::relay relay{ctx, links, distances};
  coterie::engine::relay_up relay_up{ctx, links};
  tree_keeper tree{ctx, members, relay};
  coterie::engine::reads reads{ctx, replica, relay, relay_up};
  quorum_watch quorum{ctx, replica, reads};
  coterie::engine::forwards forwards{
      ctx, links, replica, relay, relay_up, outbox, [this](node_id id) { leadership.admit_leave(id); }};
  election_pace pace{ctx};

  // Who belongs, and who leads.
  coterie::engine::names names{ctx, members, replica};
  coterie::engine::levels levels{ctx, disk, members, replica, initial.level_held};
  coterie::engine::upgrade_guard upgrade_guard{ctx, {links, members, replica, [this] { return reads.confirm(); }}};
  coterie::engine::departures departures{ctx, links, members, replica};
  event_feed events{ctx};
  coterie::engine::clones clones{ctx, links, members, replica};
  coterie::engine::replacement replacement{ctx, disk, members, replica, initial.replacement};
  coterie::engine::hellos hellos{
      ctx, {links, members, genesis, replica, levels, upgrade_guard, crossing, other_clusters, replacement, clones}};
  coterie::engine::session session{ctx};
  coterie::engine::link_checks link_checks{ctx, links, members, replica};
  std::unique_ptr<leader_parts> leader;
  leader_calls& leadership;
  coterie::engine::member_waits member_waits{ctx, members, replica};
  zone_watch zones{ctx, members, replica, names, events};
  health_watch health{ctx, {members, replica, clones, link_checks}};

  // Requests.
  coterie::engine::submissions submissions{ctx, outbox, replica};
  early_calls early{ctx, opt.max_calls};  ///< calls that wait for a feature level
};
COTERIE_COMPONENTS(kernel, opt, initial, ctx, links, members, genesis, distances, disk, disk_watch, crossing,
                   other_clusters, replica, healer, outbox, relay, relay_up, tree, reads, quorum, forwards, pace, names,
                   levels, upgrade_guard, departures, events, clones, replacement, hellos, session, link_checks, leader,
                   leadership, member_waits, zones, health, submissions, early)

/// Returns the command with the header of the caller's client session, if it has one.
inline machine::command_body for_caller(const admitted_call& c, machine::command_body body) {
  body.client = c.client;
  return body;
}

}  // namespace coterie::engine
