// Calls that are one command of the log: checked, handed to the outbox, and answered when that has an answer.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "base/limit_kind.hpp"
#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

struct committed_write {
  const machine::answer& answer;
  std::size_t first_item;         ///< Where the caller's items begin, if its command was merged with others.
  const machine::machine& state;  ///< The state after the command's entry, or a later one.
};

/// Says how a write is submitted, and how its caller is answered.
struct write_plan {
  /// Builds the response if the command has succeeded.
  std::function<wire::response(const committed_write&)> respond;
  /// The kind of a refusal with errc::limit whose answer does not state one.
  limit_kind on_limit = limit_kind::stored_data;
  merge_function merge = nullptr;
};

write_plan respond_done();
/// Responds with the ids of the caller's `count` items. The answer has them in `ids`, or as the range value to value2.
write_plan respond_with_ids(std::uint64_t count);

/// An entry of the log travels in one frame, between nodes of all versions.
inline constexpr std::size_t max_append_bytes = 24u << 20;

/// Tells a client session whether the response that follows is the committed outcome of its write. Returns false if the
/// session has ended, in which case the call is complete.
bool announce_client_outcome(context&, call_id, const outbox::answered&, log_index applied);

class submissions final : public proposer {
 public:
  submissions(context& c, outbox& o, const std::optional<replica>& r) : ctx_(c), outbox_(o), replica_(r) {}

  void submit(call_id, machine::command_body&&, write_plan&&, duration timeout);
  void on_answer(const outbox::answered&) override;
  bool cancel(call_id);

 private:
  struct pending {
    call_id call;
    write_plan plan;
    std::size_t first_item = 0;
    bool is_for_client = false;
  };
  context& ctx_;
  outbox& outbox_;
  const std::optional<replica>& replica_;
  std::multimap<ticket, pending> waiting_;  // several calls wait for a command that they share
  std::map<call_id, ticket> by_call_;
};

}  // namespace coterie::engine
