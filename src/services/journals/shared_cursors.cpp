#include "services/journals/shared_cursors.hpp"

#include <set>

#include <fmt/format.h>

#include "machine/check.hpp"

namespace coterie::engine {

// A client that follows another may be its successor after a restart. One that returns after another is not.
void shared_cursors::on_watch(call_id id, const wire::watch_journal& w) {
  constexpr std::size_t max_cursors = 1'000, remembered_clients = 32;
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

void shared_cursors::add_conditions(wire::conditions& all) const {
  constexpr std::size_t max_conditions = 5;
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
}

}  // namespace coterie::engine
