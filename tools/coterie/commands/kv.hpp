// The commands for the key-value store.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "commands.hpp"
#include "services/queues/types.hpp"

namespace coterie::command {

struct kv_change {
  std::optional<std::uint64_t> revision;  ///< that the key must have; 0 = it must not be there
  bool ends_with_node = false;
  std::string lock;  ///< only while that is held by `fence`; empty = in any case
  std::uint64_t fence = 0;
  std::string ttl;  ///< empty = for ever
};
struct addressed_message {
  std::string target, type, message;  ///< The target is a queue or a journal.
};
/// Keys with their revision, value or amount.
struct kv_step_options {
  std::vector<std::pair<std::string, std::uint64_t>> conditions;
  std::vector<std::string> prefixes, removed;
  std::vector<std::pair<std::string, std::string>> values;
  std::vector<std::pair<std::string, std::int64_t>> amounts;
  std::vector<addressed_message> entries, appends;
  machine::queue_item item;  ///< The options of all `entries`.
  bool skips_duplicates = false;
  bool if_current = false, completes = false;  ///< Both refer to the delivery that the environment names.
  std::string result;                          ///< - = standard input
};
int kv_get(const common&, const std::string& key, const stale_options&);
int kv_put(const common&, const std::string& key, const std::string& value, const kv_change&);  ///< - = standard input
int kv_remove(const common&, const std::string& key, const kv_change&);
int kv_remove_all(const common&, const std::string& prefix, const kv_change&);
int kv_touch(const common&, const std::string& key, const kv_change&);
int kv_add(const common&, const std::string& key, std::int64_t amount, const kv_change&);
int kv_take_step(const common&, const kv_step_options&, const kv_change&);
int kv_list(const common&, const std::string& prefix, bool values, const wire::page&, const stale_options&);
/// `exact`: that key alone, not all that begin like it.
int kv_watch(const common&, const std::string& key, bool exact, std::optional<std::uint64_t> after);

}  // namespace coterie::command
