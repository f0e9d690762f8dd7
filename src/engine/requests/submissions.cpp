#include "engine/requests/submissions.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/oldest_first.hpp"
#include "machine/check.hpp"

namespace coterie::engine {

namespace {
/// An append is limited because an entry of the log travels in one frame, between nodes of all versions.
constexpr std::size_t max_append_bytes = 24u << 20;

/// Callers that share a command would be refused together, though there is room for some.
bool may_fill_queue(const machine::command_body& body, const machine::machine& m, const machine::limits& max) {
  const auto* add = std::get_if<machine::queue_add>(&body);
  const auto* q = add != nullptr ? m.queues().find(add->queue) : nullptr;
  if (q == nullptr) return false;
  const auto& r = q->record();
  return r.entries + 2 * max.items_per_add > r.options.most_entries ||
         r.bytes + max_append_bytes > r.options.most_bytes;
}

limit_kind kind_of_limit(const outbox::answered& a, const expectation& expected) {
  if (!a.is_applied) return limit_kind::temporary;
  if (a.what.value2 != 0) return static_cast<limit_kind>(a.what.value2 - 1);  // see machine::refuse_limit()
  // Queues and sessions drain by themselves. The other replicated limits, such as a counter's range, need an
  // intervention.
  const bool drains =
      std::holds_alternative<expects_ids>(expected) || std::holds_alternative<expects_session>(expected);
  return drains ? limit_kind::temporary : limit_kind::stored_data;
}

/// For errc::indeterminate, failure::first is 1 if a retry can never succeed.
failure failure_of(const outbox::answered& a, const expectation& expected) {
  auto text = a.what.text.empty() ? std::string(describe(a.what.code)) : a.what.text;
  if (a.what.code == errc::limit) return limit_failure(kind_of_limit(a, expected), std::move(text));
  return {a.what.code, std::move(text), a.what.code == errc::indeterminate ? a.what.value : 0};
}
}  // namespace

void submissions::submit(call_id id, machine::command_body&& body, duration timeout) {
  if (ctx_.low_disk && traits_of(body).grows_data)
    return ctx_.refuse(id, errc::limit, "the disk of this node is nearly full: free space, then try again");
  const auto ok = replica_ ? replica_->machine().allows(body) : machine::check(body, ctx_.opt->limits);
  if (!ok) return ctx_.reply(id, ok.error());
  if (const auto size = machine::shared_size(body); size && *size > max_append_bytes)
    return ctx_.reply(
        id,
        limit_failure(limit_kind::request_too_large,
                      fmt::format("the request has {} bytes, at most {} are allowed: split it into smaller requests",
                                  *size, max_append_bytes)));
  auto expected = expected_of(body);
  const bool is_for_client = bool(body.client.session);
  const bool alone = replica_ && may_fill_queue(body, replica_->machine(), ctx_.opt->limits);
  const auto t = outbox_.submit(std::move(body), ctx_.now.steady + timeout, alone);
  if (!t) return ctx_.reply(id, t.error());
  if (auto* ids = std::get_if<expects_ids>(&expected)) ids->first = t->first;
  waiting_.emplace_hint(waiting_.end(), t->id, pending{id, std::move(expected), is_for_client});
  by_call_.emplace_hint(by_call_.end(), id, t->id);
}

void submissions::on_answer(const outbox::answered& a) {
  const auto [first, last] = waiting_.equal_range(a.id);
  for (auto it = first; it != last; ++it) {
    const auto& call = it->second;
    if (const auto by = find_oldest_first(by_call_, call.call); by != by_call_.end()) by_call_.erase(by);
    if (call.is_for_client && !announce_client_outcome(ctx_, call.call, a, replica_->core().applied())) continue;
    if (a.what.ok())
      ctx_.reply(call.call, response_to(call.expected, a.what, replica_->machine(), ctx_));
    else
      ctx_.reply(call.call, failure_of(a, call.expected));
  }
  waiting_.erase(first, last);
}

bool submissions::cancel(call_id id) {
  const auto by = by_call_.extract(id);
  if (!by) return false;
  const auto [first, last] = waiting_.equal_range(by.mapped());
  const auto it = std::find_if(first, last, [&](const auto& s) { return s.second.call == id; });
  if (std::next(first) == last) outbox_.abandon(it->first);
  waiting_.erase(it);
  return true;
}

}  // namespace coterie::engine
