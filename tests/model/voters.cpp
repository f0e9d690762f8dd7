// (G) Who votes while machines come, go and are replaced (consensus.md 1.4, operating.md "Changing machines").
//
// Seven machines, of which a few run at a time. Times are states: a live machine is young, then fit for a vote; a dead
// one is noticed, and silent for long later. A machine may also be cut off for a while, or the network in two. Machines
// that are alike are one state, so each is a number and they are kept sorted. Machines go when the gate is open, or,
// with `by_ready`, in order and one by one, each when the one before is replaced by a new one that is ready.
#include <algorithm>

#include "explore.hpp"
constexpr int N = 7, MAX = 5;
enum Life : uint16_t { ABSENT, YOUNG, FIT, CUT_OFF, DEAD, SILENT, LIFE = 7 };
constexpr uint16_t VOTE = 8, OTHERS_VOTE = 16;  // by the configuration of its side, and of the other side of a cut
constexpr uint16_t FAR = 32;                    // on the other side
constexpr uint16_t SEEN = 64;                   // it answered the leader a moment ago
constexpr uint16_t HIDDEN = 128;                // nobody reaches its address
constexpr uint16_t FORGOTTEN = 256;             // its place was taken away while it had a vote
struct Config {
  const char* name;
  bool by_ready = false;
  bool hidden = false, cut = false, pauses = false, accident = false;  // what else happens
  // Without a rule:
  bool even = false;            // V1: voters grow one by one
  bool even_stays = false;      // V1: four that live stay four
  bool dead_stay = false;       // V2
  bool last_stays = false;      // V2: the only dead one of five keeps its vote
  bool no_swap = false;         // V3
  bool keeps_vote = false;      // V4
  bool any_address = false;     // V5
  bool minority = false;        // V6
  bool name_at_once = false;    // V7
  bool forgets_voters = false;  // V8
  bool old_answers = false;     // the gate goes by what was heard before it was asked
};
struct Model {
  struct State {
    uint16_t m[N];
    uint8_t cut, accidents, lost_name;
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  static int life(uint16_t m) { return m & LIFE; }
  static uint16_t with(uint16_t m, int l) { return static_cast<uint16_t>((m & ~LIFE) | l); }
  static bool lives(uint16_t m) { return life(m) == YOUNG || life(m) == FIT; }
  void init(std::vector<State>& v) {
    State s;
    memset(&s, 0, sizeof s);
    for (int i = 0; i < (c.by_ready ? 3 : 1); i++) s.m[i] = FIT | VOTE | SEEN;
    std::sort(s.m, s.m + N);
    v.push_back(s);
  }
  // As one side of a cut sees it; without one all are on side 0.
  struct View {
    bool far;
    uint16_t vote;
    bool lives(const State& s, int i) const { return Model::lives(s.m[i]) && (!s.cut || far == !!(s.m[i] & FAR)); }
    bool silent(const State& s, int i) const {
      return life(s.m[i]) == SILENT || (s.cut && Model::lives(s.m[i]) && !lives(s, i));
    }
    int voters(const State& s) const {
      return static_cast<int>(std::count_if(s.m, s.m + N, [&](auto m) { return m & vote; }));
    }
    int living(const State& s, bool voting) const {
      int n = 0;
      for (int i = 0; i < N; i++) n += lives(s, i) && (!voting || s.m[i] & vote);
      return n;
    }
    bool majority(const State& s) const { return living(s, true) > voters(s) / 2; }
    int may_fail(const State& s) const { return living(s, true) - voters(s) / 2 - 1; }
  };
  View view(bool far) const { return {far, far ? OTHERS_VOTE : VOTE}; }
  bool one_of_four_goes(const State& s, const View& v, int wanted, State& t) const {
    const bool any = v.living(s, true) == 4 && wanted < 4 && !c.even_stays;
    for (int i = 0; i < N; i++)
      if ((s.m[i] & v.vote) != 0 && (any || (v.silent(s, i) && !c.dead_stay))) {
        t = s;
        t.m[i] &= ~v.vote;
        return true;
      }
    return false;
  }
  // The next configuration of a side, if one is due.
  bool choose(const State& s, const View& v, State& t) const {
    auto allowed = [&] { return c.minority || (v.majority(s) && v.majority(t)); };
    auto ready = [&](int i) {
      return v.lives(s, i) && life(s.m[i]) == FIT && !(s.m[i] & v.vote) && (c.any_address || !(s.m[i] & HIDDEN));
    };
    if (!c.no_swap)
      for (int out = 0; out < N; out++)
        for (int in = 0; in < N; in++)
          if (s.m[out] & v.vote && v.silent(s, out) && ready(in)) {
            t = s;
            t.m[out] &= ~v.vote;
            t.m[in] |= v.vote;
            if (allowed()) return true;
          }
    int wanted = std::min(MAX, v.living(s, false));
    if (!c.even) wanted -= 1 - wanted % 2;
    const int step = c.even || v.voters(s) % 2 == 0 ? 1 : 2;
    if (v.voters(s) + step <= wanted) {
      t = s;
      int added = 0;
      for (int i = 0; i < N && added < step; i++)
        if (ready(i)) t.m[i] = (t.m[i] & ~FORGOTTEN) | v.vote, added++;
      if (added == step && allowed()) return true;
    }
    if (!c.dead_stay && v.voters(s) >= 5) {
      t = s;
      int gone = 0;
      for (int i = 0; i < N && gone < 2; i++)
        if (s.m[i] & v.vote && v.silent(s, i)) t.m[i] &= ~v.vote, gone++;
      const bool alone = gone == 1 && v.living(s, true) + 1 == v.voters(s) && wanted < v.voters(s) && !c.last_stays;
      for (int i = 0; i < N && alone && gone < 2; i++)
        if ((t.m[i] & v.vote) != 0) t.m[i] &= ~v.vote, gone++;
      if (gone == 2 && allowed()) return true;
    }
    return v.voters(s) == 4 && !c.even && one_of_four_goes(s, v, wanted, t) && allowed();
  }
  bool open(const State& s) const {
    const int heard = static_cast<int>(std::count_if(s.m, s.m + N, [&](auto m) { return m & VOTE && m & SEEN; }));
    return !s.cut && (c.old_answers ? heard - view(false).voters(s) / 2 - 1 : view(false).may_fail(s)) > 0;
  }
  template <class F>
  void next(const State& s, F emit) {
    auto give = [&](State t, uint32_t label) {
      std::sort(t.m, t.m + N);
      emit(t, label);
    };
    auto becomes = [&](int i, uint16_t m, uint32_t label) {
      State t = s;
      t.m[i] = m;
      give(t, label);
    };
    State t;
    for (int side = 0; side <= s.cut; side++)
      if (choose(s, view(side), t)) give(t, 1 + side);
    const int live = view(false).living(s, false);
    for (int i = 0; i < N; i++) {
      if (i > 0 && s.m[i] == s.m[i - 1]) continue;
      const auto m = s.m[i];
      if (s.cut) continue;
      switch (life(m)) {
        case ABSENT:
          if (c.by_ready && live >= 3) break;
          becomes(i, YOUNG | SEEN, 3);
          if (c.hidden) becomes(i, YOUNG | SEEN | HIDDEN, 4);
          break;
        case YOUNG:
          becomes(i, with(m, FIT), 5);
          [[fallthrough]];
        case FIT:
          if (c.by_ready && live == 3) {
            t = s;
            t.m[i] = with(m, SILENT) & ~SEEN;
            // Any living member takes its vote.
            for (int k = 0; k < N && !c.keeps_vote && t.m[i] & VOTE; k++)
              if (lives(t.m[k]) && !(t.m[k] & VOTE)) t.m[k] |= VOTE, t.m[i] &= ~VOTE;
            give(t, 6);
          }
          if (!c.by_ready && open(s)) becomes(i, with(m, DEAD) & (c.old_answers ? ~0 : ~SEEN), 7);
          if (c.accident && s.accidents < 2) {
            t = s;
            t.m[i] = with(m, DEAD) & ~SEEN;
            t.accidents++;
            give(t, 8);
          }
          if (c.pauses && life(m) == FIT) becomes(i, with(m, CUT_OFF), 9);
          break;
        case CUT_OFF:
          becomes(i, with(m, FIT), 10);
          [[fallthrough]];
        case DEAD:
          if (c.name_at_once) {
            t = s;
            t.lost_name = life(m) == CUT_OFF;
            give(t, 11);
          }
          if (life(m) == DEAD) becomes(i, with(m, SILENT) & ~SEEN, 12);
          break;
        case SILENT:
          if (c.accident) becomes(i, with(m, FIT) | SEEN, 13);
          if (c.accident && view(false).voters(s) == MAX && view(false).majority(s)) becomes(i, ABSENT, 16);
          if (c.forgets_voters && m & VOTE && view(false).majority(s)) becomes(i, (m & ~VOTE) | FORGOTTEN, 14);
          break;
      }
    }
    if (c.cut && !s.cut)
      for (int mask = 1; mask < 1 << N; mask++) {
        t = s;
        t.cut = 1;
        for (int i = 0; i < N; i++) {
          if (mask >> i & 1) t.m[i] |= FAR;
          if (t.m[i] & VOTE) t.m[i] |= OTHERS_VOTE;
        }
        give(t, 15);
      }
  }
  const char* check(const State& s) {
    const auto v = view(false);
    if (s.lost_name) return "a living node lost its name";
    if (s.cut) return v.majority(s) && view(true).majority(s) ? "two leaders commit" : nullptr;
    int back = 0, forgotten = 0;
    for (auto m : s.m) {
      if (m & VOTE && m & HIDDEN) return "a voter that nobody reaches";
      forgotten += !!(m & FORGOTTEN);
      back += m & FORGOTTEN && lives(m);
    }
    if (!v.majority(s) && v.living(s, true) + back > (v.voters(s) + forgotten) / 2)
      return "a returning voter can't help";
    if (open(s) && v.may_fail(s) < 1) return "open after a kill";
    if (c.by_ready && !v.majority(s)) return "no majority after stops by `--ready`";
    State t;
    const bool rests =
        std::none_of(s.m, s.m + N, [](auto m) { return life(m) == YOUNG || life(m) == CUT_OFF || life(m) == DEAD; });
    if (rests && v.majority(s) && v.living(s, false) >= 3 && v.may_fail(s) < 1 && !(c.hidden || choose(s, v, t)))
      return "three live, none may fail";
    const bool dead_votes = std::any_of(s.m, s.m + N, [](auto m) { return life(m) == SILENT && (m & VOTE) != 0; });
    if (rests && dead_votes && v.may_fail(s) >= 1 &&
        !(c.hidden || c.even || c.dead_stay || c.no_swap || choose(s, v, t)))
      return "a dead machine votes for ever";
    if (rests && v.living(s, true) == 4 && v.voters(s) == 4 && !(c.hidden || c.even || choose(s, v, t)))
      return "four vote for ever";
    return nullptr;
  }
  void show(uint32_t l, const State&, const State& s) {
    const char* f[] = {"",
                       "the voters change",
                       "the voters of the other side change",
                       "a machine starts",
                       "one starts whose address nobody reaches",
                       "10 s pass: it is fit for a vote",
                       "a machine is stopped in order",
                       "a machine is switched off, as the gate is open",
                       "a machine dies",
                       "a machine is cut off",
                       "it is back",
                       "a newcomer takes the name of one that is not heard",
                       "30 s pass: it is silent for long",
                       "a dead machine is back",
                       "72 h pass: it is forgotten",
                       "the network is cut in two",
                       "a dead machine is removed, or another takes its name"};
    printf("%-52s", f[l]);
    for (auto m : s.m)
      if (life(m) != ABSENT)
        printf(" %s%s%s", (const char*[]){"", "young", "fit", "off", "dead", "silent"}[life(m)], m & VOTE ? "+" : "",
               m & FAR ? "'" : "");
    puts("   (+ votes)");
  }
};
int main(int argc, char** argv) {
  std::vector<Config> runs = {
      {.name = "7 machines, each goes when the gate is open"},
      {.name = "7 machines, replaced one by one", .by_ready = true},
      {.name = "7 machines, some with an address that nobody reaches", .hidden = true},
      {.name = "7 machines, the network is cut", .cut = true},
      {.name = "7 machines, some are cut off, or die without being asked", .pauses = true, .accident = true},
      {.name = "drop V1, odd", .even = true},
      {.name = "drop V1, one of four", .accident = true, .even_stays = true},
      {.name = "drop V2", .dead_stay = true},
      {.name = "drop V2, one of five", .last_stays = true},
      {.name = "drop V3", .no_swap = true},
      {.name = "drop V4", .by_ready = true, .keeps_vote = true},
      {.name = "drop V5, address", .hidden = true, .any_address = true},
      {.name = "drop V6", .cut = true, .minority = true},
      {.name = "drop V7, silence", .pauses = true, .name_at_once = true},
      {.name = "drop V8, no vote", .accident = true, .forgets_voters = true},
      {.name = "drop the gate's new round", .old_answers = true},
  };
  const size_t limit = argc > 1 ? strtoull(argv[1], nullptr, 10) : 20'000'000;
  int k = 0;
  for (auto& r : runs) {
    printf("%2d %s\n", ++k, r.name);
    if (argc > 2 && !strstr(r.name, argv[2])) continue;
    Model m(r);
    Explorer<Model> e(m, limit);
    e.run();
  }
}
