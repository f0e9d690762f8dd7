// (F) Who founds, joins or gives up a cluster, whatever the settings say at each start (docs/internals/membership.md
// 3). Run:  sh run founding
//
// Abstractions:
//  - Founding by a seed list is one step of all its nodes: genesis.cpp has that protocol. So is joining.
//  - Hellos are heard at once. Who waits for some seconds before it founds has heard whoever is up and dials it.
//  - A cluster has one lock, and one value that somebody was promised. A cluster without disks is forgotten.
#include "variants.hpp"

constexpr int N = 3, C = N + 1;  // machines; clusters by number, 0 = none

struct Config {
  bool seeds_win = true;        // F1: seeds that name others switch `bootstrap` off
  bool dialled = true;          // F2: members dial each other's addresses, and their seeds', also when nobody answers
  bool only_unused = true;      // F3: only a cluster that nobody used is dropped for the seeds'
  bool stands_back = true;      // F5: a lone node has no locks while its seeds are in another cluster that is used
  bool lone_rejoins = true;     // --rejoin 3: without an id only who never had fellow members gives its cluster up
  bool old_locks_first = true;  // --rejoin 5: no session before the old one's time is over
  bool stops_listed = true;     // A founder that was always alone stops when another cluster lists its machine.
  bool asks_member = true;      // A damaged node gives up its data only once a member has answered.
  bool only_joins = true;       // It then founds no cluster until it has joined one.
  bool one_address = true;      // a seed name with several addresses founds no cluster
};

// `bootstrap` alone; with one seed name for all machines, which leads each to itself; with all seeds; and with --rejoin
enum setting : uint8_t { alone = 1, shared_name, seeded, rejoining };

struct Machine {
  uint8_t up, in, told, old;  // its cluster, its settings; a command still runs under a lock of its former cluster
  uint8_t damaged, rejoins;   // Its data is readable only by `recover`; it has set that data aside.
};
struct Cluster {
  uint8_t members, gave_up, used, owner;  // sets of machines; owner of the lock: machine + 1
};

struct Model {
  struct State {
    Machine m[N];
    Cluster c[C];
    uint8_t wiped, wrong;
  };
  Config c;
  explicit Model(Config k) : c(k) {}

  void init(std::vector<State>& v) {
    State s;
    memset(&s, 0, sizeof s);
    v.push_back(s);
  }

  static bool has_seeds(const Machine& m) { return m.told >= seeded; }
  static bool is_lone(const Cluster& c) { return (c.members & (c.members - 1)) == 0; }
  static bool shows_cluster(const State& s, int i, int j) { return i != j && s.m[j].up && s.m[j].in; }
  /// j dials i, and its cluster is one that i's address belongs to.
  static bool knows(const State& s, int j, int i) { return has_seeds(s.m[j]) || s.c[s.m[j].in].members >> i & 1; }
  bool hears(const State& s, int i, int j) const {
    return shows_cluster(s, i, j) && ((has_seeds(s.m[i]) && c.seeds_win) || (c.dialled && knows(s, j, i)));
  }
  bool is_held_back(const State& s, int i) const {
    if (!is_lone(s.c[s.m[i].in])) return false;
    return (c.stands_back && beside_used(s, i)) || (c.stops_listed && is_listed_elsewhere(s, i));
  }
  static bool is_listed_elsewhere(const State& s, int i) {
    for (int j = 0; j < N; j++)
      if (shows_cluster(s, i, j) && s.m[j].in != s.m[i].in && s.c[s.m[j].in].members >> i & 1) return true;
    return false;
  }
  static bool beside_used(const State& s, int i) {
    for (int j = 0; j < N; j++)
      if (j != i && has_seeds(s.m[i]) && s.m[j].up && s.m[j].in && s.m[j].in != s.m[i].in && s.c[s.m[j].in].used)
        return true;
    return false;
  }
  static int fresh(const State& s) {
    for (int k = 1; k < C; k++)
      if (!s.c[k].members) return k;
    return 0;
  }
  /// Clusters in the order of their machines: which number one has tells nothing.
  static State numbered_anew(const State& s) {
    State t = s;
    memset(t.c, 0, sizeof t.c);
    uint8_t now[C] = {}, last = 0;
    for (Machine& m : t.m) {
      if (m.in && !now[m.in]) t.c[now[m.in] = ++last] = s.c[m.in];
      m.in = now[m.in];
    }
    return t;
  }
  static void join(State& t, int i, int k) {
    t.m[i].in = k;
    t.m[i].rejoins = 0;
    t.c[k].members |= 1 << i;
  }

  template <class F>
  void next(const State& s, F emit0) {
    const auto emit = [&](State t, uint32_t label) {
      for (Machine& m : t.m)
        if (!m.up) m.told = 0;
      for (int k = 1; k < C; k++) {
        Cluster& x = t.c[k];
        bool kept = false;
        for (int i = 0; i < N; i++) kept |= t.m[i].in == k;
        if (!kept && x.members && !is_lone(x) && x.gave_up == x.members) t.wrong = 3;
        if (!kept) memset(&x, 0, sizeof x);
        if (x.owner && (!t.m[x.owner - 1].up || t.m[x.owner - 1].in != k || is_held_back(t, x.owner - 1))) x.owner = 0;
      }
      emit0(numbered_anew(t), label);
    };
    for (int i = 0; i < N; i++) {
      const Machine& m = s.m[i];
      for (uint8_t told = alone; told <= rejoining; told++) start(s, i, told, emit);
      if (!s.wiped) {
        State t = s;
        t.m[i] = {};
        t.wiped = 1;
        emit(t, 2 | i << 8);
      }
      if (!s.wiped && m.in) {
        State t = s;
        t.m[i].up = 0;
        t.m[i].damaged = t.wiped = 1;
        emit(t, 11 | i << 8);
      }
      if (m.old) {
        State t = s;
        t.m[i].old = 0;
        emit(t, 3 | i << 8);
      }
      if (!m.up) continue;
      State down = s;
      down.m[i].up = 0;
      emit(down, 12 | i << 8);
      if (!m.in) {
        settle(s, i, emit);
        continue;
      }
      const Cluster& x = s.c[m.in];
      if (!x.used) {
        State t = s;
        t.c[m.in].used = 1;
        emit(t, 4 | i << 8);
      }
      if (!x.owner && !is_held_back(s, i) && !(m.old && c.old_locks_first)) {
        State t = s;
        t.c[m.in].owner = i + 1;
        t.c[m.in].used = 1;
        emit(t, 5 | i << 8);
      }
    }
  }

  template <class F>
  void start(const State& s, int i, uint8_t told, F& emit) {
    State t = s;
    Machine& m = t.m[i];
    const bool had_lock = m.in && s.c[m.in].owner == i + 1;
    m.up = 1;
    m.told = told;
    if (m.damaged) {
      bool has_answer = false;
      for (int j = 0; j < N; j++) has_answer |= shows_cluster(s, i, j);
      if (told != rejoining || (c.asks_member && !has_answer)) return;
      if (!has_answer && s.c[m.in].used && is_lone(s.c[m.in])) t.wrong = 4;
      m.in = m.damaged = 0;
      m.rejoins = 1;
    }
    if (m.in && told == seeded && is_lone(s.c[m.in]) && !(s.c[m.in].used && c.only_unused)) {
      if (s.c[m.in].used) t.wrong = 4;
      m.in = 0;
    }
    if (m.in && told == rejoining && (is_lone(s.c[m.in]) || !c.lone_rejoins))
      for (int j = 0; j < N; j++)
        if (j != i && s.m[j].up && s.m[j].in && s.m[j].in != m.in) {
          State u = t;
          u.c[m.in].gave_up |= 1 << i;
          u.m[i].old = had_lock;
          join(u, i, s.m[j].in);
          return emit(u, 6 | i << 8);
        }
    emit(t, 1 | i << 8 | told << 16);
  }

  /// A node without a cluster.
  template <class F>
  void settle(const State& s, int i, F& emit) {
    uint8_t heard = 0, used = 0;
    for (int j = 0; j < N; j++)
      if (hears(s, i, j)) {
        heard |= 1 << s.m[j].in;
        if (s.c[s.m[j].in].used) used |= 1 << s.m[j].in;
      }
    State t = s;
    if (used & (used - 1)) {  // it can't choose
      t.m[i].up = 0;
      return emit(t, 7 | i << 8);
    }
    if (heard) {
      join(t, i, __builtin_ctz(used ? used : heard));
      return emit(t, 8 | i << 8);
    }
    const int k = s.m[i].rejoins && c.only_joins ? 0 : fresh(s);
    if (!k || (s.m[i].told == shared_name && c.one_address)) return;
    for (int j = 0; j < N; j++)
      if (shows_cluster(s, i, j) && s.m[i].told == shared_name && s.m[j].told == shared_name) t.wrong = 5;
    if (!has_seeds(s.m[i]) || !c.seeds_win) {
      for (int j = 0; j < N; j++)
        if (shows_cluster(s, i, j) && (has_seeds(s.m[i]) || knows(s, j, i))) t.wrong = has_seeds(s.m[i]) ? 1 : 2;
      if (s.m[i].rejoins) t.wrong = 6;
      join(t, i, k);
      return emit(t, 9 | i << 8);
    }
    for (int j = 0; j < N; j++)
      if (!s.m[j].up || s.m[j].in || !has_seeds(s.m[j]) || s.m[j].rejoins) return;
    for (int j = 0; j < N; j++) join(t, j, k);
    emit(t, 10);
  }

  const char* check(const State& s) {
    switch (s.wrong) {
      case 1:
        return "a founder beside its seeds' cluster";
      case 2:
        return "two clusters after a new disk";
      case 3:
        return "all members gave up one cluster";
      case 4:
        return "acknowledged value lost";
      case 5:
        return "two clusters from one seed name";
      case 6:
        return "a rejoining node founds an empty cluster";
    }
    for (int k = 1; k < C; k++) {
      const int i = s.c[k].owner - 1;
      if (i < 0) continue;
      if (s.m[i].old) return "one lock, two owners";
      for (int l = 1; l < C; l++)
        if (l != k && s.c[l].owner && is_lone(s.c[k]) && (beside_used(s, i) || is_listed_elsewhere(s, i)))
          return "one lock, two owners";
    }
    return nullptr;
  }

  void show(uint32_t l, const State&, const State& t) {
    static const char* what[] = {"",         "starts",         "gets a new disk", "old command ends",
                                 "value",    "takes the lock", "goes over",       "ends: two clusters",
                                 "joins",    "founds alone",   "all found",       "is damaged",
                                 "goes down"};
    static const char* told[] = {"", "bootstrap", "one name for all", "seeds", "seeds and --rejoin"};
    printf("%c %s %s  [", char('a' + (l >> 8 & 255)), what[l & 255], told[l >> 16 & 255]);
    for (const Machine& m : t.m) printf(" %s%d", m.up ? "" : "-", m.in);
    printf(" ]\n");
  }
};

int main() {
  explore_variants<Model, Config>({
      {"founding: 3 machines, settings in any order, 1 wipe", {}, safe},
      {"drop F1", {.seeds_win = false}},
      {"drop F2", {.dialled = false}},
      {"drop F3, unused", {.only_unused = false}},
      {"drop F5", {.stands_back = false}},
      {"drop --rejoin 3", {.lone_rejoins = false}},
      {"drop --rejoin 5", {.old_locks_first = false}},
      {"drop the stop of a listed founder", {.stops_listed = false}},
      {"drop the member's answer", {.asks_member = false}},
      {"drop that a rejoin founds nothing", {.only_joins = false}},
      {"drop one address per seed", {.one_address = false}},
  });
}
