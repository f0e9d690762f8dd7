// What one node knows about the members and their links. health_monitor fills this table, and the rules in fitness.hpp,
// vote_order.hpp, voters.hpp, succession.hpp, leaders.hpp and tolerance.hpp are pure functions of it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "raft/types.hpp"
#include "swim/coordinate.hpp"
#include "swim/types.hpp"

namespace coterie::engine {

/// Whether the leader has reached a member at its advertised address. It is unreachable after 5 s of attempts.
enum class address_state : std::uint8_t { unconfirmed, reached, unreachable };

struct member_row {
  node_id id;
  std::string name{};

  // From gossip:
  std::optional<swim::member_state> state{};  ///< It is empty if gossip does not know the member.
  duration alive_for{};                       ///< without interruption
  std::string zone{};
  swim::coordinate place{};
  std::optional<duration> gossip_round_trip{};  ///< from this node
  bool is_non_voter = false, is_disk_full = false, is_disk_failing = false;
  bool wants_sole_vote = false;  ///< It has transfer-vote-on-stop, and has not announced a stop.
  std::string impairment{};      ///< The summary of its first condition that has `impairs_voter` (wire/conditions.hpp).

  // From the replicated state:
  bool is_registered = false;                            ///< It has joined, and has not been removed.
  bool has_session = false;                              ///< This implies that it has received the cluster state.
  bool is_active = false;                                ///< Its newest session is neither passive nor stopping.
  bool is_stopping = false;                              ///< Gossip or a session says that it is shutting down.
  bool has_stopped = false;                              ///< It has completed a graceful stop.
  unsigned active_instances = 0, passive_instances = 0;  ///< They are counted only with `transfers_sole_vote`.

  // From Raft. Only the leader knows these, for itself and for the voters and standbys:
  bool responds = false;  ///< It has answered within the last election timeout.
  bool needs_snapshot = false;
  log_index stored{};                      ///< The last entry that it is known to have synced.
  std::optional<std::uint64_t> backlog{};  ///< The number of entries after that one.
  std::uint64_t round = 0;                 ///< The latest heartbeat round that it has answered.
  duration silent_for{};
  duration behind_for{};   ///< since it was last caught up with a working disk
  duration stalled_for{};  ///< since it last stored an entry, or had all of them
  address_state address = address_state::unconfirmed;

  // From the UDP pings, and from the report that each voter and standby sends to the leader every second:
  bool is_lossy = false;    ///< It has missed a third of this node's pings in the last minute.
  bool has_report = false;  ///< The report is at most 10 s old.
  duration usual_sync{}, slow_sync{};
};

/// One direction of a link: from the first member to the second.
using link_id = std::pair<node_id, node_id>;

/// A link between two voters or standbys on which TCP fails, or many packets are lost.
struct unreliable_link {
  link_id ends;
  std::string description;
  bool stops_log = false;  ///< Large frames are lost, or neither end can connect to the other.
};

struct health_table {
  node_id self;  ///< It always has a row, as do the voters and standbys.
  raft::configuration conf{};
  bool are_voters_changing = false;  ///< The configuration is joint, or not committed yet.
  std::string lead_zone{};           ///< The zone that an operator prefers for the leader.
  bool transfers_sole_vote = false;  ///< There is only one voter, and this node has transfer-vote-on-stop.
  bool is_congested = false;         ///< All of the leader's round trips fluctuate, which indicates load.
  std::map<node_id, member_row> members{};
  std::map<link_id, duration> round_trips{};  ///< A report omits the members that have not answered a ping for 10 s.
  std::vector<unreliable_link> unreliable_links{};

  const member_row& operator[](node_id id) const { return members.at(id); }
};

}  // namespace coterie::engine
