// clang-format off
// (B) Node sessions and cached lock grants (docs/internals/consensus.md 1.9 and 2).
// Run:  sh run NAME   (NAME is this file without .cpp)
//
// One exclusive lock, two nodes, a replicated log whose leaders may be stale.
//  - Time is real time in ticks. Drift is folded in: with rates in [1-rho, 1+rho] a node that counts TTL(1-rho) stops at the
//    latest TTL after the send, and a leader that counts TTL(1+rho) expires at the earliest TTL after the receipt. So `hold`
//    is the longest real hold, `expire` the shortest real wait of a leader, `grant` that of a new leader. Timers count down,
//    so time itself is unbounded.
//  - The log: the committed part is applied state; each leader keeps an uncommitted tail of no-ops and Expires. A new term may
//    start from any prefix of any tail that still fits the committed log. Only the highest term commits, and only from its own
//    no-op on. Lock, GiveBack, Open and guarded writes are appended and committed in one step by the highest leader.
//  - A stale leader goes on receiving keepalives, timing sessions out and appending.
//  - A node may ask again while it holds a grant or waits for one: later callers, behind those of the other node.
//  - Requests, GiveBacks, grant replies and Demands stay deliverable for ever; keepalives sit in slots and can be lost or late.
#include "variants.hpp"
#include <algorithm>

constexpr int T = 4, E = 2, TAIL = 6, GMAX = 4;   // array bounds: terms, epochs (1-based), tail length, grants

struct Config {
  int terms = 3, epochs0 = 1, epochs1 = 1, slots = 2, grants = 2, reqs = 1, ttl = 2;
  int hold = 2, expire = 2, grant = 2;
  bool a = true;              // ack only after the own no-op is committed and applied
  bool b = true;              // no ack when an Expire for the session is in the leader's log
  bool cc = true;             // no ack before a quorum round that started after the receipt
  bool b_at_receipt = false;  // rule (b) looked at when the keepalive arrives, not when the ack leaves
  bool extend_at_ack = false; // the leader's timer is extended when the ack leaves, not at the receipt
  bool from_receipt = false;  // the node counts from the receipt of the ack, not from the send of the keepalive
  bool term_check = true;     // Expire is void unless proposer term == entry term
  bool forward = false;       // Expire proposals may be forwarded to another leader (late, retried)
  bool skip_dead = true;      // dead sessions are refused at Lock and skipped at grant
  bool give_check = true;     // GiveBack with g != current grant is ignored
  bool epoch_check = true;    // Expire(n, e) touches only (n, e)
  bool tomb = true;           // a grant reply for a g that was given back is dropped
  bool reply_epoch = true;    // a grant reply of another epoch is dropped
  bool clear_cache = true;    // a new epoch starts with an empty cache
  bool again = true;          // a node asks again while it holds a grant or waits for one (else one request at a time)
  bool open_expires = false;  // Open(n, e+1) drops the older epochs of n at once
  bool leave = false;         // the supervisor may send Leave(epoch) once the daemon is dead
  bool leave_fences = false;  // ... after it has zeroed the deadline in the shared page
  bool shared_page = false;   // one deadline for the node: clients of a former epoch see the new epoch's renewals
  bool writes = false, write_check = true;
  bool reuse = false;         // a node goes on using a grant whose GiveBack it has sent (no answer yet)
  bool session = false;       // only the session of A: an unexpired deadline must mean a live session (no locks, no B)
  bool lease = false;         // composition: what the session runs prove is assumed (an unexpired deadline means a live session),
                              // so a deadline is one bit, keepalives and terms drop out, and the lock protocol is explored whole
  bool no_restart = false;    // epochs change only when the session was lost
};

enum { NOOP = 1, EXP = 2 };
struct Ka { uint8_t st, n, e, rem, t, okb; };          // st: 0 free, 1 sent, 2 received by leader t, 3 confirmed, 4 acked
struct Node { uint8_t ep, next, rem, cache, req, nq, og, orem, tomb; };   // req: mask over q, of those that somebody waits for
struct Model {
  struct State {
    Node n[2];
    Ka ka[2];
    uint8_t hn, he, hg, gc, lastw, bad, maxt, opening;  // holder; grants so far; opening: bit per node: Open in flight
    uint8_t qn[3], qe[3], qq[3], ql;                    // FIFO of waiters
    uint8_t live[2];                                    // committed live epochs per node (bit mask)
    uint8_t lastq[2][E + 1];
    uint8_t gn[GMAX + 1], ge[GMAX + 1], gq[GMAX + 1];   // who got grant g
    uint8_t give, demand, wr;                           // masks over g
    uint8_t lockreq[2][E + 1];                          // mask over q
    uint8_t nc[T + 1], dead[T + 1], len[T + 1], xl[T + 1][2], kl[T + 1][2], fwd[T + 1][2], lt[T + 1][2][E + 1];
    uint8_t ty[T + 1][TAIL], an[T + 1][TAIL], ae[T + 1][TAIL], pt[T + 1][TAIL], tm[T + 1][TAIL];
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  int eps(int n) const { return n ? (c.session ? 0 : c.epochs1) : c.epochs0; }

  void init(std::vector<State>& v) {
    State s; memset(&s, 0, sizeof s);
    s.maxt = 1; s.nc[1] = 1;
    for (int n = 0; n < (c.session ? 1 : 2); n++) { s.n[n].ep = 1; s.n[n].next = 1; s.live[n] = 2; s.kl[1][n] = 2; s.lt[1][n][1] = c.expire; }
    v.push_back(s);
  }

  // ---- the state machine ----
  void grant(State& s, int n, int e, int q) {
    if (s.gc >= c.grants) { s.gc = 255; return; }       // bound reached: the caller drops the state
    s.gc++; s.hn = n; s.he = e; s.hg = s.gc; s.gn[s.gc] = n; s.ge[s.gc] = e; s.gq[s.gc] = q;
    if (!(s.live[n] >> e & 1)) s.bad = 3;
  }
  void next_waiter(State& s) {
    s.hg = s.hn = s.he = 0;
    while (s.ql) {
      int n = s.qn[0], e = s.qe[0], q = s.qq[0];
      for (int i = 0; i < 2; i++) { s.qn[i] = s.qn[i + 1]; s.qe[i] = s.qe[i + 1]; s.qq[i] = s.qq[i + 1]; }
      s.ql--; s.qn[s.ql] = s.qe[s.ql] = s.qq[s.ql] = 0;
      if (c.skip_dead && !(s.live[n] >> e & 1)) continue;
      grant(s, n, e, q); return;
    }
  }
  void drop_session(State& s, int n, int e) {
    s.live[n] &= ~(1 << e);
    int k = 0; for (int i = 0; i < s.ql; i++) if (!(s.qn[i] == n && s.qe[i] == e)) { s.qn[k] = s.qn[i]; s.qe[k] = s.qe[i]; s.qq[k] = s.qq[i]; k++; } for (int i = k; i < s.ql; i++) s.qn[i] = s.qe[i] = s.qq[i] = 0; s.ql = k;
    if (s.hg && s.hn == n && (s.he == e || !c.epoch_check)) next_waiter(s);
  }
  void apply_lock(State& s, int n, int e, int q) {
    if (c.skip_dead && !(s.live[n] >> e & 1)) return;
    if (q <= s.lastq[n][e]) return;
    s.lastq[n][e] = q;
    if (!s.hg) { grant(s, n, e, q); return; }
    if (s.ql < 3) { s.qn[s.ql] = n; s.qe[s.ql] = e; s.qq[s.ql] = q; s.ql++; }
  }
  void apply_give(State& s, int g) {
    if (s.hg == g) { next_waiter(s); return; }
    if (!c.give_check && s.hg && s.hn == s.gn[g]) { s.bad = 1; next_waiter(s); }
  }
  void apply_open(State& s, int n, int e) {
    if (c.open_expires) for (int k = 1; k < e; k++) if (s.live[n] >> k & 1) drop_session(s, n, k);
    s.live[n] |= 1 << e;
  }
  // leader t (the highest) commits the first k entries of its tail
  void commit(State& s, int t, int k) {
    for (int o = 1; o <= s.maxt; o++) if (o != t && !s.dead[o]) {
      bool same = s.len[o] >= k;
      for (int i = 0; same && i < k; i++) same = s.ty[o][i] == s.ty[t][i] && s.an[o][i] == s.an[t][i] && s.ae[o][i] == s.ae[t][i] && s.pt[o][i] == s.pt[t][i] && s.tm[o][i] == s.tm[t][i];
      if (same) trim(s, o, k); else { s.dead[o] = 1; trim(s, o, s.len[o]); }
    }
    for (int i = 0; i < k; i++) if (s.ty[t][i] == EXP) {
      int n = s.an[t][i], e = s.ae[t][i];
      if (c.term_check && s.pt[t][i] != s.tm[t][i]) { continue; }
      if (s.live[n] >> e & 1) { drop_session(s, n, e); }
    } else if (s.tm[t][i] == t) s.nc[t] = 1;
    trim(s, t, k);
    refresh(s, t);
  }
  // a committed entry outside the tails kills all other tails
  void kill_tails(State& s) { for (int o = 1; o < s.maxt; o++) if (!s.dead[o]) { s.dead[o] = 1; trim(s, o, s.len[o]); } }
  void refresh(State& s, int t) { for (int n = 0; n < 2; n++) { s.kl[t][n] = s.live[n]; s.xl[t][n] &= s.live[n]; for (int i = 0; i < s.len[t]; i++) if (s.ty[t][i] == EXP && s.an[t][i] == n) s.xl[t][n] |= 1 << s.ae[t][i]; } }
  static void trim(State& s, int t, int k) {
    for (int i = 0; i < TAIL; i++) { int j = i + k; bool in = j < s.len[t];
      s.ty[t][i] = in ? s.ty[t][j] : 0; s.an[t][i] = in ? s.an[t][j] : 0; s.ae[t][i] = in ? s.ae[t][j] : 0; s.pt[t][i] = in ? s.pt[t][j] : 0; s.tm[t][i] = in ? s.tm[t][j] : 0; }
    s.len[t] -= k;
  }
  static void push(State& s, int t, int ty, int n, int e, int pt, int tm) { int i = s.len[t]++; s.ty[t][i] = ty; s.an[t][i] = n; s.ae[t][i] = e; s.pt[t][i] = pt; s.tm[t][i] = tm; }

  void canon(State& s) {
    for (int t = 1; t < s.maxt; t++) if (s.dead[t] && !c.forward) memset(s.lt[t], 0, sizeof s.lt[t]);
    auto key = [](const Ka& k) { return ((((k.st * 2 + k.n) * 4 + k.e) * 8 + k.rem) * 4 + k.t) * 2 + k.okb; };
    if (key(s.ka[0]) < key(s.ka[1])) std::swap(s.ka[0], s.ka[1]);
    for (int n = 0; n < 2; n++) if (!s.n[n].orem) s.n[n].og = 0;
  }

  template <class F> void next(const State& s, F emit0) {
    if (s.bad) return;
    auto emit = [&](State& t, uint32_t lab) { if (t.gc == 255) return; canon(t); emit0(t, lab); };
    if (c.lease) leases(s, emit);
    else { State t = s;   // one tick of real time
      for (auto& n : t.n) { n.rem -= n.rem > 0; n.orem -= n.orem > 0; }
      for (auto& k : t.ka) if (k.st && --k.rem == 0) k = Ka{};
      for (auto& x : t.lt) for (auto& y : x) for (auto& z : y) z -= z > 0;
      emit(t, 1); }
    for (int i = 0; i < 2; i++) node(s, i, emit);
    for (int k = 0; k < c.slots; k++) keepalive(s, k, emit);
    leaders(s, emit);
  }

  template <class F> void node(const State& s, int i, F& emit) {
    const Node& p = s.n[i];
    if (p.ep) {
      for (int k = 0; k < c.slots; k++) if (!s.ka[k].st) { State t = s; t.ka[k] = Ka{1, (uint8_t)i, p.ep, (uint8_t)c.hold, 0, 0}; emit(t, 2 | i << 8); break; }
      if ((c.again || (!p.cache && !p.req)) && p.nq < c.reqs) { State t = s; int q = ++t.n[i].nq; t.n[i].req |= 1 << q; t.lockreq[i][p.ep] |= 1 << q; emit(t, 3 | i << 8 | q << 16); }
      if (c.reqs > 1) for (int q = 1; q <= p.nq; q++) if (p.req >> q & 1) { State t = s; t.n[i].req &= ~(1 << q); emit(t, 4 | i << 8 | q << 16); }
      if (p.cache && !(s.give >> p.cache & 1)) { State t = s; t.give |= 1 << p.cache; t.n[i].tomb = p.cache; if (!c.reuse) t.n[i].cache = 0; emit(t, 5 | i << 8 | p.cache << 16); }
      if (p.cache && c.writes && !(s.wr >> p.cache & 1)) { State t = s; t.wr |= 1 << p.cache; emit(t, 6 | i << 8 | p.cache << 16); }
      // the session is known to be lost (keepalive refused): open a new epoch
      if (!(s.live[i] >> p.ep & 1)) reopen(s, i, false, emit);
    } else if (s.live[i] >> p.next & 1) { State t = s; t.n[i].ep = p.next; t.opening &= ~(1 << i); emit(t, 7 | i << 8 | p.next << 16); }
    if (p.ep && !c.no_restart) reopen(s, i, true, emit);
    for (int g = 1; g <= s.gc; g++) if (s.gn[g] == i && p.ep && p.cache != g) {
      bool ep = s.ge[g] == p.ep, rq = s.ge[g] == p.ep && p.req >> s.gq[g] & 1;
      if (!ep && c.reply_epoch) continue;
      if (g <= p.tomb && c.tomb) { continue; }
      if (rq || (!ep && !p.cache)) { State t = s; if (p.cache && rq) t.bad = 4; t.n[i].cache = g; if (rq) t.n[i].req &= ~(1 << s.gq[g]); emit(t, 8 | i << 8 | g << 16); }
      else if (ep && !p.cache && !(s.give >> g & 1)) { State t = s; t.give |= 1 << g; t.n[i].tomb = std::max<int>(t.n[i].tomb, g); emit(t, 9 | i << 8 | g << 16); }
    }
    // Demand(g) for a grant that the node does not know: give it back
    for (int g = 1; g <= s.gc; g++) if (s.demand >> g & 1 && s.gn[g] == i && p.ep == s.ge[g] && p.cache != g && !(s.give >> g & 1)) {
      State t = s; t.give |= 1 << g; t.n[i].tomb = std::max<int>(t.n[i].tomb, g); if (c.tomb) t.n[i].req &= ~(1 << s.gq[g]); emit(t, 10 | i << 8 | g << 16);
    }
  }
  template <class F> void leases(const State& s, F& emit) {
    for (int n = 0; n < 2; n++) {
      const Node& p = s.n[n];
      if (p.rem) { State t = s; t.n[n].rem = 0; emit(t, 28 | n << 8); }
      if (p.orem) { State t = s; t.n[n].orem = 0; emit(t, 29 | n << 8); }
      if (p.ep && s.live[n] >> p.ep & 1 && (!p.rem || (c.shared_page && p.og && !p.orem))) { State t = s; t.n[n].rem = 1; if (c.shared_page && p.og) t.n[n].orem = 1; emit(t, 30 | n << 8); }
      for (int e = 1; e <= eps(n); e++) if (s.live[n] >> e & 1 && !(p.ep == e && p.rem) && !(!c.shared_page && p.og && p.orem && s.ge[p.og] == e)) {
        State t = s; drop_session(t, n, e); emit(t, 31 | n << 8 | e << 16); }
    }
  }
  template <class F> void reopen(const State& s, int i, bool restart, F& emit) {
    const Node& p = s.n[i];
    if (p.ep >= eps(i)) return;
    State t = s; Node& q = t.n[i];
    if (p.cache && p.rem && (restart)) { q.og = p.cache; q.orem = p.rem; }     // client processes outlive the daemon (shared page)
    q.next = p.ep + 1; q.ep = 0; q.req = 0; q.nq = 0; q.tomb = 0;
    if (c.clear_cache || restart) { q.cache = 0; q.rem = 0; }
    t.opening |= 1 << i;
    emit(t, (restart ? 11 : 12) | i << 8);
  }
  template <class F> void keepalive(const State& s, int k, F& emit) {
    const Ka& m = s.ka[k];
    if (!m.st) return;
    { State t = s; t.ka[k] = Ka{}; emit(t, 13 | m.n << 8); }   // lost
    if (m.st == 1) for (int l = 1; l <= s.maxt; l++) {
      if (l < s.maxt && c.cc && s.dead[l]) continue;           // it can neither confirm nor expire any more
      if (!(s.kl[l][m.n] >> m.e & 1)) continue;
      State t = s; t.ka[k].st = 2; t.ka[k].t = l; t.ka[k].okb = !(s.xl[l][m.n] >> m.e & 1);
      if (!c.extend_at_ack && t.ka[k].okb) t.lt[l][m.n][m.e] = c.expire;
      emit(t, 14 | m.n << 8 | l << 16);
    }
    if (m.st == 2 && m.t == s.maxt && c.cc) { State t = s; t.ka[k].st = 3; emit(t, 15 | m.n << 8 | m.t << 16); }
    if (m.st == 3 || (m.st == 2 && !c.cc)) {
      bool noexp = !(s.xl[m.t][m.n] >> m.e & 1) && s.kl[m.t][m.n] >> m.e & 1;
      if ((!c.a || s.nc[m.t]) && (!c.b || (c.b_at_receipt ? m.okb : noexp))) {
        State t = s; t.ka[k].st = 4; if (c.extend_at_ack) t.lt[m.t][m.n][m.e] = c.expire; t.ka[k].t = 0; t.ka[k].okb = 0; emit(t, 16 | m.n << 8 | m.t << 16);
      }
    }
    if (m.st == 4) {
      State t = s; Node& p = t.n[m.n];
      int r = c.from_receipt ? c.hold : m.rem;
      if (p.ep == m.e || (c.shared_page && p.ep)) p.rem = std::max<int>(p.rem, r);
      if (c.shared_page && p.og) p.orem = std::max<int>(p.orem, r);
      t.ka[k] = Ka{}; emit(t, 17 | m.n << 8);
    }
  }
  template <class F> void leaders(const State& s, F& emit) {
    for (int l = 1; l <= s.maxt; l++) {
      for (int n = 0; n < 2; n++) for (int e = 1; e <= eps(n); e++) {
        // the session's time is up at leader l
        if (s.kl[l][n] >> e & 1 && !(s.xl[l][n] >> e & 1) && !s.lt[l][n][e]) {
          if (!s.dead[l] ? s.len[l] < TAIL : c.forward) {
            State t = s; t.xl[l][n] |= 1 << e; if (!s.dead[l]) push(t, l, EXP, n, e, l, l); if (c.forward) t.fwd[l][n] |= 1 << e;
            emit(t, 18 | n << 8 | l << 16 | (uint32_t)e << 24);
          }
        }
        // an Expire that leader o proposed reaches leader l as a forwarded or retried proposal
        for (int o = 1; o < l; o++) if (s.fwd[o][n] >> e & 1 && !s.dead[l] && s.len[l] < TAIL && l == s.maxt) {
          bool there = false; for (int i = 0; i < s.len[l]; i++) there |= s.ty[l][i] == EXP && s.an[l][i] == n && s.ae[l][i] == e;
          if (there || !(s.live[n] >> e & 1)) continue;
          State t = s; push(t, l, EXP, n, e, o, l); if (!c.term_check) t.xl[l][n] |= 1 << e; emit(t, 19 | n << 8 | l << 16 | (uint32_t)o << 24);
        }
      }
    }
    int l = s.maxt;
    for (int k = 1; k <= s.len[l]; k++) if (s.tm[l][k - 1] == l) { State t = s; commit(t, l, k); emit(t, 20 | l << 16 | (uint32_t)k << 24); }
    if (s.nc[l] && !s.len[l]) {   // append and commit in one step
      for (int n = 0; n < 2; n++) {
        for (int e = 1; e <= eps(n); e++) for (int q = 1; q <= c.reqs; q++) if (s.lockreq[n][e] >> q & 1 && q > s.lastq[n][e]) {
          State t = s; apply_lock(t, n, e, q); kill_tails(t); if (memcmp(&t, &s, sizeof s)) emit(t, 21 | n << 8 | e << 16 | (uint32_t)q << 24); }
        if (s.opening >> n & 1 && !(s.live[n] >> s.n[n].next & 1)) { State t = s; int e = s.n[n].next; apply_open(t, n, e); kill_tails(t); refresh(t, l); t.lt[l][n][e] = c.expire; emit(t, 22 | n << 8 | e << 16); }
        if (c.leave && !s.n[n].ep) for (int e = 1; e < s.n[n].next; e++) if (s.live[n] >> e & 1) {
          State t = s; if (c.leave_fences) { t.n[n].orem = 0; t.n[n].og = 0; } drop_session(t, n, e); kill_tails(t); refresh(t, l); emit(t, 23 | n << 8 | e << 16); }
      }
      for (int g = 1; g <= s.gc; g++) {
        if (s.give >> g & 1 && (s.hg == g || (!c.give_check && s.hg && s.hn == s.gn[g]))) { State t = s; apply_give(t, g); kill_tails(t); emit(t, 24 | g << 16); }
        if (s.wr >> g & 1 && (s.hg == g || !c.write_check)) {
          State t = s; if (s.lastw > g) t.bad = 2; t.lastw = g; kill_tails(t); if (memcmp(&t, &s, sizeof s)) emit(t, 25 | g << 16); }
      }
      if (s.hg && s.ql && !(s.demand >> s.hg & 1)) { State t = s; t.demand |= 1 << s.hg; emit(t, 26 | s.hg << 16); }
    }
    if (s.maxt < c.terms) {   // an election: start from any prefix of any tail that fits the committed log
      int nt = s.maxt + 1;
      for (int o = 0; o <= s.maxt; o++) {
        if (o && (s.dead[o] || !s.len[o])) continue;
        int k0 = o ? 1 : 0, k1 = o ? s.len[o] : 0;
        for (int k = k0; k <= k1; k++) {
          if (k >= TAIL) continue;
          State t = s; t.maxt = nt; t.nc[nt] = 0; t.len[nt] = 0;
          for (int i = 0; i < k; i++) push(t, nt, s.ty[o][i], s.an[o][i], s.ae[o][i], s.pt[o][i], s.tm[o][i]);
          push(t, nt, NOOP, 0, 0, 0, nt);
          for (int n = 0; n < 2; n++) { t.kl[nt][n] = s.live[n]; t.xl[nt][n] = 0; for (int e = 1; e <= eps(n); e++) t.lt[nt][n][e] = c.grant; }
          for (int i = 0; i < k; i++) if (s.ty[o][i] == EXP && (!c.term_check || s.pt[o][i] == s.tm[o][i])) t.xl[nt][s.an[o][i]] |= 1 << s.ae[o][i];
          emit(t, 27 | nt << 16 | (uint32_t)k << 24);
        }
      }
    }
  }

  const char* check(const State& s) {
    if (c.session && s.n[0].rem && !(s.live[0] & 2)) return "the session was expired under an unexpired deadline";
    int k = 0;
    for (auto& n : s.n) { k += n.cache && n.rem; k += n.og && n.orem; }
    if (k > 1) return "two holders at the same real time";
    if (s.bad == 1) return "an old GiveBack released a newer grant";
    if (s.bad == 2) return "an older token was applied after a newer one";
    if (s.bad == 3) return "granted to a dead session: nobody will ever release it";
    if (s.bad == 4) return "a node got a grant while it held another one";
    return nullptr;
  }
  void show(uint32_t l, const State& b, const State& a) {
    int k = l & 255, n = l >> 8 & 255, x = l >> 16 & 255, y = l >> 24;
    char N = 'A' + n;
    switch (k) {
      case 1: printf("tick"); break;
      case 2: printf("%c sends a keepalive", N); break;
      case 3: printf("%c sends Lock (request %d)", N, x); break;
      case 4: printf("%c gives up waiting for its request %d", N, x); break;
      case 5: printf("%c sends GiveBack(g%d)", N, x); break;
      case 6: printf("%c sends a guarded write with token g%d", N, x); break;
      case 7: printf("%c learns that its session of epoch %d is open", N, x); break;
      case 8: printf("%c receives grant g%d and caches it", N, x); break;
      case 9: printf("%c receives a grant g%d nobody waits for, sends GiveBack", N, x); break;
      case 10: printf("%c receives Demand(g%d), does not know it, sends GiveBack", N, x); break;
      case 11: printf("%c's daemon restarts, sends Open", N); break;
      case 12: printf("%c is told that its session is gone, sends Open", N); break;
      case 13: printf("a keepalive of %c is lost", N); break;
      case 14: printf("leader %d receives %c's keepalive", x, N); break;
      case 15: printf("leader %d completes a quorum round begun after it", x); break;
      case 16: printf("leader %d acks %c's keepalive", x, N); break;
      case 17: printf("%c receives the ack", N); break;
      case 18: printf("leader %d times %c (epoch %d) out, appends Expire", x, N, y); break;
      case 19: printf("leader %d appends the Expire of %c that leader %d proposed", x, N, y); break;
      case 20: printf("leader %d commits %d entries", x, y); break;
      case 21: printf("Lock of %c (epoch %d, request %d) is committed", N, x, y); break;
      case 22: printf("Open of %c (epoch %d) is committed", N, x); break;
      case 23: printf("Leave of %c (epoch %d) is committed", N, x); break;
      case 24: printf("GiveBack(g%d) is committed", x); break;
      case 25: printf("guarded write with token g%d is applied", x); break;
      case 26: printf("Demand(g%d) is sent", x); break;
      case 28: printf("%c's deadline passes", N); break;
      case 29: printf("the deadline that %c's old clients see passes", N); break;
      case 30: printf("%c's deadline is renewed", N); break;
      case 31: printf("Expire of %c (epoch %d) is committed", N, x); break;
      case 27: printf("leader %d is elected, inheriting %d uncommitted entries", x, y); break;
    }
    (void)b;
    printf("   [holder %s%s%d; A %s%d rem %d%s; B %s%d rem %d%s]\n", a.hg ? (a.hn ? "B" : "A") : "none", a.hg ? " g" : " ", a.hg, a.n[0].cache ? "g" : "-", a.n[0].cache, a.n[0].rem, a.n[0].og ? " +old clients" : "", a.n[1].cache ? "g" : "-", a.n[1].cache, a.n[1].rem, a.n[1].og ? " +old clients" : "");
  }
};

int main() {
  explore_variants<Model, Config>({
      // the session alone, in depth: rem > 0 implies that no Expire of it has taken effect
      {"session: rules as resolved, 3 terms, 2 keepalives in flight", {.slots = 2, .reqs = 0, .session = true}, safe},
      {"long: session: the same, 4 terms, TTL 3", {.terms = 4, .slots = 2, .reqs = 0, .ttl = 3, .hold = 3, .expire = 3, .grant = 3, .session = true}, safe},
      {"long: session: the same, 4 terms, TTL 3, forwarded Expires", {.terms = 4, .slots = 2, .reqs = 0, .ttl = 3, .hold = 3, .expire = 3, .grant = 3, .forward = true, .session = true}, safe_for(15)},
      {"session: with forwarded Expires", {.slots = 2, .reqs = 0, .forward = true, .session = true}, safe},
      {"session: timer extended at ack, (b) checked at ack", {.slots = 2, .reqs = 0, .extend_at_ack = true, .session = true}, safe},
      {"session: (b) checked at receipt, timer extended at receipt", {.slots = 2, .reqs = 0, .b_at_receipt = true, .session = true}, safe},
      {"session: drop (a), 3 terms", {.slots = 2, .reqs = 0, .a = false, .session = true}},
      {"session: drop (b)", {.terms = 1, .slots = 1, .reqs = 0, .b = false, .session = true}},
      {"session: drop (c)", {.terms = 2, .slots = 1, .reqs = 0, .cc = false, .session = true}},
      {"session: (b) checked at receipt, timer extended at ack", {.terms = 1, .slots = 2, .reqs = 0, .b_at_receipt = true, .extend_at_ack = true, .session = true}},
      {"session: drop the proposer-term check, forwarded", {.terms = 2, .slots = 1, .reqs = 0, .term_check = false, .forward = true, .session = true}},
      {"session: no full TTL after an election", {.terms = 2, .slots = 1, .reqs = 0, .grant = 0, .session = true}},
      {"session: after an election 1 tick less than the hold (TTL without 1+rho)", {.terms = 2, .slots = 1, .reqs = 0, .grant = 1, .session = true}},
      {"session: the leader waits 1 tick less (TTL without 1+rho)", {.terms = 1, .slots = 1, .reqs = 0, .expire = 1, .session = true}},
      {"session: the node holds 1 tick longer (no 1-rho)", {.terms = 1, .slots = 1, .reqs = 0, .hold = 3, .session = true}},
      {"session: the node counts from the receipt of the ack", {.terms = 1, .slots = 1, .reqs = 0, .from_receipt = true, .session = true}},
      // the lock protocol whole, over the verified session
      {"locks: 1 epoch, 2 requests each, 4 grants", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .lease = true}, safe},
      {"locks: 2 epochs of A, 1 request each, 3 grants, guarded writes", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .writes = true, .lease = true}, safe},
      {"locks: 2 epochs of A, Leave after the shared deadline was zeroed", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .leave = true, .leave_fences = true, .lease = true}, safe},
      {"long: locks: 1 epoch, 2 requests each, 4 grants, guarded writes", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .writes = true, .lease = true}, safe},
      {"long: locks: 2 epochs each (restarts and lost sessions), 1 request each, 3 grants, guarded writes", {.terms = 1, .epochs0 = 2, .epochs1 = 2, .slots = 0, .grants = 3, .writes = true, .lease = true}, safe},
      {"long: locks: 2 epochs of A, 2 requests each, 4 grants", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 4, .reqs = 2, .lease = true}, safe_for(18)},
      {"long: locks: 1 epoch, 3 requests each, 3 grants", {.terms = 1, .slots = 0, .grants = 3, .reqs = 3, .lease = true}, safe},
      {"long: locks: one request at a time", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .again = false, .writes = true, .lease = true}, safe},
      {"long: locks: 2 epochs, Leave after the shared deadline was zeroed", {.terms = 1, .epochs0 = 2, .epochs1 = 2, .slots = 0, .grants = 3, .leave = true, .leave_fences = true, .lease = true}, safe},
      {"locks: drop: GiveBack is keyed by the grant", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .give_check = false, .lease = true}},
      {"locks: drop: a given back grant is not cached again", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .tomb = false, .lease = true}},
      {"locks: a grant goes on being used after its GiveBack was sent", {.terms = 1, .slots = 0, .grants = 4, .reqs = 2, .reuse = true, .lease = true}},
      {"locks: drop: guarded writes are checked", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .writes = true, .write_check = false, .lease = true}},
      {"locks: drop: dead waiters are skipped and refused", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .skip_dead = false, .lease = true}},
      {"locks: drop: Expire is keyed by the epoch", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .epoch_check = false, .lease = true}},
      {"locks: drop: a grant reply of a former epoch is dropped", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .reply_epoch = false, .lease = true, .no_restart = true}},
      {"locks: drop: a new epoch empties the cache", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .clear_cache = false, .lease = true, .no_restart = true}},
      {"locks: Open(n, e+1) ends the older epochs at once", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .open_expires = true, .lease = true}},
      {"locks: Leave(epoch) by the supervisor while client processes live", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .leave = true, .lease = true}},
      {"locks: one shared deadline for all epochs of a node", {.terms = 1, .epochs0 = 2, .slots = 0, .grants = 3, .shared_page = true, .lease = true}},
  });
}
