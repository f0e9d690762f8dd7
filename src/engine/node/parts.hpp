// The parts of one node. Each owns its data and is handed what it needs of those before it. What it has to do by itself
// it says by the names of its functions (each_part): nobody else keeps a list.
#pragma once

#include <optional>
#include <type_traits>

#include "engine/context.hpp"
#include "engine/distances.hpp"
#include "engine/event_feed.hpp"
#include "engine/leader/electorate.hpp"
#include "engine/leader/gate.hpp"
#include "engine/leader/handovers.hpp"
#include "engine/leader/joining.hpp"
#include "engine/leader/lead_placement.hpp"
#include "engine/leader/leadership.hpp"
#include "engine/links.hpp"
#include "engine/log/disk_queue.hpp"
#include "engine/log/healer.hpp"
#include "engine/log/pace.hpp"
#include "engine/log/replica.hpp"
#include "engine/members/clones.hpp"
#include "engine/members/crossing.hpp"
#include "engine/members/hellos.hpp"
#include "engine/members/key_changes.hpp"
#include "engine/members/levels.hpp"
#include "engine/members/member_waits.hpp"
#include "engine/members/names.hpp"
#include "engine/members/other_clusters.hpp"
#include "engine/members/plugins.hpp"
#include "engine/members/session.hpp"
#include "engine/members/zone_watch.hpp"
#include "engine/node/activities.hpp"
#include "engine/node/activity.hpp"
#include "engine/node/ending.hpp"
#include "engine/node/overview.hpp"
#include "engine/node/report.hpp"
#include "engine/requests/early_calls.hpp"
#include "engine/requests/forwards.hpp"
#include "engine/requests/outbox.hpp"
#include "engine/requests/quorum_watch.hpp"
#include "engine/requests/reads.hpp"
#include "engine/requests/submissions.hpp"
#include "engine/services/clients/client_lists.hpp"
#include "engine/services/clients/client_locks.hpp"
#include "engine/services/clients/client_polls.hpp"
#include "engine/services/clients/client_renewals.hpp"
#include "engine/services/clients/shared_cursors.hpp"
#include "engine/services/jobs/job_calls.hpp"
#include "engine/services/jobs/job_intake.hpp"
#include "engine/services/jobs/job_lists.hpp"
#include "engine/services/jobs/local_jobs.hpp"
#include "engine/services/journal_calls.hpp"
#include "engine/services/kv/kv_pace.hpp"
#include "engine/services/kv/kv_reads.hpp"
#include "engine/services/kv/kv_watches.hpp"
#include "engine/services/locks/lock_calls.hpp"
#include "engine/services/locks/lock_guards.hpp"
#include "engine/services/locks/lock_inquiries.hpp"
#include "engine/services/locks/lock_lists.hpp"
#include "engine/services/messages/bus.hpp"
#include "engine/services/messages/cache_agreement.hpp"
#include "engine/services/messages/questions.hpp"
#include "engine/services/queues/entry_calls.hpp"
#include "engine/services/queues/queue_lists.hpp"
#include "engine/services/queues/queue_loader.hpp"
#include "engine/services/queues/queue_orders.hpp"
#include "engine/services/queues/queue_work.hpp"
#include "engine/services/snapshot_calls.hpp"
#include "engine/services/token_lists.hpp"
#include "engine/tree/relay.hpp"
#include "engine/tree/relay_up.hpp"
#include "engine/tree/tree_keeper.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

/// A new part stands here, behind those that it is handed, and in each_part.
struct parts {
  parts(const options&, recovered_state, const times& now, std::uint64_t seed);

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
  coterie::engine::forwards forwards{ctx, links, replica, relay, relay_up, outbox};
  election_pace pace{ctx};

  // Who belongs, and who leads.
  coterie::engine::names names{ctx, members, replica};
  coterie::engine::levels levels{ctx, disk, members, replica, initial.level_held};
  event_feed events{ctx};
  lead_placement placement{ctx, {links, members, distances, disk, replica, names}};
  coterie::engine::electorate electorate{ctx, links, members, replica, names, placement};
  coterie::engine::leadership leadership{ctx, links, members, replica, names, levels, electorate, events};
  coterie::engine::clones clones{ctx, links, members, replica};
  coterie::engine::hellos hellos{ctx, {links, members, genesis, replica, levels, crossing, other_clusters, clones}};
  coterie::engine::joining joining{ctx, links, disk, members, replica, leadership, electorate};
  coterie::engine::session session{ctx};
  coterie::engine::handovers handovers{ctx, links, members, replica, names, placement};
  coterie::engine::gate gate{ctx, links, members, replica, names};
  coterie::engine::member_waits member_waits{ctx, members, replica};
  zone_watch zones{ctx, members, replica, names, events};

  // Services.
  coterie::engine::submissions submissions{ctx, outbox, replica};
  early_calls early{ctx, 10'000};  ///< calls that wait for a feature level
  lock_inquiries inquiries{ctx, links, distances};
  lock_calls locks{ctx, outbox, session, inquiries, replica};
  lock_guards guards{ctx, inquiries, links, replica};
  coterie::engine::lock_lists lock_lists{ctx, inquiries, names};
  coterie::engine::client_renewals client_renewals{ctx, replica};
  coterie::engine::client_polls client_polls{ctx, outbox, replica};
  coterie::engine::client_locks client_locks{ctx, outbox, inquiries, replica};
  coterie::engine::client_lists client_lists{ctx, names};
  coterie::engine::shared_cursors shared_cursors{ctx};
  job_intake intake{ctx, submissions, levels, replica};
  coterie::engine::local_jobs local_jobs{ctx};
  job_calls jobs{ctx, outbox, session, local_jobs, replica};
  coterie::engine::job_lists job_lists{ctx, names, local_jobs};
  journal_calls journals{ctx, disk, initial.cursors};
  coterie::engine::kv_pace kv_pace{ctx};
  coterie::engine::kv_reads kv_reads{ctx, replica, names};
  coterie::engine::kv_watches kv_watches{ctx};
  queue_work queues{ctx, outbox, session, replica};
  coterie::engine::queue_loader queue_loader{ctx, replica};
  coterie::engine::queue_lists queue_lists{ctx, queues};
  coterie::engine::queue_orders queue_orders{ctx, outbox, replica};
  coterie::engine::entry_calls entry_calls{ctx, outbox, replica};
  snapshot_calls snapshots{ctx};
  token_lists tokens{ctx};
  coterie::engine::bus bus{ctx, links, members, replica, disk, initial.lease_grantor};
  coterie::engine::questions questions{ctx, links, members, names};
  cache_agreement cache_settings{ctx, {members, names, bus, events}};
  coterie::engine::overview overview{ctx, {links, members, names, journals, bus, events}};

  coterie::engine::key_changes key_changes{ctx, links, members, replica};
  coterie::engine::plugins plugins{ctx, {links, members, names, events}};
  coterie::engine::activity activity{ctx,  disk,   outbox,  session, locks,
                                     jobs, queues, plugins, replica, initial.passive};
  coterie::engine::activities activities{ctx, {members, replica, names, activity, events}};
  coterie::engine::ending ending{ctx,
                                 {members, replica, session, outbox, leadership, joining, handovers, member_waits,
                                  locks, jobs, queues, journals, activity}};
  reporter report{ctx,
                  events,
                  {members, genesis, replica, healer, session, joining, relay, tree, levels, names, plugins, activity,
                   activities, zones, other_clusters, clones, reads, shared_cursors}};
};

/// Gossip and genesis are a layer of their own, which the node hands the time.
template <class Part>
constexpr bool is_walked =
    !std::is_same_v<Part, swim::membership> && !std::is_same_v<Part, std::optional<swim::genesis>>;

/// Calls `f` with each part that is there. It looks for the functions that it wants, with `requires`:
///
///     tick, next_wake     work at a time that the part names
///     retry, waits        ten times a second, while it waits for something
///     chore               four times a second
///     cancel              a client is gone; true: that was mine
///     on_installed        a state came as a whole
///     on_renewed, on_lapsed                 the session
///     on_member, on_forgotten, on_datum     gossip
template <class F>
void each_part(parts& all, F f) {
  const auto give = [&f]<class Part>(Part& part) {
    if constexpr (!is_walked<Part>)
      return;
    else if constexpr (!requires { part.has_value(); })
      f(part);
    else if (part)
      f(*part);
  };
  // One list binds the members and is walked: a name too few does not compile.
#define COTERIE_PARTS                                                                                                 \
  opt, initial, ctx, links, members, genesis, distances, disk, crossing, other_clusters, replica, healer, outbox,     \
      relay, relay_up, tree, reads, quorum, forwards, pace, names, levels, events, placement, electorate, leadership, \
      clones, hellos, joining, session, handovers, gate, member_waits, zones, submissions, early, inquiries, locks,   \
      guards, lock_lists, client_renewals, client_polls, client_locks, client_lists, shared_cursors, intake,          \
      local_jobs, jobs, job_lists, journals, kv_pace, kv_reads, kv_watches, queues, queue_loader, queue_lists,        \
      queue_orders, entry_calls, snapshots, tokens, bus, questions, cache_settings, overview, key_changes, plugins,   \
      activity, activities, ending, report
  auto& [COTERIE_PARTS] = all;
  [&give](auto&... part) { (give(part), ...); }(COTERIE_PARTS);
#undef COTERIE_PARTS
}
template <class F>
void each_part(const parts& all, F f) {
  each_part(const_cast<parts&>(all), [&f](const auto& part) { f(part); });
}

}  // namespace coterie::engine
