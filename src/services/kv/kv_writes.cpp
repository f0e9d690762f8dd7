#include "services/kv/kv_writes.hpp"

#include <utility>

namespace coterie::engine {

void kv_writes::submit(const admitted_call& c, machine::command_body body, write_plan plan,
                       const std::optional<machine::lock_guard>& guard, std::size_t value_bytes) {
  body.client = c.client;
  auto send = [this, id = c.id, body = std::move(body), plan = std::move(plan)](duration left) mutable {
    k_.submissions.submit(id, std::move(body), std::move(plan), left);
  };
  auto pace = [this, id = c.id, value_bytes, send = std::move(send)](duration left) mutable {
    if (!pace_.holds_back(value_bytes)) return send(left);
    pace_.hold_back(id, value_bytes, left, std::move(send));
  };
  guard ? fenced_.pass(c, *guard, std::move(pace)) : k_.at_level(c, std::move(pace));
}

}  // namespace coterie::engine
