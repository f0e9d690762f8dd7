// A keyed write that a client resends in a later session, with `resent_after` (docs/reference/session-protocol.md).
//
// The first attempt stays deliverable while its session is open. The cluster may forget the key at any time, remove the
// whole journal or queue, and start to track keys only after the first attempt. The client may resend repeatedly.
#include <algorithm>

#include "variants.hpp"

constexpr int LAST_INDEX = 7;

enum class Fault { none, no_proof, late_index, removal_resets, trusts_old_keys, session_still_open, always_refuses };

struct Model : NamedSteps {
  struct State {
    uint8_t index, tracked_since;  // The latter is 0 below level 6.
    uint8_t has_key, stored, forgotten;
    uint8_t is_sent, seen, is_closed, is_first_applied;
    uint8_t entries, may_refuse, was_refused;
  };
  Fault fault;
  Model(Fault f) : fault(f) {}

  void init(std::vector<State>& states) { states.push_back({}); }

  static void store(State& s) {
    if (s.has_key) return;
    s.has_key = 1;
    s.stored = s.tracked_since ? s.index : 0;
    s.entries++;
  }

  void resend(State& s) const {
    const int after = fault == Fault::late_index ? s.index - 1 : s.seen;
    const int unknown = std::max<int>(s.forgotten, fault == Fault::trusts_old_keys ? 0 : s.tracked_since);
    if (s.has_key) return;
    if (fault == Fault::no_proof || (unknown <= after && fault != Fault::always_refuses))
      store(s);
    else
      s.was_refused = 1;
  }

  void next(const State& s, auto emit) {
    if (State t = s; !s.is_sent) {
      t.is_sent = 1;
      t.seen = s.index;
      t.may_refuse = !s.tracked_since;
      emit(t, step("the client sends the write"));
    }
    if (s.index == LAST_INDEX) return;
    State n = s;
    n.index++;
    if (State t = n; !s.tracked_since) {
      t.tracked_since = t.index;
      emit(t, step("the cluster reaches level 6"));
    }
    if (State t = n; s.is_sent && !s.is_closed && !s.is_first_applied) {
      t.is_first_applied = 1;
      store(t);
      emit(t, step("the first attempt is applied"));
    }
    if (State t = n; s.has_key) {
      t.has_key = 0;
      t.forgotten = std::max(s.forgotten, s.stored);
      t.may_refuse = 1;
      emit(t, step("the key is forgotten"));
      if (fault == Fault::removal_resets) t.forgotten = 0;
      emit(t, step("the journal or queue is removed"));
    }
    if (State t = n; s.is_sent && !s.is_closed) {
      t.is_closed = 1;
      emit(t, step("the session is closed"));
    }
    if (State t = n; s.is_sent && s.tracked_since && (s.is_closed || fault == Fault::session_still_open)) {
      resend(t);
      emit(t, step("the client resends the write"));
    }
  }

  const char* check(const State& s) const {
    if (s.entries > 1) return "a write was applied twice";
    return s.was_refused && !s.may_refuse ? "a write was refused although no key was forgotten" : nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"a resend needs no proof", Fault::no_proof},
      {"the index is from after the first attempt", Fault::late_index},
      {"a new journal or queue inherits nothing", Fault::removal_resets},
      {"keys from before level 6 are ignored", Fault::trusts_old_keys},
      {"the client resends before its session is closed", Fault::session_still_open},
      {"an unknown key is always refused", Fault::always_refuses},
  });
}
