// Whether any one machine may go now (docs/how-to/add-and-replace-nodes.md). Any node is asked; the leader
// decides, after it has tested the voters' disks, its links to them, and their links to each other. The check reserves
// nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/leader/vote_report.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/link_checks.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

/// The voters and links that health conditions take out of the fault tolerance.
struct quorum_risks {
  std::set<node_id> impaired;
  voter_pairs broken;
  std::string reason;  ///< It describes the first of them, and is empty if there are none.
};

class gate {
 public:
  gate(context& c, links& l, const swim::membership& m, std::optional<replica>& r, const names& n, link_checks& checks)
      : ctx_(c), links_(l), members_(m), replica_(r), names_(n), link_checks_(checks) {}

  /// The node sets this before its first turn.
  std::function<quorum_risks()> find_risks;

  /// Answered by replaceable_info, or refused with no_quorum.
  void ask(call_id, instant deadline);
  void cancel(call_id);
  void on_question(node_id from, const wire::gate_question&);
  void on_report(const wire::gate_report&);
  void on_probe(wire::gate_probe);
  void settle();
  bool waits() const { return !waits_.empty() || !questions_.empty() || !held_.empty(); }
  /// Returns true if this leader is the only voter, and can stop once a standby is ready to take its vote.
  bool needs_successor() const;

 private:
  struct wait {
    call_id call;
    std::uint64_t id = 0;
    instant begun, deadline, again = instant::min();
    node_id asked{};  // the leader that has had the question since then
    instant asked_since{};
  };
  /// A question that this node has to answer as the leader.
  struct question {
    node_id from;
    std::uint64_t id = 0, round = 0;
    log_index new_entry;  // The first entry after the question. A voter counts only once it has synced it.
    instant begun;
    voter_pairs unproven{};  // whose probe has not returned yet
    instant next_probes = instant::min();
  };
  /// A probe that waits for this node's test with a large frame.
  struct held_probe {
    wire::gate_probe probe;
    instant arrived;
  };
  bool pursue(wait&);
  bool settle(question&);
  void send_probes(question&);
  void pass_on(wire::gate_probe);
  wire::replaceable_info judge(const question&) const;
  /// So long a leader waits for their answers.
  duration time_of_voters() const;
  wire::replaceable_info by_gossip() const;
  std::string obstacle() const;
  void reply(const question&, wire::replaceable_info);

  context& ctx_;
  links& links_;
  const swim::membership& members_;
  std::optional<replica>& replica_;
  const names& names_;
  link_checks& link_checks_;
  std::vector<wait> waits_;
  std::vector<question> questions_;
  std::vector<held_probe> held_;
};

}  // namespace coterie::engine
