// Notices when several clients consume a journal through the same cursor of this node. Each of them then gets only a
// part of the entries, which is wrong for an application that keeps an index in every instance.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "services/journals/protocol.hpp"

namespace coterie::engine {

class shared_cursors {
 public:
  explicit shared_cursors(context& c) : ctx_(c) {}

  void on_watch(call_id, const wire::watch_journal&);
  void cancel(call_id id) { open_.erase(id); }
  void add_conditions(wire::conditions&) const;

 private:
  using cursor = std::pair<std::string, std::string>;  // the journal and the consumer
  struct history {
    std::deque<std::string> clients;  // the latest last
    instant warn_until = instant::min();
  };

  context& ctx_;
  std::map<call_id, std::pair<cursor, std::string>> open_;
  std::map<cursor, history> histories_;
};

}  // namespace coterie::engine
