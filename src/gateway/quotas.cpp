#include "gateway/quotas.hpp"

#include <algorithm>

#include "services/kv/protocol.hpp"

namespace coterie::gateway {

quotas::quotas(budget_queue& q, std::size_t max_connections)
    : queue_(q), capacity_{max_connections, wire::max_kv_watches, wire::max_paged_lists} {}

std::shared_ptr<account> quotas::account_of(const std::string& name, bool is_token) {
  auto key = std::pair(name, is_token);
  if (const auto it = accounts_.find(key); it != accounts_.end()) return it->second;
  std::erase_if(accounts_, [](const auto& a) { return a.second.use_count() == 1; });
  auto made = std::make_shared<account>(queue_);
  made->is_token = is_token;
  return accounts_[std::move(key)] = std::move(made);
}

// A token may hold four times as many rows as remain free, which is 80% of a table that nobody else uses.
quotas::slot quotas::take(shared_table table, const std::shared_ptr<account>& by) {
  const auto i = static_cast<std::size_t>(table);
  const auto free_rows = capacity_.at(i) - std::min(capacity_.at(i), taken_.at(i));
  if (by->is_token && by->slots.at(i) >= 4 * free_rows) return nullptr;
  ++taken_.at(i);
  ++by->slots.at(i);
  return {this, [this, by, i](const void*) {
            --taken_.at(i);
            --by->slots.at(i);
          }};
}

}  // namespace coterie::gateway
