#include "node/lost_locks.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "services/clients/clients.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_ended_sessions = 256;

std::string describe_instance(const machine::instance_id& id) {
  return fmt::format("the instance '{}' of '{}'", id.name, id.application);
}

// A label is unchecked if its caller was served from a cached grant.
std::string describe_hold(std::string_view lock, std::string_view label) {
  return machine::check_name("label", label) ? fmt::format("'{}' (label '{}')", lock, label)
                                             : fmt::format("'{}'", lock);
}

std::string_view cause_of_end(machine::client_change how, const machine::command_body& command) {
  if (how == machine::client_change::revoked) return "its session was revoked";
  const auto* close = get_if<machine::close_client>(&command);
  if (how == machine::client_change::expired || (close != nullptr && close->lapsed)) return "its session expired";
  return how == machine::client_change::exited ? "its process exited" : "";
}

std::string_view cause_of_end(const abandoned_hold& hold) {
  if (hold.by_operator) return "an operator broke it";
  return hold.was_evicted ? "the node is stopping or passive" : "it disconnected without a release";
}
}  // namespace

void lost_locks::on_applied(const applied_command& a) {
  // A restarted node applies entries again.
  const bool reports = k_.replica->leader() == k_.ctx.self && a.index > k_.ctx.recovered_end;
  std::map<session_epoch, std::vector<std::string>> orphaned;
  for (const auto& h : a.outcome.happened) {
    if (const auto* x = get_if<machine::session_ended>(&h))
      remember({x->epoch, "the node " + k_.names.of(x->node), cause_of(*x)});
    if (const auto* x = get_if<machine::client_changed>(&h); x != nullptr && x->what >= machine::client_change::revoked)
      remember({x->epoch, describe_instance(x->instance), cause_of_end(x->what, a.body)});
    if (!reports) continue;
    if (const auto* x = get_if<machine::lock_orphaned>(&h))
      orphaned[x->holder.session].push_back(describe_hold(x->name, x->holder.label));
    if (const auto* x = get_if<machine::lock_broken>(&h))
      report(holder_of(x->holder.session), {describe_hold(x->name, x->holder.label)}, "an operator broke it");
  }
  for (const auto& [epoch, locks] : orphaned) {
    const auto ended = std::ranges::find(ended_, epoch, &ended_session::epoch);
    if (ended == ended_.end())
      report(holder_of(epoch), locks, "it ended");
    else if (!ended->cause.empty())
      report(ended->holder, locks, ended->cause);
  }
}

void lost_locks::end_turn() {
  for (const auto& hold : calls_.take_abandoned())
    report("a caller on this node", {describe_hold(hold.name, hold.label)}, cause_of_end(hold));
}

// A revoked session expires later, so the first cause counts.
void lost_locks::remember(ended_session s) {
  if (std::ranges::count(ended_, s.epoch, &ended_session::epoch) > 0) return;
  if (ended_.size() == max_ended_sessions) ended_.pop_back();
  ended_.push_front(std::move(s));
}

// A node closes its session when it has lost its lease, and when it stops and no caller holds a lock any more.
std::string_view lost_locks::cause_of(const machine::session_ended& end) const {
  const auto* member = k_.replica->machine().member(end.node);
  const auto* seen = k_.members.find(end.node);
  const bool stops = member == nullptr || member->removed || (seen && seen->state == swim::member_state::stopping);
  return end.expired || !stops ? "its session expired" : "";
}

std::string lost_locks::holder_of(session_epoch epoch) const {
  const auto& state = k_.replica->machine();
  if (const auto* client = clients_in(state).find(epoch)) return describe_instance(client->instance);
  return state.session(epoch) != nullptr ? "the node " + k_.names.of(epoch) : fmt::format("the session {}", epoch);
}

void lost_locks::report(std::string_view holder, const std::vector<std::string>& locks, std::string_view cause) {
  k_.ctx.stats.add("locks.lost", locks.size());
  auto text = fmt::format("{} lost the lock{} {}, because {} [lock_lost]", holder, locks.size() > 1 ? "s" : "",
                          wire::some_names(locks), cause);
  incidents_.on_change("lock_lost", {log_level::warn, std::move(text)}, k_.ctx.now.steady);
}

}  // namespace coterie::engine
