// What a node can be told before it starts.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/planted_bug.hpp"
#include "base/result.hpp"
#include "base/version.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"
#include "raft/core.hpp"
#include "swim/genesis.hpp"
#include "swim/membership.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::engine {

/// How much of the traffic between nodes is encrypted. Whoever drives the engine does the encrypting.
enum class encryption : std::uint8_t { none, of_some, of_all };

/// Which members vote (leader/voters.hpp).
struct voter_rules {
  std::size_t max_voters = 5;   ///< 1, 3, 5 or 7
  duration stable_after = 10s;  ///< alive for so long before it may vote
  duration dead_grace = 30s;    ///< gone, silent, or far behind for so long: its vote goes to another
  std::size_t standbys = 2;     ///< learners that are kept ready; more only while more votes are missing
  duration forget_after = 72h;  ///< gone for so long, and without a vote: it is no member any more
  /// This period applies instead to a transient member that has stopped gracefully.
  duration forget_transient_after = 1min;
};

/// When gossip's verdicts make a view (leader/views.hpp).
struct view_rules {
  duration settled_after = 500ms;  ///< no verdict for so long, and nobody in doubt: the cut is complete
  duration longest = 3s;           ///< what is known then goes out, however unsettled
  /// A member that loses most of what it sends or receives refutes each suspicion in the end. It is unsteady, and has
  /// failed too, when it was suspected so often within this time, by so many (one alone may have bad links itself); it
  /// is back when it was not suspected for that long.
  std::size_t unsteady_after = 3;
  std::size_t accusers = 2;
  duration memory = 30s;
  /// One that loses most datagrams of one direction is seldom suspected: helpers find it alive. It is unsteady, too,
  /// when so many had their first ping to it unanswered within this time, and so many times as many as half of the
  /// members come to (in a network that loses a tenth of everything one ping of five is).
  std::size_t missed_by = 12, missed_factor = 4;
  duration missed_within = 28s;
};

/// What messages, questions and answers may be.
struct message_rules {
  std::size_t max_channel = 64, max_body = 65'536;  ///< bytes
  bool as_jira = false;        ///< also: a channel has 1 to 20 letters and digits, a body up to 200 characters
  std::size_t per_second = 0;  ///< 0 = as many as go; whoever drives the engine counts
};

struct options {
  std::string name, cluster = "default", version = coterie_version;
  address advertise;
  std::vector<address> seeds;
  bool bootstrap_single = false, gossip_only = false;
  unsigned bootstrap_expect = 0;            ///< The number of nodes that found the cluster; 0 means unset.
  bool start_passive = false;               ///< takes no work until it is activated
  bool rejoin = false;                      ///< gives its cluster up if its seeds are in another one (crossing.hpp)
  std::string gives_up;                     ///< the beginning of that cluster's id, where it has other members
  bool hold_level = false;                  ///< Keeps an existing cluster at its feature level.
  bool transfer_vote_on_stop = false;       ///< As the only voter, this node transfers its vote before it stops.
  wire::plugin_map plugins;                 ///< the host's plugins
  bool refuse_on_plugin_mismatch = false;   ///< the node is not active beside an active node with different plugins
  std::string data_directory;               ///< The absolute path that clients are told, or empty.
  std::string shared_home;                  ///< where it is, for people; empty = none
  std::chrono::milliseconds gate_delay{0};  ///< from the beginning of a passivation until work is refused
  swim::tag_map tags;
  std::chrono::milliseconds session_ttl{5'000};  ///< 1-120 s
  enum encryption encryption = encryption::none;
  duration call_timeout = 5s;      ///< for calls that name no time-out themselves
  double clock_rate_error = 0.01;  ///< rho, the assumed bound (docs/internals/consensus.md 1.9)
  duration lease_margin = 100ms;
  std::size_t max_calls = 65'536, max_inflight_requests = 4'096;
  /// The work (log/work.hpp) that one turn applies, and that this node's writes may have in flight.
  std::size_t work_per_turn = 1'000, max_inflight_work = 4'000;
  std::size_t compact_after_entries = 25'000, compact_after_bytes = 16u << 20, keep_entries = 10'000;
  std::size_t snapshot_chunk_bytes = 256u << 10;
  std::size_t recent_value_bytes = 64u << 20;  ///< long values of the kv store that are kept in memory, too
  std::size_t snapshot_rate = 256u << 20;      ///< bytes a second that a node sends of the state, to all who need it
  std::size_t max_events = 4'096;              ///< ring of recent events for event streams
  message_rules messages;
  std::size_t max_cached = 65'536;  ///< bytes of a cache's key that others forget, and of a value that travels
  std::size_t invalidation_ring = 4'096;
  std::size_t max_kept_locks = 1'000;  ///< locks that a node keeps for its next caller; 0 = none
  duration keep_locks = 10s;           ///< without use; and one that others wanted first is not kept for so long
  std::size_t relay_fan_out = 8;       ///< nodes that one feeds (docs/internals/consensus.md 1.3)
  std::uint32_t job_places = machine::usual_places;  ///< runs that begin here at once
  /// The time between periodic comparisons of the replicas. With 0, this node neither starts nor joins them.
  std::chrono::milliseconds verify_interval = 24h;
  raft::options raft;
  swim::options swim;
  swim::genesis_options genesis;  ///< cluster, name, seeds, advertise are filled from the above
  machine::limits limits;
  voter_rules voters;
  view_rules views;
  /// Gossip forgets a member that no registry has once it has been unreachable for this long.
  duration forget_unregistered_after = 10min;
  planted_bug bug = planted_bug::none;  ///< applies to every part; never set outside tests
  feature_level level = newest_level;   ///< The highest level that this node supports. Tests may set `base_level`.
};

/// Whether a node can start with its tags.
result<void> check_tags(const options&);
/// Whether a node can start with its plugins.
result<void> check_plugins(const wire::plugin_map&);

}  // namespace coterie::engine
