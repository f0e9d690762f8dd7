// Genesis from a DNS name and an expected number of founders (docs/internals/membership.md 2.1).
// Run:  sh run founding_by_name
//
// Abstractions:
//  - A node gets a new DNS answer each time that it looks, and any of the addresses in it may be silent. This covers
//    answers that differ between nodes, change, or are incomplete, and every partition.
//  - A node that loses its disk takes no further step, and continues as another of the model's nodes.
//  - Messages stay deliverable for ever, and ballots are unique. genesis.cpp models the writes that ensure the latter.
//  - A node that finds a cluster joins it and takes no further step here. founding.cpp models that rule.
#include <bit>

#include "variants.hpp"

constexpr int expected = 3, max_nodes = 2 * expected, max_ballots = 3;

struct Model : NamedSteps {
  // The environment
  int nodes = 2 * expected - 1, ballots = 2;
  unsigned complete = 0;   // These nodes always get the addresses of all nodes.
  unsigned old = 0;        // These nodes run a version that does not know the count.
  bool must_form = false;  // Reports the first cluster, to show that the rules permit one.

  // The rules
  bool no_fewer = true;       // A node reports no set that is smaller than the count.
  bool no_subset = true;      // A node that sees too many nodes reports no set.
  bool all_respond = true;    // A node reports no set while an address in its answer is silent.
  bool by_id = true;          // A node with two addresses counts once.
  bool same_set = true;       // A node promises only a ballot of the set that it reports.
  bool only_counting = true;  // Only nodes that know the count are founders.
  bool unanimous = true;      // All founders must accept the record.
  bool repropose = true;      // The accepted record of the highest ballot is proposed again.
  bool no_bootstrap = true;   // A node that sees only itself ignores `bootstrap`.

  struct Ballot {
    uint8_t founders, promises, accepts;  // sets of nodes
    uint8_t highest;                      // the highest ballot that a promise reported as accepted
    uint8_t record;                       // the ballot that created the proposed record, or 0
  };
  struct State {
    Ballot ballot[max_ballots + 1];  // Ballots count from 1.
    uint8_t promised[max_nodes], accepted[max_nodes];
    uint8_t alone;  // the nodes that formed a cluster by themselves
  };

  bool reports[max_nodes][1 << max_nodes] = {};

  static bool has(unsigned set, int node) { return set >> node & 1; }
  static int size(unsigned set) { return std::popcount(set); }
  unsigned everybody() const { return (1u << nodes) - 1; }

  // Returns whether a node reports `set` when `responding` of the nodes in its answer respond. `twice` of those do so
  // at two addresses.
  bool may_report(unsigned answer, unsigned responding, int twice, unsigned set) const {
    if (all_respond && responding != answer) return false;
    if (only_counting && (responding & old)) return false;
    const int count = size(responding) + (by_id ? 0 : twice);
    if (count > expected) return !no_subset && size(set) == expected && (set & ~responding) == 0;
    return set == responding && (count == expected || !no_fewer);
  }

  void list_reports(int node) {
    for (unsigned answer = has(complete, node) ? everybody() : 1; answer <= everybody(); answer++)
      for (unsigned responding = answer; responding; responding = (responding - 1) & answer)
        for (int twice = 0; twice <= size(responding); twice++)
          for (unsigned set = responding; set; set = (set - 1) & responding)
            reports[node][set] |= has(set, node) && may_report(answer, responding, twice, set);
  }

  bool has_proposer(unsigned set) const {
    for (int node = 0; node < nodes; node++)
      if (reports[node][set] && !has(old, node)) return true;
    return false;
  }

  // Each initial state assigns a set of founders to every ballot.
  void init(std::vector<State>& states) {
    for (int node = 0; node < nodes; node++) list_reports(node);
    states.push_back({});
    for (int b = 1; b <= ballots; b++) {
      std::vector<State> longer;
      for (State s : states)
        for (unsigned set = 1; set <= everybody(); set++) {
          // If all nodes are alike, the first ballot can be of the first nodes.
          if (!has_proposer(set) || (b == 1 && !complete && (set & (set + 1)))) continue;
          s.ballot[b].founders = set;
          longer.push_back(s);
        }
      if (!longer.empty()) states = longer;
    }
  }

  template <class F>
  void next(const State& s, F emit) {
    for (int node = 0; node < nodes; node++) {
      if (has(s.alone, node)) continue;
      if (!no_bootstrap && !s.accepted[node] && !has(complete, node)) {
        State t = s;
        t.alone |= 1 << node;
        emit(t, step("node %d sees only itself and forms a cluster", node));
      }
      for (int b = 1; b <= ballots; b++)
        if (has(s.ballot[b].founders, node) && b >= s.promised[node]) respond(s, node, b, emit);
    }
  }

  template <class F>
  void respond(const State& s, int node, int b, F& emit) {
    State t = s;
    Ballot& x = t.ballot[b];
    t.promised[node] = b;
    if (x.record) {
      if (!has(s.ballot[x.record].founders, node)) return;
      t.accepted[node] = b;
      x.accepts |= 1 << node;
      return emit(t, step("ballot and node %02d: accept", 10 * b + node));
    }
    if (has(x.promises, node) || (same_set && !has(old, node) && !reports[node][x.founders])) return;
    x.promises |= 1 << node;
    if (repropose && s.accepted[node] > x.highest) x.highest = s.accepted[node];
    if (x.promises == x.founders) x.record = x.highest ? s.ballot[x.highest].record : b;
    emit(t, step("ballot and node %02d: promise", 10 * b + node));
  }

  const char* check(const State& s) const {
    unsigned chosen = 0;
    for (const Ballot& x : s.ballot) {
      const int quorum = unanimous ? size(x.founders) : size(x.founders) / 2 + 1;
      if (x.record && size(x.accepts) >= quorum) chosen |= 1 << x.record;
    }
    if (size(chosen) + size(s.alone) > 1) return "two clusters";
    return chosen && must_form ? "a cluster forms" : nullptr;
  }
};

int main() {
  constexpr unsigned four = 0b111100;  // Of six nodes, these leave too few others to form a cluster.
  explore_variants<Model>({
      {"5 nodes, any answers, 3 ballots", {.ballots = 3}, safe},
      {"5 nodes, progress", {.must_form = true}},
      {"5 nodes, drop no fewer", {.no_fewer = false}},
      {"5 nodes, drop count by id", {.by_id = false}},
      {"5 nodes, drop all accept", {.unanimous = false}},
      {"5 nodes, drop repropose", {.repropose = false}},
      {"5 nodes, drop no bootstrap", {.no_bootstrap = false}},
      {"6 nodes, 4 with complete answers", {.nodes = 6, .complete = four}, safe},
      {"6 nodes, drop no subset", {.nodes = 6, .complete = four, .no_subset = false}},
      {"6 nodes, drop all respond", {.nodes = 6, .complete = four, .all_respond = false}},
      {"6 nodes, drop same set", {.nodes = 6, .complete = four, .same_set = false}},
      {"6 nodes, 4 of an old version", {.nodes = 6, .complete = four, .old = four}, safe},
      {"6 nodes, drop old versions do not count", {.nodes = 6, .complete = four, .old = four, .only_counting = false}},
      {"6 nodes, any answers, against the assumption", {.nodes = 6}},
  });
}
