// What this node wants in the log: exactly-once commands (docs/internals/consensus.md 1.9). Each gets (session, seq),
// goes to the leader, is repeated until its entry is applied here, and is executed once. A caller that stops waiting is
// told what is certain: no_quorum, timeout or limit when no copy is under way, indeterminate when one may be; the
// command itself is then carried on in the background, so that the acknowledgement can move.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kernel/requests/waiting_lanes.hpp"
#include "machine/command.hpp"
#include "machine/limits.hpp"

namespace coterie::machine {
struct session_record;
}
namespace coterie::wire {
struct forward_refused;
}

namespace coterie::engine {

class links;
class proposer;
class relay_up;
class replica;
struct context;

/// Moves the items of `from` to the end of `to` and returns where they begin, or returns nullopt if they do not belong
/// together (docs/internals/decisions/0020).
using merge_function = std::optional<std::size_t> (*)(machine::command_body& to, machine::command_body& from,
                                                      const machine::limits&);

/// A merge_function for commands that have `items` for one name.
template <class Command, std::string Command::*Name, std::size_t machine::limits::*MaxItems>
std::optional<std::size_t> merge_items(machine::command_body& to, machine::command_body& from,
                                       const machine::limits& max) {
  auto &first = get<Command>(to), &second = get<Command>(from);
  const auto begin = first.items.size();
  if (first.*Name != second.*Name || begin + second.items.size() > max.*MaxItems) return std::nullopt;
  std::ranges::move(second.items, std::back_inserter(first.items));
  return begin;
}

class outbox {
 public:
  outbox(context& c, links& l) : ctx_(c), links_(l) {}

  struct submitted {
    ticket id;
    std::size_t first = 0;  ///< where an append's entries begin in a command that it shares with others
  };
  /// Queues a command, or fails with errc::limit. The owner, unless it is null, gets the answer once. Commands with the
  /// same `merge` may become one, so a command that could be refused where another is not must have none.
  result<submitted> submit(proposer* owner, machine::command_body, instant deadline, merge_function merge = nullptr);
  /// errc::limit: too many commands are waiting.
  result<void> may_submit() const;
  /// The same for a command whose answer nobody waits for: it is carried on as long as the session lives. Never
  /// refused, for it ends or announces something that was taken on under the limit: a hold, a wait, a runner.
  void submit_quietly(machine::command_body);
  /// And with an answer. Of two commands that are under way the later one may be done first: who minds waits for it.
  ticket submit_in_any_case(proposer* owner, machine::command_body);
  /// Nobody waits for it any more: it is dropped when it was never sent, and carried on in the background otherwise.
  void abandon(ticket);

  /// Sends the commands that are due. With a `parent`, their attempts alternate between the relay tree and the leader.
  /// `session` is the current epoch, or zero without a session.
  void pump(session_epoch session, replica*, relay_up&, node_id parent);
  void on_refused(const wire::forward_refused&);
  /// An applied command; true when it was one of ours.
  bool on_applied(session_epoch, request_seq, const machine::answer&);
  /// After a snapshot was installed: answers that stand in the stored session.
  void on_sessions(const machine::session_record*);
  /// The session `old` is over: what was sent under it is unsure, the rest goes on under the next one.
  void on_session_over(session_epoch old);
  void tend(replica*);

  struct answered {
    ticket id;
    request_seq seq;
    machine::answer what;
    bool is_applied = false;  ///< The answer comes from the log, not from a timeout or a refusal on the way.
    /// The answer is not from the log, and this process has been paused since the command was submitted.
    bool failed_in_pause = false;
  };
  /// Passes the answers that have arrived to their owners.
  void deliver_answers();
  request_seq seq_of(ticket) const;  ///< zero until it was numbered
  std::size_t pending() const { return queue_.size(); }
  /// False while neither a leader's contact nor an own quorum is there; since when otherwise.
  static bool quorum_contact(const replica*, instant now);

 private:
  struct item {
    proposer* owner = nullptr;
    machine::command_body body{};
    instant deadline, last_sent = instant::min();
    request_seq seq{};
    std::uint32_t unanswered_sends = 0;
    std::size_t joined = 0, joined_bytes = 0;  // calls beside the first one
    std::size_t bytes = 0;                     // the size of an append's entries
    std::size_t work = 0;                      // of a command in a data lane, else zero
    instant queued{};
    bool wanted = true;
    bool was_unreadable = false;
    merge_function merge = nullptr;
  };
  /// Adds entries to the command of the call before, when that is one of the same turn and can be merged,
  /// and what comes is sent at once; then one command answers all its callers (docs/internals/decisions/0020).
  std::optional<submitted> join(machine::command_body&, merge_function, std::size_t bytes, instant deadline);
  bool has_number() const;
  bool has_data_room(const replica&) const;
  bool is_too_late(const item&) const;
  void number_new(const replica&, std::vector<item*>& batch);
  void add_answer(ticket, const item&, machine::answer, bool is_applied);
  void finish(std::map<ticket, item>::iterator, machine::answer, bool is_applied = false);
  void settle(std::map<ticket, item>::iterator, const machine::answer&);
  void refuse_unreadable(std::map<ticket, item>::iterator, const failure& why);
  void repeat(std::map<ticket, item>::iterator, duration later);
  void erase(std::map<ticket, item>::iterator);
  duration patience_of(const item&) const;
  machine::command lend(item&) const;
  static void take_back(item&, machine::command& lent);
  bool propose(const std::vector<item*>&, replica&) const;

  context& ctx_;
  links& links_;
  std::map<ticket, item> queue_;
  std::size_t joined_ = 0;                  // calls of the queue without a command of their own
  std::size_t bytes_ = 0, sent_bytes_ = 0;  // bytes of all items, and of those that are numbered
  std::size_t work_ = 0, sent_work_ = 0;    // their work
  waiting_lanes waiting_;                   // items that found no room in flight
  duration latency_{};                      // from sending to applying, of the latest data command
  bool flows_ = false;                      // the last pump numbered all there was, and has room for more
  std::map<request_seq, ticket> by_seq_;    // numbered in the present session
  ticket seen_;                             // all items up to this one are numbered or in `waiting_`
  instant resend_at_ = never;               // before it nothing of them is due again
  instant next_deadline_ = never;           // none of the queue is earlier
  session_epoch session_;
  request_seq last_seq_, acked_;
  node_id known_leader_;
  instant leader_since_ = instant::min();
  node_id sent_to_;
  node_id through_;  ///< the parent; zero = the leader itself
  term_number sent_term_;
  std::vector<std::pair<proposer*, answered>> answers_;
};

/// A component that submits commands. It must live as long as the engine.
class proposer {
 public:
  virtual void on_answer(const outbox::answered&) = 0;

 protected:
  ~proposer() = default;
};

}  // namespace coterie::engine
