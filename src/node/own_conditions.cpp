#include "node/own_conditions.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "kernel/leader/parts.hpp"
namespace coterie::engine {

namespace {
constexpr std::size_t tolerated_seconds_unable = 5;  // An election is shorter.
constexpr auto slow_sync_time = 250ms;
constexpr duration drop_memory = 1min;  // Peers offer a dropped value again sooner.
constexpr unsigned probes_for_blocked_udp = 8;
}  // namespace

void own_conditions::chore() {
  if (k_.ctx.now.steady < next_ || k_.clones.quarantined() || k_.ctx.end != end_wanted::none) return;
  next_ = k_.ctx.now.steady + 1s;
  (was_unable_ <<= 1)[0] = k_.replica && !can_commit();
  publish_conditions(list(), k_.members, k_.ctx.now);
}

bool own_conditions::can_commit() const {
  return outbox::quorum_contact(&*k_.replica, k_.ctx.now.steady) && k_.session.valid();
}

wire::conditions own_conditions::list() const {
  auto all = k_.ctx.local_conditions;
  add_storage(all);
  add_connectivity(all);
  add_gossip(all);
  add_settings(all);
  k_.other_clusters.add_conditions(all);
  if (auto replaced = k_.replacement.condition()) all.push_back(std::move(*replaced));
  k_.levels.add_condition(all);
  cursors_.add_conditions(all);
  lags_.add_own_conditions(all);
  if (k_.ctx.held_back) all.push_back(*k_.ctx.held_back);
  if (const auto& obstacle = activity_.waits_for()) all.push_back(*obstacle);
  if (const auto trouble = plugins_.home_trouble(); !trouble.empty())
    all.push_back(wire::make_condition("shared_home_unavailable",
                                       fmt::format("the shared home {}: {}", k_.opt.shared_home, trouble),
                                       "check its mount, its permissions and its server"));
  if (const auto& last = k_.members.last_forgery(); !last.empty())
    all.push_back(wire::make_condition("forged_gossip", last + ": the message was dropped",
                                       "check whether the cluster key has leaked"));
  // Gossip has only the first condition of each code, which must be the most severe one.
  sort_by(all, [](const wire::condition& c) {
    return std::pair(wire::rank_of_condition(c.code), c.level != wire::severity::critical);
  });
  return all;
}

void own_conditions::add_storage(wire::conditions& all) const {
  if (k_.ctx.is_data_deleted)
    all.push_back(wire::make_condition(
        "data_deleted", "files of the data directory were deleted, so the node acknowledges no writes",
        "if other nodes have a quorum, restart it with an empty data directory, apart from its key file; otherwise, "
        "first run coterie --node NAME cluster snapshot --stale FILE there, because stopping it loses its data"));
  if (k_.healer) all.push_back(k_.healer->condition());
  if (const auto& failing = k_.disk_watch.condition(); failing && !k_.ctx.is_data_deleted) all.push_back(*failing);
  if (k_.disk.recent_syncs().median(k_.ctx.now.steady) > slow_sync_time)
    all.push_back(wire::make_condition(
        "disk_slow",
        fmt::format("the disk is slow: most syncs take more than {} ms, which delays writes", slow_sync_time.count()),
        "move the data directory to a faster or less busy disk"));
}

void own_conditions::add_connectivity(wire::conditions& all) const {
  const bool is_blocked =
      k_.replica && !k_.ctx.abstains() && !can_commit() && was_unable_.count() > tolerated_seconds_unable;
  if (const auto obstacle = k_.leader->joining.obstacle(); is_blocked && !obstacle.empty())
    all.push_back(wire::make_condition("forming", "the node is waiting to join: " + obstacle,
                                       "it joins by itself once that has changed"));
  else if (is_blocked)
    all.push_back(wire::make_condition(
        "cannot_commit", "writes and locks are blocked, because the node has no working connection to the leader",
        "check that TCP to the voters passes, including large packets, and see the node's log"));
  // Smaller clusters get a more exact condition from the link checks.
  if (k_.members.alive_count() > link_checks::max_fully_checked &&
      k_.members.stream_only_probes() >= probes_for_blocked_udp)
    all.push_back(wire::make_condition("link_udp", "other members respond over TCP but not over UDP",
                                       fmt::format("allow {}/udp in both directions", k_.opt.advertise.str())));
  if (const auto ttl = k_.session.needed_ttl())
    all.push_back(wire::make_condition("leader_latency",
                                       "latency to the leader is high, so the session may expire and lose its locks",
                                       fmt::format("start the node with --session-ttl {}s or more", ttl->count())));
}

void own_conditions::add_gossip(wire::conditions& all) const {
  if (k_.members.last_drop() > k_.ctx.now.steady - drop_memory)
    all.push_back(wire::make_condition(
        "gossip_full", "gossip has no room for all living members and their values, so caches and reports may fail",
        "run fewer nodes, or restart those that have invalidated the most cache names"));
  if (k_.opt.gossip_only && bus_.has_unverified() && !k_.members.hears_majority())
    all.push_back(wire::make_condition(
        "caches_unverified", "caches keep nothing, because at least half of the members cannot be reached",
        "start or reconnect those members, or use coterie remove for those that are gone for good"));
}

void own_conditions::add_settings(wire::conditions& all) const {
  const auto& o = k_.opt;
  if (o.encryption == encryption::of_some)
    all.push_back(wire::make_condition("credentials_optional",
                                       "the node also accepts unencrypted traffic (--accept-unencrypted)",
                                       "restart it without that option once all nodes have the key"));
  if (!k_.replica) return;
  const auto is_self = [&](const address& a) { return a == o.advertise; };
  const auto is_other = [&](const auto& m) { return m.first != k_.ctx.self && !m.second.removed; };
  // A name with several addresses may later resolve to this node alone.
  const bool one_name = o.seeds.size() == 1 && k_.ctx.seeds.all().size() > 1;
  if (o.bootstrap_expect != 0)
    all.push_back(wire::make_condition(
        "bootstrap_setting",
        fmt::format("the node still has --bootstrap-expect {0} although its cluster has formed, so {0} empty nodes "
                    "that see only each other could create a second cluster",
                    o.bootstrap_expect),
        fmt::format("remove that setting{} from all nodes, and keep the seeds",
                    o.bootstrap_single ? " and --bootstrap single" : "")));
  else if (o.bootstrap_single && (one_name || std::ranges::all_of(o.seeds, is_self)) &&
           std::ranges::any_of(k_.replica->machine().members(), is_other))
    all.push_back(wire::make_condition("bootstrap_setting",
                                       "the node still has --bootstrap single although its cluster has other members, "
                                       "so it could create a second cluster if it loses its data",
                                       "remove that setting, and list the members as seeds"));
}

}  // namespace coterie::engine
