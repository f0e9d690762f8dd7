// Questions of hosts to the hosts of other nodes, and the answers (docs/services/pub-sub.md). Each is asked of a node
// at most once, and neither side keeps anything of it beyond its deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/members/names.hpp"
#include "services/messages/protocol.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class questions {
 public:
  questions(context& c, links& l, const swim::membership& m, const names& n)
      : ctx_(c), links_(l), members_(m), names_(n) {}

  // ---- the asking node
  void ask(call_id, const wire::ask_nodes&, duration patience);
  void on_answer(node_id from, wire::user_answer);

  // ---- the answering node
  void take(call_id, const wire::take_questions&);
  void on_question(node_id from, const wire::user_question&);
  void answer(call_id, wire::answer_question);

  /// Who is gone answers nothing, and waits for nothing.
  void on_member(const swim::event&);
  /// True when it asked, or took questions.
  bool cancel(call_id);
  void tick();
  instant next_wake() const;

 private:
  /// One node that has not answered yet.
  struct asked {
    boot_epoch boot;
    bool sent = false;
    std::set<std::string> instances{};  // These instances of its roster have not answered yet.
  };
  struct question {
    call_id call;
    std::string channel, body;
    instant deadline;
    duration patience{};
    bool each_instance = false;
    std::string instance;  // This is the sender.
    std::map<node_id, asked> open{};
  };
  using question_map = std::map<std::uint64_t, question>;
  /// A question that a caller of this node has to answer.
  struct task {
    node_id from;
    std::uint64_t id = 0;  // there
    call_id by;
    instant deadline;
    std::size_t size = 0;
    std::optional<std::string> instance{};  // It is set if each instance was asked.
  };
  using task_map = std::map<std::uint64_t, task>;
  struct handler {
    call_id call;
    std::string client_id, instance;
  };

  void send(std::uint64_t id, question&);
  void tell(question_map::iterator, node_id, wire::answer_kind, std::string body);
  void end_if_told(std::uint64_t id);
  void end(question_map::iterator);
  void on_instance_answer(question&, node_id from, wire::user_answer);
  std::map<std::string, call_id> choose_handlers(const wire::user_question&) const;
  void reply(node_id to, wire::user_answer);
  task_map::iterator end(task_map::iterator);

  context& ctx_;
  links& links_;
  const swim::membership& members_;
  const names& names_;

  question_map asked_;  // by random numbers
  std::map<call_id, std::uint64_t> asked_by_;
  std::set<std::pair<instant, std::uint64_t>> deadlines_;  // the questions by deadline
  std::set<std::uint64_t> unsent_;                         // that wait for a stream to somebody
  instant next_sending_ = instant::min();                  // the next try for unsent_
  std::size_t open_ = 0, asked_bytes_ = 0;                 // nodes that have not answered, and bodies

  std::map<std::string, std::vector<handler>> takers_;  // by channel, oldest first
  std::map<call_id, std::string> channel_of_;
  task_map tasks_;
  std::set<std::pair<instant, std::uint64_t>> task_deadlines_;
  std::uint64_t last_task_ = 0;
  std::size_t task_bytes_ = 0;
};

}  // namespace coterie::engine
