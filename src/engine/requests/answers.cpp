#include "engine/requests/answers.hpp"

#include "base/overloaded.hpp"
#include "machine/due.hpp"

namespace coterie::engine {

namespace {

wire::response job_added(const std::string& id, const machine::answer& a, const machine::machine& m,
                         const calendar::zone_set* zones) {
  wire::job_added out{id, a.value, a.value2 != 0, {}, {}};
  if (const auto j = m.jobs().find(id); j != m.jobs().end()) {
    out.next = j->second.next;
    out.then = machine::time_after_next(j->second, zones);
  }
  return out;
}

wire::response client_opened(session_epoch epoch, const machine::machine& m, const options& o) {
  const auto* s = m.session(epoch);
  if (s == nullptr || m.clients().find(epoch)->revoked) return wire::client_gone{};
  return wire::client_opened{s->epoch, s->ttl, client_validity(s->ttl, o),
                             static_cast<std::uint32_t>(o.limits.used_per_client), s->active};
}

}  // namespace

wire::milliseconds client_validity(wire::milliseconds ttl, const options& o) {
  return std::chrono::floor<wire::milliseconds>(scaled(ttl, 1.0 - o.clock_rate_error) -
                                                std::min<duration>(1s, ttl / 20));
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

expectation expected_of(const machine::command_body& body) {
  if (const auto* job = std::get_if<machine::schedule_job>(&body)) return expects_job{job->id};
  if (std::holds_alternative<machine::order_job>(body)) return expects_count{};
  if (std::holds_alternative<machine::change_kv>(body)) return expects_revision{};
  if (std::holds_alternative<machine::step_kv>(body)) return expects_step{};
  // What was appended with a key before may have been of another length.
  if (const auto* append = std::get_if<machine::journal_append>(&body))
    return append->key.empty() ? expects_ids{0, append->items.size()} : expects_ids{};
  if (const auto* add = std::get_if<machine::queue_add>(&body)) return expects_ids{0, add->items.size()};
  if (std::holds_alternative<machine::queue_drop>(body) || std::holds_alternative<machine::queue_release_key>(body))
    return expects_change{};
  if (std::holds_alternative<machine::open_client>(body)) return expects_session{};
  if (std::holds_alternative<machine::lock_cancel>(body)) return expects_release{};
  if (std::holds_alternative<machine::use_cursor>(body)) return expects_cursor{};
  return expects_done{};
}

wire::response response_to(const expectation& e, const machine::answer& a, const machine::machine& m,
                           const context& ctx) {
  return std::visit(overloaded{
                        [](const expects_done&) -> wire::response { return wire::done{}; },
                        [&](const expects_ids& x) -> wire::response {
                          if (!a.ids.empty()) return wire::appended{a.ids};
                          wire::appended out;
                          // A client that reuses a sequence number gets the stored answer of another command.
                          const auto count = std::min<std::uint64_t>(
                              x.count, ctx.opt->limits.items_per_append + ctx.opt->limits.items_per_add);
                          for (auto id = a.value + x.first; id <= a.value2 && out.ids.size() < count; ++id)
                            out.ids.push_back(id);
                          return out;
                        },
                        [&](const expects_count&) -> wire::response { return wire::job_ordered{a.value}; },
                        [&](const expects_revision&) -> wire::response {
                          return wire::kv_set{a.value, a.value2 != 0};
                        },
                        [&](const expects_step&) -> wire::response {
                          if (a.ids.empty()) return wire::kv_stepped{a.value2 != 0, a.value};
                          return wire::kv_stepped{a.value2 != 0,
                                                  a.value,
                                                  static_cast<std::int64_t>(a.ids.front()),
                                                  a.value2 == 2,
                                                  {a.ids.begin() + 1, a.ids.end()}};
                        },
                        [&](const expects_change&) -> wire::response { return wire::queue_changed{a.value != 0}; },
                        [&](const expects_job& x) { return job_added(x.id, a, m, ctx.zones.get()); },
                        [&](const expects_session&) { return client_opened(session_epoch(a.value), m, *ctx.opt); },
                        [&](const expects_release&) -> wire::response {
                          return wire::client_lock{{}, a.value};
                        },
                        [&](const expects_cursor&) -> wire::response {
                          return wire::cursor_position{a.value, a.value2};
                        },
                    },
                    e);
}

}  // namespace coterie::engine
