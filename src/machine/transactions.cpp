// Applies a transaction across the key-value store, queues and journals. Everything that can fail is checked first,
// except for the changes to keys, which are atomic by themselves and precede all other changes.
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "machine/machine.hpp"

namespace coterie::machine {
namespace {

/// A transaction's queue entries as one add for each queue.
struct grouped_entries {
  std::vector<queue_add> adds;
  std::vector<std::pair<std::size_t, std::size_t>> positions;  ///< The add and the item for each entry.

  explicit grouped_entries(std::vector<transaction_entry>&& entries) {
    std::map<std::string_view, std::size_t> by_queue;
    for (auto& e : entries) {
      const auto [it, is_new] = by_queue.try_emplace(e.queue, adds.size());
      if (is_new) adds.push_back({e.queue});
      positions.emplace_back(it->second, adds[it->second].items.size());
      adds[it->second].items.push_back(std::move(e.item));
    }
  }
};

}  // namespace

std::optional<answer> machine::no_room_for(const turn& t, const std::vector<command_body>& appends) const {
  std::set<std::string_view> names;
  for (const auto& a : appends) {
    if (const auto ok = allows(a); !ok)
      return ok.error().code == errc::limit ? refuse_limit(t, limit_kind::request_too_large, ok.error().message)
                                            : refuse(ok.error().code, ok.error().message);
    names.insert(std::get<journal_append>(a).journal);
  }
  if (journals_.has_room_for(t, names)) return std::nullopt;
  if (t.level >= level_with::freed_journals) return journals_.too_many(t);
  return refuse(errc::limit, fmt::format("a cluster can have at most {} journals: use an existing one", max_.journals));
}

answer machine::step(turn& t, step_kv&& s) {
  if (auto no = forbids(s.guard)) return *no;
  if (s.delivery) {
    const auto* q = queues_.find(s.delivery->queue);
    if (q == nullptr || !q->is_current(s.delivery->id, s.delivery->fence)) {
      if (max_.bug != planted_bug::unfenced_transaction) return stale_delivery(s.delivery->id, s.delivery->fence);
      s.delivery.reset();
    }
  }
  if (auto no = kv_.unmet(t, s.conditions)) return *no;
  grouped_entries entries(std::move(s.entries));
  if (auto no = queues_.no_room_for(t, entries.adds)) return *no;
  std::vector<command_body> appends;
  appends.reserve(s.appends.size());
  for (auto& a : s.appends)
    appends.emplace_back(journal_append{std::move(a.journal), {}, {{std::move(a.type), std::move(a.message)}}});
  if (auto no = no_room_for(t, appends)) return *no;

  auto out = kv_.step(t, std::move(s.ops), globals_.revision);
  if (!out.ok()) return out;
  if (s.delivery && s.delivery->completes) queues_.complete(t, std::move(*s.delivery), registry_);
  std::vector<answer> added;
  added.reserve(entries.adds.size());
  for (auto& add : entries.adds) added.push_back(queues_.insert(t, std::move(add), registry_, globals_.last_entry_id));
  for (const auto& [add, item] : entries.positions)
    out.ids.push_back(added[add].ids.empty() ? added[add].value + item : added[add].ids[item]);
  for (const auto& a : appends) journals_.reserve(std::get<journal_append>(a).journal);
  for (auto& a : appends)
    out.ids.push_back(journals_.append(t, std::move(std::get<journal_append>(a)), globals_.last_journal_id).value);
  return out;
}

}  // namespace coterie::machine
