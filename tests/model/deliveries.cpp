// Deliveries of one group's entries to a client session, with cancellation, handler timeouts, drains and transactions
// (docs/services/queues.md, docs/reference/session-protocol.md).
//
// A timeout or a grace period may end at any moment. A handler may ignore its stop, and its transaction may arrive at
// any time and repeatedly. A poll that the client has abandoned may still be served. The client may crash at any
// moment. The model ends when its session then expires, which loses the active entry without counting an attempt.
#include <bit>

#include "variants.hpp"

constexpr int ENTRIES = 2, FENCES = 3, SLOTS = 2;

enum class Fault {
  none,
  ignores_fence,
  commits_after_stop,
  outcome_ignores_fence,
  hasty_cancel,
  retries_cancelled,
  endless_cancel,
  omits_grace,
  frees_detached_slot,
  keeps_missed,
  trusts_old_poll,
  drops_stop,
  requeuing_drain,
  blind_timeout,
};

struct Model : NamedSteps {
  // A set has one bit for each delivery, whose number is its fencing token.
  using Set = uint8_t;
  struct Poll {
    uint8_t is_open;
    Set known, after;  // `after` has the detachments that the client's log index covers.
  };
  struct State {
    uint8_t head, fences, entry_of[FENCES];  // the cluster
    Set active, detached, timed_out, cancelled, stop;
    uint8_t is_confirmed;  // The worker was alive after the timeout of the active entry.
    uint8_t is_drained, has_crashed;
    Set known, after, running, outcomes;  // the client
    Poll poll, abandoned;
    uint8_t has_response;
    Set delivered, response_stop;
    Set may_overlap;  // the history
    uint8_t effects[ENTRIES], was_cancelled[ENTRIES], late_effect;
    uint8_t timed_out_dead, crash_counted;
  };
  Fault fault;
  Model(Fault f) : fault(f) {}

  void init(std::vector<State>& states) { states.push_back({}); }

  void end_active(State& s, bool is_done) const {
    const bool is_cancelled = s.active & s.cancelled && fault != Fault::retries_cancelled;
    s.head += is_cancelled || (is_done && !(s.active & s.timed_out));
    s.stop &= fault == Fault::drops_stop ? 0 : s.detached;
    s.crash_counted |= s.timed_out_dead && !is_cancelled;
    s.active = s.is_confirmed = s.timed_out_dead = 0;
  }
  void detach(State& s, bool is_done) const {
    if (fault != Fault::frees_detached_slot) s.detached |= s.active;
    end_active(s, is_done);
  }
  static void free_slots(State& s, Set deliveries) {
    s.stop &= ~(s.detached & deliveries);
    s.detached &= ~deliveries;
    s.after &= s.detached;
    s.poll.after &= s.detached;
    s.abandoned.after &= s.detached;
  }
  void free_missed(State& s, Poll poll) const {
    if (fault != Fault::keeps_missed) free_slots(s, ~poll.known & (fault == Fault::trusts_old_poll ? ~0 : poll.after));
  }

  void cluster(const State& s, auto emit) {
    if (State t = s;
        !s.active && !s.is_drained && s.head < ENTRIES && s.fences < FENCES && std::popcount(s.detached) < SLOTS) {
      t.entry_of[s.fences] = s.head;
      t.active = 1 << t.fences++;
      emit(t, step("the cluster makes delivery %d", s.fences));
    }
    if (!s.active) return;
    State t = s;
    if (s.active & s.cancelled) {
      if (fault == Fault::endless_cancel) return;
      t.may_overlap |= s.active;
      t.timed_out |= s.active;
      detach(t, false);
      emit(t, step("the timeout and the grace period of the cancelled entry end"));
      return;
    }
    t.cancelled |= s.active;
    t.stop |= s.active;
    t.was_cancelled[s.head] = 1;
    if (fault == Fault::hasty_cancel) detach(t, false);
    emit(t, step("an operator cancels the active entry"));
    t = s;
    if (s.active & ~s.timed_out) {
      t.timed_out |= s.active;
      t.stop |= s.active;
      t.timed_out_dead = s.has_crashed;
      if (fault == Fault::omits_grace) detach(t, false);
      emit(t, step("the handler times out"));
    } else if (!s.is_confirmed && fault != Fault::blind_timeout) {
      // The confirmation may be committed after a crash, but the client must have seen the timeout.
      t.is_confirmed = 1;
      if (!s.timed_out_dead) emit(t, step("a poll that has seen the timeout confirms it"));
    } else {
      t.may_overlap |= s.active;
      detach(t, false);
      emit(t, step("the grace period ends"));
    }
  }

  void handler(const State& s, int fence, auto emit) {
    const Set self = 1 << fence;
    if (!(s.known & self)) return;
    const int entry = s.entry_of[fence];
    const bool is_entry_active = s.active && s.head == entry;
    const bool is_current = (fault == Fault::ignores_fence || s.active == self) &&
                            (fault == Fault::commits_after_stop || !(s.active & s.stop));
    if (State t = s; is_entry_active && is_current) {
      t.effects[entry]++;
      t.late_effect |= s.was_cancelled[entry] || s.timed_out & self;
      t.may_overlap |= self;
      detach(t, true);
      emit(t, step("the transaction of delivery %d commits", fence));
    }
    if (State t = s; s.running & self) {
      t.running &= ~self;
      t.outcomes |= self;
      emit(t, step("handler %d returns", fence));
    }
    if (State t = s; s.outcomes & self) {
      t.outcomes &= ~self;
      free_slots(t, self);
      if (s.active == self || (fault == Fault::outcome_ignores_fence && is_entry_active)) end_active(t, false);
      emit(t, step("the outcome of delivery %d arrives", fence));
    }
  }

  void polls(const State& s, auto emit) {
    State idle = s;
    idle.poll = {};
    idle.has_response = idle.delivered = idle.response_stop = 0;
    if (State t = idle; s.has_response) {
      emit(t, step("the response is lost"));
      t.known |= s.delivered;
      t.running |= s.delivered & ~s.response_stop;
      t.outcomes |= s.delivered & s.response_stop;
      emit(t, step("the response arrives"));
    } else if (s.poll.is_open) {
      t.has_response = 1;
      t.delivered = s.active & ~s.poll.known;
      t.response_stop = s.stop & t.delivered;
      free_missed(t, s.poll);
      emit(t, step("a node serves the poll"));
      idle.abandoned = s.poll;
      emit(idle, step("the client abandons its poll"));
    } else {
      t.poll = {1, s.known, s.after};
      emit(t, step("the client polls"));
    }
    if (State t = s; s.abandoned.is_open) {
      free_missed(t, s.abandoned);
      t.abandoned = {};
      emit(t, step("a node serves the abandoned poll"));
    }
    State t = s;
    t.after = s.detached;
    emit(t, step("the client learns the current log index"));
  }

  void instance(const State& s, auto emit) {
    State t = s;
    t.is_drained = !s.is_drained;
    emit(t, s.is_drained ? step("the instance is activated") : step("a drain ends, and asks the handlers to stop"));
    if (t = s; fault == Fault::requeuing_drain && s.is_drained && s.active & s.running & ~s.stop) {
      end_active(t, false);
      emit(t, step("the entry is requeued because its handler outlasts the drain"));
    }
    if (t = s; s.active & s.known & s.timed_out & ~s.cancelled) {
      t.timed_out &= ~s.active;
      t.stop &= ~s.active;
      t.is_confirmed = 0;
      emit(t, step("the worker replaces the timeout"));
    }
    // With a crash, some other faults would count it as a timeout before they show their own violation.
    if (fault != Fault::none && fault != Fault::blind_timeout) return;
    // Only the cluster's view matters after a crash.
    t = s;
    t.has_crashed = 1;
    t.known = t.after = t.running = t.outcomes = t.has_response = t.delivered = t.response_stop = 0;
    t.poll = t.abandoned = {};
    emit(t, step("the client crashes"));
  }

  void next(const State& s, auto emit) {
    cluster(s, emit);
    if (s.has_crashed) return;
    instance(s, emit);
    for (int fence = 0; fence < s.fences; fence++) handler(s, fence, emit);
    polls(s, emit);
  }

  // Returns true if a slot stays occupied after all handlers have reported and an up-to-date poll was served.
  bool leaks_slot(State s) const {
    free_slots(s, s.running | s.outcomes);
    free_missed(s, {1, s.known, s.detached});
    return s.detached;
  }

  bool is_stuck(const State& s) {
    bool has_step = false;
    cluster(s, [&](auto&&...) { has_step = true; });
    return s.active && !has_step;
  }

  const char* check(const State& s) {
    if (is_stuck(s)) return "a hung handler blocks its group forever";
    if (s.crash_counted) return "a crash counts as a timeout";
    if (s.late_effect) return "a transaction commits after a cancellation or timeout";
    for (int entry = 0; entry < ENTRIES; entry++)
      if (s.effects[entry] != (entry < s.head && !s.was_cancelled[entry])) return "an effect is lost or repeated";
    if (s.active && s.running & ~s.active & ~s.may_overlap) return "the group moves on while its handler runs";
    if (std::popcount(s.running) > SLOTS) return "the worker runs more handlers than it has slots";
    if (s.running & s.detached & s.timed_out & ~s.stop) return "a handler that timed out is not asked to stop";
    return leaks_slot(s) ? "a slot is never freed" : nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"a transaction needs only an active entry", Fault::ignores_fence},
      {"a stop does not fence transactions", Fault::commits_after_stop},
      {"an outcome needs only an active entry", Fault::outcome_ignores_fence},
      {"a cancellation unblocks the group at once", Fault::hasty_cancel},
      {"a cancelled entry is retried if its handler fails", Fault::retries_cancelled},
      {"a cancellation removes the timeout", Fault::endless_cancel},
      {"a timeout has no grace period", Fault::omits_grace},
      {"a detached delivery occupies no slot", Fault::frees_detached_slot},
      {"a delivery that the client missed stays detached", Fault::keeps_missed},
      {"a poll from before the detachment frees the slot", Fault::trusts_old_poll},
      {"the stop is dropped after the grace period", Fault::drops_stop},
      {"a drain requeues the entry of a running handler", Fault::requeuing_drain},
      {"a timeout counts without a sign of life", Fault::blind_timeout},
  });
}
