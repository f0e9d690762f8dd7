// Exactly-once writes of a client session (docs/reference/session-protocol.md).
//
// The client makes three writes. Every attempt stays deliverable, which covers retries at other nodes, duplicates and
// reordering. Proxies do not replay requests. The deduplication window of idempotency keys does not end.
#include <algorithm>

#include "variants.hpp"

constexpr int WRITES = 3, WINDOW = 2;
constexpr int ACQUIRE = 1, RELEASE = 2, REACQUIRE = 3;

// Adds have automatic keys, and the application may repeat an indeterminate add with its key.
enum class Workload { adds, locks };

enum class Fault {
  none,
  node_deduplicates,
  executes_acknowledged,
  ack_skips_pending,
  ignores_window,
  trusts_last_attempt,
  refuses_after_proposing,
  carries_unknown_write,
  handle_omits_id,
  ignores_abandoned,
  keeps_keys,
  expiry_forgets_keys,
  forgets_callers_key,
  cancel_does_not_void,
  release_omits_request,
  carries_release,
};

struct Model : NamedSteps {
  // A pending write is `unknown` once an attempt may have been proposed, and `unproposed` until then.
  enum Status : uint8_t { unused, unproposed, unknown, succeeded, failed, abandoned };
  struct Write {
    Status status;
    uint8_t key;               // The number of the write that generated the idempotency key.
    uint8_t attempts[WRITES];  // For each ACK, the set of ABANDONED values that were sent with it.
    uint8_t stored;            // The state machine has a response for this number.
    uint8_t effect;            // The state machine has the key or lock request that this write created.
    uint8_t executions;
  };
  struct State {
    Write writes[WRITES];
    uint8_t acked, ended;
    uint8_t entries[WRITES];  // The number of queue entries that were added with each key.
    uint8_t beyond_window, released_other;
    Write& operator[](int seq) { return writes[seq - 1]; }
    const Write& operator[](int seq) const { return writes[seq - 1]; }
  };
  struct Header {
    int seq, ack, abandoned;
  };
  Workload workload;
  Fault fault;
  Model(Workload w, Fault f) : workload(w), fault(f) {}

  void init(std::vector<State>& states) { states.push_back({}); }
  static bool pending(const Write& w) { return w.status == unproposed || w.status == unknown; }
  Header header(const State& s, int seq) const {
    Header h{seq, 0, 0};
    for (int i = 1; i <= WRITES; i++) {
      if (s[i].status >= succeeded && (h.ack == i - 1 || fault == Fault::ack_skips_pending)) h.ack = i;
      if (s[i].status == abandoned) h.abandoned = i;
    }
    if (seq) h.ack = std::min(h.ack, seq - 1);
    return h;
  }

  void acknowledge(State& s, Header h) const {
    while (s.acked < h.ack) {
      const int seq = ++s.acked;
      s[seq].stored = 0;
      const bool automatic = s[seq].key == seq || fault == Fault::forgets_callers_key;
      const bool received = seq > h.abandoned || fault == Fault::ignores_abandoned;
      if (workload == Workload::adds && automatic && received && fault != Fault::keeps_keys) s[seq].effect = 0;
    }
  }
  static bool has_key(const State& s, int key) {
    return std::ranges::any_of(s.writes, [&](const Write& w) { return w.effect && w.key == key; });
  }
  void execute(State& s, int seq) const {
    s[seq].executions++;
    if (workload == Workload::adds) {
      if (has_key(s, s[seq].key)) return;
      s[seq].effect = 1;
      s.entries[s[seq].key - 1]++;
    } else if (seq != RELEASE) {
      s[seq].effect = 1;
    } else {
      if (fault == Fault::release_omits_request) s.released_other = s[REACQUIRE].effect;
      if (ACQUIRE > s.acked && fault != Fault::cancel_does_not_void) s[ACQUIRE].stored = 1;
      s[ACQUIRE].effect = 0;
    }
  }
  void apply(State& s, Header h) const {
    const bool duplicate = s[h.seq].stored || (h.seq <= s.acked && fault != Fault::executes_acknowledged);
    acknowledge(s, h);
    if (duplicate) return;
    if (h.seq - s.acked > WINDOW) {
      s.beyond_window = 1;
      return;
    }
    execute(s, h.seq);
    s[h.seq].stored = 1;
  }

  void begin_write(const State& s, int seq, auto emit) {
    if (s.ended || (seq > 1 && s[seq - 1].status == unused)) return;
    if (seq - header(s, seq).ack > WINDOW && fault != Fault::ignores_window) return;
    State t = s;
    t[seq].status = unproposed;
    t[seq].key = seq;
    emit(t, step("the application begins write %d", seq));
    for (int earlier = 1; earlier < seq; earlier++) {
      if (workload != Workload::adds || s[earlier].status != abandoned) continue;
      t[seq].key = s[earlier].key;
      emit(t, step("the application begins the next write with the key of write %d", earlier));
    }
  }

  void continue_write(const State& s, int seq, auto emit) {
    if (State t = s; !s.ended) {
      const Header h = header(s, seq);
      t[seq].attempts[h.ack] |= 1 << h.abandoned;
      t[seq].status = unknown;
      emit(t, step("a node proposes write %d", seq));
    }
    if (State t = s; s[seq].stored) {
      t[seq].status = s[seq].executions ? succeeded : failed;
      emit(t, step("the outcome of write %d arrives", seq));
    }
    if (State t = s; fault == Fault::refuses_after_proposing && s.ended) {
      t[seq].status = unproposed;
      emit(t, step("the node that proposed write %d responds with session_ended", seq));
    }
    const bool is_release = workload == Workload::locks && seq == RELEASE;
    if (State t = s; !is_release || s.ended) {
      t[seq].status = s[seq].status == unknown && fault != Fault::trusts_last_attempt ? abandoned : failed;
      emit(t, step("the client gives up write %d after a timeout or a refused attempt", seq));
    }
    if (!s.ended || (s[seq].status == unknown && fault != Fault::carries_unknown_write)) return;
    if (is_release && fault != Fault::carries_release) return;
    State t = s;
    // The next session numbers its requests from 1 again, so a release would name one of those.
    if (is_release) t.released_other = s[REACQUIRE].effect;
    execute(t, seq);
    t[seq].status = succeeded;
    emit(t, step("write %d continues in the next session", seq));
  }

  void deliver(const State& s, int seq, auto emit) {
    for (int ack = 0; ack < seq; ack++)
      for (int given_up = 0; given_up <= WRITES; given_up++) {
        if (!(s[seq].attempts[ack] >> given_up & 1)) continue;
        State t = s;
        apply(t, {seq, ack, given_up});
        emit(t, step("an attempt of write %d is applied", seq));
      }
  }

  void end_session(const State& s, auto emit) {
    State t = s;
    t.ended = 1;
    for (auto& w : t.writes) {
      if (fault != Fault::handle_omits_id) std::ranges::fill(w.attempts, 0);
      if (workload == Workload::locks || fault == Fault::expiry_forgets_keys) w.effect = 0;
    }
    emit(t, step("the session expires"));
    acknowledge(t, header(t, 0));
    emit(t, step("the client closes the session"));
  }

  void next(const State& s, auto emit) {
    for (int seq = 1; seq <= WRITES; seq++) {
      if (s[seq].status == unused) begin_write(s, seq, emit);
      if (pending(s[seq])) continue_write(s, seq, emit);
      if (!s.ended) deliver(s, seq, emit);
    }
    if (!s.ended) end_session(s, emit);
    State t = s;
    t.acked = t.ended = 0;
    for (auto& w : t.writes) w.stored = 0;
    if (fault == Fault::node_deduplicates && !s.ended) emit(t, step("the client moves to another node"));
    if (fault == Fault::handle_omits_id && s.ended) emit(t, step("a late duplicate of the open is applied"));
  }

  const char* check(const State& s) const {
    for (int seq = 1; seq <= WRITES; seq++) {
      const Write& w = s[seq];
      if (w.executions > 1) return "a write was executed twice";
      if (w.status == failed && w.executions) return "a write was reported as failed but was executed";
      if (pending(w) && seq <= s.acked) return "a pending write can no longer get its outcome";
      if (workload != Workload::adds) continue;
      if (s.entries[seq - 1] > 1) return "a retry with the same key added a second entry";
      if (w.effect && seq <= s.acked && !header(s, 0).abandoned) return "a confirmed automatic key is still stored";
    }
    if (workload == Workload::locks && !s.ended && s[RELEASE].executions && s[ACQUIRE].effect)
      return "a cancelled request holds the lock";
    if (s.released_other) return "a release freed the lock of another request";
    if (s.beyond_window) return "a write was refused because its response could not be stored";
    return nullptr;
  }
};

int main() {
  constexpr auto adds = Workload::adds, locks = Workload::locks;
  explore_variants<Model>({
      {"all rules, with queue adds", {adds, Fault::none}, safe},
      {"all rules, with locks", {locks, Fault::none}, safe},
      {"the session is not replicated", {adds, Fault::node_deduplicates}},
      {"acknowledged numbers are executed", {adds, Fault::executes_acknowledged}},
      {"ACK skips a pending write", {adds, Fault::ack_skips_pending}},
      {"the client ignores the window", {adds, Fault::ignores_window}},
      {"an error without Coterie-Index counts as the outcome", {adds, Fault::trusts_last_attempt}},
      {"a node responds with session_ended after proposing", {adds, Fault::refuses_after_proposing}},
      {"a write with an unknown outcome continues in the next session", {adds, Fault::carries_unknown_write}},
      {"the handle depends only on the key", {adds, Fault::handle_omits_id}},
      {"ABANDONED is ignored", {adds, Fault::ignores_abandoned}},
      {"automatic keys are kept", {adds, Fault::keeps_keys}},
      {"the end of a session forgets its keys", {adds, Fault::expiry_forgets_keys}},
      {"a caller's key is forgotten", {adds, Fault::forgets_callers_key}},
      {"a cancellation does not void a late acquire", {locks, Fault::cancel_does_not_void}},
      {"a release does not name its request", {locks, Fault::release_omits_request}},
      {"a release continues in the next session", {locks, Fault::carries_release}},
  });
}
