// The command of transactions, which change keys, queues and journals atomically (docs/services/key-value.md).
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "services/kv/types.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {

struct transaction_entry {
  std::string queue;
  queue_item item{};
  /// If the item's idempotency key is in use, the transaction fails instead of skipping the item. The flag is ignored
  /// below level_with::failing_duplicates, as older versions did, so it does not raise the command's level.
  bool fails_if_duplicate = false;
};

struct transaction_append {
  std::string journal, type, message;
};

/// All of the ops, in their order and under one revision, or none. Answer: value2 = 1, or 2 when a remove_some has left
/// keys; value = the store's revision then, ids = what the last op gives. Or value2 = 0, ids = the place of the first
/// condition that fails, value = the revision that its key has. After a success, `ids` continues with the
/// ids of `entries`, and then those of `appends`. The refusal errc::exists has the earlier entry's id as its value.
struct step_kv {
  std::vector<kv_condition> conditions{};
  std::vector<kv_op> ops{};
  std::optional<lock_guard> guard{};
  std::vector<transaction_entry> entries{};
  std::vector<transaction_append> appends{};
  std::optional<delivery_guard> delivery{};

  /// Returns how many ids the transaction generates.
  std::size_t additions() const { return entries.size() + appends.size(); }
  std::size_t parts() const { return conditions.size() + ops.size() + additions() + (delivery ? 1 : 0); }
  /// Counts the bytes in its keys, values and messages.
  std::size_t size() const {
    std::size_t n = 0;
    for (const auto& c : conditions) n += c.key.size();
    for (const auto& op : ops) n += op.key.size() + op.value.size();
    for (const auto& e : entries) n += e.queue.size() + bytes_of(e.item);
    for (const auto& a : appends) n += a.journal.size() + a.type.size() + a.message.size();
    return n + (delivery ? delivery->result.size() : 0);
  }
  command_traits traits() const {
    const auto stores = [](const kv_op& op) { return op.what == kv_action::put || op.what == kv_action::add; };
    auto level = additions() != 0 || delivery ? level_with::cross_service_transactions : level_with::kv_steps;
    for (const auto& e : entries) level = std::max(level, level_of(e.item));
    const bool adds = additions() != 0 || std::any_of(ops.begin(), ops.end(), stores);
    return {level, sender::any_node, adds ? effect::adds_data : effect::changes_data, resubmit::if_asked,
            shared_entry(size(), parts(), kv_lane)};
  }
};

using transaction_commands = type_list<step_kv>;
template <listed_in<transaction_commands> T>
struct command_list<T> : transaction_commands {};
result<void> check(transaction_commands, const command_body&, const limits&);

}  // namespace coterie::machine
