// Jobs as this node sees them: which runners are here, which claims name our session and have to be started, what the
// runs came to. A run starts only while our lease is valid, and only under the epoch that its claim names
// (docs/services/jobs.md). That a scheduled time runs at most once rests on it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/jobs/local_jobs.hpp"

namespace coterie::engine {

class job_calls final : public proposer {
 public:
  job_calls(context& c, outbox& o, session& s, local_jobs& l, const std::optional<replica>& r)
      : ctx_(c), outbox_(o), session_(s), local_(l), replica_(r), places_(c.opt->job_places) {}

  std::uint32_t concurrency() const { return places_; }
  void add_runner(call_id, const wire::add_runner&);
  void set_places(call_id, const wire::set_places&);
  void finish(call_id, const wire::finish_job&);
  void end_runner(const cancel_call&);

  void on_answer(const outbox::answered&) override;
  void on_claimed(const machine::run_claimed&);
  void on_cancelled(const machine::run_cancelled&);
  void on_finished(const machine::run_finished&);
  void on_session();  ///< a new epoch is open: tell it which runners are here
  void on_renewed() { start_pending(); }
  void tick() { start_pending(); }
  /// How many runs begin here at once, when that is news to the log.
  void tell_places();
  instant next_wake() const { return pending_.empty() || !session_.valid() ? never : pending_.begin()->first; }
  void on_lapsed(session_epoch old);
  void on_ended(session_epoch e) { left_.erase(e); }
  /// A Close of a session of this process that was given up: it says which runs had begun.
  void complete(machine::close_session&) const;
  void on_installed(const machine::machine&);
  /// No run begins here: other nodes get them.
  void close(std::string why);
  void open() {
    closed_.reset();
    local_.open();
  }
  void ask_to_stop();
  /// No end of a run is on its way to the log.
  bool has_told_all() const { return finishing_.empty(); }
  bool is_running() const { return !running_.empty(); }
  /// Returns true if a drain has nothing to wait for. It does not wait for abandoned runs.
  bool idle() const;
  /// Returns true if a run of a bounded runner is executing, or its outcome is not committed yet.
  bool has_bounded_run() const;

 private:
  struct runner {
    call_id stream;
    bool apart = false;  // its runs take no place
    bool local_only = false;
    bool bounded = false;
  };
  struct run {
    std::string job;
    runner by;
    wall_time began;
    bool told_to_stop = false;  // not by a person: it may be the cluster's again
    bool is_abandoned = false;
  };
  void start_pending();
  bool lacks_slot(const runner&) const;
  instant begin_of(const machine::run_claimed&) const;
  void tell(machine::command_body body);
  void announce(const std::string& name);
  void hand_back(const machine::job_run_record&, std::string why);

  context& ctx_;
  outbox& outbox_;
  session& session_;
  local_jobs& local_;
  const std::optional<replica>& replica_;
  std::map<std::string, runner> runners_;
  std::uint32_t places_;         // for runs
  bool places_are_news_ = true;  // to the log, maybe
  std::optional<ticket> telling_places_;
  std::map<call_id, std::string> runner_of_;              // by stream
  std::set<std::string> announced_;                       // runners that the present session has in the log
  std::map<ticket, std::string> announcing_;              // what is on its way to the log
  std::set<std::string> busy_;                            // the same by runner: one command at a time for each
  std::multimap<instant, machine::run_claimed> pending_;  // claimed for us: when they begin, given a valid lease
  std::map<std::uint64_t, run> running_;                  // by fence, of the present epoch
  std::map<std::uint64_t, bool> seen_;  // runs of the present epoch, not over in the log; true = it has begun
  std::map<session_epoch, std::vector<std::uint64_t>> left_;  // given up, not closed yet: what had begun there
  // The fencing token and the runner's stream of each run of an earlier session that still occupies a slot.
  std::map<std::uint64_t, call_id> orphans_;
  struct ending {
    call_id call;
    std::uint64_t fence = 0;
    bool bounded = false;
  };
  std::map<ticket, ending> finishing_;
  std::optional<std::string> closed_;  // why no run begins here
};

}  // namespace coterie::engine
