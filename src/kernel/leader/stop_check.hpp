// Serves `status --replaceable`. Any node forwards the question to the leader, which probes the voters' disks and all
// links between the voters, and then answers as tolerance.hpp decides. The check reserves nothing.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "kernel/leader/fitness.hpp"
#include "kernel/leader/health_monitor.hpp"

namespace coterie::engine {

class stop_check {
 public:
  stop_check(kernel& k, health_monitor& m) : k_(k), monitor_(m) {}

  /// Responds with replaceable_info, or fails with no_quorum.
  void ask(call_id, instant deadline);
  void cancel(call_id);
  void on_question(node_id from, const wire::gate_question&);
  void on_report(const wire::gate_report&);
  void on_probe(wire::gate_probe);
  void settle();
  bool waits() const { return !callers_.empty() || !questions_.empty() || !held_.empty(); }

 private:
  struct caller {
    call_id call;
    std::uint64_t id = 0;
    instant begun, deadline, repeat_at = instant::min();
  };
  /// A question that this node has to answer as the leader.
  struct question {
    node_id from;
    std::uint64_t id = 0;
    probe of_voters;  // Its entry is the first one after the question.
    instant begun;
    std::set<link_id> untested{};  // the links whose probe has not returned yet
    instant next_link_probes = instant::min();
  };
  /// A link probe that waits for this node's test with a large frame.
  struct held_probe {
    wire::gate_probe message;
    instant arrived;
  };

  /// These return true once they are done.
  bool pursue(caller&);
  bool pursue(question&, const health_table&);
  void send_link_probes(question&);
  void forward(wire::gate_probe);
  duration voter_timeout() const;

  kernel& k_;
  health_monitor& monitor_;
  std::vector<caller> callers_;
  std::vector<question> questions_;
  std::vector<held_probe> held_;
};

}  // namespace coterie::engine
