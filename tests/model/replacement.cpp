// When a cluster stops for a copy of itself, and resumes (docs/internals/membership.md 3.1).
//
// Two voters of the old cluster run. The third member's machine may get a copy, twice. A hello or a gossip value is
// heard in one step, and a verdict is durable at once. The network can be cut, which a first start cannot tell from a
// cluster that is gone.
#include "variants.hpp"

struct Model : NamedSteps {
  bool needs_same_place = true;  // Only a copy with the member's name and address stops the cluster.
  bool asks_first = true;        // Such a copy does not start while most of the old voters answer.
  bool gossips = true;           // A voter adopts a verdict with a higher round.
  bool dismisses = true;         // A voter that adopts a resumption is not stopped by that copy again.

  struct Voter {
    uint8_t round, successor, dismissed;  // `dismissed` is a set of copies.
  };
  struct State {
    Voter voter[2];
    uint8_t copy;  // The number of the copy that runs, or 0.
    uint8_t made, has_place, is_cut, started_beside_quorum, resumed, wrong;
  };

  void init(std::vector<State>& all) { all.push_back({}); }
  static bool is_stopped(const Voter& v) { return v.round % 2 == 1; }

  void adopt(Voter& v, uint8_t round, uint8_t successor) const {
    v.round = round;
    v.successor = successor;
    if (!is_stopped(v) && dismisses) v.dismissed |= 1 << successor;
  }
  bool hear(State& t, int i) const {
    const auto& other = t.voter[1 - i];
    if (!gossips || other.round <= t.voter[i].round) return false;
    adopt(t.voter[i], other.round, other.successor);
    return true;
  }
  bool dial(State& t, int i) const {
    auto& v = t.voter[i];
    if (!t.copy || t.is_cut || is_stopped(v) || (needs_same_place && !t.has_place)) return false;
    if (v.dismissed >> t.copy & 1) return false;
    adopt(v, v.round + 1, t.copy);
    if (!t.has_place) t.wrong = 1;
    if (t.has_place && t.started_beside_quorum) t.wrong = 2;
    return true;
  }

  template <class F>
  void next(const State& s, F emit) {
    const bool has_quorum = !is_stopped(s.voter[0]) && !is_stopped(s.voter[1]);
    for (const uint8_t has_place : {0, 1}) {
      if (s.made == 2 || (asks_first && has_place && has_quorum && !s.is_cut)) continue;
      State t = s;
      t.copy = ++t.made;
      t.has_place = has_place;
      t.started_beside_quorum = has_quorum && !s.is_cut;
      emit(t, step("a copy starts (in the member's place: %d)", has_place));
    }
    State cut = s;
    cut.is_cut = !s.is_cut;
    emit(cut, step("the link to the copy changes (cut: %d)", cut.is_cut));
    for (int i = 0; i < 2; i++) {
      if (State t = s; dial(t, i)) emit(t, step("voter %d dials the member's address", i));
      if (State t = s; hear(t, i)) emit(t, step("voter %d hears gossip", i));
      if (State t = s; is_stopped(s.voter[i]) && s.voter[i].round < 7) {
        t.resumed |= 1 << s.voter[i].successor;
        adopt(t.voter[i], s.voter[i].round + 1, s.voter[i].successor);
        emit(t, step("an operator resumes on voter %d", i));
      }
    }
  }

  const char* check(const State& s) {
    if (s.wrong == 1) return "a drill elsewhere stops production";
    if (s.wrong == 2) return "a connected drill stops production";
    for (int i = 0; i < 2; i++) {
      const auto &v = s.voter[i], &other = s.voter[1 - i];
      if (State t = s; hear(t, 0) || hear(t, 1)) continue;
      if (is_stopped(v) != is_stopped(other)) return "half of the cluster serves";
      if (s.made == 1 && is_stopped(v) && s.resumed) return "a resumed cluster stops for the same copy";
    }
    return nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"replacement: 2 voters, 2 copies", {}, safe},
      {"drop the same name and address", {.needs_same_place = false}},
      {"drop the check at the first start", {.asks_first = false}},
      {"drop gossip", {.gossips = false}},
      {"drop the dismissal", {.dismisses = false}},
  });
}
