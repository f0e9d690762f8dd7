// Locks and elections from the shell. `lock exec` keeps the lease's end itself (docs/services/locks.md): whatever
// becomes of the node, of the connection, or of this process, the command does not outlive the validity that it was
// told.
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "commands.hpp"
#include "connection/answers.hpp"
#include "connection/lease_clocks.hpp"
#include "connection/remote.hpp"
#include "connection/restarts.hpp"
#include "keeper/child_process.hpp"
#include "keeper/front.hpp"
#include "keeper/rules.hpp"
#include "services/locks/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

// ---- list and show -------------------------------------------------------------------------------------------------

int lock_list(const common& c, const std::string& name, const stale_options& o) {
  const auto l = c.connect().ask_all(wire::list_locks{name, o.wanted()}, c.patience());
  const bool is_free = !name.empty() && l.locks.empty();
  if (c.as_json) {
    json r = json::array();
    for (const auto& x : l.locks) r.push_back(to_json(x));
    if (name.empty()) {
      print_list("locks", std::move(r), l.as_of);
      return ok;
    }
    auto one = render::lock_in(name, l.locks);
    if (l.as_of) one["as_of"] = to_json(*l.as_of);
    print(one);
    return ok;
  }
  const auto age = l.as_of ? words(*l.as_of) + "\n" : "";
  if (is_free) {
    print_text(fmt::format("{} is free\n{}", name, age));
    return ok;
  }
  // One line for each owner.
  table t({"LOCK", "MODE", "HOLDER", "FENCE", "SINCE", "WAITING", "LABEL"});
  for (const auto& x : l.locks) {
    const auto mode = x.permits != 0 ? fmt::format("{} of {}", x.owners, x.permits) : x.shared ? "shared" : "alone";
    const auto name_of = [&](std::size_t i, const std::string& node) {
      return i < x.instances.size() && !x.instances[i].empty() ? x.instances[i] : node;
    };
    const auto holder = x.idle ? x.owner + " (idle)" : x.delayed ? "gone (delay)" : name_of(0, x.owner);
    t.add({x.name, mode, holder, fmt::format("{}", x.fence), human(wall_now() - x.acquired),
           fmt::format("{}", x.waiters), x.label});
    for (std::size_t i = 0; const auto& other : x.others)
      t.add({"", "", name_of(++i, other.node), fmt::format("{}", other.fence), human(wall_now() - other.acquired), "",
             other.label});
    if (const auto left = x.owners - 1 - x.others.size(); left > 0)
      t.add({"", "", fmt::format("and {} more", left), "", "", "", ""});
  }
  print_text(t.text() + age);
  return ok;
}

int lock_break(const common& c, const std::string& name, std::uint64_t fence) {
  c.connect().ask(wire::break_lock{name, fence}, c.patience());
  if (c.as_json)
    print({{"name", name}, {"fence", fmt::format("{}", fence)}});
  else
    print_text(fmt::format("{} is taken from fence {}: the former holder may keep running until it is notified\n", name,
                           fence));
  return ok;
}

// ---- exec ----------------------------------------------------------------------------------------------------------

namespace {

/// The statuses 126 and 127 stay, because a shell also uses them for a command that cannot start.
[[noreturn]] void own(const command_error& e) {
  throw command_error(e.exit_status() >= own_error ? e.exit_status() : own_error + e.exit_status(), e.what(), e.code());
}

class exec {
 public:
  exec(const common& c, const lock_exec_options& o, signal_queue& s, client& node,
       std::optional<caller_info> front = {})
      : common_(c), opt_(o), signals_(s), node_(node), front_(front) {}

  /// The last one that ended the wait or was passed on to the command; zero = none, or a SIGHUP that it survived.
  int last_signal() const {
    const bool has_reloaded = signal_ == SIGHUP && ended_ && ended_->exit_status() != 128 + SIGHUP;
    return has_reloaded ? 0 : signal_;
  }

  command_end run() {
    signal_ = acquire();
    if (signal_ != 0) return {W_EXITCODE(0, signal_)};
    start();
    signals_.ignore_reloads(false);
    while (!ended_) step();
    signals_.ignore_reloads(opt_.leads);
    return finish();
  }

 private:
  /// A signal that ended the wait, or zero.
  int acquire() {
    ask_clocks();
    const auto label = opt_.label.empty() ? fmt::format("exec {}", front_ ? front_->pid : ::getpid()) : opt_.label;
    call_ = node_.send(wire::acquire_lock{opt_.name, label, opt_.wait, false, opt_.shared || opt_.permits != 0,
                                          opt_.permits, opt_.delay},
                       common_.timeout);
    std::optional<wire::lock_granted> granted;
    bool is_suspended = false;  // A suspended job must not start its command.
    while (!granted || clocks_call_ || is_suspended) {
      const int s = wait(24h);
      if (s == SIGTSTP || s == SIGCONT) is_suspended = s == SIGTSTP;
      if (may_end(s)) {
        withdraw(granted);
        return s;
      }
      while (auto a = node_.poll()) {
        if (a->call == clocks_call_) compare_clocks(a->what);
        if (a->call != call_) continue;
        if (const auto* f = get_if<failure>(&a->what)) refused(*f);
        if (const auto* g = get_if<wire::lock_granted>(&a->what)) granted = *g;
        if (const auto* r = get_if<wire::lock_renewed>(&a->what); r != nullptr && granted) {
          granted->deadline_raw_ns = r->deadline_raw_ns;
          granted->deadline_boot_ns = r->deadline_boot_ns;
        }
      }
    }
    fence_ = granted->fence;
    renewed(granted->deadline_raw_ns, granted->deadline_boot_ns);
    return 0;
  }

  /// Cancels the wait and releases a grant that crossed with it, which would otherwise last until its lease ends.
  void withdraw(std::optional<wire::lock_granted> granted) {
    node_.cancel(call_);
    try {
      // The node answers this request after any grant that it sent before the cancellation.
      const auto barrier = node_.send(wire::get_status{});
      const auto until = std::chrono::steady_clock::now() + 1s;
      for (auto a = node_.next(until); a && a->call != barrier; a = node_.next(until))
        if (const auto* g = get_if<wire::lock_granted>(&a->what); g != nullptr && a->call == call_) granted = *g;
      if (granted) node_.ask(wire::release_lock{opt_.name, granted->fence}, 1s);
    } catch (const command_error&) {  // the grant expires with its lease
    }
  }

  void ask_clocks() {
    clocks_asked_ = clock_pair::now();
    clocks_call_ = node_.send(wire::get_status{});
  }

  void compare_clocks(const wire::response& answer) {
    const auto ahead = clocks_ahead(clocks_asked_, answer);
    if (!ahead) return ask_clocks();
    clocks_call_.reset();
    ahead_ = *ahead;
  }

  [[noreturn]] void refused(const failure& f) {
    if (f.code != errc::held) raise(f);
    std::string text = f.message;
    try {
      for (const auto& l : node_.ask(wire::list_locks{opt_.name}, 2s).locks)
        text = fmt::format("{} is held by {} (fence {}) for {}, {} waiting: {}", l.name, l.owner, l.fence,
                           human(wall_now() - l.acquired), l.waiters,
                           opt_.wait->count() == 0 ? "omit --wait 0 to wait for the lock"
                                                   : "increase --wait, or omit it to wait indefinitely");
    } catch (const command_error&) {  // the node's own words, then
    }
    throw command_error(held, text);
  }

  void start() {
    spawn_options s;
    s.command = opt_.command;
    s.environment = {{"COTERIE_FENCE", fmt::format("{}", fence_)}, {"COTERIE_LOCK", opt_.name}};
    s.shares_terminal_with = front_;
    try {
      child_.emplace(s);
    } catch (const command_error&) {
      release();
      throw;
    }
  }

  void renewed(std::int64_t raw, std::int64_t boot) {
    until_ = {raw - ahead_.raw, boot - ahead_.boot};
    ttl_ = std::max(ttl_, until_.left());
  }

  /// Waits for the node or a signal, at most so long; the signal, or zero.
  int wait(std::chrono::nanoseconds most) {
    std::array<pollfd, 2> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{connected_ ? node_.fd() : -1, POLLIN, 0}};
    const auto at_most = std::clamp<std::int64_t>(std::chrono::ceil<ms>(most).count(), 0, 60'000);
    ::poll(p.data(), p.size(), static_cast<int>(at_most));
    return signals_.next();
  }

  void step() {
    const auto grace = grace_of(ttl_);
    const auto left = until_.left();
    const int s = wait(is_killed_ ? 1s : told_to_end_ ? left : left - grace);
    if (connected_) hear();
    const auto now_left = until_.left();
    if (now_left <= 0ns) {
      lose("its lease expired");
      is_killed_ = true;
      child_->signal(SIGKILL);
    } else if (now_left <= grace && !told_to_end_) {
      lose("it could not be renewed in time");
      told_to_end_ = true;
      child_->signal(SIGTERM);
    }
    if (may_end(s) && (s != SIGHUP || signal_ == 0)) signal_ = s;
    if (s == SIGCHLD)
      ended_ = child_->try_wait();
    else if (s != 0)
      child_->signal(s);
  }

  void hear() {
    try {
      while (auto a = node_.poll()) {
        if (a->call != call_) continue;
        if (const auto* r = get_if<wire::lock_renewed>(&a->what)) renewed(r->deadline_raw_ns, r->deadline_boot_ns);
        if (const auto* f = get_if<failure>(&a->what)) {
          lose(f->message);
          const auto grace = grace_of(ttl_);
          if (f->code != errc::closed &&
              (f->code != errc::passive || !opt_.leads)) {  // the node has lost it: there is nothing to give back
            until_ = {};
            connected_ = false;
          } else if (until_.left() > grace) {  // the node puts its work down: it is ours beyond the grace no more
            shorten(grace);
          }
        }
      }
    } catch (const command_error&) {
      connected_ = false;
      if (!lost_.empty()) return;
      complain(fmt::format("the connection to the node was lost: {} may continue for {}, until the lease of {} expires",
                           opt_.command.front(), human(std::chrono::duration_cast<ms>(until_.left())), opt_.name));
    }
  }

  void shorten(std::chrono::nanoseconds left) {
    const auto t = clock_pair::now();
    until_ = {t.raw + left.count(), t.boot + left.count()};
  }

  void lose(std::string why) {
    if (lost_.empty()) lost_ = std::move(why);
  }

  void release() {
    if (!connected_) return;
    try {
      node_.ask(wire::release_lock{opt_.name, fence_}, common_.patience());
    } catch (const command_error& e) {
      if (lost_.empty()) complain(fmt::format("{} was not released: {}", opt_.name, e.what()));
    }
  }

  command_end finish() {
    if (ended_->start_error) {
      release();
      throw *ended_->start_error;
    }
    const bool was_stopped = !lost_.empty() && (told_to_end_ || WIFSIGNALED(ended_->wait_status));
    // A release would skip the lock delay, which protects the work that the stopped command left in progress.
    if (!(was_stopped || ended_->keeper_was_killed) || opt_.delay == 0ms) release();
    if (const auto notice = ended_->leftover_notice()) complain(*notice);
    if (was_stopped)
      throw command_error(
          failed, fmt::format("{} was lost ({}): the command {} was stopped", opt_.name, lost_, opt_.command.front()),
          errc::lock_lost);
    return *ended_;
  }

  const common& common_;
  const lock_exec_options& opt_;
  signal_queue& signals_;
  client& node_;
  const std::optional<caller_info> front_;
  int signal_ = 0;
  std::uint64_t call_ = 0, fence_ = 0;
  std::optional<std::uint64_t> clocks_call_;  // the question for the node's clocks, while it has no answer
  clock_pair clocks_asked_;
  clock_pair ahead_;  // the node's clocks, of ours
  clock_pair until_;
  std::chrono::nanoseconds ttl_{0};
  std::optional<child_process> child_;
  bool connected_ = true, told_to_end_ = false, is_killed_ = false;
  std::string lost_;
  std::optional<command_end> ended_;
};

/// One term after the other, until a signal, or until the node has gone.
int lead_at(const common& c, const lock_exec_options& o, signal_queue& signals, client& node) {
  for (errc told{};;) {
    exec term(c, o, signals, node);
    try {
      const int status = term.run().exit_status();
      if (term.last_signal() == 0)
        complain(fmt::format("{} exited with {}: campaigning again", o.command.front(), status));
      told = {};
    } catch (const command_error& e) {
      const bool was_lost = e.code() == errc::lock_lost;
      if (!was_lost && e.code() != errc::passive && !will_pass(e)) throw;
      if (std::exchange(told, e.code()) != e.code() || was_lost)
        complain(fmt::format("{}; campaigning again", e.what()));
    }
    if (const int s = term.last_signal() != 0 ? term.last_signal() : pause_for(1s, &signals); s != 0) return 128 + s;
  }
}

}  // namespace

int lock_exec(const common& c, const lock_exec_options& o) {
  if (is_remote())  // how long a hold lasts is told by the clocks of the node's machine
    throw command_error(own_error + wrong_usage,
                        "lock exec needs a node on this machine: run the command on the node's machine");
  try {
    return run_behind_front([&](const caller_info& front, signal_queue& signals) {
      try {
        signals.ignore_reloads(is_under_nohup());
        auto node = c.connect();
        return exec(c, o, signals, node, front).run();
      } catch (const command_error& e) {
        own(e);
      }
    });
  } catch (const command_error& e) {
    own(e);
  }
}

// ---- elections -----------------------------------------------------------------------------------------------------

int lead(const common& c, const std::string& name, const std::string& label, const std::vector<std::string>& command) {
  if (is_remote())
    throw command_error(wrong_usage,
                        "'coterie lead' needs a node on this machine: run the command on the node's machine");
  // An election is a semaphore with one permit, here as for hosts.
  const lock_exec_options o{.name = name,
                            .wait = {},
                            .command = command,
                            .permits = 1,
                            .label = label.empty() ? fmt::format("lead {}", ::getpid()) : label,
                            .leads = true};
  ::signal(SIGTSTP, SIG_IGN);  // the command would go on, and nobody would end it with its lease
  signal_queue signals{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCHLD, SIGTTOU};
  signals.ignore_reloads(true);  // A waiting candidate has nothing to reload.
  return through_restarts(c, {{}, &signals, true}, [&](client& node) { return lead_at(c, o, signals, node); });
}

int show_leader(const common& c, const std::string& name) {
  const auto all = c.connect().ask(wire::list_locks{name}, c.patience()).locks;
  const bool is_led = !all.empty() && !all.front().idle;
  if (c.as_json) print(render::leader_in(name, all));
  if (!is_led && !c.as_json) print_text(fmt::format("nobody leads {}\n", name));
  if (!is_led) return failed;
  if (const auto& l = all.front(); !c.as_json)
    print_text(fmt::format("{} leads {} for {} (fence {}, {} waiting){}{}\n", l.owner, name,
                           human(wall_now() - l.acquired), l.fence, l.waiters, l.label.empty() ? "" : ": ", l.label));
  return ok;
}

}  // namespace coterie::command
