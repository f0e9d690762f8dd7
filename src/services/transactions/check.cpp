// Validates the arguments of the commands in transactions/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/journals/types.hpp"
#include "services/transactions/types.hpp"

namespace coterie::machine {
namespace {

struct transaction_checker {
  const limits& max;

  result<void> operator()(const step_kv& c) const {
    if (c.ops.empty() && c.additions() == 0 && !(c.delivery && c.delivery->completes))
      return fail(errc::bad_argument, "the transaction changes nothing: add at least one operation");
    if (const auto parts = c.parts(); parts > max.kv_step_parts)
      return fail_too_large(fmt::format("the transaction has {} conditions and operations, at most {} are allowed",
                                        parts, max.kv_step_parts));
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    for (const auto& condition : c.conditions)
      if (const auto r = check_name("key", condition.key); !r) return r;
    for (const auto& op : c.ops)
      if (const auto r = check_op(op, max); !r) return r;
    for (const auto& e : c.entries) {
      if (const auto r = check_queue(e.queue); !r) return r;
      if (const auto r = check_item(e.item, max); !r) return r;
    }
    // The messages are checked against their journals' limits when the transaction is applied.
    for (const auto& a : c.appends)
      if (const auto r = check_journal(a.journal); !r) return r;
    if (c.delivery) {
      if (const auto r = check_queue(c.delivery->queue); !r) return r;
      if (const auto size = c.delivery->result.size(); size > max.result_bytes)
        return fail_too_large(fmt::format("the result has {} bytes, at most {} are allowed", size, max.result_bytes));
    }
    if (const auto size = c.size(); size > max.kv_step_bytes)
      return fail_too_large(
          fmt::format("the transaction has {} bytes, at most {} are allowed", size, max.kv_step_bytes));
    return {};
  }
};

}  // namespace

result<void> check(transaction_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, transaction_checker{max});
}

}  // namespace coterie::machine
