// Jobs of this node alone (docs/services/jobs.md, "Local jobs"): in no log, and gone with the process, or with their
// runner. They go by the rules of the cluster's jobs, for they are in a state machine of the same kind, whose log is
// this node's word.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/context.hpp"
#include "machine/machine.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/protocol.hpp"

namespace coterie::engine {

class local_jobs {
 public:
  explicit local_jobs(context& c) : ctx_(c) {}

  void add(call_id, machine::schedule_job);
  bool has(std::string_view id) const { return jobs_in(state_).all().contains(id); }
  /// Returns true if the order is for a local job, or for an active run of a removed one.
  bool takes(const wire::order_job&) const;
  const machine::machine& state() const { return state_; }
  void remove(call_id, const std::string& id);
  void order(call_id, const std::string& id, machine::job_order);
  void history(call_id, const wire::job_history&) const;
  void output(call_id, const wire::job_output&) const;
  /// Those of that runner, or all.
  std::vector<wire::job_info> list(std::string_view runner) const;

  /// Runners of this node, with the streams that their runs are told on.
  void on_runner(const std::string& name, call_id stream);
  /// With its jobs. ends_runs: its runs are told to stop by whoever offered it, and say how they ended.
  void on_runner_gone(const std::string& name, bool ends_runs);
  /// False: the run is none of these jobs'.
  bool finish(call_id, const machine::finish_run&);

  /// The node takes no work, so nothing begins. Recurring jobs skip their times, and one-time jobs wait.
  void close();
  void open();
  void ask_to_stop();
  /// Returns true if no run is active. Abandoned runs do not count.
  bool idle() const;

  void tick();
  instant next_wake() const { return jobs_in(state_).all().empty() || closed_ ? never : next_; }

 private:
  struct run {
    std::string job;
    call_id stream;
    bool told_to_stop = false;  // as the node takes no work: it may begin again later
  };
  void begin();
  machine::outlook look() const;
  void follow_clock();
  /// While the node takes no work, pauses the job if it is recurring, and ends that pause if it no longer is.
  void rest(const std::string& id);
  machine::applied apply(machine::command_body, bool of_session = false);
  void answer(call_id, const machine::answer&, wire::response);
  void on_claimed(const machine::run_claimed&);
  void keep(std::vector<machine::write>);
  wire::job_info described(const machine::job_record&) const;

  context& ctx_;
  machine::machine state_{limits()};
  static machine::limits limits();
  log_index last_;
  session_epoch session_;
  request_seq seq_;
  std::map<std::string, call_id, std::less<>> runners_;
  std::map<std::uint64_t, run> running_;      // by fence
  std::map<bytes, machine::record> on_disk_;  // histories and outputs: others have them on a disk
  std::set<std::string> resting_;             // paused as the node takes no work
  instant next_ = instant::min();
  bool closed_ = false;
};

}  // namespace coterie::engine
