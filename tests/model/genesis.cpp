// (A) One-shot genesis: flexible Paxos over the seed slots (docs/internals/membership.md section 2).
// Run:  sh run NAME   (NAME is this file without .cpp)
//
// Abstractions, all on the generous side:
//  - Messages are sets of facts that stay deliverable for ever: loss, delay, reordering and duplication are all
//  covered.
//  - Eligibility and "smallest id proposes" are dropped: any seed without a cluster id may start any unused ballot
//  above its
//    own promise at any time, or give up at any time (= crash of a proposer). So every stale Hello answer is covered.
//  - "persist, then send" is one step (a crash in between is a lost message); the variant UNSYNCED splits them.
//  - A wipe gives the slot a new node id (generation + 1) and empties it; messages of the former life stay in flight.
//  - A committed node's Hello (cluster_id) is visible for ever to everybody; the joiner learns and holds ids, too.
// "Holder": a seed whose disk has the record as accepted (options: also nodes that only learnt it). The property: never
// two committed records, unless at some moment after it was chosen one of them had no holder left.
// No case drops `listed`, `own_accept` or `overtaken`, because no search found a violation without one of them.
#include "variants.hpp"

constexpr int MAXN = 4, MAXB = 3, MAXV = 3, MAXG = 4;

struct Config {
  int n = 3, ballots = 2, values = 2, wipes = 1;
  bool joiner = false;
  bool listed = true;      // accept R only if R lists the acceptor's current node id
  bool phase1_all = true;  // phase-1 quorum: all slots (else a majority)
  bool repropose = true;   // the accepted record of the highest ballot is proposed again
  bool ids_from_promise =
      true;  // R lists the ids that promised (else: any present or former id, as a stale Hello would give)
  bool ballot_above = true;  // a proposer's new ballot is above its own durable promise, which is durable before Accept
  bool own_durable = true;   // the proposer's own promise is part of phase 1 (durable before its Accept leaves)
  bool own_first = true;   // THE FIX: own promise durable before Prepare leaves; Accept leaves only after the proposer
                           // itself accepted, durably
  bool own_accept = true;  // with own_first: its second half (Accept only after the own accept)
  bool overtaken = true;   // with own_first: no Accept once the own acceptor has promised another ballot
  bool bound = true;  // THE FIX: a ballot names one id per slot, chosen when it starts (from Hellos, perhaps stale);
                      // only those ids answer its Prepare and Accept, and a fresh R lists exactly them
  bool voters_only = false;  // R lists only the voters' ids (a standby seed is then not listed)
  bool unsynced = false;     // answers leave before the fsync: a crash forgets the last promise or accept
  int without = 0;  // `cluster init --without`: 0 none, 1 majority of the slots left, 2 majority of the whole list and
                    // at most n - majority named
  bool joiner_counts = false;   // the joiner is a holder whose survival forbids a fork
  bool learners_count = false;  // seeds that only learnt R (did not accept it) count as holders, too
  bool learn_listed = false;    // only a node whose present id R lists may learn R by counting Accepted
  bool strict = false;          // no excuse at all: two committed records are a violation
  bool liveness = false;        // check: can a fault-free schedule still end in a running cluster?
  bool literal_join =
      false;  // step 2 read literally: a seed that hears a cluster id joins through AddMember even when R lists it
};

/// How: 1 learnt a majority or R, 2 heard an id.
struct Seed {
  uint8_t gen, prom, ab, av, com, how, cur, ph, sprom, sab, sav;
};
struct Model {
  struct State {
    Seed s[MAXN];
    uint8_t jcom, nval, wiped, lost, ever, hello;  // bit masks over values: lost, ever committed, hello seen
    uint8_t owner[MAXB + 1], exm[MAXB + 1];        // ballot -> 1 + slot * MAXG + gen; excluded slots
    uint8_t list[MAXV + 1][MAXN];                  // value -> generation listed per slot
    uint8_t ids[MAXB + 1][MAXN];                   // ballot -> generation named per slot (option `bound`)
    uint8_t pad[6];
    uint64_t accept;               // Accept(b, v) sent: bit b * 8 + v
    uint64_t acc[1];               // Accepted(b, v, slot)
    uint64_t promise[MAXB][MAXN];  // Promise(b, slot, gen, ab, av)
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  int maj() const { return c.n / 2 + 1; }

  static int abit(int b, int v, int i) { return i * 16 + (b - 1) * MAXV + (v - 1); }
  static int pbit(int i, int g, int ab, int av) { return ((i * MAXG + g) * (MAXB + 1) + ab) * (MAXV + 1) + av; }
  static_assert(MAXG * (MAXB + 1) * (MAXV + 1) == 64);  // Each slot has one word of promises per ballot.
  static_assert(MAXB * MAXV <= 16 && MAXN <= 4);
  static bool get(const uint64_t* w, int k) { return w[k >> 6] >> (k & 63) & 1; }
  static void set(uint64_t* w, int k) { w[k >> 6] |= 1ull << (k & 63); }
  static void clr(uint64_t* w, int k) { w[k >> 6] &= ~(1ull << (k & 63)); }

  void init(std::vector<State>& v) {
    State s;
    memset(&s, 0, sizeof s);
    v.push_back(s);
  }

  void commit(State& t, int i, int v, int how) {
    t.s[i].com = v;
    t.s[i].how = how;
    t.s[i].cur = t.s[i].ph = 0;
    t.ever |= 1 << v;
    t.hello |= 1 << v;
  }

  bool chosen(const State& t, int v) const {
    if (t.ever >> v & 1) return true;
    for (int b = 1; b <= c.ballots; b++) {
      int k = 0;
      for (int i = 0; i < c.n; i++) k += get(t.acc, abit(b, v, i));
      if (k >= maj()) return true;
    }
    return false;
  }
  void finish(State& t) const {  // ghosts and reductions
    for (int v = 1; v <= t.nval; v++) {
      bool held = c.joiner_counts && t.jcom == v;
      for (int i = 0; i < c.n; i++) held |= t.s[i].av == v || (c.learners_count && t.s[i].com == v);
      if (!held && chosen(t, v)) t.lost |= 1 << v;
    }
    for (Seed& p : t.s) {  // Clears the fields that no later step or check reads.
      if (!c.liveness) p.how = 0;
      if (c.unsynced) continue;
      if (p.com) p.prom = p.ab = 0;
      if (p.ph == 2 || (c.own_first && c.overtaken && p.prom != p.cur)) p.cur = p.ph = 0;  // It can only give up.
    }
    for (int b = 1; b <= c.ballots; b++) {  // promises that nobody can use any more
      if (!t.owner[b]) continue;
      int o = (t.owner[b] - 1) / MAXG, g = (t.owner[b] - 1) % MAXG;
      const Seed& p = t.s[o];
      bool live = p.gen == g && !p.com &&
                  ((p.cur == b && p.ph == 1) || (c.ballot_above ? p.prom < b : p.prom <= b) || c.unsynced);
      if (!live)
        for (int w = 0; w < MAXN; w++) t.promise[b - 1][w] = 0;
    }
  }

  // Sorts the slots, because no rule depends on their order. The exception is which of them become voters.
  void normalize(State& t) const {
    struct Slot {
      uint64_t promise[MAXB];
      uint16_t acc;
      Seed seed;
      uint8_t list[MAXV], ids[MAXB], owner[MAXB], excluded[MAXB], pad[7];
    } slots[MAXN] = {};
    static_assert(std::has_unique_object_representations_v<Slot>);
    const int n = c.liveness || c.voters_only ? voters() : c.n;
    for (int i = 0; i < n; i++) {
      Slot& slot = slots[i];
      slot.seed = t.s[i];
      slot.acc = t.acc[0] >> i * 16;
      for (int v = 0; v < MAXV; v++) slot.list[v] = t.list[v + 1][i];
      for (int b = 0; b < MAXB; b++) {
        slot.promise[b] = t.promise[b][i];
        slot.ids[b] = t.ids[b + 1][i];
        if (const int id = t.owner[b + 1] - i * MAXG; id >= 1 && id <= MAXG) slot.owner[b] = id;
        slot.excluded[b] = t.exm[b + 1] >> i & 1;
      }
    }
    qsort(slots, n, sizeof(Slot), [](const void* x, const void* y) { return memcmp(x, y, sizeof(Slot)); });
    for (int i = 0; i < n; i++) {
      const Slot& slot = slots[i];
      t.s[i] = slot.seed;
      t.acc[0] = (t.acc[0] & ~(0xffffull << i * 16)) | uint64_t{slot.acc} << i * 16;
      for (int v = 0; v < MAXV; v++) t.list[v + 1][i] = slot.list[v];
      for (int b = 0; b < MAXB; b++) {
        t.promise[b][i] = slot.promise[b];
        t.ids[b + 1][i] = slot.ids[b];
        if (slot.owner[b]) t.owner[b + 1] = i * MAXG + slot.owner[b];
        t.exm[b + 1] = (t.exm[b + 1] & ~(1 << i)) | slot.excluded[b] << i;
      }
    }
  }

  template <class F>
  void next(const State& s, F emit0) {
    auto emit = [&](State& t, uint32_t lab) {
      finish(t);
      emit0(t, lab);
    };
    for (int i = 0; i < c.n; i++) {
      const Seed& p = s.s[i];
      if (s.wiped < c.wipes) {
        State t = s;
        uint8_t g = p.gen + 1;
        memset(&t.s[i], 0, sizeof(Seed));
        t.s[i].gen = g;
        t.wiped++;
        emit(t, 1 | i << 8);
      }
      if (p.cur) {
        State t = s;
        t.s[i].cur = t.s[i].ph = 0;
        if (!c.unsynced) emit(t, 2 | i << 8);
      }
      if (c.unsynced && (p.prom != p.sprom || p.ab != p.sab || p.av != p.sav)) {
        State t = s;
        t.s[i].sprom = p.prom;
        t.s[i].sab = p.ab;
        t.s[i].sav = p.av;
        emit(t, 3 | i << 8);
        State u = s;
        u.s[i].prom = p.sprom;
        u.s[i].ab = p.sab;
        u.s[i].av = p.sav;
        u.s[i].cur = u.s[i].ph = 0;
        emit(u, 4 | i << 8);
      }
      for (int v = 1; v <= s.nval; v++)
        if (s.hello >> v & 1 && !p.com) {
          State t = s;
          commit(t, i, v, !c.literal_join && s.list[v][i] == p.gen ? 1 : 2);
          emit(t, 5 | i << 8 | v << 16);
        }
      // learn of a majority of Accepted(b, v)
      if (!p.com)
        for (int v = 1; v <= s.nval; v++)
          if (!c.learn_listed || s.list[v][i] == p.gen) {
            for (int b = 1; b <= c.ballots; b++) {
              int k = 0, need = maj();
              for (int j = 0; j < c.n; j++) k += get(s.acc, abit(b, v, j));
              if (s.exm[b] && c.without == 1) need = (c.n - __builtin_popcount(s.exm[b])) / 2 + 1;
              if (k >= need) {
                State t = s;
                commit(t, i, v, 1);
                emit(t, 6 | i << 8 | v << 16 | b << 24);
                break;
              }
            }
          }
      if (p.com) continue;
      // start a ballot
      if (!p.com && !p.cur)
        for (int b = 1; b <= c.ballots; b++) {
          uint8_t me = 1 + i * MAXG + p.gen;
          if (s.owner[b] && s.owner[b] != me) continue;
          if (c.ballot_above ? b <= p.prom : b < p.prom) continue;
          for (int ex = 0; ex < (c.without ? 1 << c.n : 1); ex++) {
            if (ex >> i & 1) continue;
            if (c.without == 2 && __builtin_popcount(ex) > c.n - maj()) continue;
            if (s.owner[b] && s.exm[b] != ex) continue;
            State t0 = s;
            t0.owner[b] = me;
            t0.exm[b] = ex;
            t0.s[i].cur = b;
            t0.s[i].ph = 1;
            if (c.own_first) {
              if (b == p.prom) continue;
              t0.s[i].prom = b;
              set(t0.promise[b - 1], pbit(i, p.gen, p.ab, p.av));
            }
            auto name = [&](auto&& self, State t, int j) -> void {
              if (j == c.n) {
                emit(t, 7 | i << 8 | b << 16 | ex << 24);
                return;
              }
              if (j == i || ex >> j & 1) {
                t.ids[b][j] = j == i ? p.gen : MAXG;
                self(self, t, j + 1);
                return;
              }
              for (int g = 0; g <= s.s[j].gen; g++) {
                t.ids[b][j] = g;
                self(self, t, j + 1);
              }
            };
            if (c.bound) {
              name(name, t0, 0);
              continue;
            }
            State t = t0;
            emit(t, 7 | i << 8 | b << 16 | ex << 24);
          }
        }
      // answer Prepare(b)
      for (int b = 1; b <= c.ballots; b++)
        if (s.owner[b] && b >= p.prom && (!c.bound || s.ids[b][i] == p.gen)) {
          int k = pbit(i, p.gen, p.ab, p.av);
          if (b == p.prom && (p.ab == b || get(s.promise[b - 1], k)))
            continue;  // a second answer after accepting b itself tells nothing new
          State t = s;
          t.s[i].prom = b;
          set(t.promise[b - 1], k);
          emit(t, 8 | i << 8 | b << 16);
        }
      // answer Accept(b, v)
      for (int b = 1; b <= c.ballots; b++)
        for (int v = 1; v <= s.nval; v++)
          if (s.accept >> (b * 8 + v) & 1) {
            if (b < p.prom || (p.ab == b && p.av == v)) continue;
            if (c.listed && s.list[v][i] != p.gen) continue;
            if (c.bound && s.ids[b][i] != p.gen) continue;
            State t = s;
            t.s[i].prom = b;
            t.s[i].ab = b;
            t.s[i].av = v;
            set(t.acc, abit(b, v, i));
            emit(t, 9 | i << 8 | b << 16 | v << 24);
          }
      // phase 1 complete -> Accept
      if (p.cur && p.ph == 1 && !p.com) phase2(s, i, emit);
    }
    if (c.joiner && !s.jcom)
      for (int v = 1; v <= s.nval; v++)
        if (s.hello >> v & 1) {
          State t = s;
          t.jcom = v;
          emit(t, 10 | v << 16);
        }
  }

  template <class F>
  void phase2(const State& s, int i, F& emit) {
    const Seed& p = s.s[i];
    int b = p.cur;
    if (c.own_first && c.overtaken && p.prom != b) return;  // overtaken: the own acceptor has moved on
    auto own = [&](State& t, int v) {  // false when R does not list the proposer's present id: it may not go on
      if (!c.own_first || !c.own_accept) return true;
      if (c.listed && t.list[v][i] != p.gen) return false;
      t.s[i].ab = b;
      t.s[i].av = v;
      set(t.acc, abit(b, v, i));
      return true;
    };
    uint8_t gens[MAXN] = {};
    bool have[MAXN] = {};
    auto rec = [&](auto&& self, int j, int count, int hb, int hv) -> void {
      if (j == c.n) {
        int need = c.phase1_all ? c.n - __builtin_popcount(s.exm[b]) : maj();
        if (count < need) return;
        if (c.own_durable && !have[i]) return;
        if (hv && c.repropose) {
          State t = s;
          t.s[i].ph = 2;
          t.accept |= 1ull << (b * 8 + hv);
          own(t, hv) ? emit(t, 11 | i << 8 | b << 16 | hv << 24) : void();
          return;
        }
        if (s.nval >= c.values) return;
        // a fresh record; the ids are those that promised, or (variant) any id the slot ever had
        auto fresh = [&](auto&& me, State t, int j2) -> void {
          if (j2 == c.n) {
            if (own(t, t.nval)) emit(t, 12 | i << 8 | b << 16 | (uint32_t)t.nval << 24);
            return;
          }
          if (c.voters_only && j2 >= voters()) {
            t.list[t.nval][j2] = MAXG;
            me(me, t, j2 + 1);
            return;
          }
          if (c.bound) {
            t.list[t.nval][j2] = s.ids[b][j2];
            me(me, t, j2 + 1);
          } else if (c.ids_from_promise) {
            t.list[t.nval][j2] = have[j2] ? gens[j2] : (s.exm[b] >> j2 & 1 ? MAXG : s.s[j2].gen);
            me(me, t, j2 + 1);
          } else
            for (int g = 0; g <= s.s[j2].gen; g++) {
              t.list[t.nval][j2] = g;
              me(me, t, j2 + 1);
            }
        };
        State t = s;
        t.nval++;
        t.s[i].ph = 2;
        t.accept |= 1ull << (b * 8 + t.nval);
        fresh(fresh, t, 0);
        return;
      }
      if ((!c.phase1_all && count >= 0) || (s.exm[b] >> j & 1)) {
        have[j] = false;
        self(self, j + 1, count, hb, hv);
      }
      if (s.exm[b] >> j & 1) return;
      for (int g = 0; g <= s.s[j].gen; g++)
        for (int ab = 0; ab <= c.ballots; ab++)
          for (int av = 0; av <= s.nval; av++)
            if (get(s.promise[b - 1], pbit(j, g, ab, av))) {
              have[j] = true;
              gens[j] = g;
              if (ab > hb)
                self(self, j + 1, count + 1, ab, av);
              else
                self(self, j + 1, count + 1, hb, hv);
              have[j] = false;
            }
    };
    rec(rec, 0, 0, 0, 0);
  }

  int voters() const { return c.n >= 5 ? 5 : c.n >= 3 ? 3 : 1; }
  const char* check(const State& s) {
    uint8_t e = c.strict ? s.ever : s.ever & ~s.lost;
    if (__builtin_popcount(e) > 1) return "two clusters";
    if (c.liveness) {
      int v = s.jcom;
      for (int i = 0; i < c.n; i++)
        if (s.s[i].com) v = s.s[i].com;
      if (v) {
        int k = 0;
        for (int i = 0; i < voters(); i++)
          k += s.s[i].gen == s.list[v][i] && (!s.s[i].com || s.s[i].how == 1) && !(c.literal_join && !s.s[i].com);
        if (k < voters() / 2 + 1) return "committed, but no majority of R's voters can ever start Raft";
      } else {
        int hb = 0, hv = 0;
        for (int i = 0; i < c.n; i++)
          if (s.s[i].ab > hb) {
            hb = s.s[i].ab;
            hv = s.s[i].av;
          }
        if (hv) {
          int k = 0;
          for (int i = 0; i < c.n; i++) k += !c.listed || s.s[i].gen == s.list[hv][i];
          if (k < maj()) return "an accepted record that no majority of the present ids can accept: FORMING for ever";
        }
      }
    }
    return nullptr;
  }
  void show(uint32_t l, const State& b, const State& a) {
    int k = l & 255, i = l >> 8 & 255, x = l >> 16 & 255, y = l >> 24;
    (void)b;
    switch (k) {
      case 1:
        printf("slot %d is wiped, new id %d%c\n", i, i, 'a' + a.s[i].gen);
        break;
      case 2:
        printf("slot %d's proposer crashes or gives up\n", i);
        break;
      case 3:
        printf("slot %d fsyncs\n", i);
        break;
      case 4:
        printf("slot %d crashes and forgets what it had not fsynced\n", i);
        break;
      case 5:
        printf("slot %d hears a Hello with id R%d and takes it\n", i, x);
        break;
      case 6:
        printf("slot %d learns a majority of Accepted(b%d, R%d), persists cluster id R%d\n", i, y, x, x);
        break;
      case 7:
        printf("slot %d (id %d%c) sends Prepare(b%d)", i, i, 'a' + a.s[i].gen, x);
        if (c.bound) {
          printf(" to {");
          for (int j = 0; j < c.n; j++)
            if (!(y >> j & 1)) printf(" %d%c", j, 'a' + a.ids[x][j]);
          printf(" }");
        }
        if (y) {
          printf(", init --without");
          for (int j = 0; j < c.n; j++)
            if (y >> j & 1) printf(" %d", j);
        }
        puts("");
        break;
      case 8:
        printf("slot %d (id %d%c) promises b%d, reporting accepted (b%d, R%d)\n", i, i, 'a' + a.s[i].gen, x, a.s[i].ab,
               a.s[i].av);
        break;
      case 9:
        printf("slot %d (id %d%c) accepts (b%d, R%d)\n", i, i, 'a' + a.s[i].gen, x, y);
        break;
      case 10:
        printf("the joiner joins R%d\n", x);
        break;
      case 11:
        printf("slot %d proposes R%d again: Accept(b%d)\n", i, y, x);
        break;
      case 12:
        printf("slot %d proposes fresh R%d {", i, y);
        for (int j = 0; j < c.n; j++) printf(" %d%c", j, a.list[y][j] == MAXG ? '-' : 'a' + a.list[y][j]);
        printf(" }: Accept(b%d)\n", x);
        break;
    }
  }
};

int main() {
  explore_variants<Model, Config>({
      {"all rules: 3 seeds + joiner, 2 ballots, 1 wipe, strict", {.joiner = true, .strict = true}, safe},
      {"all rules: 3 seeds + joiner, 3 ballots, 0 wipes, strict",
       {.ballots = 3, .values = 3, .wipes = 0, .joiner = true, .strict = true},
       safe},
      {"all rules: 3 seeds, 3 ballots, 1 wipe, strict", {.ballots = 3, .values = 3, .strict = true}, safe},
      {"all rules: 3 seeds + joiner, 2 ballots, 2 wipes", {.wipes = 2, .joiner = true}, safe},
      {"all rules: 3 seeds, 2 ballots, 3 wipes", {.wipes = 3}, safe},
      {"all rules: 4 seeds, 2 ballots, 1 wipe, strict", {.n = 4, .strict = true}, safe},
      {"all rules: 4 seeds, 2 ballots, 2 wipes, strict", {.n = 4, .wipes = 2, .strict = true}, safe},
      {"all rules: 2 wipes, seeds that only learnt R count as holders", {.wipes = 2, .learners_count = true}, safe},
      {"long: all rules: 3 seeds, 3 ballots, 2 wipes", {.ballots = 3, .values = 3, .wipes = 2}, safe},
      {"long: all rules: 4 seeds, 2 ballots, 3 wipes", {.n = 4, .wipes = 3}, safe},
      {"not guaranteed: one cluster after 2 of 3 seeds are wiped", {.wipes = 2, .strict = true}},
      {"not guaranteed: a joiner that knows R prevents a second cluster",
       {.wipes = 2, .joiner = true, .joiner_counts = true, .learners_count = true}},
      {"drop: a ballot is bound to ids", {.wipes = 2, .bound = false}},
      {"drop: the proposer is its own first acceptor", {.wipes = 2, .own_first = false}},
      {"drop: phase 1 needs all (majority instead)", {.phase1_all = false}},
      {"drop: accepted record is proposed again", {.wipes = 0, .repropose = false}},
      {"drop: new ballot above the own promise, own_first and bound",
       {.values = 3, .wipes = 0, .ballot_above = false, .own_first = false, .bound = false}},
      {"drop: fsync before the answer leaves", {.wipes = 0, .unsynced = true}},
      {"init --without: 3 seeds, 0 wipes", {.wipes = 0, .without = 2}, safe},
      {"init --without: 4 seeds, 0 wipes", {.n = 4, .wipes = 0, .without = 2}, safe},
      {"init --without: drop: a majority of the whole list accepts", {.wipes = 0, .without = 1}},
      {"init --without: drop: no other seed is wiped", {.without = 2}},
      {"liveness: 3 seeds + joiner, 1 wipe", {.joiner = true, .liveness = true}, safe},
      {"liveness: 4 seeds (3 voters + standby), 1 wipe", {.n = 4, .liveness = true}, safe},
      {"liveness: not guaranteed after 2 of 3 seeds are wiped", {.wipes = 2, .liveness = true}},
      {"liveness: drop: R lists the standby", {.n = 4, .voters_only = true, .liveness = true}},
      {"liveness: step 2 read literally", {.wipes = 0, .joiner = true, .liveness = true, .literal_join = true}},
  });
}
