// Which node begins which run (docs/services/jobs.md, "Where a run goes"): nobody owns a job between its times. For
// leaders only: apply looks no further than at whether the node may run it.
#pragma once

#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <vector>

#include "machine/registry.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {

/// Of a run that is owed. Without a node it is skipped.
fire_job next_attempt(const job_run_record& run, session_epoch node);

/// Returns true if the session has all tags that the job requires. A client has its own tags, and inherits the others
/// from the node through which it opened its session. `of_node` is null if that node is unknown.
bool has_tags(const session_record&, const std::map<std::string, std::string>* of_node, const job_config&);

/// Runs that a node has, and may have.
class node_places {
 public:
  node_places(const job_table& jobs, const registry& who) : jobs_(jobs), who_(who) {}

  /// Returns the session's free slots, or 0 if the runner's own slots are full and one has a hung or cancelled
  /// handler. Runs of `apart` runners count only towards the limit on all runs of a session.
  std::size_t free(session_epoch, std::string_view runner) const;
  /// Returns true if the runner has no free slot, and a hung handler occupies one.
  bool is_blocked(session_epoch, std::string_view runner) const;
  /// Returns the active runs in the runner's own slots or, if it has none, in those of its session.
  std::vector<const job_run_record*> occupants(session_epoch, std::string_view runner) const;
  void take(session_epoch, std::string_view runner);
  /// Prefers a runner that can start at once, then one other than `before`, and then the session with the most free
  /// slots. Returns zero if all are full.
  session_epoch best(std::string_view job, std::string_view runner,
                     const std::vector<std::pair<session_epoch, node_id>>& nodes, node_id before) const;
  /// The node behind `before` in an order of the job's own, of those with a place: so each of them has its turn.
  session_epoch next_in_turn(std::string_view job, std::string_view runner,
                             const std::vector<std::pair<session_epoch, node_id>>& nodes, node_id before) const;

 private:
  bool has_full_own_slots(session_epoch, std::string_view runner) const;
  /// Returns the number of a runner's active and taken runs. The active ones are counted at the first call.
  std::size_t& own_runs(session_epoch, std::string_view runner) const;

  const job_table& jobs_;
  const registry& who_;
  std::map<session_epoch, run_count> taken_;
  mutable std::map<std::pair<session_epoch, std::string_view>, std::size_t> own_runs_;
};

class placement {
 public:
  placement(const job_table& jobs, const registry& who, const outlook& o, const limits& l)
      : jobs_(jobs), who_(who), look_(o), limits_(l), places_(jobs, who) {}

  /// Adds what is to begin, or to be recorded, the oldest first, until there are `max` commands.
  void add_to(std::vector<command_body>&, std::size_t max);
  /// Lines (job_table::lines) of jobs that are due, and no node has a place for them.
  waiting_lines take_waiting() { return std::move(waiting_); }

 private:
  using nodes = std::vector<std::pair<session_epoch, node_id>>;
  /// What the jobs of one line have in common.
  struct group {
    nodes heard;           ///< who could begin a run, if it has a place
    bool offered = false;  ///< somebody has the runner, or is on its way back with it
    outlook look;
  };
  group group_of(std::string_view line, const job_config&) const;
  wall_time full_since(session_epoch, std::string_view runner) const;
  session_epoch node_for(const job_record&, const job_run_record& owed, const group&) const;
  bool fits(const session_record&, const job_config&) const;

  /// These give false when the rest of the line has to wait.
  bool serve(const job_record&, const group&);
  bool begin_again(const job_record&, const group&);
  bool begin_due(const job_record&, const group&);
  void go_on(const job_record&);
  void give_up_expired();

  bool full() const { return out_->size() >= max_; }
  void add(fire_job f) { out_->emplace_back(std::move(f)); }

  const job_table& jobs_;
  const registry& who_;
  const outlook& look_;
  const limits& limits_;
  node_places places_;
  std::vector<command_body>* out_ = nullptr;
  std::size_t max_ = 0;
  waiting_lines waiting_;
};

}  // namespace coterie::machine
