// clang-format off
// Locks that several may have (docs/internals/consensus.md 2): readers and writers, semaphores, delays, guarded effects.
// Run:  sh run shares
//
// One name, three callers, each with a session of its own. What tests/model/sessions proves is assumed: a session ends only
// after its caller's deadline has passed. Entries commit in one step; what a caller sends or is told may come any time later.
//  - A caller asks, learns of its grant, believes in it until its deadline, and gives it back or gives up waiting.
//  - Its work may go on after its deadline for as long as a delay, as of a process that was stopped between.
//  - After the deadline its session expires, or its node closes it, or the session lives on and the node releases the hold.
//  - A guarded effect may arrive at any time after it was sent.
#include "variants.hpp"
#include <algorithm>

constexpr int C = 3, F = 8, L = 7;           // callers; grants; places

struct Config {
  int callers = C, grants = 5, asks = 2, lives = 2, permits = 0;  // bounds; permits: 0 = a lock, else a semaphore
  bool writers = true, delay = false, effects = false;
  bool in_line = true;      // who would share it waits behind those who came before
  bool move_up = true;      // who gives up waiting lets those behind him in
  bool checked = true;      // a guarded effect needs its fence to be held
  bool together = true;     // a grant goes on to all who can share it
  bool exact = true;        // permits are counted right
  bool late = true;         // a place stays taken for the delay
  bool late_close = true;   // the delay also applies when the node closes its session
  bool late_release = true; // a node waits for the delay before it releases a hold on its caller's behalf
};
enum { NONE, ASKED, HOLDS };
struct Caller { uint8_t ep, q, st, alone, fence, valid, works, gone; };     // works: its work goes on, after its deadline
struct Place { uint8_t c, ep, q, alone, fence, late; };                     // late: its session has ended, its delay has not
struct Model {
  struct State {
    Caller c[C];
    Place own[L], wait[L];
    uint8_t no, nw, fences, newest, bad;
    uint8_t live[C];                      // the epoch whose session lives; 0 = none
    uint8_t ask[C], back[C][3];           // under way: the present request; releases, by request
    uint8_t effect[F + 1], alone[F + 1];  // sent and not arrived, by fence
    uint8_t done[C];                      // the last request that the state executed
  };
  Config k;
  explicit Model(Config c) : k(c) {}
  void init(std::vector<State>& v) { State s; memset(&s, 0, sizeof s); for (int i = 0; i < k.callers; i++) { s.c[i].ep = 1; s.live[i] = 1; } v.push_back(s); }

  // ---- the state machine ----
  bool room(const State& s, bool alone) const {
    for (int i = 0; i < s.no; i++) if (s.own[i].alone) return false;
    return alone ? s.no == 0 : k.permits ? s.no < k.permits + !k.exact : true;
  }
  void grant(State& s, Place p) {
    if (s.fences >= k.grants) { s.fences = 255; return; }
    for (int i = 0; i < s.nw; i++) if (s.wait[i].alone && !p.alone && p.fence) s.bad = 3;   // fence: came later, see take()
    p.fence = ++s.fences; s.alone[p.fence] = p.alone;
    s.own[s.no++] = p;
  }
  static void drop(Place* l, uint8_t& n, int i) { for (; i + 1 < n; i++) l[i] = l[i + 1]; memset(&l[--n], 0, sizeof(Place)); }
  void pass_on(State& s) {
    while (s.nw && room(s, s.wait[0].alone)) { Place p = s.wait[0]; drop(s.wait, s.nw, 0); grant(s, p); if (s.fences == 255 || !k.together) return; }
  }
  void take(State& s, int i) {
    Place p{(uint8_t)i, s.c[i].ep, s.c[i].q, s.c[i].alone, 0, 0};
    if (room(s, p.alone) && (!s.nw || (!k.in_line && !p.alone))) { p.fence = s.nw > 0; grant(s, p); } else s.wait[s.nw++] = p;
  }
  void leave(State& s, int i, int q) {
    for (int j = 0; j < s.no; j++) if (s.own[j].c == i && s.own[j].ep == s.live[i] && s.own[j].q == q) { drop(s.own, s.no, j); pass_on(s); return; }
    for (int j = 0; j < s.nw; j++) if (s.wait[j].c == i && s.wait[j].q == q) { drop(s.wait, s.nw, j); if (k.move_up) pass_on(s); return; }
  }
  void end_session(State& s, int i, bool delays) {
    for (int j = s.nw; j-- > 0;) if (s.wait[j].c == i) drop(s.wait, s.nw, j);
    for (int j = s.no; j-- > 0;) if (s.own[j].c == i && !s.own[j].late) { if (k.delay && delays) s.own[j].late = 1; else drop(s.own, s.no, j); }
    s.live[i] = 0; pass_on(s);
  }

  template <class E> void next(const State& s, E emit0) {
    if (s.bad) return;
    auto emit = [&](State& t, uint32_t l) { if (t.fences != 255) emit0(t, l); };
    for (int i = 0; i < k.callers; i++) {
      const Caller& c = s.c[i];
      auto label = [&](int what, int x = 0) { return uint32_t(what | i << 8 | x << 16); };
      if (c.st == NONE && !c.gone && c.q < k.asks && !c.works) for (int alone = k.permits ? 0 : !k.writers ? 0 : 1; alone >= 0; alone--) {
        State t = s; t.c[i].st = ASKED; t.c[i].alone = alone; t.c[i].q++; t.ask[i] = 1; emit(t, label(1, alone)); }
      if (s.ask[i] && s.live[i] == c.ep) { State t = s; t.ask[i] = 0; t.done[i] = c.q; take(t, i); emit(t, label(2)); }
      if (c.st == ASKED && !s.ask[i]) for (int j = 0; j < s.no; j++) if (s.own[j].c == i && s.own[j].ep == c.ep && s.own[j].q == c.q && !s.own[j].late) {
        State t = s; t.c[i].st = HOLDS; t.c[i].fence = s.own[j].fence; t.c[i].valid = 1; emit(t, label(3, s.own[j].fence)); }
      if (c.st == ASKED && !s.ask[i]) { State t = s; t.c[i].st = NONE; t.back[i][c.q] = 1; emit(t, label(4)); }
      if (c.st == HOLDS && c.valid) {
        { State t = s; t.c[i].st = NONE; t.c[i].valid = t.c[i].fence = 0; t.back[i][c.q] = 1; emit(t, label(5)); }
        if (k.effects && !s.effect[c.fence]) { State t = s; t.effect[c.fence] = 1; emit(t, label(6, c.fence)); }
      }
      for (int q = 1; q <= k.asks; q++) if (s.back[i][q] && s.live[i] == c.ep && q <= s.done[i]) { State t = s; t.back[i][q] = 0; leave(t, i, q); emit(t, label(7, q)); }
      // The deadline passes; only then the session can end.
      if (!c.gone) { State t = s; t.c[i].gone = 1; t.c[i].works = c.st == HOLDS && c.valid && k.delay; t.c[i].valid = 0; t.c[i].st = NONE; emit(t, label(8)); }
      if (c.gone && s.live[i] == c.ep) for (int closed = 0; closed < 2; closed++) {
        State t = s; end_session(t, i, closed ? k.late_close : k.late); memset(t.back[i], 0, 3); t.ask[i] = 0; emit(t, label(9, closed)); }
      if (k.delay && c.gone && c.fence && s.live[i] == c.ep && (!c.works || !k.late_release)) { State t = s; t.back[i][c.q] = 1; emit(t, label(14)); }
      if (c.works) { State t = s; t.c[i].works = 0; emit(t, label(10)); }
      if (c.gone && !s.live[i] && c.ep < k.lives && !c.works) { State t = s; memset(&t.c[i], 0, sizeof(Caller)); t.c[i].ep = c.ep + 1; t.live[i] = c.ep + 1; t.done[i] = 0; emit(t, label(11)); }
    }
    // A delay that began at the end of the session is longer than any work of before.
    for (int j = 0; j < s.no; j++) if (s.own[j].late && !s.c[s.own[j].c].works) { State t = s; drop(t.own, t.no, j); pass_on(t); emit(t, 12 | s.own[j].c << 8); }
    for (int f = 1; f <= s.fences; f++) if (s.effect[f] == 1) {
      bool held = !k.checked; for (int j = 0; j < s.no; j++) held |= s.own[j].fence == f;
      State t = s; t.effect[f] = 2;
      if (held) { if (f < s.newest) t.bad = 2; if (s.alone[f]) t.newest = std::max<int>(t.newest, f); }
      emit(t, 13 | f << 16);
    }
  }
  const char* check(const State& s) {
    int n = 0, alone = 0, works = 0;
    for (auto& c : s.c) { bool has = (c.st == HOLDS && c.valid); n += has; alone += has && c.alone; works += c.works; }
    if (alone && n > 1) return "somebody shares what another one has alone";
    if (k.permits && n > k.permits) return "more owners than permits";
    if (k.delay && k.permits && n + works > k.permits) return "a permit was given away while work under it went on";
    if (s.bad == 2) return "an older effect came behind a newer owner's";
    if (s.bad == 3) return "who came later was let in before one who waits to have it alone";
    if (s.nw && room(s, s.wait[0].alone)) return "somebody waits for what is free";
    return nullptr;
  }
  void show(uint32_t l, const State&, const State& a) {
    const char* what[] = {"", "asks", "is in the state", "learns of its grant", "gives up waiting", "gives it back", "sends an effect", "is out of the state", "has no lease any more", "'s session ends", "'s work has ended", "has a new session", "'s delay is over", "an effect arrives", "'s node releases its hold"};
    printf("%c %s %d   [%d owners, %d wait]\n", 'A' + (l >> 8 & 255), what[l & 255], l >> 16, a.no, a.nw);
  }
};

int main() {
  explore_variants<Model, Config>({
      {"a lock: 3 callers, 1 request each", {.asks = 1, .lives = 1}, safe},
      {"a lock: 2 callers, 2 requests each", {.callers = 2, .grants = 4, .lives = 1}, safe},
      {"a lock: 2 callers, 2 sessions each", {.callers = 2, .grants = 4, .asks = 1}, safe},
      {"a lock: 2 callers, 1 request each, guarded effects", {.callers = 2, .grants = 4, .asks = 1, .lives = 1, .effects = true}, safe},
      {"a semaphore of 2: 3 callers, 1 session each, delays", {.asks = 1, .lives = 1, .permits = 2, .delay = true}, safe},
      {"long: a lock: 2 callers, 2 requests each, 2 sessions each", {.callers = 2, .grants = 4}, safe},
      {"long: a lock: 3 callers, 2 requests each", {.lives = 1}, safe_for(16)},
      {"long: a lock: 2 callers, guarded effects", {.callers = 2, .grants = 4, .lives = 1, .effects = true}, safe},
      {"a semaphore of 1: 2 callers, delays", {.callers = 2, .grants = 4, .asks = 1, .permits = 1, .delay = true}, safe},
      {"long: a semaphore of 2: 3 callers, delays", {.asks = 1, .permits = 2, .delay = true}, safe},
      {"drop: who would share waits in line", {.asks = 1, .lives = 1, .in_line = false}},
      {"drop: who gives up lets others in", {.asks = 1, .lives = 1, .move_up = false}},
      {"drop: a grant goes on to all who can share it", {.asks = 1, .lives = 1, .together = false}},
      {"drop: effects are checked", {.callers = 2, .grants = 4, .asks = 1, .lives = 1, .effects = true, .checked = false}},
      {"drop: permits are counted right", {.asks = 1, .lives = 1, .permits = 2, .delay = true, .exact = false}},
      {"drop: a place stays taken for the delay", {.callers = 2, .grants = 4, .asks = 1, .permits = 1, .delay = true, .late = false}},
      {"drop: closing a session starts the delay", {.callers = 2, .grants = 4, .asks = 1, .permits = 1, .delay = true, .late_close = false}},
      {"drop: a node releases a lost hold only after the delay", {.callers = 2, .grants = 4, .asks = 1, .permits = 1, .delay = true, .late_release = false}},
  });
}
