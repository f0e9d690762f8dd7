// One node: what passes between its parts, in one place, in one order.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>

#include "engine/node/parts.hpp"

namespace coterie::engine {

struct node : parts {
  node(const options&, recovered_state, const times& now, std::uint64_t seed);

  // ---- turns.cpp: a turn, from its events to rest ----
  void step(std::span<event>);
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

  // ---- peers.cpp: what other nodes say, and the cluster that comes of it ----
  void on_stream_down(const stream_down&);
  void on_frame(const frame_in&);
  void on_datagram(const datagram_in&);
  void on_refused(const address&);
  void on_peer(node_id from, wire::peer_message);
  void on_raft(node_id from, const raft::message&);
  bool settle_genesis();
  void form();
  void begin_log(recovered_state&);
  void on_healed();
  bool settle_members();
  void dial_members();

  // ---- applied.cpp: what follows from the log ----
  bool settle_log();
  void on_new_leader();
  void on_applied(applied_command&);
  void on_happening(const machine::happening&);
  void on_installed();
  void on_read_state(const raft::read_state&);
  void settle_answers();
  void settle_locks(bool& busy);
  void tend_session();
  void on_keepalive_ack(const wire::keepalive_ack&);

  // ---- calls.cpp: what clients ask ----
  void on_call(call&);
  void on_cancel(const cancel_call&);
  template <class Read>
  void read_own(call_id, const Read&, instant deadline);
  void serve(call_id, const linearizable_read&, const std::optional<wire::as_of>& = {}, instant deadline = never);
  result<void> level_for_call(feature_level, instant asked, bool& for_good) const;
  /// `go` gets the time that is left once the cluster has that level.
  template <class Go>
  void from_level(feature_level, call_id, duration timeout, Go&& go);
  /// The same for an effect that a lock guards.
  void with_lock(call_id, const machine::lock_guard&, duration timeout, std::function<void(duration left)> go,
                 feature_level = level_with::lock_guards);
  /// A command, once the cluster has its level, its lock is known here, and the disk has time for its values.
  void submit_guarded(call_id, machine::command_body&&, const std::optional<machine::lock_guard>&, duration timeout);
  void submit_paced(call_id, machine::command_body&&, duration timeout);
  void discard(call_id, cluster_id record);
  result<void> set_tags(const wire::set_tags&);
  void remove(call_id, const std::string& node, duration timeout);
  /// Why there is no state to read yet.
  std::string no_state() const;

  // ---- client_calls.cpp: the requests of client sessions ----
  void on_client_call(call&, duration timeout);
  /// Like levels::has(), but fails with errc::not_found during an upgrade, so that the client falls back.
  result<void> level_for_clients(feature_level, instant asked, bool& for_good) const;
  void open_client(call_id, machine::open_client, duration timeout);
  void settle_renewals();

  std::map<std::string, std::uint64_t> grown;  // journals that this turn's entries lengthened, and their last ids
  std::uint64_t revised = 0;                   // the kv store's last revision by this turn's entries; 0 = as it was
  std::map<std::uint64_t, call_id> discards;   // by genesis write
  std::set<node_id> unanswered;                // pings, for the leader, with the next renewal
  bool has_former = false;                     // the disk knows of a cluster that it came from
  instant old_locks_until = instant::min();    // in that cluster
  instant next_chores = instant::min(), next_request_tick = instant::min();
};

}  // namespace coterie::engine
