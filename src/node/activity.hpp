// Whether this node takes work (docs/how-to/run-a-cluster.md). A passive one replicates, votes and processes journals,
// gets no lock and no entry of a queue, and starts no run, also after a restart, until somebody activates it. Knows the
// order in which work is put down, not what it is.
#pragma once

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/plugins.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "wire/conditions.hpp"
#include "wire/states.hpp"

namespace coterie::engine {

struct service_list;

class activity {
 public:
  /// `kept`: it was passive when it ended.
  activity(context&, disk_queue&, outbox&, session&, service_list&, plugins&, const std::optional<replica>&, bool kept);

  /// Answered when this node can get locks and runs; fails at the deadline, and the node stays passive.
  void activate(call_id, instant deadline);
  /// The caller is gone: an activation that is not done is not wanted any more, a passivation goes on.
  void cancel(call_id);
  /// Answered when nothing is left of this node's work. It is taken for options::gate_delay yet. Then runs have `drain`
  /// to end by themselves; then they are asked to stop, and recorded as aborted when they don't.
  void passivate(call_id, const wire::passivate_node&);

  /// active, passivating, passive or activating.
  wire::node_phase phase() const { return phase_; }
  /// What the log should say of this node's session, and the gate to the host's users.
  bool wanted() const { return open_; }
  /// The same of a session that is being opened: others may have become active while this node had none.
  bool opens_active();
  /// Returns why the node is not active yet, although no operator wants it to be passive.
  const std::optional<wire::condition>& waits_for() const { return waits_for_; }
  void settle();
  instant next_wake() const;
  /// The present phase was told to whoever follows the node: then callers are answered, as soon as the disk has it, and
  /// the next change begins.
  void on_told();
  /// The node ends: what waits is refused.
  void begin_stop();
  /// It goes on after all.
  void resume();

 private:
  struct change {
    call_id call;
    bool active = false;
    duration drain{};
    instant deadline = never;
    bool at_once = false;         // without a while in which it goes on as before
    bool keeps = false;           // it is passive after a restart, too
    instant words_until = never;  // for the reason of a refusal
  };
  void begin(const change&);
  void end(wire::node_phase, std::optional<failure> = {});
  void keep(bool passive);
  bool put_down();
  void close(bool holders);
  /// The log says of this node what is wanted, or has no session of it.
  bool settled();
  void stand_by();
  void yield();
  bool knows_others();
  bool lacks_words(change&);
  /// Why this node may not become active, where its plugins must fit those of the active nodes; nothing = they fit.
  std::optional<wire::condition> obstacle();
  /// Returns the obstacle as an error.
  std::optional<failure> refusal();

  context& ctx_;
  disk_queue& disk_;
  outbox& outbox_;
  session& session_;
  service_list& services_;
  plugins& plugins_;
  const std::optional<replica>& replica_;
  bool kept_;                // passive after a restart, until an activation is done
  std::size_t unsaved_ = 0;  // changes of that on their way to the disk
  wire::node_phase phase_;
  bool open_;  // takes work, or will: also in the first part of a passivation
  std::optional<change> now_;
  std::deque<change> next_;
  std::vector<std::pair<call_id, wire::response>> answers_;  // until the phase is told
  bool told_phase_ = false;                                  // the present one
  instant close_at_ = never;                                 // until then work is taken, though the node passivates
  instant drain_until_ = never, stop_until_ = never;         // deadlines for the work that is put down
  std::optional<std::pair<session_epoch, bool>> told_;       // on its way into the log
  bool changed_ = false;  // ever: until then the log says of each session what it was opened with
  // These serve a node that must not be active while a node with different plugins is.
  bool waits_;  // it becomes active by itself as soon as none is
  std::optional<wire::condition> waits_for_;
  instant next_try_ = instant::min();
  session_epoch looked_;    // with this session it looked whether it may go on
  bool must_wait_ = false;  // it may not
  bool held_up_ = false;    // the next activation, until it is known what others have
  bool yields_;             // passive for context::held_back alone: it becomes active by itself
};

}  // namespace coterie::engine
