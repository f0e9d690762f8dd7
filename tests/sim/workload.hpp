// Clients of every service on every node, and what they were told. Feeds the checkers.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>

#include "linearizability/history.hpp"
#include "local/kept_locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/transactions/types.hpp"
#include "sim/checkers.hpp"
#include "sim/client_checker.hpp"
#include "sim/committed_log.hpp"
#include "sim/dispatch_checker.hpp"
#include "sim/entry_model.hpp"
#include "sim/job_checker.hpp"
#include "sim/kv_checker.hpp"
#include "sim/pipeline.hpp"
#include "sim/queue_checker.hpp"
#include "sim/roaming_client.hpp"
#include "sim/session_client.hpp"
#include "sim/share_checker.hpp"
#include "sim/time_checker.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Told in so many words that nothing was done; an outcome that is unknown is another matter.
inline bool surely_nothing(const wire::response& r) {
  const auto* f = get_if<failure>(&r);
  return f != nullptr && f->code != errc::indeterminate && f->code != errc::closed;
}

inline constexpr const char* runner_name = "runner";
inline constexpr std::array lock_names{"deploy", "import", "index"};
inline constexpr std::array queue_names{"mail", "hooks"};

/// Returns a request that resumes the queue, and removes its limits and its handler timeout.
wire::control_queue without_limits(const std::string& queue);

class workload {
 public:
  /// What a call is for: what to do with its answers.
  using handler = std::function<void(engine::call_id, const wire::response&, bool last)>;

  explicit workload(world&);
  engine::call_id call(std::size_t node, wire::request, handler);
  /// Returns an unused id for the lock checker.
  std::uint64_t new_hold() { return ++last_hold_; }
  /// A client does this now, on a node that is up; on one that is paused its call waits with the process.
  void perform(const operation&);
  /// Every node processes what it has not yet. Entries of queues that are aside are tried again, and none fails any
  /// more. Clients with sessions fall silent. The operator's requests go to `operator_node`.
  void drain(std::size_t operator_node = 0);
  /// Why the queues are not empty, in memory and on all disks, with each entry done; empty = they are.
  std::string left_in_queues(const machine::machine&);
  /// Why values are still to end, or a disk has long values that its keys do not know; empty = neither.
  std::string left_of_values(const machine::machine&);
  /// Whether any one machine may go now, as that node says.
  void ask_gate(std::size_t node, std::function<void(bool open)>);
  /// Calls that ask for nothing but an answer, all at once; `x` draws of what kind.
  void flood(std::size_t node, std::uint64_t thousands, std::uint64_t x);
  /// Calls of floods without an answer yet.
  std::size_t unanswered() const { return flooding_.size(); }
  bool has_passive_nodes() const { return !asleep_.empty(); }
  /// The process is gone: so are its clients' calls.
  void ended(std::size_t node);
  /// A node whose disk was emptied, or that comes back as somebody new, starts over.
  void forget(std::size_t node) {
    journals.forget(node);
    heals.forget(node);
    caches.forget(node);
    messages.forget(world_.name(node));
    resting_.erase(node);
  }

  /// What the clients of locks and journals called and were told.
  linearizability::history take_history() { return history_.take(); }

  /// Returns the names of all queues that have workers in this world.
  std::vector<std::string> queues_in_use() const;
  bool is_declared(const std::string& queue) const { return declared_.contains(queue); }

  counters marks;
  committed_log log;
  consensus_checker consensus;
  durability_checker durability;
  heal_checker heals;
  membership_checker membership;
  lock_checker locks;
  share_checker shares;
  job_checker jobs;
  time_checker time;
  level_checker levels;
  journal_checker journals;
  cache_checker caches;
  message_checker messages;
  kv_checker values;
  queue_checker queues;
  client_checker clients;
  dispatch_checker dispatch;
  entry_model entry_lives;
  pipeline transfers;
  bool judges_time = false;
  std::uint64_t operations = 0, acknowledged = 0, refused = 0, unsure = 0;

 private:
  struct open_call {
    std::size_t node;
    handler then;
  };
  struct lock_client {
    std::size_t node;
    std::string name;
    std::uint64_t x = 0;
    std::int64_t granted = 0;
    linearizability::recorder::id acquire = 0;  ///< in the history
    engine::call_id grant{};                    ///< the call that was granted
    std::shared_ptr<local::lock_grant> mine{};
  };
  /// A grant as the client that asked for it was told, for it or for others of its process.
  struct lock_grant {
    virtual_time until;
    std::uint64_t owner = 0;  ///< the hold by it; 0 = nobody has it now
  };

  std::int64_t now() const { return world_.now().count(); }
  void on_node(std::size_t node, duration later, std::function<void()>);  ///< unless it ended meanwhile
  void register_node(std::size_t);
  void keep_cache(std::size_t node);
  void listen(std::size_t node);

  // workload_jobs.cpp
  void offer_runner(std::size_t node);
  void withdraw_runner(const operation&);
  void run(std::size_t node, const wire::run_job&);
  void end_run(std::size_t node, std::uint64_t fence);
  void add_job(const operation&);
  void order_job(const operation&);
  void resume(const std::string& job);

  // workload_shares.cpp
  void share(const operation&);
  void use_share(std::uint64_t id);
  void end_share(std::uint64_t id);

  // workload_kv.cpp
  void use_register(const operation&);
  using seen_value = std::function<void(const linearizability::value&, std::uint64_t revision)>;
  void read_value(std::size_t node, const std::string& key, seen_value then);
  void write_value(std::size_t node, machine::change_kv);
  void compare(std::size_t node, const std::string& key, const linearizability::value& seen, std::uint64_t revision,
               const std::string& text);
  void watch_kv(std::size_t node, bool anew);

  // workload_steps.cpp
  struct group_write {
    std::uint64_t number = 0;
    std::optional<linearizability::value> from{};  ///< only if the group has this
  };
  void use_steps(const operation&);
  void write_group(std::size_t node, const std::string& prefix, machine::step_kv, const group_write&);
  void read_group(std::size_t node, const std::string& prefix, bool in_pages, seen_value then);
  void read_pages(std::size_t node, const wire::page_kv& next, std::vector<wire::kv_info> before,
                  std::function<void(const std::vector<wire::kv_info>&)> then);
  void put_ending(std::size_t node, duration lasts, std::uint64_t x);
  void read_ending(std::size_t node, const std::string& key, const std::function<wall_time()>& earliest);

  // workload_queues.cpp
  void use_queue(const operation&);
  void use_pipeline(std::size_t node, rng&);
  void add_entries(std::size_t node, const wire::add_entries&, std::uint64_t repeats);
  void order_entry(std::size_t node, const wire::order_entry&);
  void retry_aside(std::size_t node, const std::string& queue);
  void begin_worker(std::size_t node, const std::string& queue);
  void on_work(engine::call_id, const wire::response&);
  void start_stage(engine::call_id, const wire::queue_entry&);
  void end_stage(engine::call_id, std::uint64_t fence, machine::work_outcome);
  void end_entry(engine::call_id, std::uint64_t fence);
  void end_worker(std::size_t node, const std::string& queue, bool killed);

  // workload_controls.cpp
  void operate_queue(std::size_t node, const std::string& queue, rng&);
  void set_controls(std::size_t node, const std::string& queue, rng&);
  void use_notices(std::size_t node, const std::string& queue);
  void take_notices(std::size_t node);
  void lift_limits(std::size_t node);
  void list_entries(std::size_t node, const wire::list_entries&);
  void list_elsewhere(std::size_t node, const wire::list_entries&);
  void wait_for_entry(std::size_t node, std::uint64_t id);
  void change_entries(std::size_t node, const wire::change_entries&);
  void race_with_load(std::size_t node, const std::string& queue, std::uint64_t id, duration ready_in);

  void lead(std::size_t node);
  void passivate(const operation&);
  void activate(std::size_t node);
  void works(std::size_t node, const char* what);

  void lock(const operation&);
  local::kept_locks& kept(std::size_t node);
  void on_lock_answer(engine::call_id, lock_client&, const wire::response&, bool last);
  void on_granted(engine::call_id, lock_client, const wire::lock_granted&);
  void hold(lock_client);
  void end_hold(std::uint64_t, bool just_goes);
  void release(const lock_client&);
  void lost(const lock_client&);
  void append(const operation&);
  void append(std::size_t node, const std::string& journal, std::uint64_t count);
  void process(std::size_t node, const std::string& journal, const std::string& consumer, std::uint64_t x);
  void peek(const operation&);
  void read(std::size_t node, wire::request);
  void read_own(std::size_t node);
  void invalidate(const operation&);

  world& world_;
  std::map<engine::call_id, open_call> calls_;
  linearizability::recorder history_;
  std::map<std::uint64_t, lock_client> holders_;
  std::map<engine::call_id, lock_grant> grants_;
  std::map<std::size_t, std::unique_ptr<local::kept_locks>> kept_;  ///< of the host process of each node
  std::uint64_t last_hold_ = 0;
  struct share_client {
    std::size_t node;
    std::string name;
    std::uint64_t x = 0;
    std::size_t most = 1;  ///< owners at once
    std::uint64_t fence = 0;
  };
  std::map<std::uint64_t, share_client> sharers_;
  std::map<linearizability::recorder::id, lock_client> releasing_;
  std::set<engine::call_id> flooding_;
  std::vector<std::function<bool()>> step_watchers_;  ///< Each is called after every step until it returns true.
  std::uint64_t next_value_ = 0, next_message_ = 0, own_reads_ = 0;
  std::map<std::size_t, engine::call_id> runners_;  ///< the registration of each node's host
  struct job_run {
    machine::job_run_record record;
    bool stopped = false;
  };
  std::map<std::uint64_t, job_run> runs_;  ///< whose code goes on, by fence
  struct queue_worker {
    struct entry {
      std::uint64_t work = 0;  ///< as the checker knows it; 0 in the pipeline
      bool stopped = false;
    };
    std::size_t node = 0;
    std::string queue;
    std::map<std::uint64_t, entry> has{};  ///< by fence
  };
  std::map<engine::call_id, queue_worker> workers_;
  std::set<std::string> declared_;  ///< queues that have their options: those by default would outlast a run
  std::map<std::uint64_t, session_client> applications_;
  std::optional<roaming_client> roamer_;
  bool draining_ = false;
  struct rest {
    engine::call_id asked;
    bool passive = false;
  };
  std::map<std::size_t, rest> resting_;     ///< nodes that were told to be passive
  std::map<std::size_t, duration> asleep_;  ///< those that may be so after a restart, and for how long then
};

}  // namespace coterie::sim
