// The lease and one lock request of a client session (docs/reference/session-protocol.md).
//
// Nodes keep nothing for a session, so a lagging node is any log index that the rules allow. A response is a function
// of its index, and may arrive at any later time. Time may pass between any two steps, which covers a frozen client.
// A renewal may have attempts at several addresses. The model follows the one whose response the client will use.
// Clocks do not drift. Another owner may have the lock as soon as it is broken or the session has ended.
#include <algorithm>

#include "variants.hpp"

constexpr uint8_t TTL = 2, OPENED = 1;

enum class Fault {
  none,
  node_renews,
  no_quorum_round,
  new_leader_does_not_wait,
  joins_keepalive,
  counts_from_response,
  counts_from_latest_attempt,
  clock_omits_suspend,
  revives,
  responds_before_applying,
  ignores_renewal_state,
  accepts_older_state,
  response_overrides_state,
  any_state_overrides_response,
  replays_stored_fence,
  judges_before_open,
  node_owns_lock,
  disconnect_ends,
  closes_while_valid,
  revocation_frees,
  checks_revocation_early,
};

struct Model : NamedSteps {
  enum Lock : uint8_t { absent, waiting, held, lost };
  enum Renewal : uint8_t { idle, sent, at_leader, acknowledged };
  struct State {
    // The commit index, and the index of each event, or 0.
    uint8_t commit, requested, repeated, granted, broken, revoked, ended;
    // The leader's ticks until expiry, and whether it has appended an Expire command.
    uint8_t timer, expiring;
    // The renewal in flight, the validity that it would give now, and the commit index in its acknowledgement.
    Renewal renewal;
    uint8_t offered, renewal_index;
    // The client's ticks of validity, the index of its newest state, and the Coterie-Index of its acquire.
    uint8_t valid, seen, answered;
    Lock lock;
    // Only the properties read these. Each countdown starts at one TTL.
    uint8_t break_countdown, revocation_countdown, silence_countdown, revived, ended_falsely;
  };
  Fault fault;
  Model(Fault f) : fault(f) {}

  void init(std::vector<State>& states) {
    State s{};
    s.commit = OPENED;
    s.timer = s.valid = s.silence_countdown = TTL;
    states.push_back(s);
  }
  static bool reached(int event, int index) { return event && event <= index; }
  static bool ended_at(const State& s, int index) { return reached(s.ended, index) || reached(s.revoked, index); }
  static Lock lock_at(const State& s, int index) {
    if (!reached(s.requested, index) || reached(s.broken, index)) return absent;
    return reached(s.granted, index) ? held : waiting;
  }
  static void forget_renewal(State& s) {
    s.renewal = idle;
    s.offered = s.renewal_index = 0;
  }
  static void adopt_state(State& s) {
    const Lock lock = lock_at(s, s.seen);
    if (s.lock != lost) s.lock = lock == absent ? lost : lock;
  }
  void process_state(State& s, int index) const {
    if (index < s.seen && fault != Fault::accepts_older_state) return;
    s.seen = index;
    if (s.answered && (index >= s.answered || fault == Fault::any_state_overrides_response)) adopt_state(s);
  }

  void pass_time(const State& s, auto emit) {
    State t = s;
    for (auto* ticks : {&t.timer, &t.break_countdown, &t.revocation_countdown, &t.silence_countdown})
      if (*ticks) --*ticks;
    if (fault == Fault::clock_omits_suspend) emit(t, step("a tick passes while the client is suspended"));
    for (auto* ticks : {&t.valid, &t.offered})
      if (*ticks) --*ticks;
    emit(t, step("a tick passes"));
  }

  void commit_entries(const State& s, auto emit) {
    const auto commit = [&](uint8_t State::*event, const char* text) {
      if (s.ended || s.*event) return;
      State t = s;
      t.*event = ++t.commit;
      if (event == &State::broken) t.break_countdown = TTL;
      if (event == &State::revoked) t.revocation_countdown = TTL;
      emit(t, step(text, t.commit));
      if (event != &State::requested) return;
      t.granted = t.commit;
      emit(t, step("entry %d acquires the free lock", t.commit));
    };
    commit(&State::requested, "entry %d makes the request wait");
    commit(&State::revoked, "entry %d revokes the session");
    if (s.requested) commit(&State::repeated, "entry %d is a duplicate of the acquire");
    if (s.requested) commit(&State::granted, "entry %d grants the lock");
    if (s.granted) commit(&State::broken, "entry %d breaks the lock");
    if (s.expiring) commit(&State::ended, "entry %d expires the session");
    if (!s.valid || fault == Fault::closes_while_valid) commit(&State::ended, "entry %d closes the session");
    if (fault == Fault::node_owns_lock) commit(&State::ended, "entry %d frees the locks of a restarted node");
    if (fault == Fault::disconnect_ends) commit(&State::ended, "entry %d ends the session of a broken connection");
    if (fault == Fault::revocation_frees && s.revoked) commit(&State::ended, "entry %d frees the revoked session");
  }

  void lead(const State& s, auto emit) {
    if (State t = s; !s.timer) {
      t.expiring = 1;
      emit(t, step("the leader appends an Expire command"));
    }
    if (State t = s; fault == Fault::node_renews) {
      t.timer = TTL;
      emit(t, step("a node renews the session by itself"));
    }
    if (State t = s; s.renewal == sent && !s.ended) {
      t.renewal = at_leader;
      if (!s.revoked) t.timer = t.silence_countdown = TTL;
      emit(t, step("the keepalive reaches the leader"));
    }
    if (State t = s; s.renewal == at_leader && !s.expiring) {
      t.renewal = acknowledged;
      t.renewal_index = s.commit;
      emit(t, step("the leader acknowledges with commit index %d", s.commit));
    }
    if (State t = s; s.renewal == sent && fault == Fault::no_quorum_round) {
      t.renewal = acknowledged;
      t.renewal_index = OPENED;
      emit(t, step("a deposed leader acknowledges"));
    }
    State t = s;
    t.silence_countdown = TTL;
    t.timer = fault == Fault::new_leader_does_not_wait ? 0 : TTL;
    if (s.renewal == at_leader) t.renewal = sent;
    emit(t, step("a new leader is elected with the whole log"));
    t.expiring = 0;
    emit(t, step("a new leader is elected without the uncommitted entries"));
  }

  void renew(const State& s, auto emit) {
    if (State t = s; s.valid) {
      if (s.renewal == idle || fault != Fault::joins_keepalive) {
        forget_renewal(t);
        t.renewal = sent;
      }
      t.offered = TTL;
      emit(t, step("the client sends a renewal, and gives up any earlier one"));
    }
    if (State t = s; s.valid && s.renewal != idle) {
      if (fault == Fault::counts_from_latest_attempt) t.offered = TTL;
      emit(t, step("the client sends an attempt to another address"));
      if (!s.revoked && !s.ended) t.timer = t.silence_countdown = TTL;
      emit(t, step("an attempt at another address reaches the leader, but gets no response"));
    }
    if (s.renewal != acknowledged || (!s.valid && fault != Fault::revives)) return;
    for (int index = fault == Fault::responds_before_applying ? OPENED : s.renewal_index; index <= s.commit; index++) {
      State t = s;
      forget_renewal(t);
      if (fault == Fault::checks_revocation_early ? reached(s.ended, index) : ended_at(s, index)) {
        t.valid = 0;
      } else {
        if (fault != Fault::ignores_renewal_state) process_state(t, index);
        t.valid = std::max(s.valid, fault == Fault::counts_from_response ? TTL : s.offered);
        t.revived = !s.valid && t.valid && s.lock == held;
      }
      emit(t, step("the renewal's response from index %d arrives", index));
    }
  }

  void receive_responses(const State& s, auto emit) {
    for (int index = fault == Fault::judges_before_open ? 0 : OPENED; index <= s.commit; index++) {
      State t = s;
      if (index < OPENED || ended_at(s, index)) {
        t.valid = 0;
        t.ended_falsely = !ended_at(s, s.commit);
      } else {
        process_state(t, index);
      }
      emit(t, step("a poll's response from index %d arrives", index));
    }
    for (const int index : {s.requested, s.repeated}) {
      if (!index || s.answered) continue;
      State t = s;
      t.answered = index;
      t.lock = lock_at(s, fault == Fault::replays_stored_fence ? s.requested : index) == held ? held : waiting;
      if (s.seen >= index && fault != Fault::response_overrides_state) adopt_state(t);
      emit(t, step("the acquire's response from index %d arrives", index));
    }
  }

  void next(const State& s, auto emit) {
    // A lapsed client holds nothing, and only a revival could change that.
    if (!s.valid && fault != Fault::revives) return;
    pass_time(s, emit);
    commit_entries(s, emit);
    lead(s, emit);
    renew(s, emit);
    if (s.valid) receive_responses(s, emit);
  }

  const char* check(const State& s) const {
    const bool holds = s.valid && s.lock == held;
    if (holds && (s.ended || !s.granted)) return "the lock has two holders";
    if (holds && s.broken && !s.break_countdown) return "a lock is held one TTL after it was broken";
    if (s.valid && s.revoked && !s.revocation_countdown) return "a session is valid one TTL after its revocation";
    if (s.lock == lost && !s.broken) return "the client dropped a request that still holds or waits";
    if (s.timer && !s.silence_countdown) return "the session of a silent client does not expire";
    if (s.revived) return "a lock is held again after it was reported as lost";
    if (s.ended_falsely) return "a live session was reported as ended";
    return nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"a node renews for a silent client", Fault::node_renews},
      {"a leader acknowledges without a quorum round", Fault::no_quorum_round},
      {"a new leader does not wait for one TTL", Fault::new_leader_does_not_wait},
      {"a renewal joins a keepalive in flight", Fault::joins_keepalive},
      {"validity counts from the response", Fault::counts_from_response},
      {"validity counts from the latest attempt at any address", Fault::counts_from_latest_attempt},
      {"the client's clock omits suspend", Fault::clock_omits_suspend},
      {"a late response revives the session", Fault::revives},
      {"a node responds before it has applied the acknowledged index", Fault::responds_before_applying},
      {"validity is extended without processing the state", Fault::ignores_renewal_state},
      {"an older state replaces a newer one", Fault::accepts_older_state},
      {"an acquire's response overrides a newer state", Fault::response_overrides_state},
      {"an older state overrides an acquire's response", Fault::any_state_overrides_response},
      {"a duplicate acquire returns the stored fencing token", Fault::replays_stored_fence},
      {"a node checks a handle before it has applied the open", Fault::judges_before_open},
      {"the lock belongs to the node", Fault::node_owns_lock},
      {"a broken connection ends the session", Fault::disconnect_ends},
      {"the session stays valid while it closes", Fault::closes_while_valid},
      {"a revocation frees the locks at once", Fault::revocation_frees},
      {"a node checks for revocation only before the keepalive", Fault::checks_revocation_early},
  });
}
