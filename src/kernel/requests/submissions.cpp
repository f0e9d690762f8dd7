#include "kernel/requests/submissions.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/oldest_first.hpp"
#include "machine/check.hpp"

namespace coterie::engine {

namespace {

limit_kind kind_of_limit(const outbox::answered& a, const write_plan& plan) {
  if (!a.is_applied) return limit_kind::temporary;
  if (a.what.value2 != 0) return static_cast<limit_kind>(a.what.value2 - 1);  // see machine::refuse_limit()
  return plan.on_limit;
}

/// For errc::indeterminate, failure::first is 1 if a retry can never succeed. For errc::exists, it is the id of the
/// queue entry that has a transaction's idempotency key, or 0.
failure failure_of(const outbox::answered& a, const write_plan& plan) {
  auto text = a.what.text.empty() ? std::string(describe(a.what.code)) : a.what.text;
  if (a.what.code == errc::limit) return limit_failure(kind_of_limit(a, plan), std::move(text));
  const bool has_value = a.what.code == errc::indeterminate || a.what.code == errc::exists;
  return {a.what.code, std::move(text), has_value ? a.what.value : 0};
}

/// New entries get consecutive ids from answer::value on, so any other id belongs to an earlier entry.
std::vector<std::uint64_t> duplicates_in(const machine::answer& a) {
  std::vector<std::uint64_t> positions;
  for (std::size_t i = 0; i < a.ids.size(); ++i)
    if (a.ids[i] != a.value + i - positions.size()) positions.push_back(i);
  return positions;
}
}  // namespace

write_plan respond_done() {
  return {[](const committed_write&) { return wire::done{}; }};
}

write_plan respond_with_ids(std::uint64_t count) {
  const auto respond = [count](const committed_write& w) {
    if (!w.answer.ids.empty()) return wire::appended{w.answer.ids, duplicates_in(w.answer)};
    wire::appended out;
    for (auto id = w.answer.value + w.first_item; id <= w.answer.value2 && out.ids.size() < count; ++id)
      out.ids.push_back(id);
    return out;
  };
  return {respond, limit_kind::temporary};
}

bool announce_client_outcome(context& ctx, call_id id, const outbox::answered& a, log_index applied) {
  if (!a.is_applied) return true;
  const auto code = a.what.code;
  if (code == errc::closed) return ctx.reply(id, wire::client_gone{}), false;
  // These answers do not use up the client's sequence number, so another copy of the write may still be executed.
  const bool is_refused_resend = code == errc::indeterminate && a.what.value != 0;
  if (is_refused_resend || (code != errc::unavailable && code != errc::timeout && code != errc::indeterminate))
    ctx.reply(id, wire::client_committed{applied}, false);
  return true;
}

void submissions::submit(call_id id, machine::command_body&& body, write_plan&& plan, duration timeout) {
  const auto traits = traits_of(body);
  const auto ok = replica_ ? replica_->machine().allows(body) : machine::check(body, ctx_.opt->limits);
  if (!ok) return ctx_.reply(id, ok.error());
  if (traits.cost.bytes > max_append_bytes)
    return ctx_.reply(
        id,
        limit_failure(limit_kind::request_too_large,
                      fmt::format("the request has {} bytes, at most {} are allowed: split it into smaller requests",
                                  traits.cost.bytes, max_append_bytes)));
  const bool is_for_client = bool(body.client.session);
  const auto t = outbox_.submit(this, std::move(body), ctx_.now.steady + timeout, plan.merge);
  if (!t) return ctx_.reply(id, t.error());
  waiting_.emplace_hint(waiting_.end(), t->id, pending{id, std::move(plan), t->first, is_for_client});
  by_call_.emplace_hint(by_call_.end(), id, t->id);
}

void submissions::on_answer(const outbox::answered& a) {
  const auto [first, last] = waiting_.equal_range(a.id);
  for (auto it = first; it != last; ++it) {
    const auto& call = it->second;
    if (const auto by = find_oldest_first(by_call_, call.call); by != by_call_.end()) by_call_.erase(by);
    if (call.is_for_client && !announce_client_outcome(ctx_, call.call, a, replica_->core().applied())) continue;
    if (a.what.ok())
      ctx_.work_on({.call = call.call, .is_committed = true}, [&] {
        ctx_.reply(call.call, call.plan.respond({a.what, call.first_item, replica_->machine()}));
      });
    else
      ctx_.reply(call.call, failure_of(a, call.plan));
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
