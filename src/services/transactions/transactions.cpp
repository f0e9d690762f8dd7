// Applies a transaction across the key-value store, queues and journals. Everything that can fail is checked first,
// except for the changes to keys, which are atomic by themselves and precede all other changes.
#include "services/transactions/transactions.hpp"

#include <map>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "services/journals/journals.hpp"
#include "services/kv/kv.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"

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

std::optional<answer> refuse_duplicates(const turn& t, const std::vector<transaction_entry>& entries) {
  if (t.level < level_with::failing_duplicates) return std::nullopt;
  std::set<std::pair<std::string_view, std::string_view>> seen;
  for (const auto& e : entries) {
    if (e.item.key.empty()) continue;
    const bool is_repeated = !seen.emplace(e.queue, e.item.key).second;
    if (!e.fails_if_duplicate) continue;
    if (const auto earlier = queues_in(t.state).entry_with_key(t, e.queue, e.item.key); earlier != 0)
      return answer{errc::exists, earlier, 0,
                    fmt::format("the transaction was not applied, because entry {} of the queue '{}' already has the "
                                "idempotency key '{}'",
                                earlier, e.queue, e.item.key)};
    if (is_repeated)
      return refuse(errc::bad_argument,
                    fmt::format("the transaction adds several entries with the idempotency key '{}' to the queue '{}': "
                                "give each entry its own key",
                                e.item.key, e.queue));
  }
  return std::nullopt;
}

std::optional<answer> no_room_in_journals(const turn& t, const std::vector<command_body>& appends) {
  std::set<std::string_view> names;
  for (const auto& a : appends) {
    if (const auto ok = t.state.allows(a); !ok)
      return ok.error().code == errc::limit ? refuse_limit(t, limit_kind::request_too_large, ok.error().message)
                                            : refuse(ok.error().code, ok.error().message);
    names.insert(get<journal_append>(a).journal);
  }
  if (journals_in(t.state).has_room_for(t, names)) return std::nullopt;
  if (t.level >= level_with::freed_journals) return journals_in(t.state).too_many(t);
  return refuse(errc::limit,
                fmt::format("a cluster can have at most {} journals: use an existing one", t.max.journals));
}

}  // namespace

std::optional<milliseconds> transaction_state::shortest_ttl(const command_body& body) const {
  std::optional<milliseconds> shortest;
  for (const auto& op : get<step_kv>(body).ops)
    if (op.lasts != milliseconds(0)) shortest = std::min(op.lasts, shortest.value_or(op.lasts));
  return shortest;
}

answer transaction_state::execute(turn& t, command_body& body) {
  auto& s = get<step_kv>(body);
  auto& kv = t.state.state<kv_table>();
  auto& queues = t.state.state<queue_table>();
  auto& journals = t.state.state<journal_table>();
  if (auto no = t.state.state<lock_table>().forbids(t, s.guard)) return *no;
  if (s.delivery) {
    const auto* q = queues.find(s.delivery->queue);
    if (q == nullptr || !q->is_current(s.delivery->id, s.delivery->fence)) {
      if (t.max.bug != planted_bug::unfenced_transaction) return stale_delivery(s.delivery->id, s.delivery->fence);
      s.delivery.reset();
    }
  }
  if (auto no = kv.unmet(t, s.conditions)) return *no;
  if (auto no = refuse_duplicates(t, s.entries)) return *no;
  grouped_entries entries(std::move(s.entries));
  if (auto no = queues.no_room_for(t, entries.adds)) return *no;
  std::vector<command_body> appends;
  appends.reserve(s.appends.size());
  for (auto& a : s.appends)
    appends.emplace_back(journal_append{std::move(a.journal), {}, {{std::move(a.type), std::move(a.message)}}});
  if (auto no = no_room_in_journals(t, appends)) return *no;

  auto out = kv.step(t, std::move(s.ops), t.globals.revision);
  if (!out.ok()) return out;
  if (s.delivery && s.delivery->completes) queues.complete(t, std::move(*s.delivery), t.who);
  std::vector<answer> added;
  added.reserve(entries.adds.size());
  for (auto& add : entries.adds) added.push_back(queues.insert(t, std::move(add), t.who, t.globals.last_entry_id));
  queues.pass_notices(t, t.who);
  for (const auto& [add, item] : entries.positions)
    out.ids.push_back(added[add].ids.empty() ? added[add].value + item : added[add].ids[item]);
  for (const auto& a : appends) journals.reserve(get<journal_append>(a).journal);
  for (auto& a : appends)
    out.ids.push_back(journals.append(t, std::move(get<journal_append>(a)), t.globals.last_journal_id).value);
  return out;
}

}  // namespace coterie::machine
