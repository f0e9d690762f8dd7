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
#include "machine/happening.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"
#include "services/locks/types.hpp"

namespace coterie::machine {

/// Before level 4, all values stay in memory and have at most this many bytes.
inline constexpr std::size_t memory_value_bytes = 65'536;

// ---- commands ------------------------------------------------------------------------------------------------------

/// All writes to keys wait in one lane.
inline constexpr command_lane kv_lane{"store"};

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
    const auto level = value && value->size() > memory_value_bytes ? level_with::kv_on_disk : level_with::kv;
    return {level, sender::any_node, value ? effect::adds_data : effect::changes_data, resubmit::if_asked,
            shared_entry(key.size() + (value ? value->size() : 0), 1, kv_lane)};
  }
};

/// The key must have this revision. Revision 0 means that it must not exist, and `exists` that any revision will do.
struct kv_condition {
  static constexpr std::uint64_t exists = ~0ull;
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

/// By the leader: values whose end has come are removed, some at a time. From level 4 on.
struct end_kv {
  static constexpr command_traits traits() {
    return {level_with::kv_steps, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// An operator can raise limits::kv_keys and limits::kv_bytes by at most this factor.
inline constexpr std::uint64_t max_kv_quota_factor = 5;

/// Changes the quotas that are given, or neither if one would be below its usage.
struct set_kv_quotas {
  std::optional<std::uint64_t> max_keys{}, max_bytes{};
  static constexpr command_traits traits() {
    return {level_with::kv_quotas, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using kv_commands = type_list<change_kv, end_kv, set_kv_quotas>;
template <listed_in<kv_commands> T>
struct command_list<T> : kv_commands {};
result<void> check(kv_commands, const command_body&, const limits&);
result<void> check_op(const kv_op&, const limits&);

// ---- records -------------------------------------------------------------------------------------------------------

/// Values up to so long stay in memory: apply can add to a counter.
inline constexpr std::size_t short_value_bytes = 32;

/// What memory has of a value.
struct kv_value {
  std::string value;  ///< empty when it is apart
  std::uint64_t revision = 0;
  session_epoch owner{};    ///< it ends with that session; zero = with none
  wall_time ends{};         ///< by turn::key_time(); zero = never
  std::uint32_t apart = 0;  ///< so many bytes are in a kv_text; 0 = it has none

  std::size_t size() const { return value.size() + apart; }
  /// Then it is gone for all, though it may not be removed yet.
  bool is_over(wall_time now) const { return ends != wall_time() && ends <= now; }
};

inline bytes kv_record_key(std::string_view key) { return name_key('v', key); }
inline bytes kv_text_key(std::string_view key) { return name_key('V', key); }

struct kv_record {
  std::string key;
  kv_value is{};

  static constexpr std::string_view key_classes = "v";
  bytes storage_key() const { return kv_record_key(key); }
};

/// The bytes of a value that is too long to be in memory.
struct kv_text {
  std::string key, value;
  std::uint64_t revision = 0;

  static constexpr std::string_view key_classes = "V";
  bytes storage_key() const { return kv_text_key(key); }
};

/// The store has this record once an operator has set a quota. Until then, the quotas are those of `limits`.
struct kv_quotas {
  std::uint64_t max_keys = 0, max_bytes = 0;

  static constexpr std::string_view key_classes = "w";
  bytes storage_key() const { return class_key('w'); }
};

using kv_records = type_list<kv_record, kv_text, kv_quotas>;
template <listed_in<kv_records> T>
struct record_list<T> : kv_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

/// A client changed a value in the kv store, or the value ended: with its owner's session, or at its time.
struct kv_changed {
  std::string key;
  std::optional<std::string> value;  ///< nullopt = removed
  std::uint64_t revision = 0;
  session_epoch owner{};  ///< as of kv_value
  bool ended = false;
};

using kv_happenings = type_list<kv_changed>;
template <listed_in<kv_happenings> T>
struct happening_list<T> : kv_happenings {};

}  // namespace coterie::machine
