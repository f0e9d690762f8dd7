#include "services/clients/client_lists.hpp"

#include <algorithm>
#include <utility>

#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/journals/journals.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t listed_names = 20, max_instance_watchers = 10'000;
constexpr std::uint32_t clients_per_page = 1'000;

void add_listed(std::vector<std::string>& list, std::string_view name) {
  if (list.size() < listed_names && (list.empty() || list.back() != name)) list.emplace_back(name);
}
}  // namespace

wire::client_list page_of_clients(const wire::list_clients& wanted, const machine::machine& m, const names& nodes) {
  wire::client_list out;
  const auto& all = clients_in(m).all();
  for (auto it = all.upper_bound(wanted.after); it != all.end(); ++it) {
    const auto& [epoch, c] = *it;
    if (!wanted.application.empty() && c.instance.application != wanted.application) continue;
    out.has_more = out.clients.size() == std::clamp(wanted.max, 1u, clients_per_page);
    if (out.has_more) break;
    const auto& s = *m.session(epoch);
    auto& info = out.clients.emplace_back(wire::client_info{epoch, c.instance, c.endpoint, nodes.of(s.node), s.tags,
                                                            s.ttl, c.opened, s.active, c.revoked});
    for (const auto& request : locks_in(m).requests_of(epoch))
      if (request.fence != 0) add_listed(info.locks, request.name);
    for (const auto& runner : s.runners) add_listed(info.runners, runner);
    info.runs = jobs_in(m).running_in(epoch).size();
  }
  const auto listed = [&](session_epoch epoch) {
    const auto it = std::ranges::lower_bound(out.clients, epoch, {}, &wire::client_info::session);
    return it != out.clients.end() && it->session == epoch ? &*it : nullptr;
  };
  for (const auto& [name, q] : queues_in(m).all()) {
    for (const auto& [epoch, worker] : q.record().workers)
      if (auto* info = listed(epoch)) add_listed(info->queues, name);
    for (const auto& [epoch, has] : q.deliveries().by_session())
      if (auto* info = listed(epoch)) info->entries += has.active.size();
  }
  return out;
}

wire::cursor_position cursor_at(std::optional<std::uint64_t> stored, std::string_view name, const machine::machine& m) {
  const auto* journal = journals_in(m).find(name);
  if (journal == nullptr) return {stored.value_or(0), 0};
  const auto position = stored.value_or(journal->trimmed);
  return {position, journal->trimmed_for(position)};
}

void client_lists::list(call_id id, const wire::list_clients& wanted, const machine::machine& m) {
  ctx_.reply(id, page_of_clients(wanted, m, names_));
}

// A node opens its session through the log, so a replica that has this entry lacked nothing at that time. Closing the
// session at a graceful stop leaves the mark `stopped` instead.
void client_lists::get_state(call_id id, const machine::instance_id& instance, const machine::machine& m) {
  const auto* self = m.member(ctx_.self);
  if (self == nullptr || (!self->stopped && m.who().sessions_of(ctx_.self).empty()))
    return ctx_.refuse(id, errc::unavailable,
                       "this node has not caught up with the cluster yet, so it does not know the instance's state: "
                       "wait for a quorum");
  ctx_.reply(id, wire::instance_state{clients_in(m).is_passive(instance)});
}

void client_lists::watch(call_id id, const wire::watch_clients& w) {
  if (watchers_.size() >= max_instance_watchers)
    return ctx_.refuse(id, errc::limit, "too many callers watch instances on this node: use another node");
  watchers_.emplace(id, w.application);
  ctx_.reply(id, wire::done{}, false);
}

void client_lists::on_changed(const machine::client_changed& c) {
  if (!watchers_.empty()) changed_.insert(c.instance.application);
}

void client_lists::chore() {
  if (changed_.empty() && !all_changed_) return;
  for (const auto& [id, application] : watchers_)
    if (all_changed_ || application.empty() || changed_.contains(application)) ctx_.reply(id, wire::done{}, false);
  changed_.clear();
  all_changed_ = false;
}

}  // namespace coterie::engine
