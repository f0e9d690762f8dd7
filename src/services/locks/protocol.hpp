// Requests and responses for locks. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "wire/peer_message.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

inline constexpr std::size_t max_listed_waiters = 100;

/// Who uses a grant now, where it is kept.
struct lock_use {
  std::string name;
  std::uint64_t fence = 0;    ///< that the present owner has, or the last one had
  bool used = false;          ///< false: idle, kept for the next owner
  wall_time since;            ///< when the owner got it, or the last one gave it back
  std::string label;          ///< what the owner calls itself
  std::uint32_t waiters = 0;  ///< callers of that node that wait for it; a client that keeps a grant knows of none
  /// The labels of the first callers that are ahead of the replicated queue. Only a reply about one lock has them.
  std::vector<std::string> next_labels{};
};

/// deadline_*: end of local validity on this machine's CLOCK_MONOTONIC_RAW and CLOCK_BOOTTIME; renewed ones are
/// streamed as lock_renewed.
struct lock_granted {
  std::uint64_t fence = 0;
  session_epoch epoch;
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;
  bool keep = false;  ///< the client may keep it until lock_wanted, or the end of validity, and count up the fence
};

struct lock_renewed {
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;
};

/// To a client that keeps a grant: say by tell_lock who uses it.
struct lock_asked {};

/// To a client that keeps a grant: release it, at once or when its owner is done.
struct lock_wanted {};

struct lock_owner {
  std::string node;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::string label;
};

/// One entry can stand for several consecutive callers of a node that does not hold the lock.
struct waiter_info {
  std::string node;
  std::string instance;  ///< APPLICATION/INSTANCE for a client session, otherwise empty.
  std::string label;
  bool shared = false;
};

struct lock_info {
  std::string name, owner;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::uint32_t waiters = 0;  ///< callers of the owner's node, and other nodes, each with however many callers
  std::string label;
  bool idle = false;  ///< granted to `owner`, where nobody uses it: the next who asks gets it
  bool shared = false;
  std::uint32_t permits = 0;             ///< a semaphore's permits; 0 = a lock
  std::uint32_t owners = 1;              ///< how many share it
  std::vector<lock_owner> others{};      ///< the first of them behind `owner`
  bool delayed = false;                  ///< the owner is gone, and its delay not over
  std::vector<waiter_info> waiting{};    ///< The first waiters, in order; only when the lock was asked for by name.
  std::vector<std::string> instances{};  ///< This has waiter_info::instance for `owner` and each of `others`.
};

struct lock_list {
  std::vector<lock_info> locks;
  std::optional<wire::as_of> as_of{};  ///< only a stale read has it; here and below
  bool more = false;                   ///< a part, and there are names behind its last one

  std::size_t payload_size() const { return locks.size() * described_item; }
};

/// These let wire/parts.hpp read the list page by page.
inline auto& items(lock_list& l) { return l.locks; }
inline const std::string& name_of(const lock_info& l) { return l.name; }

using lock_responses = type_list<lock_granted, lock_renewed, lock_asked, lock_wanted, lock_list>;
template <listed_in<lock_responses> T>
struct response_list<T> : lock_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Acquires a lock, and then streams lock_renewed. Without `wait` it waits indefinitely; with 0 it only tries.
struct acquire_lock {
  std::string name, label;
  std::optional<milliseconds> wait;
  bool keeps = false;  ///< the client can keep the grant when its owner is done, and give it to its next owner itself
  bool shared = false;
  std::uint32_t permits = 0;  ///< the permits of a semaphore, which is shared; 0 = a lock
  milliseconds delay{0};      ///< as of machine::lock_acquire

  using response_type = lock_granted;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Releases a lock that this node holds.
struct release_lock {
  std::string name;
  std::uint64_t fence = 0;  ///< that the last owner under the grant had
  /// If either is set, the holder did not ask for the release, so the lock is reported as lost.
  bool by_operator = false, after_disconnect = false;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::always}; }
};

/// Ends a hold, regardless of who has it.
struct break_lock {
  std::string name;
  std::uint64_t fence = 0;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Replies to lock_asked, for a client that caches a grant.
struct tell_lock {
  lock_use use;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::always, "HTTP clients do not cache grants"};
  }
};

/// Lists one lock, or all if `name` is empty. The read is linearizable unless `stale` is set.
struct list_locks {
  std::string name;
  std::optional<staleness> stale{};  ///< then nobody is asked who uses a grant: all count as used
  page part{};

  using response_type = lock_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(name.empty() ? part.max : 1, described_item); }
};

using lock_requests = type_list<acquire_lock, release_lock, break_lock, tell_lock, list_locks>;
template <listed_in<lock_requests> T>
struct request_list<T> : lock_requests {};

// ---- messages between nodes -----------------------------------------------------------------------------------------

/// Part of a question to a node that keeps grants: are they in use? A grant that the reply does not name is not kept
/// there.
struct held_grant {
  std::string name;
  grant_id grant;
};

struct lock_question {
  std::uint64_t id = 0;
  std::vector<held_grant> grants;
  bool last = false;  ///< who uses them is their last owner; fence 0 in a reply = its client does not say
};

struct lock_reply {
  std::uint64_t id = 0;
  std::vector<lock_use> uses;
};

using lock_messages = type_list<lock_question, lock_reply>;
template <listed_in<lock_messages> T>
struct peer_list<T> : lock_messages {};

}  // namespace coterie::wire
