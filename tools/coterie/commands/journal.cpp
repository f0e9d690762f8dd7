// Journals from the shell.
#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <csignal>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>

#include "commands.hpp"
#include "commands/line_import.hpp"
#include "connection/restarts.hpp"
#include "keeper/child_process.hpp"
#include "services/journals/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

int journal_append(const common& c, const std::string& name, const std::string& type, const std::string& message,
                   const std::string& key, const std::string& lock, std::uint64_t fence) {
  const auto guard = lock.empty() ? std::nullopt : std::optional(machine::lock_guard{lock, fence});
  auto node = c.connect();
  if (message != "-") {
    const auto ids = node.ask(wire::append_journal{name, key, {{type, message}}, guard}, c.patience()).ids;
    if (c.as_json)
      print(json{{"id", ids.front()}});
    else
      print_text(fmt::format("{}\n", ids.front()));
    return ok;
  }
  if (!key.empty())
    throw command_error(wrong_usage,
                        "--idempotency-key identifies a single append, so it cannot be combined with the "
                        "argument '-', which reads one entry per line from standard input");
  const auto add = [&](client& to, const std::vector<std::string>& lines) {
    wire::append_journal batch{name, "", {}, guard};
    for (const auto& line : lines) batch.items.push_back({type, line});
    return to.ask(std::move(batch), c.patience()).ids;
  };
  import_lines(std::move(node), add, c.as_json);
  return ok;
}

// These read the node's own state anyway: --stale only asks how old that is.
int journal_peek(const common& c, const std::string& name, std::uint32_t max, const stale_options& o,
                 const std::string& consumer) {
  const wire::peek_journal what{name, max, {o.max_age}, consumer};
  auto l = c.connect().ask(what, c.patience());
  if (!o.wanted()) l.as_of.reset();
  if (c.as_json) {
    json r = json::array();
    for (const auto& e : l.list) r.push_back(to_json(name, e));
    print_list("entries", std::move(r), l.as_of);
    return ok;
  }
  table t({"ID", "CREATED", "TYPE", "MESSAGE"});
  for (const auto& e : l.list) t.add({fmt::format("{}", e.id), human(e.created), e.type, e.message});
  print_text(t.text() + (l.as_of ? words(*l.as_of) + "\n" : ""));
  return ok;
}

int journal_count(const common& c, const std::string& name, const stale_options& o, const std::string& consumer) {
  const wire::count_journal what{name, {o.max_age}, consumer};
  auto n = c.connect().ask(what, c.patience());
  if (!o.wanted()) n.as_of.reset();
  if (c.as_json) {
    json j{{"count", n.count}, {"retained", n.retained}, {"cursor", n.cursor}};
    if (n.as_of) j["as_of"] = to_json(*n.as_of);
    print(j);
  } else {
    print_text(fmt::format("{}\n", n.count) + (n.as_of ? words(*n.as_of) + "\n" : ""));
  }
  return ok;
}

int journal_reset(const common& c, const std::string& name, const std::string& consumer) {
  c.connect().ask(wire::reset_journal{name, consumer}, c.patience());
  if (c.as_json) print(json{{"journal", name}, {"reset", true}});
  return ok;
}

int journal_allow(const common& c, const std::string& name, std::uint32_t characters) {
  c.connect().ask(wire::limit_messages{name, characters}, c.patience());
  if (c.as_json) print(json{{"journal", name}, {"characters", characters}});
  return ok;
}

int journal_set(const common& c, const std::string& name, ms retention) {
  c.connect().ask(wire::keep_journal{name, retention}, c.patience());
  if (c.as_json) print(json{{"journal", name}, {"retention_ms", retention.count()}});
  return ok;
}

// ---- follow --------------------------------------------------------------------------------------------------------

namespace {

/// Reads on behind what it has shown, from whatever node it finds after its own has gone.
class reader {
 public:
  reader(const common& c, const std::string& name, std::uint64_t after) : common_(c), next_{name, after, 1'000} {}

  int run(client& node) {
    for (;;) {
      try {
        node.send(next_);
        show(node.next_of<wire::entries>());
      } catch (const command_error& e) {
        if (!will_pass(e)) throw;
        pause_for(ms(500));
      }
    }
  }

 private:
  void show(const wire::entries& e) {
    if (e.gap)
      complain(fmt::format("entries after {} are no longer retained: continuing {}", next_.after,
                           e.list.empty() ? "with new entries" : fmt::format("at {}", e.list.front().id)));
    for (const auto& x : e.list) {
      if (common_.as_json)
        print_line(to_json(next_.journal, x));
      else
        print_text(fmt::format("{}  {}  {}  {}\n", x.id, human(x.created), visible(x.type), visible(x.message)));
    }
    next_.after = e.next;
    next_.wait = true;  // from now on: at first it asks where "now" is
  }

  const common& common_;
  wire::read_journal next_;
};

}  // namespace

int journal_follow(const common& c, const std::string& name, std::uint64_t after) {
  reader r(c, name, after);
  return through_restarts(c, {.after_hang_up = true}, [&](client& n) { return r.run(n); });
}

// ---- process -------------------------------------------------------------------------------------------------------

namespace {

/// What the command said and how it ended.
struct batch_verdict {
  std::optional<std::uint64_t> done, failed;
  int status = 0;  ///< It is 0 only if the command has succeeded without having been signalled.
};

class processing {
 public:
  processing(const common& c, const journal_process_options& o, const signal_queue& s, client& node)
      : common_(c), opt_(o), signals_(s), node_(node) {}

  int run() try {
    const auto watching = opt_.follow ? node_.send(wire::watch_journal{opt_.name, opt_.consumer}) : 0;
    for (;;) {
      const auto r = batch();
      if (!opt_.follow) return r.value_or(ok) == ok && signal_ != 0 ? 128 + signal_ : r.value_or(ok);
      if (r) {
        // After a failure, the same entries are delivered again, but not at once.
        if (signal_ != 0 || (*r != ok && pause())) return 128 + signal_;
        continue;
      }
      if (wait_until_ready(watching)) return 128 + signal_;
    }
  } catch (const command_error&) {
    if (signal_ == 0 || !opt_.follow) throw;
    return 128 + signal_;  // it waits for no node then
  }

 private:
  bool pause() {
    pollfd p{signals_.fd(), POLLIN, 0};
    ::poll(&p, 1, 1'000);
    take_signals();
    return signal_ != 0;
  }
  /// The first signal is forwarded after the drain timeout, and any further one immediately.
  void take_signals() {
    while (const int s = signals_.next())
      if (s != SIGCHLD) forward_at_ = in(std::exchange(signal_, s) == 0 ? opt_.drain_timeout : ms(0));
  }

  bool wait_until_ready(std::uint64_t watching) {
    if (std::exchange(ready_, false)) return false;
    for (;;) {
      std::array<pollfd, 2> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{node_.fd(), POLLIN, 0}};
      ::poll(p.data(), p.size(), 1'000);
      take_signals();
      if (signal_ != 0) return true;
      while (auto a = node_.poll()) {
        if (const auto* f = get_if<failure>(&a->what); f != nullptr && a->call == watching) raise(*f);
        if (holds_alternative<wire::journal_ready>(a->what)) return false;
      }
    }
  }

  [[noreturn]] void stop_at_gap(failure f) const {
    f.message += fmt::format(": rebuild your data, and then run `coterie journal skip-gap {}{}`", opt_.name,
                             opt_.consumer.empty() ? "" : " --consumer " + opt_.consumer);
    raise(f);
  }

  /// The exit status; nothing when there was no entry.
  std::optional<int> batch() {
    const auto call = node_.send(wire::begin_process{opt_.name, opt_.max, opt_.consumer,
                                                     opt_.skip_gaps ? wire::on_gap::pass : wire::on_gap::fail});
    std::optional<wire::entries> got;
    while (!got) {
      const auto a = node_.next(in(ms(200)));
      take_signals();
      if (signal_ != 0) return 128 + signal_;
      if (a && holds_alternative<wire::journal_ready>(a->what)) ready_ = true;  // for after an empty batch
      if (!a || a->call != call) continue;
      if (const auto* f = get_if<failure>(&a->what)) {
        if (f->code != errc::retention_gap) raise(*f);
        if (!opt_.skip_gaps) stop_at_gap(*f);
        complain(f->message);
        return batch();
      }
      if (const auto* e = get_if<wire::entries>(&a->what)) got = *e;
    }
    if (got->list.empty()) return std::nullopt;
    const auto v = hand_over(got->list);
    const auto [cursor, error] = judge(v, got->list);
    node_.ask(wire::end_process{opt_.name, got->token, cursor, opt_.consumer}, common_.patience());
    if (!error.empty()) throw command_error(failed, error);
    return v.failed && v.status == 0 ? static_cast<int>(failed) : v.status;
  }

  std::pair<std::uint64_t, std::string> judge(const batch_verdict& v,
                                              const std::vector<machine::journal_entry>& list) const {
    const auto at = [&](std::uint64_t id) {
      return std::find_if(list.begin(), list.end(), [&](const auto& e) { return e.id == id; });
    };
    const auto foreign = [&](std::uint64_t id) {
      return std::pair(
          std::uint64_t{0},
          fmt::format("{} reported {}, which is not an id of this batch ({} to {}): the cursor did not move",
                      opt_.command.front(), id, list.front().id, list.back().id));
    };
    if (v.failed) {
      const auto i = at(*v.failed);
      if (i == list.end()) return foreign(*v.failed);
      return {i == list.begin() ? 0 : std::prev(i)->id, ""};
    }
    if (v.done) return at(*v.done) == list.end() ? foreign(*v.done) : std::pair(*v.done, std::string());
    return {v.status == 0 ? list.back().id : 0, ""};
  }

  batch_verdict hand_over(const std::vector<machine::journal_entry>& list) {
    std::array<int, 2> in{}, out{};
    if (::pipe2(in.data(), O_CLOEXEC) != 0 || ::pipe2(out.data(), O_CLOEXEC) != 0)
      throw command_error(failed, "cannot create a pipe: check the limit on open files");
    spawn_options s;
    s.command = opt_.command;
    s.environment = {{"COTERIE_JOURNAL", opt_.name}};
    s.input = in[0];
    s.output = out[1];
    child_process child(s);
    ::close(in[0]);
    ::close(out[1]);
    ::fcntl(in[1], F_SETFL, O_NONBLOCK);
    ::fcntl(out[0], F_SETFL, O_NONBLOCK);
    std::string todo;
    for (const auto& e : list)
      todo += to_json(opt_.name, e).dump(-1, ' ', false, json::error_handler_t::replace) + "\n";
    batch_verdict v;
    std::optional<command_end> ended;
    bool open = true;
    int input = in[1], forwarded = 0;
    while (!ended) {
      if (std::chrono::steady_clock::now() >= forward_at_) {
        child.signal(forwarded = signal_);
        forward_at_ = deadline::max();
      }
      const auto left = std::chrono::ceil<ms>(forward_at_ - std::chrono::steady_clock::now());
      std::array<pollfd, 3> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{open ? out[0] : -1, POLLIN, 0},
                              pollfd{input, POLLOUT, 0}};
      ::poll(p.data(), p.size(), static_cast<int>(std::clamp(left, ms(0), ms(1'000)).count()));
      if (input >= 0 && p[2].revents != 0) feed(input, todo);
      if (open && p[1].revents != 0) open = read_some(out[0], v);
      const bool was_stopping = signal_ != 0;
      take_signals();
      ended = child.try_wait();
      if (!ended && !was_stopping && signal_ != 0 && opt_.drain_timeout > ms(0))
        complain(fmt::format("stopping: the command has {} to finish, unless you send another signal",
                             human(opt_.drain_timeout)));
    }
    // What it had said, as much as a pipe holds. A service that it left behind may keep its output open.
    pollfd said{out[0], POLLIN, 0};
    for (int i = 0; i < 256 && open && ::poll(&said, 1, 0) > 0; ++i) open = read_some(out[0], v);
    if (input >= 0) ::close(input);
    ::close(out[0]);
    line(std::exchange(rest_, {}), v, false);
    if (ended->start_error) throw *ended->start_error;
    if (const auto notice = ended->leftover_notice()) complain(*notice);
    v.status = ended->exit_status();
    if (const int signal = forwarded != 0 ? forwarded : ended->service_signal; signal != 0 && v.status == 0) {
      complain("the exit status 0 does not acknowledge the batch, because the command was signalled");
      v.status = 128 + signal;
    }
    return v;
  }

  static void feed(int& fd, std::string& todo) {
    const auto n = ::write(fd, todo.data(), todo.size());
    if (n > 0) todo.erase(0, static_cast<std::size_t>(n));
    if (todo.empty() || (n < 0 && errno != EAGAIN && errno != EINTR)) {
      ::close(fd);
      fd = -1;
    }
  }

  bool read_some(int fd, batch_verdict& v) {
    std::array<char, 4096> b;
    const auto n = ::read(fd, b.data(), b.size());
    if (n <= 0) return n < 0 && (errno == EINTR || errno == EAGAIN);
    rest_.append(b.data(), static_cast<std::size_t>(n));
    for (auto end = rest_.find('\n'); end != std::string::npos; end = rest_.find('\n')) {
      line(rest_.substr(0, end), v, true);
      rest_.erase(0, end + 1);
    }
    return true;
  }

  /// `ok ID`, `failed ID`, or something for our own output.
  static void line(const std::string& s, batch_verdict& v, bool whole) {
    const auto space = s.find(' ');
    const auto word = s.substr(0, space);
    if (space != std::string::npos && (word == "ok" || word == "failed")) {
      std::uint64_t id = 0;
      const auto r = std::from_chars(s.data() + space + 1, s.data() + s.size(), id);
      if (r.ec == std::errc{} && r.ptr == s.data() + s.size()) {
        (word == "ok" ? v.done : v.failed) = id;
        return;
      }
    }
    if (whole || !s.empty()) print_text(s + (whole ? "\n" : ""));
  }

  const common& common_;
  const journal_process_options& opt_;
  const signal_queue& signals_;
  client& node_;
  std::string rest_;
  int signal_ = 0;
  deadline forward_at_ = deadline::max();  // The command gets `signal_` then.
  bool ready_ = false;                     // entries have come since the last look
};

/// Waits until the node has the entries that other nodes have acknowledged. Without a quorum its own entries must do.
void catch_up_if_possible(const common& c, client& node) {
  try {
    if (node.ask(wire::get_status{}, c.patience()).quorum) node.ask(wire::wait_visible{}, c.patience());
  } catch (const command_error& e) {
    if (!will_pass(e)) throw;
  }
}

}  // namespace

int journal_process(const common& c, const journal_process_options& o) {
  ::signal(SIGPIPE, SIG_IGN);
  const signal_queue signals({SIGINT, SIGTERM, hangup_signal(), SIGCHLD});
  const auto process = [&](client& node) { return processing(c, o, signals, node).run(); };
  if (o.follow) return through_restarts(c, {"the last batch may be delivered again", &signals, true}, process);
  auto node = c.connect();
  catch_up_if_possible(c, node);
  return process(node);
}

}  // namespace coterie::command
