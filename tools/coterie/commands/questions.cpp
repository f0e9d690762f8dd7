// Questions to the hosts of the cluster, and commands that answer them.
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <deque>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "commands.hpp"
#include "connection/restarts.hpp"
#include "coterie/messages.hpp"
#include "keeper/child_process.hpp"
#include "services/messages/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

std::vector<wire::node_answer> answers_to(client node, const wire::ask_nodes& q, ms patience) {
  const auto call = node.send(q, patience);
  const auto until = in(patience + ms(1'000));  // the node keeps the time, unless it does not answer at all
  std::vector<wire::node_answer> all;
  while (auto a = node.next(until)) {
    if (a->call != call) continue;
    if (const auto* f = get_if<failure>(&a->what)) raise(*f);
    if (auto* one = get_if<wire::node_answer>(&a->what)) all.push_back(std::move(*one));
    if (!a->last) continue;
    sort_by(all, &wire::node_answer::node);
    return all;
  }
  throw command_error(timed_out, fmt::format("no answer within {} ms: see coterie status", patience.count()));
}

/// One command at a time; questions that come meanwhile wait, as many as the node hands out.
class answering {
 public:
  answering(const std::string& channel, const std::vector<std::string>& command, const signal_queue& s, client& node)
      : channel_(channel), command_(command), signals_(s), node_(node) {}

  int run() try {
    call_ = node_.send(wire::take_questions{channel_});
    while (signal_ == 0) {
      if (waiting_.empty()) wait(-1, -1);
      hear();
      if (waiting_.empty() || signal_ != 0) continue;
      const auto [q, until] = std::move(waiting_.front());
      waiting_.pop_front();
      if (std::chrono::steady_clock::now() < until) node_.send(answer(q, until));
    }
    return 128 + signal_;
  } catch (const command_error&) {
    if (signal_ == 0) throw;
    return 128 + signal_;  // it waits for no node then
  }

 private:
  struct pipe_ends {
    descriptor reader, writer;
    pipe_ends() {
      std::array<int, 2> fd{};
      if (::pipe2(fd.data(), O_CLOEXEC) != 0)
        throw command_error(failed, "cannot create a pipe: check the limit on open files");
      reader.fd = fd[0];
      writer.fd = fd[1];
    }
  };

  /// For the node, a signal, or the command's pipes.
  void wait(int input, int output) {
    std::array<pollfd, 4> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{node_.fd(), POLLIN, 0}, pollfd{input, POLLOUT, 0},
                            pollfd{output, POLLIN, 0}};
    ::poll(p.data(), p.size(), 200);
    while (const int s = signals_.next())
      if (s != SIGCHLD) signal_ = s;
  }

  void hear() {
    while (auto a = node_.poll()) {
      if (const auto* f = get_if<failure>(&a->what); f != nullptr && a->call == call_) raise(*f);
      if (auto* q = get_if<wire::question_out>(&a->what)) {
        const auto until = std::chrono::steady_clock::now() + q->patience;
        waiting_.emplace_back(std::move(*q), until);
      }
    }
    const auto now = std::chrono::steady_clock::now();  // the node has forgotten them, too
    std::erase_if(waiting_, [&](const auto& w) { return w.second <= now; });
  }

  wire::answer_question answer(const wire::question_out& q, deadline until) {
    pipe_ends in, out;
    std::optional<child_process> child;
    try {
      child.emplace(spawn_options{.command = command_,
                                  .environment = {{"COTERIE_CHANNEL", q.channel}, {"COTERIE_SENDER", q.sender}},
                                  .input = in.reader.fd,
                                  .output = out.writer.fd});
    } catch (const command_error& e) {
      return {q.question, true, e.what()};
    }
    in.reader.close();
    out.writer.close();
    ::fcntl(in.writer.fd, F_SETFL, O_NONBLOCK);
    ::fcntl(out.reader.fd, F_SETFL, O_NONBLOCK);
    std::string todo = q.body, said;
    for (;;) {
      if (!feed(in.writer.fd, todo)) in.writer.close();
      const bool open = read(out.reader.fd, said);
      if (const auto s = child->try_wait()) {
        if (s->start_error) return {q.question, true, s->start_error->what()};
        if (const auto notice = s->leftover_notice()) complain(*notice);
        read(out.reader.fd, said);
        if (said.size() > longest)
          return {q.question, true,
                  fmt::format("the output of {} exceeds the size limit of a reply", command_.front())};
        if (const int status = s->exit_status(); status != 0)
          return {q.question, true, fmt::format("{} exited with {}", command_.front(), status)};
        if (said.ends_with('\n')) said.pop_back();
        return {q.question, false, std::move(said)};
      }
      if (signal_ != 0 || std::chrono::steady_clock::now() >= until || said.size() > longest) child->signal(SIGKILL);
      wait(in.writer.fd, open ? out.reader.fd : -1);
      hear();
    }
  }

  /// False when there is nothing more to say, or nobody reads it.
  static bool feed(int fd, std::string& todo) {
    if (fd < 0) return false;
    const auto n = todo.empty() ? 0 : ::write(fd, todo.data(), todo.size());
    if (n > 0) todo.erase(0, static_cast<std::size_t>(n));
    return !todo.empty() && (n >= 0 || errno == EAGAIN || errno == EINTR);
  }

  /// What is there; false at the end.
  static bool read(int fd, std::string& to) {
    std::array<char, 4096> b;
    while (to.size() <= longest) {
      const auto n = ::read(fd, b.data(), b.size());
      if (n <= 0) return n < 0 && (errno == EAGAIN || errno == EINTR);
      to.append(b.data(), static_cast<std::size_t>(n));
    }
    return true;
  }

  static constexpr std::size_t longest = 1'000'000;  // bytes that a node may be allowed to send

  const std::string& channel_;
  const std::vector<std::string>& command_;
  const signal_queue& signals_;
  client& node_;
  std::uint64_t call_ = 0;
  std::deque<std::pair<wire::question_out, deadline>> waiting_;
  int signal_ = 0;
};

}  // namespace

int ask_question(const common& c, const std::string& node, const std::string& channel, const std::string& body) {
  const auto all = answers_to(c.connect(), {node, channel, body}, c.patience());
  const bool whole = std::ranges::all_of(all, [](const auto& a) { return a.what == wire::answer_kind::answered; });
  if (c.as_json) {
    json r = json::array();
    for (const auto& a : all) r.push_back(to_json(a));
    print(r);
    return whole ? ok : failed;
  }
  for (const auto& a : all) {
    if (a.what != wire::answer_kind::answered)
      complain(fmt::format("{}: {}", a.node, visible(a.body)));
    else
      print_data(node.empty() ? fmt::format("{}  {}\n", a.node, visible(a.body)) : a.body + "\n");
  }
  return whole ? ok : failed;
}

int answer_questions(const common& c, const std::string& channel, const std::vector<std::string>& command) {
  ::signal(SIGPIPE, SIG_IGN);
  const signal_queue signals({SIGINT, SIGTERM, hangup_signal(), SIGCHLD});
  return through_restarts(c, {"requests that were sent in the meantime got no reply", &signals},
                          [&](client& node) { return answering(channel, command, signals, node).run(); });
}

}  // namespace coterie::command
