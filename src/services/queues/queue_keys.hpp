// The idempotency keys of all queues, each until its deduplication window ends. Knows nothing else about entries.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {

/// A key expires at its stored time plus the shift of its queue (queue_record::key_shift). Changing the window of a
/// queue therefore takes constant time, however many keys it has.
class queue_key_table {
 public:
  /// Both counts include expired keys that forget() has not removed yet.
  std::size_t size() const { return size_; }
  std::size_t size(const std::string& queue) const;
  /// Returns the entry that has the key at that time, or 0.
  std::uint64_t find(const std::string& queue, const std::string& key, wall_time lived) const;
  /// Returns the index at which a key was stored, even if it has expired, or 0.
  log_index stored_at(const std::string& queue, const std::string& key) const;
  void remember(const turn&, const queue_record&, const std::string& key, std::uint64_t id);
  /// Adopts the queue's key_shift. Must be called when that changes, and after the last restore().
  void set_shift(const queue_record&);
  /// Removes a limited number of expired keys. Returns the highest stored_at() among them for each queue.
  std::map<std::string, log_index> forget(wall_time lived);
  /// Removes a key, and returns whether it was there.
  bool release(const std::string& queue, const std::string& key);
  /// Removes the key of a single add, or the keys KEY/0, KEY/1... of a batch.
  void forget_request_key(const std::string& queue, const std::string& key);
  /// Returns the time from which forget() is worth a log entry.
  std::optional<wall_time> next_forget() const;
  /// Removes a limited number of the queue's keys. Returns true if none is left.
  bool drop_some(const std::string& queue);
  /// Removes all keys of the queue in bounded time. forget() and remember() release their memory afterwards.
  void drop_all(turn&, const std::string& queue);

  void restore(const queue_key&);
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return changed_.size(); }
  void add_to(digest_builder&) const;

 private:
  using name = std::pair<std::string, std::string>;    // queue and key
  using expiry = std::pair<wall_time, std::uint64_t>;  // the stored time, and the entry
  struct known_key {
    expiry when;
    log_index stored;
  };
  struct key_set {
    std::map<std::string, known_key> by_key;
    std::map<expiry, std::map<std::string, known_key>::iterator> by_expiry;
    milliseconds shift{0};
  };
  using key_sets = std::map<std::string, key_set>;
  using head = std::tuple<wall_time, std::uint64_t, std::string>;  // the shifted time, the entry, and the queue

  static head head_of(const key_sets::value_type&);
  void insert(key_sets::iterator, const std::string& key, expiry, log_index stored);
  void remove(key_sets::iterator, expiry);
  void release_dropped(std::size_t count);

  key_sets queues_;       // no set is empty
  std::set<head> heads_;  // the key of each queue that expires first
  std::size_t size_ = 0;
  std::vector<key_set> dropped_;  // memory that is yet to be released; not part of the replicated state
  dirty_keys<name> changed_;
};

void add_fields(digest_builder&, const queue_key&);

}  // namespace coterie::machine
