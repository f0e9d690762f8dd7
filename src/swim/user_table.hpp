// User data that rides on gossip: the newest value per (origin, key). Knows nothing of members or datagrams.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "swim/types.hpp"

namespace coterie::swim {

/// The keys of the notes about a departed member. They take no room from values, and nobody but gossip reads them.
inline constexpr std::string_view stop_key = "departed/stop", summary_key = "departed/summary",
                                  expiry_key = "departed/expired";
constexpr bool is_note(std::string_view key) { return key == stop_key || key == summary_key || key == expiry_key; }

/// Newest (epoch, version) wins. Bounded: when full, new keys are refused and known keys are still renewed.
class user_table {
 public:
  explicit user_table(std::size_t max) : max_(max) {}

  enum class outcome { newer, old, full };
  outcome put(const user_datum&);
  const user_datum* find(node_id origin, const std::string& key) const;
  void erase(node_id origin);
  void erase(node_id origin, const std::string& key);
  /// Keeps only the notes about the member.
  void erase_values(node_id origin);
  bool has_values(node_id origin) const;
  /// Returns the sum of the versions of the member's values, which is the number of their changes in that start.
  std::uint64_t weight(node_id origin, boot_epoch) const;
  /// What it said before that start of it.
  void erase_before(node_id origin, boot_epoch);
  std::vector<user_datum> of(node_id origin) const;
  const std::map<std::pair<node_id, std::string>, user_datum>& all() const { return data_; }
  static std::uint64_t digest_of(const user_datum&);
  /// Order-independent, of everything kept: the sum of digest_of().
  std::uint64_t digest() const { return digest_; }

 private:
  using table = std::map<std::pair<node_id, std::string>, user_datum>;
  template <class Predicate>
  void erase_if(node_id origin, Predicate);

  std::size_t max_;
  std::size_t exempt_ = 0;  // The number of values that do not count towards max_.
  table data_;
  std::uint64_t digest_ = 0;
};

}  // namespace coterie::swim
