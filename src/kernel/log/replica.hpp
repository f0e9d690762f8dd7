// The replicated log and the machine on it, as one node holds them: turns the consensus core's output into
// disk work and frames, applies committed commands, compacts the log, and moves snapshots. Knows nothing of what the
// commands are for.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/comparison_marker.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/downtime.hpp"
#include "kernel/log/held_reads.hpp"
#include "kernel/log/log_time.hpp"
#include "kernel/log/pending_removals.hpp"
#include "kernel/log/promises.hpp"
#include "kernel/log/proposals.hpp"
#include "kernel/log/reception.hpp"
#include "kernel/log/state_sender.hpp"
#include "machine/machine.hpp"
#include "raft/core.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

/// An applied command, or configuration, for whoever cares.
struct applied_command {
  session_epoch session{};
  request_seq seq{};
  machine::applied outcome{};
  bool configuration = false;    ///< then there is no command
  machine::command_body body{};  ///< Its service may have moved from its members.
  log_index index{};
  term_number term{};
  wall_time time{};  ///< The log time of the command.
};

class replica final : public disk_reader {
 public:
  /// `machine`: as of the recovered log's applied index.
  replica(context&, links&, disk_queue&, const recovered_state&, machine::machine);

  // ---- input ----
  /// Renews the budget for applying and saving.
  void begin_turn() { work_done_ = 0; }
  void on_message(const raft::message&);
  /// Entries from another node than the leader; false when they contradict what is committed here.
  bool on_relayed(const raft::relayed&);
  /// `expected`: from a node that was asked for it; the leader's are always taken.
  void on_chunk(node_id from, const wire::snapshot_chunk&, bool expected);
  void on_chunk_ack(node_id from, const wire::snapshot_ack&);
  void on_read(const read_done&) override;
  /// As raft::core::read_index; the answer comes by take_reads().
  void read_index(std::uint64_t id);
  void on_written(const raft_persist&);
  void on_chunk_saved(const chunk_saved&);
  void on_state_written();
  void on_unreachable(node_id, bool crashed);  ///< no stream is left
  /// A hello was taken: what this node says from now on it says in that start, which began with such a log.
  void on_start_of(node_id, boot_epoch, log_index log_end);
  void tick();
  instant next_wake() const;
  /// Appends commands (leader only), stamped with the time of the log, and gives the index of the last entry: those
  /// that may share entries do. They are completed where they are (machine::prepare). It fails if all of them
  /// are unreadable and have no session, so that their proposer pauses as after any other refusal.
  result<log_index> propose(std::span<machine::command>);
  /// Leader only: what it knows of nodes when it completes commands, but for the time.
  void look(const machine::outlook& o) { look_ = o; }
  /// Leader only: what duties go by.
  wall_time time() const { return time_.read(core_.voters_time(), ctx_.now).now; }
  std::chrono::milliseconds untold_leaps() const {
    return time_.read(core_.voters_time(), ctx_.now).untold + time_.unapplied_leaps();
  }
  /// As pending_removals has it.
  bool hold_back(std::vector<machine::command_body>& duties) {
    return removals_.hold_back(duties, core_.applied(), machine_);
  }
  /// What machine::turn::lived would be now, as far as this node can tell.
  wall_time lived() const;
  /// Returns what machine::turn::key_time() would be now, as far as this node can tell.
  wall_time key_time() const;
  /// Returns the state's key time, plus the downtime that this node's own clock suggests while the true one is unknown.
  wall_time key_time_after_downtime() const;
  /// Returns the current log time, including its leaps.
  wall_time log_now() const { return time_.read(core_.voters_time(), ctx_.now).now; }
  /// Leader only, now and then: a log whose time is wrong gets the right one though nothing else is to be said.
  void keep_time() { std::ignore = correct_time(); }

  // ---- output, to be drained by the engine ----
  /// Performs what the core wants; true when anything was done.
  bool settle();
  /// Returns true if committed entries or an unfinished save wait for the next turn.
  bool has_backlog() const { return backlog_.last > core_.applied() || is_saving(); }
  bool is_saving() const { return saving_.has_value(); }
  /// Returns true if this node leads and has had a backlog for so long that it should accept no further batches.
  bool is_overloaded() const;
  std::vector<applied_command> take_applied();
  std::vector<raft::read_state> take_reads();
  bool take_installed() { return std::exchange(installed_, false); }  ///< the machine was replaced by a snapshot
  /// Set when the log has something that this version does not know: the node can't go on, nor past it.
  const std::string& beyond() const { return beyond_; }
  bool take_role_changed() { return std::exchange(role_changed_, false); }
  /// The replica applies nothing after a marker until it has been taken.
  std::optional<comparison_marker> take_marker() { return std::exchange(marker_, std::nullopt); }

  raft::core& core() { return core_; }
  const raft::core& core() const { return core_; }
  const machine::machine& machine() const { return machine_; }
  node_id leader() const { return core_.leader(); }
  bool leading() const { return core_.leader() == ctx_.self && core_.leader_ready(); }
  /// Committed and written here: what other nodes may have (docs/internals/decisions/0014-observers-sync-lazily.md).
  log_index available() const {
    if (ctx_.opt->bug == planted_bug::uncommitted_relay) return core_.written_index();
    return std::min(core_.commit(), core_.written_index());
  }
  /// Running hash of the log up to there; nullopt before the log's start and beyond what the disk was told.
  std::optional<hash128_value> chain_at(log_index) const;
  log_index chain_begin() const { return chain_base_; }
  /// Nobody but this node was ever in the cluster, and nobody used it.
  bool unused() const { return !used_ && machine_.members().size() <= 1; }
  const promises& promised() const { return promises_; }
  bool installing() const { return receiving_ && receiving_->committing; }
  bool is_receiving_snapshot() const { return receiving_.has_value(); }
  /// Returns the node that sent the last snapshot which this replica has installed, or zero.
  node_id snapshot_source() const { return snapshot_source_; }
  /// Returns how long this replica has been stuck, because it needs a snapshot and its disk has no room for one.
  duration stuck_for() const {
    return ctx_.low_disk && refused_at_ == core_.commit() ? ctx_.now.steady - refused_since_ : duration();
  }
  /// Starts to send the state to a node that asked for entries before the log's start; false when too many transfers
  /// are under way. True when one to it is already.
  bool offer_state(node_id);
  bool sends_state(node_id to) const { return transfers_.contains(to); }
  /// The disk is told the applied state: before anything of it is read there.
  void save_state();
  /// Calls `f` once the log says that the applied entries are committed, so that the next start applies them again
  /// without a quorum. That write is not synced, so a power loss can undo it.
  void after_commit_is_logged(std::function<void()> f);
  /// A view of the disk that holds exactly the applied state.
  void freeze(std::uint64_t view);

 private:
  struct transfer {  // to another node
    state_sender sender;
    std::uint64_t id = 0, number = 0;
    bool as_leader = false;      // to a follower, for Raft
    raft::snapshot_meta meta{};  ///< of the pass under way
    hash128_value chain{};
    std::uint64_t applied_bytes = 0;       ///< as the replica had them then
    bool ends_pass = false, last = false;  ///< the chunk under way
    bool paused = false;                   ///< the next chunk is read when the rate allows it
    bool cut = false;                      ///< no stream: the chunk goes again when there is one
    instant progress{};
  };
  void perform(raft::persist_request, std::vector<raft::message> then_send);
  void send(const raft::message&);
  void begin_to_lead();
  void note_promises();
  void save_promises();
  void log_commit_index();
  result<log_time::reading> correct_time();
  /// Returns true if the state counts downtime, and may lack some.
  bool may_lack_downtime() const;
  result<log_index> append(std::span<machine::command>, wall_time stamp);
  bool has_budget() const;
  bool work_off_backlog();
  void apply();
  void save_if_due();
  bool encode_changes(std::size_t most);
  /// False when the entry is beyond this version.
  bool apply_commands(const raft::entry&);
  log_index wanted_from() const;
  bool records_due();
  void compact_if_long();
  bool start_transfer(node_id, bool as_leader);
  void mark_pass(transfer&);
  bool needs_pass(const transfer&) const;
  void send_chunk(node_id, transfer&, state_sender::chunk);
  void end_transfer(node_id, bool ok);
  void check_transfers();
  void cut_transfer(node_id);
  void go_on(node_id, transfer&);
  // expiry.cpp
  void take_read(held_reads::read);
  void pass_read(const held_reads::read&);
  void release_reads();
  bool note_ends(std::span<const machine::command>, wall_time stamp);

  context& ctx_;
  links& links_;
  disk_queue& disk_;
  static machine::outlook hears_nobody();

  raft::core core_;
  machine::machine machine_;
  machine::outlook look_ = hears_nobody();
  log_time time_;
  downtime_meter downtime_{ctx_.opt->bug};
  pending_removals removals_;
  promises promises_;
  proposals proposals_{ctx_};
  std::map<node_id, boot_epoch> starts_;  // boot epochs of the configuration's other members, while this node leads
  bool leads_ = false;
  raft::configuration applied_conf_;
  std::deque<hash128_value>
      chains_;  // running hash after each entry from chain_base_ on; front() belongs to chain_base_
  log_index chain_base_;
  std::map<node_id, transfer> transfers_;
  static constexpr duration transfer_patience = std::chrono::seconds(10);  ///< from one acknowledged chunk to the next
  struct delivery {
    log_index index;
    instant when;
  };
  std::deque<delivery> delivered_;       ///< states that were given to others lately
  instant next_chunk_ = instant::min();  ///< when the rate allows it
  std::uint64_t applied_bytes_ = 0;      ///< of all entries since the start
  std::optional<reception> receiving_;   ///< from a leader, or a parent
  bool receiving_continues_ = false;     ///< the log behind it stays
  /// The committed entries that the core has handed out and that are not applied yet.
  struct backlog {
    log_index last{};
    std::size_t payload_bytes = 0;
    instant since{};
  };
  /// A save that is encoded over several turns. Nothing is applied meanwhile, and the disk gets it as one batch.
  struct partial_save {
    std::vector<machine::write> changes;
    disk::batch encoded;
  };
  backlog backlog_;
  std::optional<partial_save> saving_;
  bool may_compact_ = false;   ///< entries were applied since the log's length was last checked
  std::size_t work_done_ = 0;  ///< in this turn
  log_index recovered_commit_ = core_.commit();
  std::vector<applied_command> applied_;
  std::vector<raft::read_state> read_states_;
  held_reads held_;
  struct timed_entry {
    log_index index;
    wall_time key_time;
  };
  timed_entry ending_;                   ///< the last command that this leader has appended for held reads
  std::deque<timed_entry> coming_ends_;  ///< in entries that it has not applied; the first is the earliest
  log_index logged_commit_;
  std::optional<log_index> saved_;  ///< index of the state that the disk was told; none: the disk may have less
  std::size_t unsaved_ = 0;         ///< about so many bytes were applied since
  std::size_t unsaved_appended_bytes_ = 0;
  unsigned short_saves_ = 0;  ///< so many follow before it waits for many records again
  instant save_by_ = never;
  std::string beyond_;
  std::optional<comparison_marker> marker_;
  node_id snapshot_source_;
  std::optional<log_index> refused_at_;  // the commit index at which it last had no room for a snapshot
  instant refused_since_;
  bool used_;
  bool installed_ = false, role_changed_ = false;
};

}  // namespace coterie::engine
