// A few engines in one thread, on a perfect network and disk that answer at once (datagrams may take longer), and on
// one clock that moves when it is told. A test may hold, lose or forge what passes between them. For tests of single
// rules; clusters under faults are the simulator's.
#pragma once

#include <algorithm>
#include <ctime>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/big_endian.hpp"
#include "base/overloaded.hpp"
#include "kernel/log/recovery.hpp"
#include "node/engine.hpp"
#include "support/memory_disk.hpp"
#include "support/toy_notary.hpp"
#include "wire/codec.hpp"

namespace coterie::test {

/// Of this thread.
inline duration processor_time() {
  timespec t{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return std::chrono::seconds(t.tv_sec) + std::chrono::nanoseconds(t.tv_nsec);
}

class nodes {
 public:
  struct answered {
    std::vector<wire::response> list;
    bool over = false;
  };
  /// A stream to a node from outside of this set: whatever the test says on it.
  struct outsider {
    std::size_t at = 0;
    std::vector<wire::peer_message> heard{};
    bool closed = false;
  };

  explicit nodes(std::size_t n, engine::options o = {});
  ~nodes();
  nodes(const nodes&) = delete;
  nodes& operator=(const nodes&) = delete;
  /// One more, with an empty disk; its seeds are the first ones.
  std::size_t add(std::string name, std::optional<address> at = {});
  /// One more that may be a cluster by itself, and knows nobody.
  std::size_t add_alone(std::string name);

  std::size_t size() const { return list_.size(); }
  /// Of the n-th of those that were there from the start.
  static std::string name(std::size_t i) { return std::string(1, static_cast<char>('a' + i)); }

  // ---- looking -----------------------------------------------------------------------------------------------------
  const engine::engine& operator[](std::size_t i) const { return *list_[i].engine; }
  node_id id(std::size_t i) const { return list_[i].engine->look().members->self().id; }
  bool active(std::size_t i) const;
  static address address_of(std::size_t i) { return {"10.0.0." + std::to_string(i + 1), 7400}; }
  /// The leader that everybody follows; nullopt = there is none.
  std::optional<std::size_t> leader() const;
  std::uint64_t counted(std::size_t i, std::string_view what) const { return list_[i].engine->look().stats->get(what); }
  /// Log lines with this in them.
  std::size_t logged(std::size_t i, std::string_view part) const;
  const std::optional<engine::halted>& end_of(std::size_t i) const { return list_[i].end; }
  disk::image image(std::size_t i) const;
  std::size_t disk_reads(std::size_t i) const { return list_[i].disk_reads; }
  std::size_t written_rows(std::size_t i) const { return list_[i].written_rows; }
  const times& now() const { return now_; }

  // ---- time --------------------------------------------------------------------------------------------------------
  void run(duration d);
  template <class Condition>
  bool run_until(Condition c, duration limit = 30s) {
    for (const auto end = now_.steady + limit; now_.steady < end && !c();) run(10ms);
    return c();
  }
  bool run_until_active();
  /// Time goes by and nobody is woken.
  void pass(duration d);

  /// The node's wall clock is wrong by so much.
  void set_wall(std::size_t i, std::chrono::milliseconds ahead) { list_[i].ahead = ahead; }

  // ---- events and calls --------------------------------------------------------------------------------------------
  void tell(std::size_t i, engine::event e);
  void settle();
  engine::call_id call(std::size_t i, wire::request r, std::optional<std::chrono::milliseconds> timeout = {});
  /// All of them in one turn.
  std::vector<engine::call_id> calls(std::size_t i, std::vector<wire::request> all);
  void cancel(std::size_t i, engine::call_id id);
  const answered& answers(engine::call_id id) { return answers_[id]; }
  /// The first answer, which is there; nothing is kept of the call.
  wire::response take_answer(engine::call_id id);
  /// The first answer, if it comes.
  std::optional<wire::response> ask(std::size_t i, wire::request r, duration limit = 30s);

  // ---- faults ------------------------------------------------------------------------------------------------------
  /// Told of the processor time that each turn took.
  std::function<void(std::size_t i, duration)> took;
  /// Told of every dial.
  std::function<void(std::size_t from, const address& to)> dialled;
  /// This node accepts no connections, but makes its own and answers datagrams.
  std::optional<std::size_t> behind_firewall;
  /// Does what a node wants done to its key file.
  std::function<engine::key_file_changed(std::size_t i, const engine::change_key_file&)> changes_keys;
  /// What this is true of is lost on its way.
  std::function<bool(std::size_t from, std::size_t to, const wire::peer_message&)> lose;
  /// How long a datagram is on its way, while time runs; to the next full 10 ms.
  std::function<duration(std::size_t from, std::size_t to)> way;
  /// Nothing goes to or from this node any more, or again; its streams end.
  void cut(std::size_t i, bool off = true);
  void end_streams(std::size_t i, bool refused);
  void kill(std::size_t i);
  /// It is down, and its disk is another, empty one.
  void wipe(std::size_t i);
  /// Kills all nodes, and gives them the disks of a cluster at an old level (support/old_log.hpp).
  void replace_disks(feature_level, wall_time stamp, std::vector<machine::command_body> commands = {});
  /// Returns the id that a node has on such a disk.
  static node_id old_id(std::size_t i) { return {1'000, 2 * i + 1}; }
  /// It is down, and starts at another address next time; with other seeds when some are given.
  void move(std::size_t i, address to, std::vector<address> seeds = {});
  /// It is down, and has other settings next time.
  void configure(std::size_t i, std::vector<address> seeds, bool bootstrap);
  /// Who may found a cluster alone listens so long for another one; else it does not.
  void listen_for(duration d) { common_.genesis.listen = d; }
  /// It comes back as a version that supports this feature level.
  void exchange(std::size_t i, feature_level level);
  /// It comes back with these plugins.
  void equip(std::size_t i, wire::plugin_map plugins);
  void restart(std::size_t i, bool rejoin = false, std::string gives_up = {});
  /// Its disk does what it is told, but says so only when it is released.
  void hold_disk(std::size_t i) { list_[i].held = true; }
  void release_disk(std::size_t i);
  /// Delivers the disk's held events and then a peer's message, all in one turn.
  void release_disk(std::size_t i, std::size_t from, wire::peer_message what);
  /// Its disk probes fail with this error, or succeed if it is empty.
  void fail_probes(std::size_t i, std::string error) { list_[i].probe_error = std::move(error); }
  memory_disk& disk(std::size_t i) { return list_[i].disk; }

  /// As if node `from` said this to node `to`, on the stream between them; all of it comes in one turn.
  void say(std::size_t from, std::size_t to, std::vector<wire::peer_message> all);
  void say(std::size_t from, std::size_t to, wire::peer_message what);

  /// `names`: of the certificate that it shows.
  engine::stream_id connect(std::size_t i, address from = {"10.9.9.9", 7400}, std::vector<std::string> names = {});
  const outsider& at(engine::stream_id id) { return outside_[id]; }
  /// Signed by both ends where nodes sign: each has a notary of its own when the common options have one.
  bytes channel(engine::stream_id accepted) const { return common_.swim.notary ? big_endian(accepted.value) : bytes(); }
  void hear(engine::stream_id id, wire::peer_frame e);
  /// The first of this kind that was said to an outsider.
  template <class Message>
  std::optional<Message> heard(engine::stream_id id) {
    for (const auto& m : outside_[id].heard)
      if (const auto* x = get_if<Message>(&m)) return *x;
    return std::nullopt;
  }

 private:
  struct stream {
    std::size_t to = 0;
    engine::stream_id there;
  };
  struct node {
    address at;
    std::string name{};
    std::vector<address> seeds{};
    std::optional<bool> bootstrap{};
    std::unique_ptr<engine::engine> engine{};
    std::map<engine::stream_id, stream> streams{};
    memory_disk disk{};
    std::vector<log_line> log{};
    std::optional<engine::halted> end{};
    std::deque<engine::event> done{};      // of the disk, while that is held
    std::optional<feature_level> level{};  // that of all others, if it is not said
    std::optional<wire::plugin_map> plugins{};
    std::chrono::milliseconds ahead{0};  // its wall clock
    std::size_t disk_reads = 0, written_rows = 0;
    std::string probe_error{};
    bool over = false, cut = false, held = false;
  };

  times clocks(std::size_t i) const { return {now_.steady, now_.boot, now_.wall + list_[i].ahead}; }
  void start(std::size_t i, bool rejoin = false, std::string gives_up = {});

  std::optional<std::size_t> at(const address& a) const;
  static engine::frame_in frame(engine::stream_id there, const wire::peer_frame& e);
  void turn(std::size_t i, std::span<engine::event> events);
  void forward(std::size_t i, const engine::send_frame& x);
  void disk_done(std::size_t i, engine::event e);
  void perform(std::size_t i, engine::action& action);
  void dial(std::size_t i, const engine::dial& d);

  engine::options common_;
  std::deque<node> list_;
  std::deque<std::pair<std::size_t, engine::event>> events_;
  std::multimap<instant, std::pair<std::size_t, engine::event>> under_way_;
  std::map<engine::call_id, answered> answers_;
  std::map<engine::stream_id, outsider> outside_;
  std::uint64_t last_call_ = 0, last_accepted_ = 0, starts_ = 0;
  times now_{instant(1h), boot_instant(1h), wall_time(std::chrono::milliseconds(1'790'000'000'000))};
};

}  // namespace coterie::test
