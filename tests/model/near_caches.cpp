// A client cache that follows a prefix of the key-value store, and one committed write of a cached key
// (docs/reference/session-protocol.md). cache_leases.cpp covers the delays of polls, so each is one step here.
//
// Timers count down. The node may hear from the leader without applying the log, and may receive a snapshot instead.
#include "variants.hpp"

constexpr uint8_t LEASE = 3;

enum class Fault { none, trusts_contact, counts_unapplied, ignores_gap, keeps_lease };

struct Model : NamedSteps {
  struct State {
    uint8_t committed, since_commit;
    uint8_t trust, stale_entry, follows;                            // the client
    uint8_t applied, recorded, contact, confirmed, asked, covered;  // its node
  };
  Fault fault;
  Model(Fault f) : fault(f) {}

  void init(std::vector<State>& states) { states.push_back({}); }

  void next(const State& s, auto emit) {
    if (State t = s; !s.committed) {
      t.committed = 1;
      emit(t, step("the write is committed"));
    }
    if (State t = s; s.trust && !s.committed) {
      t.stale_entry = 1;
      emit(t, step("the client loads the old value"));
    }
    for (const bool by_snapshot : {false, true})
      if (State t = s; s.committed && !s.applied) {
        t.applied = 1;
        t.recorded = s.follows && !(by_snapshot && fault == Fault::ignores_gap);
        emit(t, step(by_snapshot ? "the node installs a snapshot" : "the node applies the write"));
      }
    State t = s;
    t.contact = LEASE;
    emit(t, step("the node hears from the leader"));
    t.asked = LEASE;
    t.covered = s.committed;
    emit(t, step("a quorum confirms the commit index"));
    if (t = s; s.asked && (s.applied || !s.covered || fault == Fault::counts_unapplied)) {
      t.confirmed = s.asked;
      emit(t, step("the node has applied the confirmed index"));
    }
    if (t = s; !s.follows && s.contact) {
      t.trust = s.contact;
      emit(t, step("the client polls without the prefix"));
    }
    if (const auto valid = fault == Fault::trusts_contact ? s.contact : std::min(s.contact, s.confirmed)) {
      t = s;
      if (s.recorded || (!s.follows && fault != Fault::keeps_lease)) t.stale_entry = 0;
      t.trust = s.follows ? std::max(s.trust, valid) : valid;
      t.follows = 1;
      emit(t, step("the client polls with the prefix, and gets %d ticks", valid));
    }
    t = s;
    for (auto* timer : {&t.trust, &t.contact, &t.confirmed, &t.asked}) *timer -= *timer > 0;
    t.since_commit += s.committed && s.since_commit < LEASE;
    emit(t, step("a tick passes"));
  }

  const char* check(const State& s) const {
    return s.follows && s.trust && s.stale_entry && s.since_commit == LEASE ? "a stale hit outlasts one lease"
                                                                            : nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"contact with the leader extends the lease", Fault::trusts_contact},
      {"a confirmation counts before it is applied", Fault::counts_unapplied},
      {"a snapshot does not reset the cache", Fault::ignores_gap},
      {"a client keeps its lease when it starts to follow", Fault::keeps_lease},
  });
}
