#include "services/journals/shared_cursors.hpp"

#include <set>

#include <fmt/format.h>

#include "machine/check.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_cursors = 1'000, remembered_clients = 32, max_conditions = 5;
}  // namespace

// A client that follows another may be its successor after a restart. One that returns after another is not.
void shared_cursors::on_watch(call_id id, const wire::watch_journal& w) {
  if (w.client_id.empty() || !machine::check_journal(w.journal) || !machine::check_journal(w.consumer)) return;
  const cursor name(w.journal, w.consumer);
  open_.emplace(id, std::pair(name, w.client_id));
  if (histories_.size() >= max_cursors && !histories_.contains(name)) histories_.erase(histories_.begin());
  auto& h = histories_[name];
  if (!h.clients.empty() && h.clients.back() == w.client_id) return;
  if (std::erase(h.clients, w.client_id) != 0) h.warn_until = ctx_.now.steady + 10min;
  h.clients.push_back(w.client_id);
  if (h.clients.size() > remembered_clients) h.clients.pop_front();
}

// The same rule applies here, because a client's next session may open before its lapsed one has ended.
void shared_cursors::on_instance_use(session_epoch session, std::uint32_t pid, std::string instance,
                                     const std::string& journal, const std::string& consumer) {
  if (!machine::check_journal(journal) || (!consumer.empty() && !machine::check_journal(consumer))) return;
  const std::tuple key(std::move(instance), cursor(journal, consumer), pid);
  if (by_process_.size() >= max_cursors && !by_process_.contains(key)) by_process_.erase(by_process_.begin());
  auto& h = by_process_[key];
  if (!h.sessions.empty() && h.sessions.back() == session) return;
  if (std::erase(h.sessions, session) != 0) h.rivals = {session, h.sessions.back()};
  h.sessions.push_back(session);
  if (h.sessions.size() > remembered_clients) h.sessions.pop_front();
}

void shared_cursors::add_conditions(wire::conditions& all) const {
  std::set<cursor> shared;
  std::map<cursor, std::string> first_client;
  for (const auto& [id, use] : open_)
    if (first_client.insert(use).first->second != use.second) shared.insert(use.first);
  for (const auto& [name, h] : histories_)
    if (ctx_.now.steady < h.warn_until) shared.insert(name);
  while (shared.size() > max_conditions) shared.erase(std::prev(shared.end()));
  for (const auto& [journal, consumer] : shared)
    all.push_back(wire::make_condition(
        "shared_cursor",
        fmt::format("several clients share the cursor '{}' of the journal '{}', so each gets only some entries",
                    consumer, journal),
        "if every instance needs all of them, give each its own name with COTERIE_INSTANCE"));
  const auto is_open = [&](session_epoch s) { return s && replica_ && replica_->machine().session(s) != nullptr; };
  auto room = max_conditions - shared.size();
  for (const auto& [key, h] : by_process_) {
    if (room == 0 || !is_open(h.rivals.first) || !is_open(h.rivals.second)) continue;
    --room;
    const auto& [instance, name, pid] = key;
    all.push_back(wire::make_condition(
        "shared_cursor",
        fmt::format("several clients in process {} share the cursor '{}' of the journal '{}' as the instance '{}', so "
                    "each gets only some entries",
                    pid, name.second, name.first, instance),
        "if each client keeps its own index, use an index feed, or give each its own instance name"));
  }
}

}  // namespace coterie::engine
