// Notices when several clients consume a journal through the same cursor. Each of them then gets only a
// part of the entries, which is wrong for an application that keeps an index in every instance.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/journals/protocol.hpp"

namespace coterie::engine {

class shared_cursors {
 public:
  shared_cursors(context& c, const std::optional<replica>& r) : ctx_(c), replica_(r) {}

  void on_watch(call_id, const wire::watch_journal&);
  /// Notes that a session tries to take or move a cursor of its instance. Separate processes are meant to take turns,
  /// as the workers of a prefork server do, so only the sessions of one process count as sharing it.
  void on_instance_use(session_epoch, std::uint32_t pid, std::string instance, const std::string& journal,
                       const std::string& consumer);
  void cancel(call_id id) { open_.erase(id); }
  void add_conditions(wire::conditions&) const;

 private:
  using cursor = std::pair<std::string, std::string>;  // the journal and the consumer
  struct history {
    std::deque<std::string> clients;  // the latest last
    instant warn_until = instant::min();
  };

  struct instance_history {
    std::deque<session_epoch> sessions;              // the latest last
    std::pair<session_epoch, session_epoch> rivals;  // The warning lasts until one of them ends.
  };

  context& ctx_;
  const std::optional<replica>& replica_;
  std::map<call_id, std::pair<cursor, std::string>> open_;
  std::map<cursor, history> histories_;
  std::map<std::tuple<std::string, cursor, std::uint32_t>, instance_history> by_process_;  // instance, cursor and PID
};

}  // namespace coterie::engine
