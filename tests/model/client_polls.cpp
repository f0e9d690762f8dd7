// The deliveries of a client session with one worker (docs/reference/session-protocol.md).
//
// A poll's response is a function of the request and of the responding node's applied index. Choosing any permitted
// index when the response arrives therefore covers lagging nodes, load balancers and delayed responses. The model
// relies on client_leases.cpp for the lapse preceding the expiry, and on client_writes.cpp for applying results once.
#include "variants.hpp"

constexpr int DELIVERIES = 2;

enum class Fault {
  none,
  ignores_after,
  ignores_known,
  forgets_finished,
  uses_abandoned_poll,
  resets_position,
  drops_work_of_older_state,
  reuses_ticket,
  forgets_stop,
  stops_polling_early,
  starts_while_closing,
  lists_only_running,
  expiry_requeues,
};

struct Model : NamedSteps {
  enum Phase : uint8_t { unseen, running, finished, declined, confirmed };
  struct Delivery {
    uint8_t assigned, cancelled, resolved;  // The log index of each event, or 0.
    uint8_t ticket;                         // A single bit, so that a set of tickets is a mask.
    Phase phase;
    uint8_t starts, asked_to_stop, requeued;
  };
  struct Poll {
    uint8_t after, known;
  };
  struct State {
    Delivery deliveries[DELIVERIES];
    uint8_t commit, unregistered, ended;
    Poll poll, abandoned_poll;
    uint8_t has_abandoned_poll, seen, worker_stopped, polling_stopped, closing, started;
  };
  Fault fault;
  bool after_newest_state;  // Whether `after` may also be the index of a renewal's state.
  Model(Fault f, bool newest = false) : fault(f), after_newest_state(newest) {}

  void init(std::vector<State>& states) { states.push_back({}); }
  static bool reached(int event, int index) { return event && event <= index; }
  static bool open_at(const Delivery& d, int index) {
    return reached(d.assigned, index) && !reached(d.resolved, index);
  }
  static bool stop_at(const Delivery& d, int index) { return open_at(d, index) && reached(d.cancelled, index); }
  static void process_state(State& s, int index) {
    if (index < s.seen) return;
    s.seen = index;
    for (auto& d : s.deliveries)
      if (d.phase == running && stop_at(d, index)) d.asked_to_stop = 1;
  }

  State after_response(State s, Poll request, int index) const {
    bool has_work = false;
    s.poll = {static_cast<uint8_t>(index), 0};
    for (auto& d : s.deliveries) {
      if (!open_at(d, index)) continue;
      s.poll.known |= d.ticket;
      if (request.known & d.ticket && fault != Fault::ignores_known) continue;
      if (index < s.seen && fault == Fault::drops_work_of_older_state) continue;
      has_work = true;
      d.phase = s.worker_stopped ? declined : running;
      if (s.worker_stopped) continue;
      d.starts++;
      d.asked_to_stop = stop_at(d, s.seen) && fault != Fault::forgets_stop;
    }
    process_state(s, index);
    s.polling_stopped = !has_work && reached(s.unregistered, fault == Fault::stops_polling_early ? s.commit : index);
    return s;
  }

  void poll(const State& s, auto emit) {
    for (int index = 0; index <= s.commit; index++) {
      if (index >= s.poll.after || fault == Fault::ignores_after)
        emit(after_response(s, s.poll, index), step("a poll's response from index %d arrives", index));
      if (s.has_abandoned_poll && index >= s.abandoned_poll.after) {
        State t = after_response(s, s.abandoned_poll, index);
        t.has_abandoned_poll = 0;
        emit(t, step("the abandoned poll's response from index %d arrives", index));
      }
      State t = s;
      process_state(t, index);
      emit(t, step("a renewal's state from index %d arrives", index));
    }
    if (State t = s; after_newest_state) {
      t.poll.after = s.seen;
      emit(t, step("the client polls after index %d", s.seen));
    }
    if (State t = s; fault == Fault::uses_abandoned_poll) {
      t.abandoned_poll = s.poll;
      t.has_abandoned_poll = 1;
      emit(t, step("the client gives up its poll and sends another"));
    }
    if (State t = s; fault == Fault::resets_position) {
      t.poll = {};
      emit(t, step("the polling loop restarts"));
    }
  }

  void advance_delivery(const State& s, int i, auto emit) {
    const Delivery& d = s.deliveries[i];
    if (State t = s; !d.assigned && !s.unregistered && (i == 0 || s.deliveries[i - 1].assigned)) {
      t.deliveries[i].assigned = ++t.commit;
      t.deliveries[i].ticket = fault == Fault::reuses_ticket && s.deliveries[0].resolved ? 1 : 1 << i;
      emit(t, step("delivery %d is assigned", i));
    }
    if (State t = s; open_at(d, s.commit) && !d.cancelled) {
      t.deliveries[i].cancelled = ++t.commit;
      emit(t, step("delivery %d is cancelled", i));
    }
    if (State t = s; d.phase == running) {
      t.deliveries[i].phase = finished;
      t.deliveries[i].asked_to_stop = 0;
      emit(t, step("the handler of delivery %d returns", i));
    }
    if (d.phase != finished && d.phase != declined) return;
    State t = s;
    if (d.resolved) {
      t.deliveries[i].phase = confirmed;
      if (fault == Fault::forgets_finished) t.poll.known &= ~d.ticket;
      emit(t, step("the result of delivery %d is confirmed", i));
    } else {
      t.deliveries[i].resolved = ++t.commit;
      t.deliveries[i].requeued = d.phase == declined;
      emit(t, step("the result of delivery %d is committed", i));
    }
  }

  void shut_down(const State& s, auto emit) {
    if (State t = s; !s.worker_stopped) {
      t.worker_stopped = 1;
      emit(t, step("the worker stops"));
    } else if (!s.unregistered) {
      t.unregistered = ++t.commit;
      emit(t, step("entry %d unregisters the worker", t.commit));
    }
    if (State t = s; !s.closing) {
      t.closing = 1;
      for (const auto& d : s.deliveries)
        if (d.phase == running || (d.phase == finished && fault != Fault::lists_only_running)) t.started |= d.ticket;
      emit(t, step("the client sends the close"));
    } else {
      t.ended = 1;
      for (auto& d : t.deliveries)
        if (open_at(d, s.commit)) d.requeued = !(s.started & d.ticket);
      emit(t, step("the close is committed"));
      for (auto& d : t.deliveries)
        if (open_at(d, s.commit)) d.requeued = fault == Fault::expiry_requeues;
      emit(t, step("the session expires before the close arrives"));
    }
  }

  void next(const State& s, auto emit) {
    if (s.ended) return;
    if (!s.polling_stopped && (!s.closing || fault == Fault::starts_while_closing)) poll(s, emit);
    for (int i = 0; i < DELIVERIES; i++) advance_delivery(s, i, emit);
    shut_down(s, emit);
  }

  const char* check(const State& s) const {
    for (const auto& d : s.deliveries) {
      if (d.starts > 1) return "a delivery started twice";
      if (d.starts && d.requeued) return "a started delivery was requeued as unstarted";
      if (d.phase == running && stop_at(d, s.seen) && !d.asked_to_stop) return "a handler missed its stop request";
      if (d.assigned && d.phase == unseen && (s.polling_stopped || s.poll.known & d.ticket))
        return "a delivery never reaches the client";
    }
    return nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"all rules, polling after the newest state", {Fault::none, true}, safe},
      {"a node responds before it has applied `after`", Fault::ignores_after},
      {"a node ignores `known`", Fault::ignores_known},
      {"`known` omits tickets with a confirmed result", Fault::forgets_finished},
      {"the response to an abandoned poll is used", Fault::uses_abandoned_poll},
      {"`after` and `known` are reset within a session", Fault::resets_position},
      {"work is ignored together with an older state", Fault::drops_work_of_older_state},
      {"a redelivery has the same ticket", Fault::reuses_ticket},
      {"new work is not checked against the newest `stop`", Fault::forgets_stop},
      {"polling stops before it reaches the unregistration", Fault::stops_polling_early},
      {"work starts after the close was sent", Fault::starts_while_closing},
      {"`started` omits unconfirmed results", Fault::lists_only_running},
      {"expiry requeues deliveries as unstarted", Fault::expiry_requeues},
  });
}
