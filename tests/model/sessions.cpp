// (D) Exactly-once client sessions (docs/internals/consensus.md 1.9): (session, seq) dedupe, result cache trimmed by
// the client's ack.
//
// A client issues three operations at once over one session; every request ever sent stays deliverable, so retries,
// duplicates and reordering are covered. A request carries an ack. A snapshot may replace the machine's memory of a
// session.
#include "variants.hpp"
constexpr int OPS = 3;
struct Config {
  bool max_seq = false;         // "seq <= last applied is a duplicate" instead of a set
  bool forget = false;          // trimming forgets also that the sequence numbers were used
  bool ack_max = false;         // the ack is the largest answered seq, not the largest below which all are answered
  bool snapshot_loses = false;  // the dedupe table is not part of the snapshot
  bool expiry = false;          // the session may expire
  bool reissue = false;         // the client repeats its unanswered operations under the new session by itself
  bool resurrect = false;       // a request of a dead session is executed (the dedupe state is gone)
};
struct Model {
  struct State {
    uint8_t sent, acks[OPS + 1][OPS + 1];  // request (op, ack) was sent
    uint8_t ok, told_lost;                 // client: answered; told "unknown, session gone"
    uint8_t runs[OPS + 1];                 // ghost: executions
    uint8_t have, trimmed, last;           // machine: results kept (mask), all seq <= trimmed are done, largest applied
    uint8_t dead, dup[2];                  // session expired; second session: sent mask, executed mask
    uint8_t swallowed;                     // answered "duplicate" without ever having run
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  void init(std::vector<State>& v) {
    State s;
    memset(&s, 0, sizeof s);
    v.push_back(s);
  }
  int ack(const State& s) const {
    int a = 0;
    if (c.ack_max) {
      for (int i = 1; i <= OPS; i++)
        if (s.ok >> i & 1) a = i;
    } else
      while (a < OPS && s.ok >> (a + 1) & 1) a++;
    return a;
  }
  template <class F>
  void next(const State& s, F emit) {
    for (int i = 1; i <= OPS; i++) {
      int a = ack(s);
      if (!(s.ok >> i & 1) && !s.acks[i][a]) {
        State t = s;
        t.sent |= 1 << i;
        t.acks[i][a] = 1;
        emit(t, 1 | i << 8 | a << 16);
      }
      for (int b = 0; b <= OPS; b++)
        if (s.acks[i][b]) {
          State t = s;
          if (s.dead && !c.resurrect) {
            t.told_lost |= 1 << i;
            emit(t, 2 | i << 8);
            continue;
          }
          bool dup = c.max_seq ? i <= s.last : (s.have >> i & 1 || i <= s.trimmed);
          if (c.forget && i <= s.trimmed && !(s.have >> i & 1)) dup = false;
          if (!dup) {
            t.runs[i]++;
            t.have |= 1 << i;
            if (i > t.last) t.last = i;
          } else if (!t.runs[i])
            t.swallowed |= 1 << i;
          if (b > t.trimmed) t.trimmed = b;
          for (int k = 1; k <= t.trimmed; k++)
            if (k != i) t.have &= ~(1 << k);
          if (i <= t.trimmed) t.have &= ~(1 << i);
          emit(t, 3 | i << 8 | b << 16);  // applied, the answer is lost
          t.ok |= 1 << i;
          emit(t, 4 | i << 8 | b << 16);  // applied, the answer arrives
        }
    }
    if (c.snapshot_loses && s.have) {
      State t = s;
      t.have = t.trimmed = t.last = 0;
      emit(t, 5);
    }
    if (c.expiry && !s.dead) {
      State t = s;
      t.dead = 1;
      t.have = t.trimmed = t.last = 0;
      emit(t, 6);
    }
    if (c.reissue && s.dead)
      for (int i = 1; i <= OPS; i++)
        if (s.sent >> i & 1 && !(s.ok >> i & 1) && !(s.dup[1] >> i & 1)) {
          State t = s;
          t.dup[1] |= 1 << i;
          t.runs[i]++;
          t.ok |= 1 << i;
          emit(t, 7 | i << 8);
        }
  }
  const char* check(const State& s) {
    for (int i = 1; i <= OPS; i++) {
      if (s.runs[i] > 1) return "an operation ran twice";
      if (s.ok >> i & 1 && !s.runs[i]) return "an operation was answered as done but never ran";
    }
    return nullptr;
  }
  void show(uint32_t l, const State&, const State&) {
    int k = l & 255, i = l >> 8 & 255, a = l >> 16 & 255;
    const char* f[] = {"",
                       "client sends op %d (ack %d)",
                       "op %d: session is gone, the client is told",
                       "op %d (ack %d) is applied, its answer is lost",
                       "op %d (ack %d) is applied and answered",
                       "a follower installs a snapshot without the table and leads",
                       "the session expires",
                       "the client repeats op %d under its new session"};
    printf(f[k], i, a);
    puts("");
  }
};
int main() {
  explore_variants<Model, Config>({
      {"resolved: a set of used seqs above a contiguous ack", {}, safe},
      {"resolved, with expiry: dead session -> indeterminate", {.expiry = true}, safe},
      {"seq <= last is a duplicate", {.max_seq = true}},
      {"trimming forgets the numbers, too", {.forget = true}},
      {"ack = largest answered seq", {.ack_max = true}},
      {"the table is not in the snapshot", {.snapshot_loses = true}},
      {"the client repeats by itself under a new session", {.expiry = true, .reissue = true}},
      {"requests of a dead session are executed", {.expiry = true, .resurrect = true}},
  });
}
