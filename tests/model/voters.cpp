// (G) Who votes while machines come, go and are replaced (docs/internals/consensus.md 1.4, docs/how-to/run-a-cluster.md
// "Changing machines").
//
// Seven machines, of which a few run at a time. Times are states: a live machine is young, then fit for a vote; a dead
// one is noticed, and silent for long later. A machine may also be cut off for a while, or the network in two. Machines
// that are alike are one state, so each is a number and they are kept sorted. Machines go when the gate is open, or,
// with `by_ready`, in order and one by one, each when the one before is replaced by a new one that is ready.
#include <algorithm>

#include "variants.hpp"
constexpr int N = 7, MAX = 5;
enum Life : uint16_t { ABSENT, YOUNG, FIT, CUT_OFF, DEAD, SILENT, LIFE = 7 };
constexpr uint16_t VOTE = 8, OTHERS_VOTE = 16;  // by the configuration of its side, and of the other side of a cut
constexpr uint16_t FAR = 32;                    // on the other side
constexpr uint16_t SEEN = 64;                   // it answered the leader a moment ago
constexpr uint16_t HIDDEN = 128;                // nobody reaches its address
constexpr uint16_t FORGOTTEN = 256;             // its place was taken away while it had a vote
struct Config {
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
    uint8_t cut, accidents, lost_name, padding;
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
// Where the votes are. Seven machines have fixed zones, and begin with every choice of voters. They stop gracefully in
// any order and overlap while three that may vote keep running, and they start again.
struct Sites {
  const char* zones = "aaaaaaa";  // one letter for each machine; a capital letter is a passive machine
  int voters = 5;
  int non_voters = 0;  // a bit for each machine
  char lead = 0;       // the preferred zone
  // Without a rule:
  bool singly = false;         // V9: one vote moves in each change
  bool seven_stay = false;     // V9: the number of voters does not fall
  bool passive_keep = false;   // V10
  bool one_seat = false;       // V11: the preferred zone gets only one vote
  bool any_move = false;       // V12: a crowded zone gives a vote to any other zone
  bool anybody_votes = false;  // V13
};
struct Placement {
  struct State {
    uint8_t votes, stopping, off;  // a bit for each machine
  };
  Sites c;
  static constexpr int ALL = (1 << N) - 1;
  static int count(int set) { return __builtin_popcount(set); }
  static bool majority(int set, int votes) { return 2 * count(set & votes) > count(votes); }
  int machines(char letter) const {
    int set = 0;
    for (int i = 0; i < N; i++) set |= (c.zones[i] == letter) << i;
    return set;
  }
  int zone(char z) const { return machines(z) | machines(static_cast<char>(z - 'a' + 'A')); }
  int active() const { return machines('a') | machines('b') | machines('c'); }
  bool spreads() const { return zone('c') != 0; }
  int staying(const State& s) const { return ALL & ~s.stopping & ~s.off; }
  int takers(const State& s) const { return staying(s) & ~s.votes & ~(c.anybody_votes ? 0 : c.non_voters); }
  // The three kinds of misplaced votes are the digits of one number.
  int misplaced(int votes) const {
    const int minority = count(votes) / 2, seats = spreads() || c.one_seat ? 1 : minority + 1;
    int n = c.lead ? 100 * std::max(0, seats - count(votes & machines(c.lead))) : 0;
    for (char z : {'a', 'b', 'c'}) n += spreads() ? 10 * std::max(0, count(votes & zone(z)) - minority) : 0;
    return n + (c.passive_keep ? 0 : std::max(0, count(votes & ~active()) - minority));
  }
  bool improves(int votes, int out, int in) const {
    for (char z : {'a', 'b', 'c'})
      if (c.any_move && majority(zone(z), votes) && out & zone(z) && !(in & zone(z))) return true;
    return misplaced(votes ^ out ^ in) < misplaced(votes);
  }
  // Returns every set of voters that the leader may choose next.
  std::vector<int> choices(const State& s) const {
    std::vector<int> all;
    const int leaving = s.votes & (~staying(s) | (c.anybody_votes ? 0 : c.non_voters)), ready = takers(s);
    for (int out = s.votes; out; out = (out - 1) & s.votes)
      for (int in = ready;; in = (in - 1) & ready) {
        const bool one = count(out) == 1 && count(in) == 1;
        const bool needed = !majority(staying(s), s.votes) && !c.singly;
        const bool fewer = count(s.votes) == 7 && count(out) == count(in) + 2 && !c.seven_stay;
        const bool due = out & ~leaving ? one && !(leaving && ready) && improves(s.votes, out, in)
                                        : one || (needed && (count(out) == count(in) || fewer));
        if (due && majority(staying(s), s.votes ^ out ^ in)) all.push_back(s.votes ^ out ^ in);
        if (!in) break;
      }
    return all;
  }
  void init(std::vector<State>& v) {
    for (uint8_t votes = 0; votes <= ALL; votes++)
      if (count(votes) == c.voters) v.push_back({votes, 0, 0});
  }
  template <class F>
  void next(const State& s, F emit) {
    auto give = [&](int votes, int stopping, int off, uint32_t label) {
      emit(State{uint8_t(votes), uint8_t(stopping), uint8_t(off)}, label);
    };
    const auto changes = choices(s);
    for (int votes : changes) give(votes, s.stopping, s.off, 0);
    for (int m = 1; m <= ALL; m <<= 1) {
      if (m & staying(s) && count(staying(s) & ~m & ~c.non_voters) >= 3) give(s.votes, s.stopping | m, s.off, 1);
      if (m & s.stopping && (!(m & s.votes) || changes.empty())) give(s.votes, s.stopping ^ m, s.off | m, 2);
      if (m & s.off) give(s.votes, s.stopping, s.off ^ m, 3);
    }
  }
  const char* check(const State& s) {
    if (!majority(~s.off, s.votes)) return "no majority after graceful stops";
    const auto changes = choices(s);
    for (int votes : changes)
      for (int back : choices({uint8_t(votes), s.stopping, s.off}))
        if (back == s.votes) return "a vote moves back and forth";
    if (!changes.empty() || staying(s) != ALL) return nullptr;
    if (s.votes & c.non_voters) return "a non-voter keeps a vote";
    for (char z : {'a', 'b', 'c'})
      if (spreads() && majority(zone(z), s.votes)) return "one of three zones keeps the majority";
    if (!spreads() && !majority(active(), s.votes)) return "passive machines keep the majority";
    if (!spreads() && c.lead && !majority(zone(c.lead), s.votes)) return "the preferred zone lacks the majority";
    return nullptr;
  }
  void show(uint32_t l, const State&, const State& s) {
    const char* f[] = {"the voters change", "a machine begins to stop", "a machine exits", "a machine starts"};
    printf("%-28s", f[l]);
    for (int i = 0; i < N; i++)
      printf(" %c%s%s%s", c.zones[i], s.votes >> i & 1 ? "+" : "", s.stopping >> i & 1 ? "(stopping)" : "",
             s.off >> i & 1 ? "(off)" : "");
    puts("   (+ votes)");
  }
};
int main() {
  explore_variants<Model, Config>({
      {"7 machines, each goes when the gate is open", {}, safe},
      {"7 machines, replaced one by one", {.by_ready = true}, safe},
      {"7 machines, some with an address that nobody reaches", {.hidden = true}, safe},
      {"7 machines, the network is cut", {.cut = true}, safe},
      {"7 machines, some are cut off, or die without being asked", {.pauses = true, .accident = true}, safe},
      {"drop V1, odd", {.even = true}},
      {"drop V1, one of four", {.accident = true, .even_stays = true}},
      {"drop V2", {.dead_stay = true}},
      {"drop V2, one of five", {.last_stays = true}},
      {"drop V3", {.no_swap = true}},
      {"drop V4", {.by_ready = true, .keeps_vote = true}},
      {"drop V5, address", {.hidden = true, .any_address = true}},
      {"drop V6", {.cut = true, .minority = true}},
      {"drop V7, silence", {.pauses = true, .name_at_once = true}},
      {"drop V8, no vote", {.accident = true, .forgets_voters = true}},
      {"drop the gate's new round", {.old_answers = true}},
  });
  explore_variants<Placement, Sites>({
      {"machines stop together", {}, safe},
      {"machines stop together, seven vote", {.voters = 7}, safe},
      {"a passive site", {.zones = "aaaBBBB"}, safe},
      {"two zones, one preferred", {.zones = "aaabbbB", .lead = 'a'}, safe},
      {"three zones, one preferred", {.zones = "aaabBBC", .voters = 3, .lead = 'a'}, safe},
      {"four non-voters", {.voters = 3, .non_voters = 15}, safe},
      {"drop V9, one joint change", {.singly = true}},
      {"drop V9, five of seven", {.voters = 7, .seven_stay = true}},
      {"drop V10", {.zones = "aaaBBBB", .passive_keep = true}},
      {"drop V11", {.zones = "aaabbbb", .lead = 'a', .one_seat = true}},
      {"drop V12", {.zones = "aaabbbc", .voters = 3, .any_move = true}},
      {"drop V13", {.voters = 3, .non_voters = 15, .anybody_votes = true}},
  });
}
