// `coterie queue work`: takes entries from the node, and tells it what became of them. While commands run it waits in
// one place, for all at once, so that their deadlines are kept.
#include <algorithm>
#include <csignal>
#include <list>
#include <map>

#include <unistd.h>

#include <fmt/format.h>

#include "commands/queue_task.hpp"
#include "connection/remote.hpp"
#include "connection/restarts.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

namespace {

/// A node hangs up on who leaves 64 MiB unread, and an entry may have 1 MiB. The ends of so many also fit into a socket
/// that a paused node does not read.
constexpr std::uint32_t places_a_connection = 32;
constexpr ms between_looks(100);  // at a queue that is drained, or an output that is full

struct workplace {
  signal_queue signals{SIGINT, SIGTERM, hangup_signal(), SIGQUIT, SIGCHLD};
  shared_output output;
};

/// One wire::work_queue, with a connection of its own.
struct work_call {
  client node;
  std::uint64_t call = 0;
  std::optional<std::uint64_t> worker{};  ///< from when the node has named it, until end_work
  bool connected = true, over = false;
  std::list<queue_task> tasks{};
  std::map<std::uint64_t, std::uint64_t> ends{};           ///< ids of entries, by calls that have no answer yet
  std::map<std::uint64_t, machine::entry_end> refusals{};  ///< Outcomes that wait for the node's state, by its call.
};

/// The work with one start of a node.
class shift {
 public:
  shift(const common& c, const queue_work_options& o, workplace& w) : common_(c), opt_(o), at_(w) {}

  /// The exit status. No command runs when it returns or throws.
  int run(client& node) {
    open(node);
    while (!is_over()) turn();
    if (signal_ != 0) return 128 + signal_;
    if (error_) throw *error_;
    return ok;
  }

 private:
  using clock_type = std::chrono::steady_clock;

  void open(client& node) {
    std::optional<clock_pair> ahead;
    wire::status_info s;
    while (!ahead) {
      const auto asked = clock_pair::now();
      s = node.ask(wire::get_status{}, common_.patience());
      ahead = clocks_ahead(asked, s);
    }
    ahead_ = *ahead;
    if (!s.ready) say("the node is not ready, so this worker receives no entries yet: see coterie status");
    for (auto left = opt_.at_a_time; left > 0;) {
      const auto places = std::min(left, places_a_connection);
      auto& w = calls_.emplace_back(work_call{client(node.socket())});
      w.call = w.node.send(wire::work_queue{opt_.name, places});
      left -= places;
    }
  }

  bool is_idle() const {
    return std::ranges::all_of(calls_, [](const auto& w) { return w.tasks.empty(); });
  }

  bool is_over() const {
    const auto has_ended = [](const work_call& w) {
      return !w.connected || (w.over && w.ends.empty() && w.refusals.empty());
    };
    return ending_ && is_idle() && (std::ranges::all_of(calls_, has_ended) || clock_type::now() > patience_);
  }

  void turn() {
    wait();
    // A command that has ended is collected before the node's stop request could take its outcome from it.
    if (take_signals()) collect_commands();
    for (auto& w : calls_) hear(w);
    if (opt_.drain && !ending_) ask_if_drained();
    begin_one();
    for (auto& w : calls_)
      if (const auto worker = ending_ ? std::exchange(w.worker, {}) : std::nullopt) send(w, wire::end_work{*worker});
    const bool stops = has_come(stop_at_), kills = has_come(kill_at_);
    for (auto& w : calls_)
      for (auto t = w.tasks.begin(); t != w.tasks.end();) {
        if (t->command() == nullptr ? ending_ : stops) t->stop();
        if (t->command() != nullptr && kills) t->command()->signal(SIGKILL);
        wake_in(t->keep_deadline(grace_of(ttl_)));
        const auto end = t->outcome();
        if (t->has_quit())
          say(fmt::format("the exit status 0 does not complete entry {}, because its command was signalled", t->id()));
        if (end) t->was_refused_lock() ? ask_for_state(w, *end) : report(w, *end);
        t = end ? w.tasks.erase(t) : std::next(t);
      }
  }

  void collect_commands() {
    for (auto& w : calls_)
      for (auto& t : w.tasks) {
        if (t.command() == nullptr) continue;
        t.command()->collect();
        if (const auto& ended = t.command()->end(); ended && ended->start_error) end_by(*ended->start_error);
      }
  }

  void wake_in(std::chrono::nanoseconds span) { wake_ = std::min(wake_, clock_type::now() + span); }

  /// If the time has not come yet, the next wait ends at that time.
  bool has_come(deadline time) {
    if (clock_type::now() >= time) return true;
    wake_ = std::min(wake_, time);
    return false;
  }

  void wait() {
    std::vector<pollfd> p{{at_.signals.fd(), POLLIN, 0}, {watches_output_ ? STDOUT_FILENO : -1, 0, 0}};
    for (const auto& w : calls_) p.push_back({w.connected ? w.node.fd() : -1, POLLIN, 0});
    const auto first_pipe = p.size();
    std::vector<piped_command*> heard;
    const bool is_full = at_.output.is_full();
    if (is_full) wake_in(between_looks / 10);
    for (auto& w : calls_)
      for (auto& t : w.tasks)
        if (t.command() != nullptr && !is_full) heard.emplace_back(t.command())->wait_on(p);
    const auto span = std::chrono::ceil<ms>(std::exchange(wake_, deadline::max()) - clock_type::now());
    ::poll(p.data(), p.size(), static_cast<int>(std::clamp<std::int64_t>(span.count(), 0, 1'000)));
    if (p[1].revents != 0) watches_output_ = false;
    if ((p[1].revents & POLLERR) != 0 && signal_ == 0) on_signal(SIGPIPE);  // its reader has gone
    for (std::size_t i = 0; i < heard.size() && !at_.output.is_full(); ++i)
      if ((p[first_pipe + 2 * i].revents | p[first_pipe + 2 * i + 1].revents) != 0) heard[i]->pass_on();
  }

  /// Whether a child has ended.
  bool take_signals() {
    bool has_ended = false;
    while (const int s = at_.signals.next()) {
      if (s == SIGCHLD)
        has_ended = true;
      else
        on_signal(s);
    }
    return has_ended;
  }

  /// A further signal moves SIGTERM to the present, and SIGKILL to the time that SIGTERM had.
  void on_signal(int s) {
    end();
    if (std::exchange(signal_, s) != 0)
      kill_at_ = std::exchange(stop_at_, clock_type::now());
    else if (!is_idle() && opt_.drain_timeout > 0ms)
      say(fmt::format("stopping: running commands have {} to finish, unless you send another signal",
                      human(opt_.drain_timeout)));
  }

  void end() {
    wake_in(0ns);
    if (std::exchange(ending_, true)) return;
    patience_ = in(common_.patience());
    stop_at_ = in(opt_.drain_timeout);
  }

  void end_by(const command_error& e) {
    if (!ending_) error_ = e;
    end();
  }

  /// No renewal comes any more.
  void lose(work_call& w, const command_error& why) {
    w.over = true;
    w.worker.reset();
    for (auto& t : w.tasks) t.lose();
    end_by(why);
  }

  /// The number of the call; zero when the connection is lost.
  std::uint64_t send(work_call& w, const wire::request& r) {
    try {
      if (w.connected) return w.node.send(r, common_.patience());
    } catch (const command_error& e) {
      w.connected = false;
      lose(w, e);
    }
    return 0;
  }

  void hear(work_call& w) {
    try {
      const auto enough = in(2ms);  // large entries come in several turns
      while (auto a = w.connected ? w.node.poll() : std::nullopt) {
        if (a->call == w.call)
          on_work(w, *a);
        else if (a->call == look_ && &w == &calls_.front())
          on_look(a->what);
        else if (const auto refusal = w.refusals.extract(a->call))
          on_state(w, a->what, refusal.mapped());
        else
          on_reported(w, *a);
        if (clock_type::now() > enough) return wake_in(0ns);
      }
    } catch (const command_error& e) {
      w.connected = false;
      lose(w, e);
    }
  }

  clock_pair deadline_of(std::int64_t raw, std::int64_t boot) {
    const clock_pair until{raw - ahead_.raw, boot - ahead_.boot};
    ttl_ = std::max(ttl_, until.left());
    return until;
  }

  void on_work(work_call& w, client::answer& a) {
    if (const auto* named = get_if<wire::working>(&a.what)) {
      w.worker = named->worker;
    } else if (auto* given = get_if<wire::entry_given>(&a.what)) {
      w.tasks.emplace_back(std::move(given->entry), deadline_of(given->deadline_raw_ns, given->deadline_boot_ns));
    } else if (const auto* renewed = get_if<wire::lock_renewed>(&a.what)) {
      const auto until = deadline_of(renewed->deadline_raw_ns, renewed->deadline_boot_ns);
      for (auto& t : w.tasks) t.renew(until);
    } else if (const auto* stop = get_if<wire::stop_entry>(&a.what)) {
      for (auto& t : w.tasks)
        if (t.fence() == stop->fence) on_stop(t);
    } else if (const auto* f = get_if<failure>(&a.what)) {
      lose(w, error_of(*f));
    } else if (a.last) {
      lose(w, command_error(no_node, "the node has stopped this worker"));
    }
  }

  /// The task reports its outcome only when the command has exited, so its slot and its group stay occupied until then.
  void on_stop(queue_task& t) {
    if (t.command() != nullptr)
      say(fmt::format(
          "stopping the command for entry {}: the entry was cancelled or has timed out, or the node is giving it up",
          t.id()));
    t.lose();
  }

  /// One in a turn: starting takes a while. Entries that are lost still count while their commands end.
  void begin_one() {
    if (ending_ || at_.output.is_full()) return;
    queue_task* next = nullptr;
    std::uint32_t running = 0;
    for (auto& w : calls_)
      for (auto& t : w.tasks) {
        running += t.command() != nullptr ? 1 : 0;
        if (t.can_begin(grace_of(ttl_)) && (next == nullptr || t.fence() < next->fence())) next = &t;
      }
    if (next == nullptr || running >= opt_.at_a_time) return;
    wake_in(0ns);
    try {
      next->begin(opt_, calls_.front().node.socket(), at_.output);
    } catch (const command_error& e) {
      end_by(e);
    }
  }

  void ask_for_state(work_call& w, const machine::entry_end& end) {
    const auto call = send(w, wire::get_status{});
    if (call == 0) return report(w, end);
    w.refusals.emplace(call, end);
  }

  /// If a drain has refused the command its lock, the entry is requeued, as it is after a stop request.
  void on_state(work_call& w, const wire::response& answer, const machine::entry_end& end) {
    const auto* status = get_if<wire::status_info>(&answer);
    const bool is_draining = status != nullptr && status->state == wire::node_phase::passivating;
    report(w, is_draining ? machine::entry_end{end.id, end.fence, machine::work_outcome::handed_back} : end);
  }

  void report(work_call& w, const machine::entry_end& end) {
    if (end.what != machine::work_outcome::done && !end.message.empty())
      say(fmt::format("entry {} {}: {}", end.id, end.what == machine::work_outcome::refused ? "is rejected" : "failed",
                      visible(end.message)));
    const auto call = send(w, wire::end_entry{opt_.name, end});
    if (end.what != machine::work_outcome::handed_back && call == 0) say_too_late(end.id);
    if (end.what != machine::work_outcome::handed_back && call != 0) w.ends[call] = end.id;
    patience_ = in(common_.patience());
    wake_in(0ns);
  }

  void on_reported(work_call& w, const client::answer& a) {
    const auto end = w.ends.extract(a.call);
    if (!end.empty() && holds_alternative<failure>(a.what)) say_too_late(end.mapped());
  }

  void say_too_late(std::uint64_t id) {
    say(fmt::format("the result of entry {} came too late to be recorded: the entry may be delivered again", id));
  }
  void say(const std::string& text) { at_.output.errors.add(complaint(text)); }

  void ask_if_drained() {
    if (look_ != 0 || !is_idle()) return;
    if (clock_type::now() < next_look_) return wake_in(next_look_ - clock_type::now());
    look_ = send(calls_.front(), wire::list_queues{opt_.name});
  }

  void on_look(const wire::response& answer) {
    look_ = 0;
    next_look_ = in(between_looks);
    const auto* f = get_if<failure>(&answer);
    if (f != nullptr && !will_pass(error_of(*f))) end_by(error_of(*f));
    const auto* l = get_if<wire::queue_list>(&answer);
    const auto is_drained = [](const wire::queue_info& q) { return q.due == 0 && q.taken == 0; };
    if (l != nullptr && is_idle() && std::ranges::all_of(l->queues, is_drained)) end();
  }

  const common& common_;
  const queue_work_options& opt_;
  workplace& at_;
  std::vector<work_call> calls_;
  clock_pair ahead_;  // the node's clocks, of ours
  std::chrono::nanoseconds ttl_{0};
  deadline wake_ = in(0ms);
  std::uint64_t look_ = 0;  // the call that asks whether the queue is drained
  deadline next_look_;
  bool watches_output_ = true;
  bool ending_ = false;  // no command begins any more
  deadline patience_;    // then: until when the node's last answers are waited for
  deadline stop_at_ = deadline::max(), kill_at_ = deadline::max();  // The commands get SIGTERM and SIGKILL then.
  int signal_ = 0;
  std::optional<command_error> error_;  // that it ends by
};

/// However slow the reader is. The signal that ended the wait, or zero.
int finish_output(const workplace& at) {
  while (!at.output.is_written())
    if (const int s = pause_for(between_looks / 10, &at.signals); s != 0) return s;
  return 0;
}

}  // namespace

int queue_work(const common& c, const queue_work_options& o) {
  if (is_remote())  // deadlines are told by the clocks of the node's machine
    throw command_error(wrong_usage,
                        "'coterie queue work' needs a node on this machine: run the command on the node's machine");
  ::signal(SIGTSTP, SIG_IGN);  // the commands would go on, and nobody would end them with their lease
  raise_descriptor_limit();
  workplace at;
  const int status = through_restarts(c, {"entries that were active will be delivered again", &at.signals, true},
                                      [&](client& node) { return shift(c, o, at).run(node); });
  const int s = status == ok ? finish_output(at) : 0;
  return s != 0 ? 128 + s : status;
}

}  // namespace coterie::command
