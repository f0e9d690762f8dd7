// The kv store as plain data: commands and records (docs/services/key-value.md, docs/internals/decisions/0023). Knows
// nothing of how they are applied, or of how bytes look.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/time.hpp"
#include "machine/command_traits.hpp"
#include "machine/queue_types.hpp"

namespace coterie::machine {

/// A limit that clients go by, too.
inline constexpr std::size_t most_value_bytes = 1u << 20;
/// Before level 4, all values stay in memory and have at most this many bytes.
inline constexpr std::size_t memory_value_bytes = 65'536;

/// Guards an effect: it happens only while the lock is held by that fence.
struct lock_guard {
  std::string lock;
  std::uint64_t fence = 0;
};

// ---- commands ------------------------------------------------------------------------------------------------------

/// Puts or removes one value in the kv store. Answer: value2 = 1 when it changed, and value = its revision then;
/// value2 = 0: it has that revision (0: it is not there), and another one was expected, or there was nothing to remove.
/// From level 3 on.
struct change_kv {
  std::string key;
  std::optional<std::string> value{};  ///< nullopt = remove it
  bool ends = false;                   ///< with the header's session
  std::optional<std::uint64_t> expected{};
  std::optional<lock_guard> guard{};
  command_traits traits() const {
    return {.level = value && value->size() > memory_value_bytes ? level_with::kv_on_disk : level_with::kv,
            .grows_data = value.has_value()};
  }
};

/// The key has this revision; 0 = it is not there.
struct kv_condition {
  std::string key;
  std::uint64_t revision = 0;
};

enum class kv_action : std::uint8_t {
  put,
  remove,       ///< gives 1 when the key was there
  remove_all,   ///< all keys with that prefix; gives how many
  remove_some,  ///< the same, but at most the first thousand
  add,          ///< to a decimal number, or to none; gives the sum
  touch,        ///< moves the value's end, and makes no revision; gives 1 when the key is there
};

struct kv_op {
  kv_action what = kv_action::put;
  std::string key;
  std::string value{};
  std::int64_t amount = 0;
  /// Of put and touch, and of an add that makes its key; 0 = for ever.
  std::chrono::milliseconds lasts{0};
  bool ends = false;  ///< a put's value ends with the header's session
};

/// Makes a transaction depend on a delivery of a queue entry, whose fencing token must be current.
struct delivery_guard {
  std::string queue;
  std::uint64_t id = 0, fence = 0;
  bool completes = false;  ///< The transaction also completes the entry, with this result.
  std::string result{};
};

struct transaction_entry {
  std::string queue;
  queue_item item{};
};

struct transaction_append {
  std::string journal, type, message;
};

/// All of the ops, in their order and under one revision, or none. Answer: value2 = 1, or 2 when a remove_some has left
/// keys; value = the store's revision then, ids = what the last op gives. Or value2 = 0, ids = the place of the first
/// condition that fails, value = the revision that its key has. After a success, `ids` continues with the
/// ids of `entries`, and then those of `appends`.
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
  command_traits traits() const {
    const auto stores = [](const kv_op& op) { return op.what == kv_action::put || op.what == kv_action::add; };
    auto level = additions() != 0 || delivery ? level_with::cross_service_transactions : level_with::kv_steps;
    for (const auto& e : entries) level = std::max(level, level_of(e.item));
    return {.level = level, .grows_data = additions() != 0 || std::any_of(ops.begin(), ops.end(), stores)};
  }
};

/// By the leader: values whose end has come are removed, some at a time. From level 4 on.
struct end_kv {
  static constexpr command_traits traits() { return {.level = level_with::kv_steps}; }
};

using kv_commands = type_list<change_kv, step_kv, end_kv>;

/// Counts the bytes in its keys, values and messages.
inline std::size_t bytes_of(const step_kv& s) {
  std::size_t n = 0;
  for (const auto& c : s.conditions) n += c.key.size();
  for (const auto& op : s.ops) n += op.key.size() + op.value.size();
  for (const auto& e : s.entries) n += e.queue.size() + bytes_of(e.item);
  for (const auto& a : s.appends) n += a.journal.size() + a.type.size() + a.message.size();
  return n + (s.delivery ? s.delivery->result.size() : 0);
}

// ---- records -------------------------------------------------------------------------------------------------------

/// Values up to so long stay in memory: apply can add to a counter.
inline constexpr std::size_t short_value_bytes = 32;

/// What memory has of a value.
struct kv_value {
  std::string value;  ///< empty when it is apart
  std::uint64_t revision = 0;
  session_epoch owner{};    ///< it ends with that session; zero = with none
  wall_time ends{};         ///< by turn::lived; zero = never
  std::uint32_t apart = 0;  ///< so many bytes are in a kv_text; 0 = it has none

  std::size_t size() const { return value.size() + apart; }
  /// Then it is gone for all, though it may not be removed yet.
  bool is_over(wall_time lived) const { return ends != wall_time() && ends <= lived; }
};

struct kv_record {
  std::string key;
  kv_value is{};
};

/// The bytes of a value that is too long to be in memory.
struct kv_text {
  std::string key, value;
  std::uint64_t revision = 0;
};

/// The keys of their rows.
bytes kv_record_key(std::string_view key);
bytes kv_text_key(std::string_view key);

}  // namespace coterie::machine
