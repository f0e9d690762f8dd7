// The builder that kv_transaction has superseded, and still contains. It must not depend on the store.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/common.hpp"
#include "coterie/legacy/deprecation.h"

COTERIE_BEGIN_LEGACY_USE

namespace coterie {

namespace detail {
struct kv_steps;
}  // namespace detail

/// The older form of kv_transaction, which holds only operations on keys. It converts to a kv_transaction.
class COTERIE_DEPRECATED("use kv_transaction") kv_step {
 public:
  /// See kv_transaction::if_revision().
  kv_step& if_revision(std::string_view key, std::uint64_t revision) {
    conditions_.push_back({std::string(key), revision});
    return *this;
  }
  /// See kv_transaction::only_with().
  kv_step& only_with(held_lock lock) {
    if (lock_ && (lock_->name != lock.name || lock_->fence != lock.fence))
      throw error(make_error_code(errc::bad_argument),
                  "the transaction already depends on the lock '" + lock_->name + "' with fencing token " +
                      std::to_string(lock_->fence) + ", and cannot also depend on '" + lock.name + "' with token " +
                      std::to_string(lock.fence) + ": protect its keys with one lock, or use if_revision()");
    lock_ = std::move(lock);
    return *this;
  }
  /// See kv_transaction::put().
  kv_step& put(std::string_view key, std::string_view value, ms ttl = {}) {
    return with({action::put, std::string(key), std::string(value), 0, ttl});
  }
  /// See kv_transaction::add().
  kv_step& add(std::string_view key, std::int64_t amount, ms ttl = {}) {
    return with({action::add, std::string(key), {}, amount, ttl});
  }
  /// See kv_transaction::touch().
  kv_step& touch(std::string_view key, ms ttl) { return with({action::touch, std::string(key), {}, 0, ttl}); }
  /// See kv_transaction::remove().
  kv_step& remove(std::string_view key) { return with({action::remove, std::string(key), {}, 0, {}}); }
  /// See kv_transaction::remove_all().
  kv_step& remove_all(std::string_view prefix) { return with({action::remove_all, std::string(prefix), {}, 0, {}}); }

 private:
  friend struct detail::kv_steps;
  // `queue_options` is no operation on a key. See kv_transaction::add_to_queue() in the library.
  enum class action { put, add, touch, remove, remove_all, queue_options };
  struct condition {
    std::string key;
    std::uint64_t revision;
  };
  struct change {
    action what;
    std::string key, value;
    std::int64_t amount;
    ms lasts;
  };
  kv_step& with(change c) {
    changes_.push_back(std::move(c));
    return *this;
  }
  std::vector<condition> conditions_;
  std::vector<change> changes_;
  std::optional<held_lock> lock_;
};

}  // namespace coterie

COTERIE_END_LEGACY_USE
