// The seam between the engine and whoever drives it: everything that can happen to a node (event) and everything it may
// want done (action), as data. src/runtime performs actions on real sockets and disks, tests/sim in a virtual world
// (docs/internals/architecture.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/disk.hpp"
#include "base/ids.hpp"
#include "base/log.hpp"
#include "base/time.hpp"
#include "calendar/zone.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

using stream_id = strong<struct stream_tag>;  ///< a connection to a peer, numbered by the driver for accepted and by
                                              ///< the engine for dialled ones; never reused
using call_id = strong<struct call_tag>;      ///< a client's request, numbered by the driver; never reused
using read_id = strong<struct read_tag>;      ///< numbered by the engine
using home_mark = id128<struct home_tag>;     ///< random, kept in a shared home: tells it from others

// ---- events --------------------------------------------------------------------------------------------------------
struct datagram_in {
  address from;
  bytes data;
};

/// A stream is open. `dialled`: the engine asked for it by dial{id}; else it was accepted.
struct stream_up {
  stream_id id;
  bool dialled = false;
  address remote;
  bool encrypted = false;
  std::vector<std::string> names{};      ///< that a certificate gives the other side; empty = it needed none
  bytes channel{};                       ///< what only the two ends of an encrypted stream know, and can sign
  std::vector<std::string> ambiguous{};  ///< The addresses of a dialled host name, if it can lead to several nodes.
};

/// A stream ended or could not be opened. `refused`: the other side's host refused or reset it, so no process is there.
struct stream_down {
  stream_id id;
  bool refused = false;
  std::string reason;
};

/// A seed's host name has resolved for the first time, or to other addresses than before.
struct seed_resolved {
  address seed;
  std::vector<address> several;  ///< Its addresses if it can lead to several nodes, and empty otherwise.
};

/// The body of one peer frame, checksum verified.
struct frame_in {
  stream_id id;
  bytes body;
};

/// An ICMP port unreachable for a datagram sent to this address.
struct unreachable_in {
  address to;
};

/// The system threw so many datagrams for this node away since the last time: its buffer was full.
struct datagrams_dropped {
  std::uint64_t count = 0;
};
struct wake {};  ///< next_wake() has come
/// write{sequence}, and all before it, is done, durably when sync was set.
struct written {
  std::uint64_t sequence = 0;
};

/// With `more` the limit cut the range: continue after the last key.
struct read_done {
  read_id id;
  std::vector<disk::item> items;
  bool more = false;
  std::string error{};  ///< Only a read with `may_fail` can have one.
};

/// The disk has failed: nothing may be written, voted or acknowledged any more.
struct disk_failed {
  std::string reason;
};

/// The probe that probe_disk requested has ended. An error does not stop the node, because no data is lost.
struct disk_probed {
  std::string error;  ///< It is empty after a success.
};

/// Files of the store were deleted or moved while it was open. Reads still work, but no further write is confirmed.
struct data_deleted {};

/// What a look at the shared home found: the mark that the first node left there, or what is wrong with it.
struct shared_home_seen {
  home_mark mark;  ///< zero = none
  std::string trouble;
  friend bool operator==(const shared_home_seen&, const shared_home_seen&) = default;
};

/// A leader admits no new data while its space is low.
struct disk_space {
  bool low = false;
};

/// The disk is behind with merging its tables, or no more so.
struct disk_pace {
  std::size_t bytes_a_second = 0;  ///< of long values that it can take now; 0 = any
};

/// The short names of the keys that this node knows, at the start and after each change; the first is what it encrypts
/// with.
struct keys_in {
  std::vector<std::string> names;
};

/// change_key_file{id} is done, and a keys_in came before when the keys are others now; or why not.
struct key_file_changed {
  std::uint64_t id = 0;
  wire::key_outcome outcome{};
  std::string why;
};

/// The machine's time zone database: told once after the start, and when it was updated.
struct zones_in {
  std::shared_ptr<const calendar::zone_set> zones;
};

/// The conditions that only the driver can see, such as an expiring certificate, without their subject. They replace
/// the previous ones. Other nodes show them too, so they contain no figure that changes often.
struct local_conditions {
  wire::conditions all;
};

/// Without a timeout the node's default counts.
struct call {
  call_id id;
  wire::request what;
  std::optional<std::chrono::milliseconds> timeout{};
};

/// The client went away: streams end, a waiting or granted lock is given back.
struct cancel_call {
  call_id id;
  /// A runner whose process goes on sets this: it reports how its runs end, and gets a last answer behind all runs.
  bool ends_runs = false;
  /// No answer has reached the client and none will, so a lock that was granted meanwhile can be released at once.
  bool unanswered = false;
};

/// The driver has delivered every cache invalidation that it accepted before accept_invalidations{false}.
struct invalidations_drained {};

using event =
    std::variant<datagram_in, stream_up, stream_down, seed_resolved, frame_in, unreachable_in, datagrams_dropped, wake,
                 written, read_done, disk_failed, disk_probed, data_deleted, disk_space, disk_pace, shared_home_seen,
                 keys_in, key_file_changed, zones_in, local_conditions, call, cancel_call, invalidations_drained>;

// ---- actions -------------------------------------------------------------------------------------------------------
struct send_datagram {
  address to;
  bytes data;
};

/// Answered by stream_up or stream_down.
struct dial {
  stream_id id;
  address to;
};

/// Whole frame, header included; dropped when the stream is gone.
struct send_frame {
  stream_id id;
  bytes frame;
  bool bulk = false;  ///< what may come late or not at all: all else on that stream passes it
};

/// No stream_down follows.
struct hang_up {
  stream_id id;
};

/// Disk work is done in the order given. All writes waiting when the disk is free go out as one synced batch (group
/// commit).
/// Answered by written.
struct write {
  std::uint64_t sequence = 0;
  bool sync = false;
  disk::batch what;
  bool quiet = false;  ///< not synced, and nobody waits: done and told with what comes after it, or within a second
  /// Quiet, and can be made again of what was written before it: any crash may take the newest of such writes, whatever
  /// was synced.
  bool derived = false;
};
struct read {  ///< answered by read_done; sees every write before it
  read_id id;
  disk::space in = disk::space::state;
  bytes from, to;                                      ///< from <= key < to; an empty `to` = to the end of the space
  std::size_t max_items = 1'000, max_bytes = 1 << 20;  ///< at least one item is returned when there is one
  bool reverse = false;                                ///< newest first: from the end of the range
  std::uint64_t view = 0;                              ///< a view from open_view; 0 = the present state
  /// An error is returned in read_done, instead of failing the disk.
  bool may_fail = false;
};

/// A frozen view of the disk as of now, until close_view.
struct open_view {
  std::uint64_t view = 0;
};

struct close_view {
  std::uint64_t view = 0;
};

/// Installing a snapshot: chunks collect beside the present state; commit replaces that by them and does `what` in
/// one atomic, synced step, answered by written. begin drops what an earlier, unfinished install of it left; so does a
/// restart.
struct install_begin {};
/// Answered by written.
struct install_chunk {
  std::uint64_t sequence = 0;
  std::vector<disk::item> items;
};

struct install_commit {
  std::uint64_t sequence = 0;
  disk::batch what;
};

/// Tests whether the disk can store and sync a new file, independently of the other disk work. Answered by disk_probed.
struct probe_disk {};

/// Answered by key_file_changed.
struct change_key_file {
  std::uint64_t id = 0;
  wire::key_step step;
};

/// Makes the driver accept or refuse further cache invalidations. Each refusal is answered by invalidations_drained.
struct accept_invalidations {
  bool accepts = true;
};

/// An answer to a call. `last` = no more answers follow.
struct answer {
  call_id id;
  wire::response what;
  bool last = true;
};

/// This session's local validity: until when locks may be believed held. steady/boot = never-valid (min) when there is
/// none.
struct lease {
  session_epoch epoch;
  instant steady = instant::min();
  boot_instant boot = boot_instant::min();
};

/// The node has come so far, or fallen back.
struct phase_changed {
  wire::node_phase now = wire::node_phase::unknown;
  bool takes_work = false;  ///< the node takes users' work, also for a while after a passivation began
};

enum class node_end : std::uint8_t {
  stopped,
  left,
  failed,  ///< or refused by the others
  moves,   ///< it gives its cluster up for another one: its next start is that of a new node
};

/// The node is over; nothing follows. `reason`: for people.
struct halted {
  node_end how = node_end::failed;
  std::string reason;
};

using action = std::variant<send_datagram, dial, send_frame, hang_up, write, read, open_view, close_view, install_begin,
                            install_chunk, install_commit, probe_disk, change_key_file, accept_invalidations, answer,
                            lease, phase_changed, log_line, halted>;

}  // namespace coterie::engine
