// A whole cluster in one thread: virtual time, a virtual network, simulated disks, and the same engine that runs on
// real ones. The second driver of the engine (docs/internals/testing.md). Every draw is a hash of the seed, its place
// (a link, a disk) and its number there, so that what one fault does leaves the draws of other places alone.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "base/random.hpp"
#include "kernel/log/recovery.hpp"
#include "node/engine.hpp"
#include "secure/datagram_guard.hpp"
#include "sim/schedule.hpp"
#include "support/memory_disk.hpp"

namespace coterie::sim {

/// The time of the log follows the voters' clocks, and does not count it as a leap when they are a second apart.
inline constexpr duration unnoticed_leap = 1s;

/// The traffic that a cut blocks.
enum class transport : std::uint8_t { both, tcp, udp };

/// What the world tells whoever watches it (checkers, workload, supervisor). Called between events, never from inside
/// an engine.
struct watcher {
  std::function<void(std::size_t node)> stepped;  ///< after each engine step
  std::function<void(std::size_t node, engine::call_id, const wire::response&, bool last)> answered;
  std::function<void(std::size_t node)> started, ended;  ///< a process began, or is about to be gone
  std::function<void(std::size_t from, std::size_t to, byte_view frame)> sent;   ///< before a frame leaves
  std::function<void(std::size_t node, const raft::recovered& before)> damaged;  ///< what its disk held
  std::function<void(std::string)> violation;
};

class world {
 public:
  static constexpr std::size_t max_nodes = 9;

  world(const settings&, std::uint64_t seed, planted_bug, bool trace);
  ~world();

  // ---- time ----
  virtual_time now() const { return now_; }
  void at(virtual_time, std::function<void()>);
  void after(duration d, std::function<void()> f) { at(now_ + d, std::move(f)); }
  void run_until(virtual_time);
  /// Runs until the condition holds; false when `limit` of virtual time passed first. Looked at every 10 ms.
  bool run_while_not(const std::function<bool()>& condition, duration limit);

  // ---- nodes ----
  std::size_t size() const { return nodes_.size(); }
  void start(std::size_t);
  void kill(std::size_t, bool power_loss);  ///< the process; with power_loss un-synced disk contents may go too
  /// The process dies the next time that it comes to this point.
  void kill_at(std::size_t, crash_point, bool power_loss);
  /// The first process that comes to this point with this standing dies there, unless `patience` is over; `chosen` is
  /// told before.
  void kill_first(standing, crash_point, bool power_loss, duration patience, std::function<void(std::size_t)> chosen);
  /// How often processes died at their point on order.
  const std::map<death, std::uint64_t>& deaths() const { return deaths_; }
  void wipe(std::size_t);  ///< empties the disk of a node that is down
  /// A node that is down is another machine from now on: elsewhere, with an empty disk.
  void replace(std::size_t, bool same_name);
  void renumber(std::size_t);  ///< Gives a node that is down a new address.
  void damage(std::size_t);    ///< one bit of the disk of a node that is down
  /// Its disk is damaged so that it refuses to start.
  bool refused(std::size_t) const;
  void pause(std::size_t);  ///< SIGSTOP; goes on when as many have resumed it
  void resume(std::size_t);
  bool up(std::size_t) const;
  bool paused(std::size_t) const;
  bool running(std::size_t i) const { return up(i) && !paused(i); }
  const engine::engine& node(std::size_t) const;
  const std::string& name(std::size_t) const;
  std::optional<standing> standing_of(std::size_t) const;  ///< none: down, or not formed
  bool left(std::size_t) const;                            ///< it left or was removed; its next start is somebody new
  std::uint32_t life(std::size_t) const;                   ///< +1 at each start and end
  std::size_t node_of(const address&) const;
  std::optional<std::size_t> node_of(node_id) const;     ///< whose disk has or had this identity
  feature_level supports(std::size_t i) const;           ///< as it was started last
  void upgrade(std::size_t i);                           ///< its next start is of the newest version
  void set_zones(std::size_t i, std::uint64_t version);  ///< its time zone database is updated
  void set_keys(std::size_t i, std::uint64_t version);   ///< its key file is changed
  /// Another member tells `to` what `about` has never said, as `x` draws.
  void forge(std::size_t to, std::size_t about, std::uint64_t x);
  bool has_zones() const { return set_.zones != 0; }
  bool has_queues() const { return set_.queue_cards != 0; }
  bool has_controls() const { return set_.queue_controls != 0; }
  bool has_pipeline() const { return set_.pipeline != 0; }
  bool has_steps() const { return set_.value_bytes != 0; }
  bool is_pair() const { return set_.transfer_vote != 0; }
  machine::limits limits() const;                                  ///< of all nodes
  bool zones_were_missing() const { return zones_were_missing_; }  ///< on any node, ever
  /// What a node is told instead of the list of all founders: machines that are its seeds, and the rest as options.
  struct told {
    std::vector<std::size_t> seeds{};
    bool bootstrap = false, rejoin = false;
    std::string gives_up{};
    bool by_name = false;      ///< Its only seed is seed_name().
    std::uint32_t expect = 0;  ///< bootstrap-expect
  };
  void tell(std::size_t i, told);          ///< at its next starts
  void set_other_list(std::size_t, bool);  ///< its next start is with another seed list than the others'
  bool has_other_list(std::size_t) const;  ///< as it was started
  duration session_ttl() const { return std::chrono::milliseconds(set_.session_ttl_ms); }
  double one_time_share() const { return static_cast<double>(set_.one_time_percent) / 100; }
  /// So long it takes at least until a node's clock went on by `d`.
  duration shortest(duration d) const {
    return std::chrono::duration_cast<duration>(d / (1 + static_cast<double>(set_.clock_error_ppm) / 1e6));
  }
  /// Returns the virtual time in which a client's clock advances by `d`.
  duration on_client_clock(duration d) const {
    if (set_.slow_clocks == 0) return d;
    return std::chrono::duration_cast<duration>(d / (1 - static_cast<double>(set_.clock_error_ppm) / 1e6));
  }
  duration runners_late(std::size_t);         ///< when the host of a node that starts now offers its runners
  std::optional<std::size_t> leader() const;  ///< running, of the highest term
  engine::call_id next_call() const { return engine::call_id(next_call_ + 1); }  ///< of the next call()
  engine::call_id call(std::size_t, wire::request, std::optional<std::chrono::milliseconds> timeout = {});
  /// Queues a cache invalidation that does not wait, as an application's thread does. The engine receives it after
  /// `delay`, and after those queued earlier. Returns false if the node refuses it.
  bool queue_invalidation(std::size_t, wire::request, duration delay);
  void cancel(std::size_t, engine::call_id, bool ends_runs = false);

  // ---- clocks ----
  times clocks(std::size_t) const;
  /// The real moment at which a deadline on this node's clocks is over, by whichever of them comes first.
  virtual_time when(std::size_t, std::int64_t steady_ns, std::int64_t boot_ns) const;
  void step_wall(std::size_t, std::chrono::milliseconds);
  bool wall_is_right(std::size_t) const;                ///< but for its drift
  wall_time slowest_wall() const;                       ///< of all
  std::pair<wall_time, wall_time> right_walls() const;  ///< the slowest and the fastest; of all when none is right
  void freeze_clock(std::size_t, bool boot_too);
  void thaw_clock(std::size_t);

  // ---- disks ----
  test::memory_disk& disk(std::size_t);
  void fail_next_read(std::size_t);
  void set_disk_full(std::size_t, bool full, bool writes_fail);
  /// Leaves the disk nearly full, or frees it. Unlike set_disk_full(), this is reported again after each restart.
  void set_low_space(std::size_t, bool low);
  void stall_disk(std::size_t, virtual_time until);

  // ---- network ----
  /// Blocks the direction from `a` to `b` until each cut has been mended. A cut of only TCP also closes the link's
  /// connections if it lasts for 5 s, as the real sockets do.
  void cut(std::size_t a, std::size_t b, transport = transport::both);
  void mend(std::size_t a, std::size_t b, transport = transport::both);
  /// Makes the direction from `a` to `b` an MTU black hole until calm(). Datagrams and small frames pass. A stream
  /// stalls in that direction at its first large frame, and is closed 5 s later.
  void drop_large_frames(std::size_t a, std::size_t b) { links_[a][b].drops_large_frames = true; }
  void clog(std::size_t a, std::size_t b, virtual_time until);
  void add_delay(std::size_t a, std::size_t b, duration);
  void move_away(std::size_t, duration each_way);                   ///< from all others; negative takes back
  void add_weather(double loss, double duplicate, duration delay);  ///< everywhere; negative takes back
  void drop_streams(std::size_t a, std::size_t b);
  static address seed_name() { return {"nodes.test", default_port}; }
  /// From now on, node `i` resolves seed_name() to the present addresses of these machines, its own first.
  void resolve(std::size_t i, const std::set<std::size_t>& machines, bool dual_stack);
  void calm();  ///< everything above is over, and the links are quick

  watcher watch;
  std::function<void(std::size_t node, engine::options&)> configure;  ///< It has the last word at each start.
  std::uint64_t action_hash() const { return hash_; }
  std::uint64_t steps() const { return steps_; }
  const counters& marks() const { return marks_; }  ///< what only the world can see
  bool tracing() const { return trace_; }
  void trace(std::size_t node, const std::string&);

 private:
  // A place where something is drawn.
  enum class lane : std::uint8_t { datagram, frame, dial, disk, power, life, host, keys };
  struct stream_end {
    std::size_t node;
    engine::stream_id id;
    bool gone = false;                // its machine died without a word
    bool awaits_large_frame = false;  // That frame was dropped, so no later one reaches this end.
  };
  struct stream {
    stream_end a, b;                             // a dialled
    std::deque<std::pair<bool, bytes>> stalled;  // to b?
    virtual_time to_a{}, to_b{};                 // last delivery, order is kept
    secure::key_id key;
  };
  struct link {
    int tcp_cuts = 0, udp_cuts = 0;
    bool drops_large_frames = false;
    virtual_time clogged{};
    duration more{};
  };
  struct simulated_node;
  struct order_to_die {
    death how;
    virtual_time until;
    std::function<void(std::size_t)> chosen;
  };
  struct item {
    virtual_time when;
    std::uint64_t order;
    std::function<void()> what;
    bool operator<(const item& o) const { return std::tie(when, order) > std::tie(o.when, o.order); }
  };

  // world.cpp
  rng draw(lane, std::size_t a, std::size_t b = 0);
  void add_node(bool seed);
  void write_old_log();
  void deliver(std::size_t, engine::event);  // queues while paused
  void take_turns(std::size_t);              // with all that is queued
  void step(std::size_t, std::span<engine::event>);
  void perform(std::size_t, std::vector<engine::action>&);
  void accept_invalidations(std::size_t, bool accepts);
  void arm(std::size_t);
  bool dies_at(std::size_t, crash_point);
  void lose_power(std::size_t, rng&, bool observes);
  void look_for_lost(std::size_t);
  void mix(std::uint64_t v) {
    hash_ = (hash_ ^ v) * 0x9e3779b97f4a7c15ull;
    hash_ ^= hash_ >> 29;
  }

  // world_disk.cpp
  void run_disk(std::size_t);
  void do_disk_work(std::size_t);
  void later_on_disk(std::size_t, duration, std::function<void()>);
  void disk_done(std::size_t, engine::event, duration);
  duration disk_latency(std::size_t);

  // world_keys.cpp
  void take_keys(std::size_t);
  std::optional<secure::key_id> key_between(std::size_t from,
                                            std::size_t to) const;  // none: they don't trust each other
  void send_datagram(std::size_t from, const engine::send_datagram&);
  void receive_datagram(std::size_t, const address& from, const bytes&);

  // world_network.cpp
  void put_on_wire(std::size_t from, const address& to, bytes);
  void report_answer(std::size_t);
  void dial(std::size_t from, const engine::dial&);
  void send_frame(std::size_t from, const engine::send_frame&);
  void hang_up(std::size_t from, engine::stream_id);
  void deliver_frame(std::uint64_t stream, bool to_b, bytes);
  void break_stream(std::uint64_t, bool tell_a, bool tell_b, bool refused);
  void break_streams_of_dead(std::size_t, bool silent);
  void flush_stalled();
  bool blocks_tcp(std::size_t a, std::size_t b) const { return links_[a][b].tcp_cuts > 0; }
  bool blocks_udp(std::size_t a, std::size_t b) const { return links_[a][b].udp_cuts > 0; }
  virtual_time arrival(std::size_t a, std::size_t b, rng&, int trips = 1) const;

  settings set_;
  std::uint64_t seed_;
  planted_bug bug_;
  bool trace_;
  virtual_time now_{};
  std::uint64_t order_ = 0, hash_ = 0, steps_ = 0, next_stream_ = 0, next_accept_ = 0, next_call_ = 0;
  std::priority_queue<item> queue_;
  std::vector<std::unique_ptr<simulated_node>> nodes_;
  std::map<node_id, std::size_t> identities_;
  std::vector<order_to_die> orders_;  // for whoever comes first
  std::map<death, std::uint64_t> deaths_;
  counters marks_;
  std::map<std::uint64_t, stream> streams_;
  std::map<std::pair<std::size_t, engine::stream_id>, std::uint64_t> ends_;
  /// These dials will connect unless their node hangs up first. The number in the middle is the node's life.
  std::set<std::tuple<std::size_t, std::uint32_t, engine::stream_id>> connecting_;
  std::array<std::array<link, max_nodes>, max_nodes> links_{};
  std::array<std::array<std::array<std::uint32_t, max_nodes>, max_nodes>, 8> drawn_{};
  bool zones_were_missing_ = false;
  double loss_ = 0, duplicate_ = 0;
  duration delay_min_{}, delay_max_{};
};

struct world::simulated_node {
  std::string name;
  address at;
  address ipv6() const { return {"fd00::" + at.host, at.port}; }
  unsigned machine = 0;  // +1 for each new address
  bool old = false;      // the installed version is the previous release
  feature_level supports = newest_level;
  std::optional<world::told> told{};
  address first_answer{};          // where a dial of the seed name leads
  std::vector<address> several{};  // the addresses of that name, if it leads to several machines
  bool seed = false, other_list = false, started_with_other_list = false;
  std::unique_ptr<engine::engine> engine;
  std::uint32_t life = 0;
  std::uint32_t paused = 0;                     // how many faults stop it
  std::uint64_t zones = 0;                      // version of its time zone database
  std::uint64_t keys = 0;                       // version of its key file
  std::optional<secure::datagram_guard> guard;  // of a life with keys
  std::vector<engine::event> inbox;
  bool turn_due = false, performing = false;
  bool accepts_invalidations = true;
  virtual_time last_queued{};  // when the engine receives the last queued invalidation
  virtual_time armed = virtual_time::max();
  int wakes = 0;  // within the ms from wakes_since
  virtual_time wakes_since{};
  // clocks: what they show at virtual time 0, and how fast they go
  double rate = 1;
  std::int64_t steady_base = 0, boot_base = 0, wall_base = 0;
  std::chrono::milliseconds wall_error{};  // sum of its steps
  std::optional<std::int64_t> steady_frozen, boot_frozen;
  // disk
  test::memory_disk disk;
  std::deque<engine::action> disk_queue;
  std::optional<log_index> lost;  // an observer's log ended there before its power went
  bool disk_busy = false, look_due = false, read_fails = false, disk_full = false, rotten = false, refused = false;
  bool has_low_space = false;
  bool is_probed = false;  // The engine waits for the result of a disk probe.
  virtual_time stalled_until{}, disk_looks{};
  struct own_end {
    crash_point where;
    bool power_loss;
  };
  std::optional<own_end> dies;
};

}  // namespace coterie::sim
