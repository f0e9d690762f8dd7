// A step of the kv store before it is certain: what its ops make of their keys, kept beside the table. So a step that
// fails has changed nothing. Internal to src/machine.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "services/kv/kv.hpp"

namespace coterie::machine {

class kv_draft {
 public:
  kv_draft(kv_table& of, turn& t) : table_(of), turn_(t) {}

  /// Sees the ops before it. Returns what the op gives.
  result<std::int64_t> add(kv_op&&);
  std::optional<answer> lacks_room() const;
  /// A remove_some has met more keys than it may.
  bool has_left_some() const { return has_left_some_; }
  /// First the values end that are over, each with a revision. Then all changes share one, in the order of their keys.
  void carry_out(std::uint64_t& revision);

 private:
  /// A value with a revision is the table's own, touched. A new one has none yet. Nothing = removed.
  using outcome = std::optional<kv_value>;
  const kv_value* find(const std::string& key) const;
  wall_time end_of(const kv_op&) const;
  result<std::int64_t> remove_all(const kv_op&);
  result<std::int64_t> count(const kv_op&);

  kv_table& table_;
  turn& turn_;
  std::map<std::string, outcome, std::less<>> keys_;
  std::size_t by_prefix_ = 0;  // keys of the table that prefixes have met
  bool has_left_some_ = false;
};

}  // namespace coterie::machine
