// What happens to a simulated cluster: its settings, the faults and the clients' operations, all drawn from one seed
// before anything runs, so that the list can be printed, edited, replayed and shrunk.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.hpp"
#include "base/result.hpp"
#include "base/time.hpp"

namespace coterie::sim {

using virtual_time = std::chrono::nanoseconds;  ///< since the world began; never any node's clock

/// The manual promises mutual exclusion up to this drift.
inline constexpr std::uint64_t assumed_clock_error_ppm = 10'000;

/// Limits and qualities of one world. All numbers, so that one table prints and reads them.
struct settings {
  std::uint64_t nodes = 3;                  ///< named as seeds
  std::uint64_t joiners = 0;                ///< started later, no seeds themselves
  std::uint64_t loss = 10, duplicate = 10;  ///< datagrams, per mille
  std::uint64_t delay_min_us = 100, delay_max_us = 2'000;
  std::uint64_t disk_min_us = 50, disk_max_us = 2'000;
  std::uint64_t clock_error_ppm = 9'000;  ///< rates are drawn from [1 - e, 1 + e]; the assumed bound is 10 000
  /// A set of nodes. If it is not empty, these nodes and all clients have the rate 1 - e, and the others 1 + e.
  std::uint64_t slow_clocks = 0;
  std::uint64_t session_ttl_ms = 5'000;
  std::uint64_t compact_after = 100'000, keep_entries = 10'000, chunk_bytes = 256 << 10;
  std::uint64_t max_requests = 4'096, max_append_entries = 4'096, max_append_bytes = 1 << 20, max_inflight = 64;
  std::uint64_t stable_after_ms = 10'000, dead_grace_ms = 30'000;  ///< of voters (docs/internals/consensus.md 1.4)
  std::uint64_t turn_us = 0;  ///< a node gathers what comes for so long and handles it in one turn; 0: one by one
  std::uint64_t max_voters = 5, standbys = 2, fan_out = 8;  ///< fan_out: of relays (docs/internals/consensus.md 1.3)
  std::uint64_t one_time_percent = 5;   ///< The share of the replaced jobs that become one-time jobs.
  std::uint64_t runners_late_ms = 1;    ///< a host offers its runners within so long after its node's start
  std::uint64_t old_nodes = 0;          ///< a set: they support only the base level, until they are upgraded
  std::uint64_t old_log = 0;            ///< The founders start from a log of this feature level; 0 means empty disks.
  std::uint64_t flood = 0;              ///< thousands of calls at once, in the healed cluster
  std::uint64_t zones = 0;              ///< 1: jobs have time zones, whose rules differ between nodes
  std::uint64_t keys = 0;               ///< 1: what nodes say to each other is encrypted
  std::uint64_t queue_cards = 0;        ///< so many of a queue's line are in memory, and so many groups; 0: no queues
  std::uint64_t queue_controls = 0;     ///< 1: operators control queues, and list and change their entries
  std::uint64_t pipeline = 0;           ///< 1: transactions move money through three more queues
  std::uint64_t work_per_turn = 1'000;  ///< as in engine::options
  std::uint64_t value_bytes = 0;        ///< of long values in memory, and of the log; 0: no steps, and no ends
  std::uint64_t transfer_vote = 0;      ///< 1: nodes of the newest version have the setting transfer-vote-on-stop
  std::uint64_t verify_ms = 0;          ///< the interval of periodic comparisons of the replicas; 0: none
  std::uint64_t lasting = 0;            ///< 1: the run ends with the liveness phase (lasting.hpp)
  std::uint64_t lasting_partial = 0;    ///< 1: that phase also has partial faults
  std::uint64_t end_ms = 40'000;        ///< of faults and operations
  bool operator==(const settings&) const = default;
};

enum class fault_kind : std::uint8_t {
  // network; `x` is a set of nodes, a rate in per mille, or a delay in us
  loss,
  duplicate,
  delay,
  clog,           ///< node -> other: nothing arrives for a while, then everything does
  slow_link,      ///< node -> other: `x` us more
  partition,      ///< the nodes in `x` from the others, both ways
  partition_out,  ///< what the nodes in `x` send does not reach the others
  bridge,         ///< the nodes in `x` from the others, but for `node`, which reaches all
  isolate,        ///< `node` from all
  cut_streams,    ///< connections between node and other break, with what is on its way
  // process
  crash,      ///< `x`: where (crash_point), and +power_goes
  crash_all,  ///< `x`: 0, or power_goes
  flap,       ///< `x` quick crashes in a row
  pause,
  pause_all,
  suspend,  ///< as pause, and the steady clock stands still
  leave,    ///< as asked by an operator; comes back with --rejoin
  // disk
  sync_error,  ///< the next sync fails, and what it was to make durable may be lost
  read_error,
  disk_full,   ///< `x` = 0: the reserve is reached; 1: writes fail
  disk_stall,  ///< syncs wait for the end of it
  wipe,        ///< crash, and the disk is empty when it comes back
  bit_rot,     ///< crash, and a bit of the disk is wrong: healed by others; or refused, then emptied
  old_disk,    ///< a copy is made now and put back after the heal: noticed, or harmless
  clone,       ///< a copy is made now and started in place of `other` after the heal: refused
  // clock
  step_wall,  ///< by `x` - 4 000 000 ms
  freeze,     ///< the steady clock stands still, the process does not
  // configuration
  other_list,  ///< started with another seed list, until it is started again with the right one
  // troubles of a cluster
  outage,    ///< the nodes in `x` % outage_how end together; `x` / outage_how: killed, without power, stopped in order
  set_wall,  ///< the wall clock is set by `x` - wall_set_zero ms: by hours, by days
  upgrade,   ///< the node is stopped in order, and starts again in the newest version
  zones,     ///< the node's time zone database becomes version `x`
  keys,      ///< the node's key file becomes version `x`
  forgery,   ///< a member tells `node` something untrue in the name of `other`, as `x` draws
  replace,   ///< once the gate is open the machine goes for good. Another one takes its place: `x` = 1 under its name
  far,       ///< the node is `x` us further from all others, each way
  // worlds of their own (side_worlds.hpp)
  founding,  ///< three machines are founded carelessly, as `x` draws
  restore,   ///< what `node` has now is kept, and a new cluster is made of it after the heal; `x` = 1: with its tail
  by_name,   ///< machines form a cluster from one DNS name, as `x` draws
  // managed nodes
  reload,  ///< The nodes in `x` announce a stop. Later they resume, are killed or stop, for `other` = 0, 1 or 2.
  // a further world of its own
  fleet,  ///< Members keep being replaced, as `x` draws.
  // partial faults
  cut_tcp,    ///< Blocks TCP between `node` and the nodes in `x` % cut_way, in the `cut_direction` `x` / cut_way.
  cut_udp,    ///< Blocks UDP in the same way.
  low_space,  ///< The disks of `node` and of the nodes in `x` are nearly full, also across restarts.
  steady,     ///< A cluster of its own gets partial faults that last, as `x` draws (side_worlds.hpp).
};
enum class cut_direction : std::uint8_t { both, outgoing, incoming };
inline constexpr std::uint64_t cut_way = 512;
inline constexpr std::uint64_t outage_how = 512, wall_set_zero = 10'000'000'000;
inline constexpr std::size_t key_versions = 4;
enum class operation_kind : std::uint8_t {
  lock,     ///< acquire, hold, release; `x` draws how
  append,   ///< to a journal
  process,  ///< a batch of a journal, and where the cursor moves
  peek,
  add_job,
  remove_job,
  read,        ///< a linearizable read with nothing to show: what was committed before is applied after
  list_locks,  ///< a linearizable read
  invalidate,
  send,
  read_lease,  ///< of `x` ms from now on (docs/internals/consensus.md 1.8)
  replace_job,
  withdraw_runner,  ///< and offer it again, some time later
  lead,             ///< an operator has the node lead
  flood,            ///< `name` thousands of calls at once, of a kind that `x` draws
  passivate,        ///< and activate it, some time later
  order_job,        ///< pause it and resume it some time later, run it now, or cancel its runs, as `x` draws
  share,            ///< a lock that several may have, or a semaphore, by `name`; `x` draws how
  value,            ///< read, write, compare or remove a value of the kv store, by `name`; `x` draws which
  queue,            ///< add entries to the queue `name`, give orders for them, or end a worker, as `x` draws
  lead_from,        ///< the node gets a zone of its own, and an operator wants that to lead; with `x` = 0 any
  client,           ///< An application uses its client session, moves to the node or freezes, as `x` draws.
};

/// Where a process dies. after_send: what a write allowed has left (frames, answers); after_apply: entries were
/// applied, and what they changed is not on the disk yet.
enum class crash_point : std::uint8_t {
  now,
  before_write,
  after_write,
  after_sync,
  after_send,
  at_chunk,
  at_install,
  after_apply
};
inline constexpr std::array<std::string_view, 8> crash_point_names{
    "now", "before write", "after write", "after sync", "after send", "at chunk", "at install", "after apply"};
inline constexpr std::uint64_t power_goes = 16;

/// What a node is in the eyes of Raft. campaigning: a candidate, or asking whether it may be one.
enum class standing : std::uint8_t { leading, following, campaigning };

/// Of one process, at a point, on order.
struct death {
  standing as;
  crash_point where;
  bool power_loss;
  auto operator<=>(const death&) const = default;
};

/// In place of a node. whoever_leads: who does when the fault begins. Of a crash alone, whoever_is: the first that
/// comes to the point with that standing, within 3 s.
inline constexpr std::uint32_t whoever_leads = 99;
constexpr std::uint32_t whoever_is(standing s) { return 100 + static_cast<std::uint32_t>(s); }

struct fault {
  virtual_time at{};
  fault_kind what{};
  std::uint32_t node = 0, other = 0;  ///< node may be whoever_leads, or whoever_is() for a crash
  duration lasts{};                   ///< until it is undone, or the process is started again
  std::uint64_t x = 0;
  bool operator==(const fault&) const = default;
};
struct operation {
  virtual_time at{};
  operation_kind what{};
  std::uint32_t node = 0, name = 0;  ///< name: which of a few
  std::uint64_t x = 0;
  bool operator==(const operation&) const = default;
};

struct schedule {
  std::uint64_t seed = 0;  ///< of every draw while it runs: delays, losses, time-outs
  settings set;
  std::vector<fault> faults;          ///< in order of time
  std::vector<operation> operations;  ///< in order of time
  bool operator==(const schedule&) const = default;
};

schedule generate(std::uint64_t seed);
/// A careless founding, and nothing else.
schedule generate_founding(std::uint64_t seed);
/// A fleet whose members are replaced, and nothing else.
schedule generate_fleet(std::uint64_t seed);
/// The faults of generate(), and clients of queues in place of most others. Seeds above 1,000 take turns in adding
/// queue controls, the pipeline, both and neither.
schedule generate_queues(std::uint64_t seed);
/// The same with clients of the kv store's steps and ends, and logs that are cut while a state is sent.
schedule generate_values(std::uint64_t seed);
/// The same with applications whose client sessions compete with the nodes for locks, queue entries and job runs.
schedule generate_clients(std::uint64_t seed);
/// Adds reloads of applications to any schedule.
schedule with_reloads(schedule);
/// Adds cuts of one protocol and nearly full disks to about a third of the seeds above 2,000. Lower seeds stay as they
/// are, because the tests rely on them to reach planted bugs and rare branches.
schedule with_partial_faults(schedule);
/// Adds partial faults to the liveness phase of any schedule, and a separate cluster that tests placement under them.
schedule with_steady_faults(schedule);
/// Only that separate cluster.
schedule generate_steady(std::uint64_t seed);
/// Makes each clock of any schedule as slow or as fast as the manual allows.
schedule with_full_drift(schedule);
/// Moves any schedule to two nodes that transfer their vote, and adds graceful stops, some of which a fault interrupts.
schedule as_pair(schedule);
/// Adds troubles of a whole cluster, each kind from a stream of its own, so that none moves another's draws. What is
/// there keeps its order, and may come later.
void draw_troubles(schedule&);
settings draw_settings(rng&);
/// Of all kinds, on all nodes, until the end.
std::vector<operation> draw_operations(rng&, const settings&);
/// Rounded, so that what is printed is what is run.
duration draw_time(rng&, duration min, duration max);
/// One line each; comments begin with #. What print wrote, parse reads back equal.
std::string print(const schedule&);
std::string print(const fault&);
/// errc::bad_argument, with the line's number and what is wrong with it.
result<schedule> parse(std::string_view text);

}  // namespace coterie::sim
