// The context in which a service applies one command: its place in the log, its caller, and where its effects go.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/counters.hpp"
#include "base/limit_kind.hpp"
#include "machine/happening.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

class machine;
class registry;

struct turn {
  machine& state;
  registry& who;
  /// Services may change only the counters, `removed` and `correct_from`.
  global_record& globals;
  counters& stats;
  log_index index;
  term_number term;
  wall_time stamp;        ///< the entry's, raised to the highest before it: never falls along the log
  session_epoch session;  ///< the session in the command's header; zero = none
  request_seq seq;
  const limits& max;
  std::vector<happening>& happened;
  std::vector<write>& data;   ///< changes of records that are on disk alone, in order
  feature_level level;        ///< the state's level: a rule that came with a level holds from it on
  wall_time lived;            ///< the stamp without leaps: only time that passed makes anything older by it
  removed_names& removed;     ///< global_record::removed
  std::uint64_t ahead = 0;    ///< a copy of global_record::grants_ahead
  std::uint64_t fences = 0;   ///< handed out in this entry
  std::uint64_t removal = 0;  ///< The clock of the queue_removal that this command has begun, or 0.
  bool is_measured = false;   ///< See machine::measure_term(). It differs between nodes, so no state may depend on it.

  /// Returns the difference between the two time scales.
  milliseconds leapt() const { return stamp - lived; }
  /// Returns the time by which the keys of the key-value store expire. Unlike `lived`, it includes downtime.
  wall_time key_time() const { return lived + globals.downtime; }
  /// Returns the index to store with an idempotency key.
  log_index key_index() const { return level >= level_with::safe_resends ? index : log_index(); }
  grant_id grant() const { return grant_id(index.value + ahead); }
  std::uint64_t next_fence() { return fence_of(log_index(grant().value), fences++); }
};

inline answer done(std::uint64_t value = 0, std::uint64_t value2 = 0) { return {errc{}, value, value2, {}}; }
inline answer refuse(errc code, std::string text) { return {code, 0, 0, std::move(text)}; }
/// Refuses with errc::limit. From level 6 on, the answer's value2 is 1 plus the kind.
inline answer refuse_limit(const turn& t, limit_kind kind, std::string text) {
  return {errc::limit, 0, t.level >= level_with::limit_kinds ? 1 + static_cast<std::uint64_t>(kind) : 0,
          std::move(text)};
}

/// Checks a write whose key is not known. The refusal's value is 1, which marks it as final. An index that this log has
/// not reached comes from another cluster.
std::optional<answer> refuse_resend(const turn&, log_index resent_after, log_index forgotten_key);

/// Keys of records that changed since they were last collected.
template <class Key>
class dirty_keys {
 public:
  template <class K>
  void mark(const K& key) {
    if (keys_.find(key) == keys_.end()) keys_.emplace(key);
  }
  void clear() { keys_.clear(); }
  std::size_t size() const { return keys_.size(); }
  /// Calls f(key) for each in order, then forgets them.
  template <class F>
  void drain(F f) {
    for (const auto& key : keys_) f(key);
    keys_.clear();
  }

 private:
  std::set<Key, std::less<>> keys_;
};

/// The same for records of which most are gone again before they are collected: those cost no write.
template <class Key>
class passing_keys {
 public:
  void added(const Key& key) { stored_.try_emplace(key, false); }
  void changed(const Key& key) { stored_.try_emplace(key, true); }
  void removed(const Key& key) {
    if (const auto it = stored_.try_emplace(key, true).first; !it->second) stored_.erase(it);
  }
  std::size_t size() const { return stored_.size(); }
  template <class F>
  void drain(F f) {
    for (const auto& [key, stored] : stored_) f(key);
    stored_.clear();
  }

 private:
  std::map<Key, bool> stored_;  // whether the disk has the record
};

}  // namespace coterie::machine
