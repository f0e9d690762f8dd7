// Calls that are one command of the log: checked, handed to the outbox, and answered when that has an answer.
#pragma once

#include <map>
#include <optional>

#include "engine/context.hpp"
#include "engine/log/replica.hpp"
#include "engine/requests/answers.hpp"
#include "engine/requests/outbox.hpp"

namespace coterie::engine {

class submissions {
 public:
  submissions(context& c, outbox& o, const std::optional<replica>& r) : ctx_(c), outbox_(o), replica_(r) {}

  void submit(call_id, machine::command_body&&, duration timeout);
  void on_answer(const outbox::answered&);
  bool cancel(call_id);

 private:
  struct pending {
    call_id call;
    expectation expected;
    bool is_for_client = false;
  };
  context& ctx_;
  outbox& outbox_;
  const std::optional<replica>& replica_;
  std::multimap<ticket, pending> waiting_;  // several calls wait for a command that they share
  std::map<call_id, ticket> by_call_;
};

}  // namespace coterie::engine
