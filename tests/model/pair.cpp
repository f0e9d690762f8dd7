// Two nodes that transfer the only vote when they stop, when they are passive, and at an operator's request
// (docs/internals/consensus.md 1.4).
// Run:  sh run pair
//
// Either node may stop, announce a stop and resume, time out, crash and start again, at any step and any number of
// times. So may an operator passivate or activate a machine, or choose the voter. Messages may be delayed for ever. The
// configurations follow one cycle, so a number identifies each: node 0 votes, joint, node 1 votes, joint. Terms are
// reduced to whether a log has an entry of the newest one.
#include <algorithm>
#include <utility>

#include "variants.hpp"

struct Pair : NamedSteps {
  bool transfers = true;               // The only voter waits for a running partner to take its vote.
  bool uses_joint = true;              // The change passes through a joint configuration.
  bool asks_again = true;              // Only an answer that follows the beginning of the stop counts.
  bool skips_stopping = true;          // A member that is known to be stopping does not take the vote.
  bool giver_stays = true;             // The old voter stays until the change is committed.
  bool taker_stays = true;             // So does the new one.
  bool giver_campaigns = true;         // The old voter campaigns until it knows that the change is committed.
  bool joint_names_none = true;        // The status names no last voter from a joint configuration.
  bool obeys_requests = true;          // A running voter gives its vote to the node that an operator has chosen.
  bool leaves_passive = true;          // It also gives it away when its own machine is passive.
  bool needs_active = true;            // Its partner's machine must then be active.
  bool choice_prevails = true;         // A passive voter that an operator has chosen keeps its vote.
  bool asks_when_running = true;       // Only an answer that follows the request or the passivation counts.
  bool standby_waits = true;           // A standby never takes the vote itself, even if it is chosen or active.
  bool partner_lacks_setting = false;  // Node 1 neither transfers its vote nor waits for a change.

  enum Phase : uint8_t { off, running, stopping, announced };
  enum Harm : uint8_t { none, outage, partner_was_down, partner_was_stopping };
  static constexpr uint8_t nobody = 2;
  struct Log {
    uint8_t conf, writes;
    bool operator==(const Log&) const = default;
  };
  struct Node {
    Phase phase;
    Log memory, disk;    // A leader sends entries before it has synced them.
    bool has_term;       // Its log has an entry of the newest term.
    bool is_settled;     // It knows that its configuration is committed.
    bool is_heard;       // The leader knows of its stop, and has closed its session.
    bool is_closed;      // It has learned that.
    bool offered_alone;  // Its partner has been off since before it began to offer its vote.
    bool is_passive;     // Its machine is passive, as a node or in all its instances.
  };
  struct State {
    Node node[2];
    uint8_t leader, acknowledged;
    uint8_t chosen;   // The operator has asked for this voter, and that request has not expired.
    bool has_answer;  // The leader believes that its partner has caught up.
    bool has_fault;   // A node has crashed or timed out since both were last in step.
    Harm harm;
  };

  static bool is_joint(int conf) { return conf % 2 == 1; }
  static int incoming(int conf) { return (conf + 1) / 2 % 2; }
  static bool votes(int conf, int n) { return is_joint(conf) || incoming(conf) == n; }
  static bool leads_alone(const Log& log, int n) { return !votes(log.conf, 1 - n); }
  static bool is_changing(const Node& n) { return is_joint(n.memory.conf) || !n.is_settled; }
  static bool is_done(const Node& n) { return n.phase == off || n.phase == announced; }
  bool has_setting(int n) const { return !(partner_lacks_setting && n == 1); }

  void init(std::vector<State>& all) {
    const Node n{running, {4, 0}, {4, 0}, true, true, false, false, false, false};
    all.push_back({{n, n}, 0, 0, nobody, false, false, none});
  }

  // These Raft steps return false if they are not possible.
  bool elect(State& s, int n) const {
    auto &self = s.node[n], &other = s.node[1 - n];
    const int conf = self.memory.conf;
    const auto rank = [](const Node& x) { return std::pair(x.has_term, x.memory.conf + x.memory.writes); };
    if (self.phase == off || s.leader == n) return false;
    if (!votes(conf, n) && (self.is_settled || !giver_campaigns)) return false;
    if (votes(conf, 1 - n) && (other.phase == off || rank(self) < rank(other))) return false;
    s.leader = n;
    s.has_answer = other.has_term = false;
    self.has_term = true;
    self.disk = self.memory;
    return true;
  }
  static bool replicate(State& s) {
    if (s.leader == nobody || s.node[1 - s.leader].phase == off) return false;
    auto &leader = s.node[s.leader], &other = s.node[1 - s.leader];
    other.memory = other.disk = leader.memory;
    other.has_term = true;
    other.is_settled = leader.is_settled;
    other.is_closed = other.is_heard;
    s.has_answer = true;
    if (!is_changing(leader) && other.phase == running) s.has_fault = false;
    return true;
  }
  static bool commit(State& s) {
    if (s.leader == nobody) return false;
    auto &leader = s.node[s.leader], &other = s.node[1 - s.leader];
    const int conf = leader.memory.conf;
    if (votes(conf, s.leader) && leader.disk != leader.memory) return false;
    if (votes(conf, 1 - s.leader) && !(other.has_term && other.disk == leader.memory)) return false;
    s.acknowledged = std::max(s.acknowledged, leader.memory.writes);
    leader.is_settled = !is_joint(conf);
    if (is_joint(conf))
      leader.memory.conf++;
    else if (!votes(conf, s.leader))
      s.leader = nobody;
    return true;
  }
  static void exit(State& s, int n) {
    auto& self = s.node[n];
    self = {off, self.disk, self.disk, self.has_term, false, self.is_heard, false, false, self.is_passive};
    if (s.leader == n) s.leader = nobody;
  }
  static void start(State& s, int n) {
    s.node[n].phase = running;
    s.node[n].is_heard = s.node[n].is_closed = s.node[n].offered_alone = s.node[1 - n].offered_alone = false;
  }

  bool offers_vote(const State& s, int n) const {
    return transfers && has_setting(n) && s.node[n].phase >= stopping && leads_alone(s.node[n].memory, n);
  }
  bool has_successor(const State& s, int n) const {
    const auto &self = s.node[n], &other = s.node[1 - n];
    if (!has_setting(n) || self.phase != running || s.leader != n || !leads_alone(self.memory, n)) return false;
    if (obeys_requests && s.chosen == 1 - n) return true;
    if (choice_prevails && s.chosen == n) return false;
    return leaves_passive && self.is_passive && has_setting(1 - n) && !(needs_active && other.is_passive);
  }
  /// Returns the node that should have the vote, or nobody if either may have it.
  static int wanted_voter(const State& s) {
    if (s.chosen != nobody) return s.chosen;
    return s.node[0].is_passive == s.node[1].is_passive ? nobody : s.node[0].is_passive;
  }
  bool transfer(State& s, int n) const {
    auto &self = s.node[n], &other = s.node[1 - n];
    if (s.leader != n || !self.is_settled || !(offers_vote(s, n) || has_successor(s, n))) return false;
    if (!s.has_answer || (skips_stopping && other.is_heard)) return false;
    self.memory.conf += uses_joint ? 1 : 2;
    self.is_settled = false;
    if (self.offered_alone) s.harm = partner_was_down;
    if (other.phase == announced) s.harm = partner_was_stopping;
    return true;
  }
  bool may_finish(const State& s, int n) const {
    const auto &self = s.node[n], &other = s.node[1 - n];
    if (s.leader == 1 - n && !self.is_closed) return false;
    if (offers_vote(s, n) && other.phase != off && !other.is_heard) return false;
    const bool stays = has_setting(n) && (incoming(self.memory.conf) == n ? taker_stays : giver_stays);
    return !(stays && is_changing(self));
  }

  template <class F>
  void next(const State& s, F emit) {
    const auto attempt = [&](uint32_t label, auto change) {
      State t = s;
      if (!change(t)) return;
      if (t.leader == nobody) t.has_answer = false;
      for (int n = 0; n < 2; n++) {
        if (!has_successor(t, n) || has_successor(s, n)) continue;
        t.node[n].offered_alone = t.node[1 - n].phase == off;
        if (asks_when_running) t.has_answer = false;
      }
      if (std::min(t.node[0].disk.conf, t.node[1].disk.conf) >= 8)
        for (auto& n : t.node) n.memory.conf -= 4, n.disk.conf -= 4;
      emit(t, label);
    };
    attempt(step("the leader replicates its log"), replicate);
    attempt(step("the leader commits"), commit);
    attempt(step("the operator's choice expires"), [](State& t) { return std::exchange(t.chosen, nobody) != nobody; });
    for (int n = 0; n < 2; n++) {
      const auto &self = s.node[n], &other = s.node[1 - n];
      const auto when = [&](bool is_possible, const char* format, auto change) {
        if (is_possible) attempt(step(format, n), [&](State& t) { return change(t, t.node[n]), true; });
      };
      attempt(step("node %d is elected", n), [&](State& t) { return elect(t, n); });
      when(self.phase != off, "node %d syncs", [](State&, Node& x) { x.disk = x.memory; });
      when(s.leader == n && self.memory.writes == 0, "node %d appends a write",
           [](State&, Node& x) { x.memory.writes++; });
      when(self.phase == off || self.phase == announced, "node %d starts or resumes",
           [&](State& t, Node&) { start(t, n); });
      when(self.phase == running, "node %d begins to stop", [&](State& t, Node& x) {
        x.phase = stopping;
        x.offered_alone = other.phase == off;
        if (asks_again && s.leader == n) t.has_answer = false;
      });
      when(self.phase >= stopping, "the stop of node %d becomes known", [](State&, Node& x) { x.is_heard = true; });
      when(true, "machine %d is passivated or activated", [](State&, Node& x) { x.is_passive = !x.is_passive; });
      when(s.chosen != n, "the operator chooses node %d", [&](State& t, Node&) { t.chosen = n; });
      attempt(step("node %d begins to transfer its vote", n), [&](State& t) { return transfer(t, n); });
      when(!standby_waits && self.phase == running && wanted_voter(s) == n && !votes(self.memory.conf, n),
           "node %d takes the vote", [](State&, Node& x) { x.disk.conf = x.memory.conf += 2; });
      when(self.phase == stopping && may_finish(s, n), "node %d is ready to exit", [&](State& t, Node& x) {
        x.phase = announced;
        x.is_heard = true;
        if (has_setting(n) && !s.has_fault && other.phase == running && !leads_alone(other.disk, 1 - n))
          t.harm = outage;
        if (!has_setting(n) && is_changing(self)) t.has_fault = true;
      });
      // A node that lingers may have begun another transfer, which a kill interrupts like a crash.
      when(self.phase == announced && !is_changing(self), "node %d exits", [&](State& t, Node&) { exit(t, n); });
      when(self.phase != off, "node %d crashes or times out", [&](State& t, Node&) {
        exit(t, n);
        t.has_fault = true;
      });
    }
  }

  // Both nodes run, and nothing fails any more.
  bool recovers(State s) const {
    for (int n = 0; n < 2; n++) start(s, n);
    for (int round = 0; round < 6; round++) {
      if (s.leader == nobody && !elect(s, 0) && !elect(s, 1)) return false;
      s.node[s.leader].disk = s.node[s.leader].memory;
      replicate(s);
      commit(s);
    }
    return s.leader != nobody && !is_changing(s.node[s.leader]) && s.node[s.leader].memory.writes >= s.acknowledged;
  }

  // Both nodes run, nothing fails any more, and the operator does nothing more.
  const char* follows_operator(State s) const {
    for (int n = 0; n < 2; n++) start(s, n);
    int transfers_begun = 0;
    for (int round = 0; round < 12; round++) {
      if (s.leader == nobody && !elect(s, 0) && !elect(s, 1)) return "a transfer ends without a leader";
      s.node[s.leader].disk = s.node[s.leader].memory;
      replicate(s);
      transfers_begun += transfer(s, s.leader);
      commit(s);
    }
    if (transfers_begun > 1) return "the vote moves back and forth";
    const int wanted = wanted_voter(s);
    if (wanted == nobody || s.leader == wanted || !has_setting(1 - wanted)) return nullptr;
    if (s.chosen != nobody) return "the vote ignores the operator's choice";
    return has_setting(wanted) ? "the vote stays on the passive machine" : nullptr;
  }

  const char* check(const State& s) const {
    if (s.harm == outage) return "a graceful stop takes the partner down";
    if (s.harm == partner_was_down) return "the vote goes to a node that was already down";
    if (s.harm == partner_was_stopping) return "the vote goes to a node that may be killed";
    const bool alone[2] = {leads_alone(s.node[0].disk, 0), leads_alone(s.node[1].disk, 1)};
    if (alone[0] && alone[1]) return "each node can lead alone";
    if (s.leader != nobody && s.node[s.leader].memory.writes < s.acknowledged) return "an acknowledged write is lost";
    if (!s.has_fault && is_done(s.node[0]) && is_done(s.node[1]) && !alone[0] && !alone[1])
      return "after graceful stops, neither node can start alone";
    for (const auto& n : s.node)
      if (n.phase != off && !(joint_names_none && is_joint(n.disk.conf)) && alone[1 - incoming(n.disk.conf)])
        return "the status names the wrong node";
    return recovers(s) ? follows_operator(s) : "starting both nodes does not help";
  }
};

int main() {
  explore_variants<Pair>({
      {"a pair", {}, safe},
      {"a pair in which one node lacks the setting", {.partner_lacks_setting = true}, safe},
      {"drop the transfer", {.transfers = false}},
      {"drop the joint configuration", {.uses_joint = false}},
      {"drop the new answer", {.asks_again = false}},
      {"drop the check for a stop", {.skips_stopping = false}},
      {"drop the old voter's wait", {.giver_stays = false}},
      {"drop the new voter's wait", {.taker_stays = false}},
      {"drop the old voter's campaign", {.giver_campaigns = false}},
      {"drop the doubt in a joint configuration", {.joint_names_none = false}},
      {"drop the transfer on request", {.obeys_requests = false}},
      {"drop the transfer from a passive machine", {.leaves_passive = false}},
      {"drop the check for an active partner", {.needs_active = false}},
      {"drop the precedence of a request", {.choice_prevails = false}},
      {"drop the running voter's new answer", {.asks_when_running = false}},
      {"drop the standby's wait", {.standby_waits = false}},
  });
}
