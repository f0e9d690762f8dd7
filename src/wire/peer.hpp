// What nodes say to each other on streams, beyond gossip, genesis and Raft: plain data.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/disk.hpp"
#include "base/ids.hpp"
#include "raft/types.hpp"
#include "swim/genesis.hpp"
#include "swim/types.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/peer_message.hpp"

namespace coterie::wire {

/// Asks the leader for the sender's place in the registry. A new node does so, one with another name or address, and
/// one that no leader has spoken to for a while.
struct join_request {
  node_id id;
  std::string name;
  address at;
  boot_epoch boot;
  log_index grants{};  ///< as of machine::add_member
};

/// The leader's answer to a join_request.
enum class join_verdict : std::uint8_t {
  accepted,
  later,      ///< ask again
  refused,    ///< the reason says what to change
  removed,    ///< from the cluster: this identity never comes back, whatever the node's own registry says
  outdated,   ///< the disk is an older copy of a member's: this identity is over
  elsewhere,  ///< this identity is alive at another address: stand back, and ask again
  forgotten,  ///< it was silent for long: it comes back with another identity
};

struct join_answer {
  join_verdict verdict = join_verdict::later;
  std::string reason;
  log_index as_of{};  ///< removed: as of this committed entry
};

/// Asks the leader to hand leadership to that voter, for an operator.
struct hand_over {
  node_id to;
};

/// Commands for the leader; each is an encoded machine::command.
struct forward {
  std::vector<shared_bytes> commands;
};

/// The receiver does not lead, or refuses: it appended none of these commands. `limit`: its disk is nearly full, so the
/// sender gives up.
struct forward_refused {
  std::vector<std::pair<session_epoch, request_seq>> requests;
  errc code{};
};

/// Session renewal, not logged (docs/internals/consensus.md 1.9). `id` is fresh for each one.
struct keepalive {
  session_epoch epoch;
  std::uint64_t id = 0;
  std::vector<node_id> unanswered{};  ///< members that left this node's pings unanswered since the last keep-alive
  term_number leader{};               ///< the term of the leader that this node knew; zero = unknown
};

/// ended: the session is gone; commit: the leader's, confirmed by a quorum after it had the keep-alive.
struct keepalive_ack {
  session_epoch epoch;
  std::uint64_t id = 0;
  bool ended = false;
  log_index commit{};  ///< zero = unknown
};

/// The keep-alives of a node and of all nodes below it in the relay tree. The answers take the same way back.
struct keepalives {
  std::vector<keepalive> list;
  bool for_leader = true;  ///< sent to the leader, as the sender believes: a node that does not lead drops it
};

struct keepalive_acks {
  std::vector<keepalive_ack> list;
};

/// The depth of a node whose place in the relay tree is not known: it has no configuration yet, or nobody feeds it.
inline constexpr std::uint32_t relay_nowhere = 255;

/// A node that the leader does not feed asks another one for committed entries (docs/internals/consensus.md 1.3). One
/// at a time; the answer waits until there is something to tell.
struct fetch {
  std::uint64_t id = 0;     ///< fresh for each one
  log_index next;           ///< the first entry wanted
  hash128_value chain;      ///< running hash of the log before it
  std::uint32_t depth = 0;  ///< the asker's depth in the relay tree: the answering node must be nearer to the voters
  /// The asker is far. After its answer the parent goes on sending, with the same id, while the next question is on its
  /// way; and answers that one with what it has not sent yet.
  bool ahead = false;
};

enum class fetch_verdict : std::uint8_t {
  entries,   ///< the entries; none: nothing new, but the parent is alive
  not_yet,   ///< the parent is behind the child, or no nearer to the voters: ask another
  full,      ///< the parent feeds as many as it may: ask another
  snapshot,  ///< the parent's log begins later: the state follows in chunks
  fork,      ///< the committed entries before `next` differ: one of the two nodes is wrong
};

struct fetched {
  std::uint64_t id = 0;
  fetch_verdict verdict = fetch_verdict::entries;
  std::vector<raft::entry> entries;
  log_index commit;                 ///< the latest commit index that the parent knows; it may lack some entries
  node_id leader;                   ///< zero = it knows none
  term_number term;                 ///< that leader's term
  std::uint32_t depth = 0;          ///< the answering node's depth
  std::chrono::milliseconds age{};  ///< since that leader last had its quorum, as far as the parent knows
};

/// State transfer, in chunks of key ranges; one transfer at a time to a node. The receiver acknowledges each chunk when
/// it is written.
struct snapshot_chunk {
  std::uint64_t transfer = 0, number = 0;  ///< number from 0; 0 starts over
  term_number term;                        ///< the sending leader's term; zero from any other node
  raft::snapshot_meta meta;
  hash128_value chain;  ///< running hash of the log at meta.index
  std::vector<disk::item> items;
  bool last = false;
  /// A later `meta` begins a further pass, with what has changed since the one before: its items, and these ranges
  /// that are gone, each as its first key and the one behind it.
  std::vector<disk::item> erased{};
};

struct snapshot_ack {
  std::uint64_t transfer = 0, number = 0;
  bool ok = false, installed = false;
};

/// Asked of a node that has other plugins than the asking one. Only versions that know this question say by gossip
/// which ones they have.
struct plugins_question {};

struct plugins_report {
  plugin_map plugins;
};

/// To be done to the receiver's key file. Only over encrypted streams. It comes again until it is answered.
struct key_order {
  std::uint64_t id = 0;  ///< random
  key_step step;
};

struct key_report {
  std::uint64_t id = 0;
  key_outcome outcome{};
  std::string why;
};

/// To the leader: may any one machine go now?
struct gate_question {
  std::uint64_t id = 0;  ///< random
};

struct gate_report {
  std::uint64_t id = 0;
  replaceable_info what;
};

/// Tests the link from one voter to another for a gate_question. Each node removes the first id of the route and sends
/// the probe there. The route ends at the leader. `one` passes the probe to `other` only after a large frame has
/// reached it.
struct gate_probe {
  std::uint64_t round = 0;  ///< the question's round of raft::core::ask_voters()
  node_id one, other;
  std::vector<node_id> route;
};

/// Tests whether large frames arrive. It is the only message on a connection of its own, and is answered by an empty
/// one.
struct link_check {
  std::string padding;
};

/// The round trip to another voter or standby.
struct way {
  node_id to;
  std::uint32_t takes_us = 0;
};

/// What a voter or standby tells its leader each second (docs/how-to/multi-region.md).
struct site_report {
  std::vector<way> ways;  ///< who is missing does not answer
  std::uint32_t usual_sync_us = 0, slow_sync_us = 0;
};

using kernel_messages =
    type_list<raft::message, forward, forward_refused, keepalives, keepalive_acks, fetch, fetched, snapshot_chunk,
              snapshot_ack, swim::hello, swim::genesis_message, swim::push_pull, swim::stream_ping, swim::stream_ack,
              join_request, join_answer, hand_over, plugins_question, plugins_report, key_order, key_report,
              gate_question, gate_report, site_report, gate_probe, link_check>;
template <listed_in<kernel_messages> T>
struct peer_list<T> : kernel_messages {};

}  // namespace coterie::wire
