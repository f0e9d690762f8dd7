// The commands, records and happenings of locks (docs/internals/consensus.md 2), as plain data.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/happening.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

/// Guards an effect: it happens only while the lock is held by that fence.
struct lock_guard {
  std::string lock;
  std::uint64_t fence = 0;
};

// ---- commands -------------------------------------------------------------------------------------------------------

// Locks. The owner is (header session, header seq).
/// Answer: value = fence when granted, 0 = queued; held when try_only.
struct lock_acquire {
  std::string name;
  bool try_only = false;
  std::string label;
  // From level 3 on.
  bool shared = false;        ///< beside others who share it
  std::uint32_t permits = 0;  ///< so many may share a semaphore, and nobody has it alone; 0 = a lock
  milliseconds delay{0};      ///< nobody gets it for so long after the owner's session has expired
  /// For a client: the node that has the grant was asked whether it uses it. From level 5 on.
  bool holder_asked = false;
  /// Returns true if a grant that a node caches without using it would wrongly refuse this request.
  bool needs_unused_grant() const { return !holder_asked && (try_only || permits != 0); }
  command_traits traits() const {
    const auto level = level_if(shared || permits != 0 || delay != milliseconds(0), level_with::shared_locks);
    return {level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// GiveBack: ignored unless it is the current grant.
struct lock_release {
  std::string name;
  grant_id grant;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Ends a waiter, or releases what it was granted.
struct lock_cancel {
  std::string name;
  request_seq request;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Ends a hold, whoever has it: by the leader when its delay is over, or by an operator at once. From level 3 on.
struct lock_end {
  std::string name;
  std::uint64_t fence = 0;  ///< that any owner had by the grant
  bool by_hand = false;
  static constexpr command_traits traits() {
    return {level_with::shared_locks, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using lock_commands = type_list<lock_acquire, lock_release, lock_cancel, lock_end>;
template <listed_in<lock_commands> T>
struct command_list<T> : lock_commands {};
result<void> check(lock_commands, const command_body&, const limits&);

// ---- records --------------------------------------------------------------------------------------------------------

struct lock_holder {
  session_epoch session;
  request_seq request;
  grant_id grant;
  std::string label;
  wall_time acquired;
  std::uint32_t place = 0;  ///< among those who share it and got it by the same entry
  milliseconds delay{0};
  std::optional<wall_time> until{};  ///< its session has expired, and its place is free then, by turn::lived
  std::uint64_t guarded = 0;         ///< the highest fence that an effect was guarded by
};

constexpr std::uint64_t fence_of(const lock_holder& h) { return fence_of(log_index(h.grant.value), h.place); }

struct lock_waiter {
  session_epoch session;
  request_seq request;
  std::string label;
  bool shared = false;
  milliseconds delay{0};
};

/// It has a holder, or some who share it.
struct lock_record {
  std::string name;
  std::optional<lock_holder> holder;
  std::vector<lock_waiter> waiters;
  std::vector<lock_holder> sharers{};  ///< in the order of their fences
  std::uint32_t permits = 0;           ///< 0 = a lock

  static constexpr std::string_view key_classes = "l";
  bytes storage_key() const { return name_key('l', name); }
};

using lock_records = type_list<lock_record>;
template <listed_in<lock_records> T>
struct record_list<T> : lock_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

struct lock_granted {
  std::string name;
  lock_holder holder;
  bool shared = false;
};

/// Somebody of that session waits behind the holder now.
struct lock_waited {
  std::string name;
  lock_holder holder;  ///< one of them, when they share it
  session_epoch waiter;
  bool shared = false;  ///< the waiter would share it
};

struct lock_freed {
  std::string name;
  std::uint64_t fence = 0;
};

/// An operator ended that hold, whose owner may not know it yet.
struct lock_broken {
  std::string name;
  lock_holder holder;
};

/// The holder's session has ended. The lock is freed after its delay.
struct lock_orphaned {
  std::string name;
  lock_holder holder;
};

using lock_happenings = type_list<lock_granted, lock_waited, lock_freed, lock_broken, lock_orphaned>;
template <listed_in<lock_happenings> T>
struct happening_list<T> : lock_happenings {};

}  // namespace coterie::machine
