// Jobs, judged from two sides: what the log says of each scheduled time, and what clients of runners see
// (docs/services/jobs.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "services/jobs/types.hpp"
#include "sim/committed_log.hpp"

namespace coterie::sim {

/// Every scheduled time is accounted for: by a run, or by an outcome that the job's policies and the state of the
/// cluster explain. No run starts twice, none beside another where the job forbids that, and what was lost is started
/// again where the job asks for it.
class job_checker {
 public:
  job_checker(world&, committed_log&);

  // ---- the clients' side ----
  void started(std::size_t node, const machine::job_run_record&);
  void started_by_client(const machine::job_run_record&);
  /// The run's code has ended.
  void ended(std::uint64_t fence) { executing_.erase(fence); }
  /// With all that it ran.
  void process_ended(std::size_t node);
  /// Some clock left the assumed bound: runs may overlap then, and still start once.
  void clocks_lie() { exclusion_ = false; }
  std::uint64_t starts() const { return starts_.size(); }

  // ---- the log's side ----
  void agreed(const committed_log::item&);
  void after_step(std::size_t node);  ///< notes who leads
  /// A lost run that is not started again, though its job wants that; empty = none.
  std::string unrepeated() const;
  /// A run of that time or an older one began a moment ago: the places for runs are taken by what is to be made up for,
  /// the oldest first.
  bool makes_up(wall_time) const;

 private:
  using time = wall_time;
  /// Scheduled time, attempt, version: after the log's time was set back two versions may owe the same time.
  using owed_key = std::tuple<time, std::uint32_t, std::uint64_t>;
  static owed_key owed_key_of(const machine::job_run_record& r, std::uint32_t attempt) {
    return {r.scheduled, attempt, r.version};
  }
  struct account {
    std::uint64_t version = 0;
    machine::job_config config;
    std::uint64_t since = 0;                    ///< the fence before that of its first run
    std::optional<time> due{};                  ///< the first scheduled time that nothing is known of
    std::uint32_t rules = 0;                    ///< of its zone, by which that was worked out
    std::optional<time> last{};                 ///< the newest time that something is known of
    std::set<std::uint64_t> running{};          ///< fences
    std::map<owed_key, bool> lost{};            ///< to be started again; given back?
    std::map<owed_key, virtual_time> failed{};  ///< the same, of runs that failed just then
    virtual_time claimed{};                     ///< when a run of it was, the last time
    time claimed_time{};                        ///< and of what time it is
    bool set_back = false;        ///< the log's time was: which of its times were claimed before, the machine knows
    std::size_t most_failed = 0;  // that waited for a retry at a time
  };
  bool may_owe(const machine::job_run_record&, const account&) const;
  struct execution {
    std::optional<std::size_t> node;  ///< A client has none.
    std::string job;
    std::uint64_t version;
    session_epoch session;
  };
  struct start {
    std::string node;
    time claimed;
    std::uint64_t fence = 0;
  };
  struct process {
    std::size_t node = 0;
    std::optional<virtual_time> ended;
  };

  void read_anew();
  void trace(const committed_log::item&) const;
  void fail(const std::string& job, time scheduled, const std::string& what) const;
  void changed(const std::string& id, log_index, time stamp);
  void retimed(const machine::retimed_job&, time stamp);
  void fired(const machine::job_run_record&, const committed_log::item&);
  void accounted(account&, const machine::job_run_record&, time stamp, bool replaced = false);
  void waits(const machine::job_run_record&);
  void judge_record(const account&, const machine::job_run_record&, const committed_log::item&);
  bool is_out_of_room(const account&, const std::string& job, const committed_log::item&) const;
  void judge_claim(const account&, const machine::job_run_record&, const committed_log::item&);
  void finished(const machine::job_run_record&, const std::set<session_epoch>& over);
  void drop_refused(const std::string& job, account&) const;
  static std::chrono::milliseconds delay(const std::string& job, const account&);
  bool holds(const execution&) const;
  bool is_released(std::uint64_t fence) const { return fence < released_before_ || released_.contains(fence); }
  std::string host_of(const execution&) const;
  bool offered(const std::string& runner) const;

  world& world_;
  committed_log& log_;
  time stamp_;
  bool exclusion_ = true;
  bool was_set_back_ = false;                        ///< the log's time, ever
  std::map<std::string, virtual_time> not_offered_;  ///< when no node had that runner, the last time
  /// Job, version, scheduled time, attempt, by hand.
  using start_key = std::tuple<std::string, std::uint64_t, std::int64_t, std::uint32_t, bool>;
  static start_key key_of(const machine::job_run_record& r) {
    return {r.job, r.version, r.scheduled.time_since_epoch().count(), r.attempt, r.by_hand};
  }
  std::map<start_key, start> starts_;
  std::set<std::uint64_t> client_starts_;         // fencing tokens
  std::map<std::uint64_t, execution> executing_;  // by fence
  std::uint64_t released_before_ = 0;             // a fencing token
  std::set<std::uint64_t> released_;              // runs that may overlap with later ones, because an operator says so
  std::map<std::uint64_t, virtual_time> ahead_;  // runs that were claimed ahead: not to begin before, by fence
  std::map<std::string, account, std::less<>> accounts_;
  std::map<session_epoch, process> sessions_;
  std::map<std::uint64_t, virtual_time> leads_since_;  // by term
};

}  // namespace coterie::sim
