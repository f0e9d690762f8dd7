// Requests and responses for the node and its cluster. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/secret_text.hpp"
#include "swim/types.hpp"
#include "wire/conditions.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"
#include "wire/states.hpp"

namespace coterie::wire {

/// A managed node with this tag waits to be restarted with a new version or settings. The value says what it waits for.
inline constexpr const char* outdated_tag = "coterie.outdated";
/// If this tag is "true", a member that has stopped gracefully and has no vote is removed soon.
inline constexpr const char* transient_tag = "coterie.transient";
/// If this tag is "true", the member must not vote.
inline constexpr const char* non_voter_tag = "coterie.non-voter";

enum class key_change : std::uint8_t { install, use, remove };

/// What a node does to its key file, and then goes by.
struct key_step {
  key_change what{};
  secret_text keys;  ///< to install: lines of a key file
  std::string name;  ///< which key to use or remove
};

/// Where a node stands in the configuration and in the relay tree (docs/internals/consensus.md 1.2, 1.3).
struct place_info {
  member_role role = member_role::none;
  std::string parent;                     ///< who feeds it; empty = the leader, or nobody
  std::uint32_t depth = 0, children = 0;  ///< relays from the voters; nodes that it feeds
};

struct level_info {
  std::uint32_t now = 0, supported = 0;  ///< the cluster's level, 0 = not formed yet; this version's highest level
  std::vector<std::string> waits_for;    ///< members for whom the next one waits, by name
};

/// As a node read them when it answered. In another time namespace they are ahead or behind.
struct clocks_info {
  std::int64_t raw_ns = 0, boot_ns = 0;
};

/// One of the same name that is not this node's.
struct other_cluster {
  cluster_id id;
  std::string node;  ///< who showed it
  address at;
  wall_time since;
  friend bool operator==(const other_cluster&, const other_cluster&) = default;
};

/// A limit of the replicated state, and its usage in this node's replica (docs/reference/limits.md).
struct quota {
  std::string name;  ///< It ends with `_bytes` if that is the unit.
  std::string description;
  std::uint64_t used = 0, max = 0;
};

struct status_info {
  std::string cluster, node, leader, version;
  node_phase state = node_phase::unknown;
  cluster_id id;
  node_id self;
  boot_epoch boot;
  bool ready = false, quorum = false;
  std::uint64_t view = 0, term = 0, commit = 0, applied = 0;
  std::uint32_t quorum_alive = 0, quorum_size = 0;  ///< voters in contact, voters in all
  std::uint32_t read_lease_ms = 0;                  ///< 0 = none
  place_info place;
  std::vector<std::string> warnings;  ///< The messages of the conditions, except for notices.
  std::map<std::string, std::uint64_t> counters;
  level_info level;
  std::optional<std::uint32_t> may_fail{};  ///< voters that may go now; nullopt = without a leader nobody knows
  clocks_info clocks;                       ///< those that deadlines of locks are for
  std::vector<std::string> passive{};       ///< members that are there and take no work, by name
  std::vector<other_cluster> other_clusters{};
  std::string leader_reason{};  ///< why who leads leads, for people; empty = the leader does not say
  std::string lead_zone{};      ///< as of set_lead_zone
  /// The node has applied everything that was committed before it started.
  bool has_recovered = false;
  /// The cluster was made by `cluster restore` or `cluster recover`.
  bool is_restored = false;
  /// How long the node has been without a quorum.
  std::uint64_t without_quorum_ms = 0;
  wire::conditions conditions{};  ///< The most severe come first.
  wall_time only_copy_since{};    ///< It is zero without the condition `only_copy`.
  std::vector<quota> quotas{};    ///< It is empty on a node without a replica.

  static constexpr std::size_t payload_size() { return 0; }
};

struct replaceable_info {
  bool is = false;
  std::uint32_t may_fail = 0;
  std::string why;  ///< it is not: for people

  static constexpr std::size_t payload_size() { return 0; }
};

/// A fault of the link from a member to another one.
struct broken_link {
  std::string to;
  bool tcp = true, udp = true;  ///< whether the protocol still works
  bool one_way = false;         ///< The opposite direction works.
  std::string text;             ///< a phrase for people
};

struct member_info {
  std::string name, version;
  member_standing state = member_standing::unknown;
  member_role role = member_role::none;
  node_id id;
  address at;
  wall_time since;
  std::optional<double> rtt_ms;
  swim::tag_map tags;
  std::uint64_t log = 0;  ///< applied or matched index where known, else 0
  bool leader = false, self = false;
  std::string parent;       ///< who feeds this observer; for others than self: who should, by what self sees
  std::uint32_t depth = 0;  ///< relays between an observer and the voters, in the same way
  std::string keys;         ///< short names with blanks between, the one that it encrypts with first; empty = none
  member_activity activity = member_activity::unknown;
  std::optional<std::uint64_t> lag{};  ///< committed entries that it lacks, or 0 if it is less than 2 s behind
  std::vector<broken_link> broken_links{};
  std::vector<std::string> conditions{};  ///< The codes of those that name this member, except for notices.
  bool stopped = false;                   ///< It is down after a graceful stop.
};

struct member_list {
  std::vector<member_info> members;

  static constexpr std::size_t payload_size() { return 0; }
};

/// A snapshot has all members that have not left, sorted by name. Any other event has the one member that changed.
struct membership_event {
  membership_change change = membership_change::snapshot;
  std::vector<member_info> members;

  std::size_t payload_size() const { return members.size() * described_item; }
};

struct transition {
  wall_time when;
  std::string what, evidence;  ///< joined, suspect, alive, unreachable, stopping, left, updated; and by the log: added,
                               ///< moved, failed, back, left, removed
};

struct explanation {
  member_info who;
  std::uint64_t epoch = 0, counter = 0;  ///< its incarnation
  std::uint32_t local_health = 0;        ///< how the node that was asked is (Lifeguard): 0 is good
  std::vector<transition> transitions;   ///< the last ones that this node saw, oldest first

  static constexpr std::size_t payload_size() { return 0; }
};

struct round_trip {
  std::string from, to;
  std::optional<double> estimated_ms;  ///< by their coordinates
  std::optional<double> measured_ms;   ///< by this node's probes, when it is one of the two
  double error = 0;                    ///< the estimate's relative error: the worse of the two

  static constexpr std::size_t payload_size() { return 0; }
};

/// Something that happened, as this node learnt of it. docs/reference/events.md has the kinds and their fields.
struct event_out {
  std::uint64_t index = 0;
  wall_time time;
  std::string kind;
  std::map<std::string, std::string> fields;

  static constexpr std::size_t payload_size() { return described_item; }
};

/// Versions by name.
using plugin_map = std::map<std::string, std::string>;

struct plugin_set {
  plugin_map plugins;
  std::vector<std::string> nodes;  ///< that have exactly these
  bool known = true;               ///< false: they have other ones than this node, and have not said which yet
};

struct plugins_info {
  std::string shared_home;          ///< where this node has it; empty = none
  std::vector<plugin_set> sets;     ///< this node's first
  std::vector<std::string> silent;  ///< nodes that say nothing of theirs: for example while nobody has any

  static constexpr std::size_t payload_size() { return 0; }
};

/// Each path is absolute, or empty if the node has no such directory.
struct directories {
  std::string data, shared;

  static constexpr std::size_t payload_size() { return 0; }
};

enum class key_outcome : std::uint8_t { done, already, refused };

struct node_keys {
  std::string node;
  key_outcome outcome{};
  std::string why;  ///< refused: what to do
};

/// What each member did, by name.
struct keys_changed {
  std::vector<node_keys> nodes;

  static constexpr std::size_t payload_size() { return 0; }
};

using cluster_responses = type_list<status_info, replaceable_info, member_list, explanation, round_trip, event_out,
                                    plugins_info, directories, keys_changed, membership_event>;
template <listed_in<cluster_responses> T>
struct response_list<T> : cluster_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Returns the node's state, the health conditions and the counters.
struct get_status {
  using response_type = status_info;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

/// Lists the members as this node sees them.
struct get_members {
  bool places = true;  ///< in the relay tree, which take long to find in a large cluster

  using response_type = member_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

/// Responds with `done`, and then streams a membership_event with a snapshot and one for each later change.
struct watch_members {
  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::normally}; }
};

/// Waits until the cluster has formed and has a leader, and every member sees `count` members alive.
struct wait_members {
  std::uint32_t count = 0;

  using response_type = member_list;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::none, admitted::normally, "clients can poll the members"};
  }
};

/// Streams events. If `follow` is false, the stream ends after the past events.
struct follow_events {
  std::uint64_t since = 0;
  bool follow = true;
  /// If not empty, the stream has no past events. It begins with one `lock.watched`, and then has only the events that
  /// may have changed this lock's holders.
  std::string lock{};

  using response_type = event_out;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::normally}; }
  std::size_t response_limit() const { return follow ? 0 : 4 * largest_item; }
};

/// Returns what this node knows of a member, given by name or id prefix, and the evidence for its recent changes.
struct explain_member {
  std::string node;

  using response_type = explanation;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::none, admitted::while_stopping, "it is a diagnostic of the CLI"};
  }
};

/// Returns the round-trip time between two named nodes. An empty `from` means this node.
struct get_round_trip {
  std::string from, to;

  using response_type = round_trip;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::none, admitted::while_stopping, "it is a diagnostic of the CLI"};
  }
};

/// Lets a forming node proceed without these seeds. They replace the seeds of an earlier such request
/// (docs/internals/membership.md 2).
struct init_without {
  std::vector<address> seeds;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally, "no token exists before the cluster has formed"};
  }
};

/// Makes a forming node erase the accepted genesis record with this hash.
struct discard_record {
  cluster_id record;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally, "no token exists before the cluster has formed"};
  }
};

/// Changes this node's tags until its process exits. Tags to remove need not exist. Fails with errc::limit if all tags
/// together are too large.
struct set_tags {
  swim::tag_map set;
  std::vector<std::string> remove;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
};

/// Removes this node from the cluster and stops it.
struct leave_cluster {
  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::under_overload,
            "only the owner of the node's process may end it"};
  }
};

/// Removes a member that is gone, given by its name or at least four digits of its id. Its identity can never return.
/// A member that is known only to gossip, as on gossip-only nodes, is forgotten until it proves to be alive.
struct remove_node {
  std::string node;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::normally}; }
};

/// Makes the named voter the leader, and responds when it leads.
struct transfer_leadership {
  std::string node;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::normally}; }
};

/// Returns whether any one node can be stopped now. Fails with errc::no_quorum without a leader.
struct get_replaceable {
  using response_type = replaceable_info;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::while_stopping}; }
};

/// Sets the duration of read leases (docs/internals/consensus.md 1.8) to between 50 ms and 1 s, or to 0 for none.
struct set_read_lease {
  std::chrono::milliseconds lease{0};

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally, "operators tune consensus with the CLI"};
  }
};

/// Sets the zone whose nodes lead while one of them is healthy (docs/how-to/multi-region.md). Empty means any zone.
struct set_lead_zone {
  std::string zone;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally, "operators tune consensus with the CLI"};
  }
};

/// Sets whether this node keeps the cluster at its feature level (docs/how-to/upgrade.md).
struct hold_level {
  bool hold = false;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::normally}; }
};

/// Lets a cluster that has stopped for its replacement serve again. `id` is the beginning of the cluster's own id.
struct resume_cluster {
  std::string id;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally,
            "only the owner of a node may let two clusters grant the same locks"};
  }
};

/// Returns which nodes have which plugins. It needs no quorum.
struct get_plugins {
  using response_type = plugins_info;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

/// Makes this node active, and responds when it can acquire locks and run jobs.
struct activate_node {
  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Makes this node passive, and responds when it has no work left. Running jobs have `drain` to complete.
struct passivate_node {
  milliseconds drain{0};
  bool until_restart = false;  ///< else until somebody activates it, also after restarts

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Stops the engine gracefully: it announces the stop, closes the session and transfers leadership.
struct stop_node {
  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::none, admitted::always,
            "only the owner of the node's process may end it"};
  }
};

/// Takes every step of stop_node but the last: the node keeps running and voting, but is ready to be killed. With
/// `is_stopping` false, it reverses those steps. A node without other members has nothing to do.
struct announce_stop {
  bool is_stopping = false;
  bool keeps_serving = false;  ///< The node only hands over its leadership, or the only vote.

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::none, admitted::always,
            "only the owner of the node's process may end it"};
  }
};

/// Applies a change to the key file of every live member.
struct change_keys {
  key_step step;
  bool force = false;  ///< to use a key: also when a member lacks it

  using response_type = keys_changed;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::none, admitted::normally, "cluster keys must not pass through the API"};
  }
};

/// Returns the paths of this node's data directory and shared directory.
struct get_directories {
  using response_type = directories;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::normally}; }
};

/// Returns only `node`, `state`, `ready` and `quorum`. Clients poll this, so its cost must not grow with the data.
struct get_brief_status {
  using response_type = status_info;
  static constexpr operation traits() { return get_status::traits(); }
};

/// Responds with `done` once a quorum has confirmed that this node's replica is current, and fails with `no_quorum` as
/// soon as that is not so. A gossip-only node has no replica, so its `done` is the last response.
struct follow_quorum {
  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

using cluster_requests =
    type_list<get_status, get_members, wait_members, follow_events, explain_member, get_round_trip, init_without,
              discard_record, set_tags, leave_cluster, remove_node, transfer_leadership, get_replaceable,
              set_read_lease, set_lead_zone, hold_level, get_plugins, get_directories, activate_node, passivate_node,
              stop_node, change_keys, follow_quorum, watch_members, announce_stop, get_brief_status, resume_cluster>;
template <listed_in<cluster_requests> T>
struct request_list<T> : cluster_requests {};

}  // namespace coterie::wire
