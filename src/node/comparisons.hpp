// Compares the replicas (docs/internals/decisions/0041-replicas-are-compared.md). Each node scans its state at a marker
// in the log, gossips its report, and judges the reports of all. Only a health condition, the log and a recheck of the
// queues depend on the result.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "kernel/kernel.hpp"
#include "node/protocol.hpp"
#include "node/state_scan.hpp"
#include "services/queues/queue_loader.hpp"

namespace coterie::engine {

class comparisons {
 public:
  comparisons(kernel& k, state_scan& scan, queue_loader& queues)
      : k_(k), scan_(scan), queues_(queues), stored_(k.initial.comparisons) {}

  void on_call(const admitted_call&, const wire::request&);
  /// Handles the marker at which the replica has paused. Returns false if there is none.
  bool take_marker();
  void on_datum(const swim::user_datum&);
  void chore();
  void add_condition(wire::conditions&) const;

 private:
  void note(const scan_report&);
  bool takes_part(node_id) const;
  void start_if_due();
  void publish();
  std::optional<scan_report> report_of(node_id) const;
  /// Returns why a member will have no result, or an empty string if it has one or may still get one.
  std::string obstacle_of(node_id, const std::optional<scan_report>&) const;
  wire::comparison_info evaluate() const;
  void conclude(const wire::comparison_info&);
  void clear_suspects(const wire::comparison_info&);
  void log_result(const wire::comparison_info&, const wire::compared_member& own);
  void store();

  kernel& k_;
  state_scan& scan_;
  queue_loader& queues_;
  comparison_history stored_;
  comparison_marker newest_;  // A newer marker replaces the comparison in progress.
  instant last_progress_{};   // of any member
  bool has_new_results_ = false;
  log_index logged_;
  scan_report published_;
  instant next_progress_report_{};
  /// A node that has just started may be part of a deployment, during which few members could be compared.
  instant next_proposal_ = k_.ctx.now.steady + std::min<duration>(k_.opt.verify_interval, 10min);
};

}  // namespace coterie::engine
