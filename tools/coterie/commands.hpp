// The commands: what each is given, once the words of the user are understood, and its exit status. The folder `words`
// knows those.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connection/client.hpp"
#include "coterie/node.hpp"
#include "settings/table.hpp"

namespace coterie {
class node;
}

namespace coterie::command {

/// Options for the HTTP API, which the commands that use connection/node_view.hpp support.
struct api_options {
  std::string token_file, ca_file;  ///< Empty means COTERIE_TOKEN and COTERIE_CA.
  bool allow_http = false;
  bool is_given() const { return !token_file.empty() || !ca_file.empty() || allow_http; }
};

/// Options that every command takes.
struct common {
  std::string node;  ///< socket, directory, name or address; empty = the only one
  bool as_json = false;
  ms timeout{5'000};
  std::vector<std::string> arguments;  ///< The whole command line, without the name of the program.
  api_options api;
  client connect() const {
    if (api.is_given()) throw needs_control_connection();
    return client(find_node(node, timeout));
  }
  ms patience() const { return timeout; }
};

/// How a read may do without a majority.
struct stale_options {
  bool stale = false;         ///< as the node has it
  std::optional<ms> max_age;  ///< if that is no older; means stale
  std::optional<wire::staleness> wanted() const {
    return stale || max_age ? std::optional(wire::staleness{max_age}) : std::nullopt;
  }
};

// ---- nodes: config.cpp, settings.cpp, sample.cpp, run.cpp, dev.cpp
struct runner_options {
  std::vector<std::string> command;
  std::string user, directory;  ///< empty = the node's; ~ in front is the user's directory
  std::vector<std::pair<std::string, std::string>> environment;
  std::optional<ms> timeout;
  ms grace{5'000};
};
struct run_options : settings::values {
  std::string config;                      ///< the file
  std::optional<std::string> config_text;  ///< If it is set, the file is not read again.
  std::map<std::string, runner_options> runners;
  std::vector<std::string> given;  ///< names of those that the command line sets: the file does not change them
  std::map<std::string, std::string> from;  ///< where one was set, by its name; the others have their defaults
  bool has_key() const { return !key_file.empty() || key_data; }
};
/// Adds the settings from the environment and the file to those of the command line.
run_options configured(const run_options&);
/// The applications that a managed node serves. They decide when it stops, and signals do not.
class node_owner {
 public:
  virtual const run_options& settings() const = 0;
  virtual void on_started() = 0;
  /// Another thread calls it every second for as long as the node's event loop responds.
  virtual void on_alive() = 0;
  virtual void on_signal() = 0;
  virtual void on_failed(std::string_view why) = 0;
  /// Returns why the node should stop now, or an empty string. It is called frequently.
  virtual std::string_view reason_to_stop(const node&) = 0;

 protected:
  ~node_owner() = default;
};
int run(const common&, const run_options&, node_owner* = nullptr);
/// The settings in force, and where each comes from.
int show_config(const common&, const run_options&);
/// A file for --config that describes every setting.
int show_sample();

struct dev_options {
  unsigned nodes = 3;
  std::string data;
  bool once = false;
};
int dev(const common&, const dev_options&);

// ---- managed/
int attach(const common&);
int run_managed(const common&, const std::string& data);
int stop_managed(const common&);

// ---- init/init.cpp
struct init_options {
  std::vector<std::string> machines;  ///< Each has the form [NAME=]HOST[:PORT].
  std::string directory = "cluster";
  std::uint16_t api_port = 7420;
  std::vector<std::string> api_names;
  bool renew = false;
  ms valid_for = std::chrono::days(730);
};
int init_machines(const common&, const init_options&);

// ---- bench.cpp
struct bench_options {
  std::string what;  ///< append, read, kv, invalidate, failover, catchup, grow, lock, job, queue
  std::string data;
  std::vector<unsigned> in_flight{1, 64, 256};
  std::size_t size = 200;
  ms lasts{5'000};
  unsigned times = 10;
  std::size_t state_mib = 64;
  unsigned contenders = 8;
  unsigned nodes = 3;            ///< of read
  unsigned jobs = 10'000;        ///< that are due at once
  unsigned keys = 1'000;         ///< of kv
  bool keyed = false;            ///< append: also by nodes with a key, in turns
  bool hosted = false;           ///< append, read: by a host that has a node in its process
  std::optional<ms> read_lease;  ///< read again, with leases of that length
};
int bench(const common&, const bench_options&);

// ---- bench_membership.cpp
struct bench_membership_options {
  unsigned nodes = 48, rounds = 3;
  std::string peer;    ///< another system that is measured too: serf, or empty
  bool keyed = false;  ///< agents with a key are measured too
  ms lasts{20'000};    ///< how long the agents are watched while nothing happens
};
int bench_membership(const common&, const bench_membership_options&);

// ---- bench_cache.cpp
struct bench_cache_options {
  std::size_t entries = 10'000;
  std::vector<unsigned> threads{1, 2};
  std::string peer;  ///< another library that is measured too: caffeine, or empty
  unsigned rounds = 5;
  ms lasts{500};
};
int bench_cache(const common&, const bench_cache_options&);

// ---- key.cpp
/// Returns the content of a key file with a new cluster key.
std::string new_key_file_text();
int key_generate(const common&, const std::string& file);  ///< empty = standard output
int key_list(const common&, const std::string& file);      ///< empty = of all members
/// These three change the key files of all members. They end with 1 when one could not do it.
int key_install(const common&, const std::string& file);  ///< - = standard input
int key_use(const common&, const std::string& name, bool force);
int key_remove(const common&, const std::string& name);

// ---- members.cpp
/// A member passes if it has one of the states, one of the roles, and all of the tags. An empty list passes any member.
struct member_filter {
  std::vector<std::string> states, roles;
  std::vector<std::string> tags;  ///< KEY or KEY=VALUE
  bool empty() const { return states.empty() && roles.empty() && tags.empty(); }
};
struct members_options {
  member_filter filter;
  std::optional<std::uint32_t> wait;  ///< The number of members to wait for.
  bool watch = false;
};
int members(const common&, const members_options&);
int cluster_voters(const common&);

// ---- status.cpp
int show_status(const common&, bool is_verbose);
int show_ready(const common&, ms wait);
int show_replaceable(const common&, ms wait);
/// Shows the feature level, after holding or releasing it if `hold` is set.
int cluster_level(const common&, std::optional<bool> hold);

// ---- verify.cpp
int cluster_verify(const common&);

// ---- dashboard.cpp
int dashboard(const common&, std::uint16_t port, bool opens_browser);

// ---- events.cpp
int events(const common&, std::uint64_t since, const std::vector<std::string>& kinds);

// ---- cluster.cpp
int why(const common&, const std::string& node);
int rtt(const common&, std::vector<std::string> nodes);
int remove_member(const common&, const std::string& node);
int leave(const common&);
int activate(const common&);
int passivate(const common&, ms drain);
int cluster_transfer(const common&, const std::string& node);
/// Changes the read lease when told to, and shows it.
int cluster_read_lease(const common&, std::optional<ms> lease);
/// Without a zone it shows what is set; an empty one: any.
int cluster_lead_from(const common&, std::optional<std::string> zone);
/// Sets the key-value store's quotas that are given, and shows all quotas.
int cluster_quotas(const common&, std::optional<std::uint64_t> max_kv_keys, std::optional<std::uint64_t> max_kv_bytes);
struct cluster_init_options {
  std::vector<std::string> without;  ///< seeds
  std::string discard;               ///< a record
};
int cluster_init(const common&, const cluster_init_options&);
int cluster_resume(const common&, const std::string& id);
struct tag_options {
  std::vector<std::string> set;  ///< k=v
  std::vector<std::string> remove;
};
int tag(const common&, const tag_options&);
/// "k=v" apart; throws command_error(wrong_usage) that begins with `what`.
std::pair<std::string, std::string> parse_tag(const std::string& what, const std::string& text);

// ---- backup.cpp
struct backup_options {
  std::string file;  ///< of a snapshot
  std::string from;  ///< a data directory to recover from
  std::string data, name, bind = "127.0.0.1:7400", cluster;
  std::string config;  ///< If it is set, this configuration file supplies the four settings above.
  bool stale = false;
  std::optional<std::uint64_t> before;  ///< The first log entry that a recovery omits.
  bool verbose = false;
};
int cluster_snapshot(const common&, const backup_options&);
int cluster_restore(const common&, const backup_options&);
int cluster_recover(const common&, const backup_options&);
int home(const common&);

// ---- plugin.cpp
int plugin_list(const common&);
/// Checks a shared home, or, when that is empty, a node and its cluster. Ends with 1 when there is something to say.
int plugin_check(const common&, const std::string& shared_home);

// ---- lock.cpp
int lock_list(const common&, const std::string& name, const stale_options&);  ///< with a name: lock show
struct lock_exec_options {
  std::string name;
  std::optional<ms> wait;
  std::vector<std::string> command;
  bool shared = false;
  std::uint32_t permits = 0;  ///< of a semaphore; 0 = a lock
  ms delay{0};
  std::string label{};  ///< empty = the process
  /// For `lead`: Ctrl-C comes to us instead of the command, and a passivation leaves that time to end in order.
  bool leads = false;
};
int lock_exec(const common&, const lock_exec_options&);
/// Runs the command whenever this process leads, until a signal.
int lead(const common&, const std::string& name, const std::string& label, const std::vector<std::string>& command);
/// Ends with 1 when nobody leads.
int show_leader(const common&, const std::string& name);
int lock_break(const common&, const std::string& name, std::uint64_t fence);

// ---- job.cpp
struct cron_options {
  std::string expression, zone = "UTC", gap = "shift", overlap = "automatic";
};
struct job_add_options {
  std::string id, every, at, runner, misfire = "fire_once", overlap = "skip";
  cron_options cron;
  std::vector<std::string> params, except, tags;
  std::string typed_params;  ///< A JSON object.
  std::string begin, end, catch_up, jitter, retry_pause, keep, after, on_failure;
  std::uint32_t retries = 0;
  bool replace = false, rerun_if_lost = false, local = false, immediately = false;
};
int job_add(const common&, const job_add_options&);
int job_list(const common&, const std::string& id, const stale_options&);  ///< with an id: job show
int job_remove(const common&, const std::string& id);
int job_history(const common&, const std::string& id, std::uint32_t max, const stale_options&);
int job_next(const common&, const cron_options&, unsigned count);

// ---- job_orders.cpp
int job_pause(const common&, const std::string& id, bool pause);  ///< or resume
int job_run_now(const common&, const std::string& id);
int job_cancel(const common&, const std::string& id, bool abandons);
int job_log(const common&, const std::string& id, const std::string& time);  ///< empty = of the last run that ended

// ---- import.cpp
struct job_import_options {
  std::string file;  ///< - = standard input
  std::string runner = "cron", zone, id_prefix;
  bool of_system = false;  ///< its lines name users
  bool replace = false, dry_run = false, skip_problems = false;
};
/// Adds the jobs of a crontab. Exits with 1 if a line is invalid and not skipped, if the node refuses a job, or if an
/// id belongs to a job that does other work.
int job_import(const common&, const job_import_options&);

/// `queue work` and `journal process` let their commands run for this long before they signal them.
inline constexpr ms default_drain_timeout{5'000};

// ---- journal.cpp
struct journal_process_options {
  std::string name;
  std::uint32_t max = 100;
  bool follow = false, skip_gaps = false;
  ms drain_timeout = default_drain_timeout;
  std::string consumer;  ///< whose cursor moves; empty = the node's, here and below
  std::vector<std::string> command;
};
/// With a `lock` only while that is held by the fence.
int journal_append(const common&, const std::string& name, const std::string& type, const std::string& message,
                   const std::string& key, const std::string& lock, std::uint64_t fence);
int journal_peek(const common&, const std::string& name, std::uint32_t max, const stale_options&,
                 const std::string& consumer);
int journal_count(const common&, const std::string& name, const stale_options&, const std::string& consumer);
int journal_reset(const common&, const std::string& name, const std::string& consumer);
/// What comes after an id: wire::read_journal::after.
int journal_follow(const common&, const std::string& name, std::uint64_t after);
int journal_allow(const common&, const std::string& name, std::uint32_t characters);
int journal_set(const common&, const std::string& name, ms retention);
int journal_process(const common&, const journal_process_options&);

// ---- journal_cursors.cpp
/// An empty consumer means the default cursor, and an empty instance means the node.
struct cursor_name {
  std::string journal, consumer, instance;
};
int journal_list(const common&);
int journal_consumers(const common&, const std::string& name);
int journal_remove_cursor(const common&, const cursor_name&);
int journal_skip_gap(const common&, const cursor_name&);

// ---- queues and keys: see commands/queue.hpp, commands/queue_entries.hpp and commands/kv.hpp

// ---- talk.cpp
int cache_list(const common&);
int cache_invalidate(const common&, const std::string& name, const std::optional<std::string>& key,
                     const std::string& mark);
int send_message(const common&, const std::string& channel, const std::string& body);
int listen_to(const common&, const std::string& channel);

// ---- questions.cpp
/// An empty node = all. Ends with 1 when one did not answer.
int ask_question(const common&, const std::string& node, const std::string& channel, const std::string& body);
/// What the command prints is the answer.
int answer_questions(const common&, const std::string& channel, const std::vector<std::string>& command);

// ---- instance.cpp
int instance_list(const common&, const std::string& application);
int instance_watch(const common&, const std::string& application);
/// `path` has the form APPLICATION/INSTANCE.
int instance_set_passive(const common&, const std::string& path, bool passive);
int instance_prune(const common&, const std::string& application, ms unused_for);
int instance_revoke(const common&, std::uint64_t session);

// ---- token.cpp
struct token_options {
  std::string id, role = "write";
  std::vector<std::string> names;
  std::optional<ms> lasts;
  std::string from;  ///< a file with the token; empty = one is made
};
int token_add(const common&, const token_options&);
int token_list(const common&);
int token_remove(const common&, const std::string& id);

}  // namespace coterie::command
