// Reads of the replicated state: linearizable ones, which wait for a quorum and for the entries that it confirmed, and
// those of the state as this node has it, with its age (docs/internals/consensus.md 1.8). Knows nothing of what is
// read.
#pragma once

#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/barriers.hpp"
#include "kernel/requests/freshness.hpp"
#include "kernel/tree/relay.hpp"
#include "kernel/tree/relay_up.hpp"

namespace coterie::engine {

class reads {
 public:
  reads(context& c, std::optional<replica>& r, const relay& p, relay_up& u)
      : ctx_(c), replica_(r), relay_(p), up_(u), age_(c.opt->clock_rate_error) {}

  /// Comes back by take() when it may be served.
  void wait(call_id, instant deadline, read_handler);
  bool cancel(call_id id) { return barriers_.cancel(id); }
  bool waits() const { return !barriers_.empty(); }
  std::vector<barriers::wait> take();
  /// Makes the next ask() confirm age(), even if no read is waiting.
  void refresh() { wants_refresh_ = true; }
  /// Does the same, and returns true if the age is already known.
  bool confirm() {
    refresh();
    return age().has_value();
  }
  /// One question for all that came together; true when a quorum was asked.
  bool ask();
  /// The answer; false: of no question from here. `again`: when it has to be asked anew.
  bool on_answer(const raft::read_state&, instant& again);
  void retry();

  /// As of when the state here is. nullopt: the call was refused, for that is older than the caller wants.
  std::optional<wire::as_of> own_state(call_id, const wire::staleness&);
  /// How old it may be; nullopt: of any age.
  std::optional<duration> age() { return age_.age(replica_->core().applied(), ctx_.now); }
  /// Returns true if the node has a state whose age is known and below the limit.
  bool is_younger_than(duration limit) { return replica_ && age().value_or(limit) < limit; }
  /// All that was committed when this node asked stands up to there.
  void on_confirmed(log_index upto, const times& asked) { age_.confirmed(upto, asked); }

 private:
  context& ctx_;
  std::optional<replica>& replica_;
  const relay& relay_;
  relay_up& up_;
  barriers barriers_;  // with numbers of context::fresh_round
  freshness age_;
  bool wants_refresh_ = false;
};

}  // namespace coterie::engine
