// Error codes and exceptions. Blocking calls throw coterie::error, and most have an overload that sets a
// std::error_code& instead. See docs/reference/errors.md for when to retry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>
#include <type_traits>

#include "coterie/abi.hpp"

namespace coterie {

/// The error codes of all services. Zero means success and has no enumerator.
enum class errc {
  no_quorum = 1,   ///< The node cannot reach a majority of the voters. Nothing was changed.
  timeout,         ///< The call could not be completed within its timeout. Nothing was changed.
  lock_lost,       ///< The caller no longer holds the lock, for example because its lease expired.
  not_owner,       ///< The caller tried to release a lock that it does not hold.
  limit,           ///< A size, rate or capacity limit was exceeded. The message names the limit.
  bad_name,        ///< A name contains forbidden characters, or is empty or too long.
  bad_cron,        ///< A cron expression is invalid. See cron_error::position().
  no_runner,       ///< No active node has registered the job's runner.
  passive,         ///< The node is passive or stopping and does not accept this kind of work.
  retention_gap,   ///< The requested history is no longer retained. See retention_gap_error.
  closed,          ///< The node has stopped or failed. A write that was in progress may have been applied.
  indeterminate,   ///< The write may or may not take effect. Retry only if it is idempotent.
  in_callback,     ///< The function would block and is not allowed in this callback.
  exists,          ///< An object with this name already exists. See also duplicate_entry_error.
  no_shared_home,  ///< The node was started without a shared directory (the setting `shared-home`).
  not_found,       ///< The requested object, such as a job, key or node, does not exist.
  held,            ///< The lock is held by another owner, or a worker is using the queue or entry.
  bad_argument,    ///< An argument is invalid. The message says which one and why.
  unavailable,     ///< The node cannot serve the call in its current state, for example while starting.
};

/// Returns the error category of errc, whose name is "coterie". Thread-safe.
[[gnu::visibility("default")]] const std::error_category& coterie_category() noexcept;

/// Converts an errc to a std::error_code.
inline std::error_code make_error_code(errc e) noexcept { return {static_cast<int>(e), coterie_category()}; }

/// The exception that failed calls throw. code() returns an errc, and what() describes the failure and how to fix it.
class [[gnu::visibility("default")]] error : public std::system_error {
 public:
  using std::system_error::system_error;
};

/// Reports that history is missing. journal::process() throws it once if retention removed entries that the cursor had
/// not reached. kv_store::watch() throws it if the node no longer has the changes after the requested revision.
class [[gnu::visibility("default")]] retention_gap_error : public error {
 public:
  retention_gap_error(std::uint64_t first_lost, std::uint64_t first_available)
      : error(make_error_code(errc::retention_gap), what_is_gone(first_lost, first_available)),
        first_lost_(first_lost),
        first_available_(first_available) {}
  retention_gap_error(std::uint64_t first_lost, std::uint64_t first_available, const std::string& what)
      : error(make_error_code(errc::retention_gap), what), first_lost_(first_lost), first_available_(first_available) {}
  /// Returns the smallest id that may have been lost.
  std::uint64_t first_lost() const noexcept { return first_lost_; }
  /// Returns the smallest id that can still be read. The next journal::process() resumes at this id.
  std::uint64_t first_available() const noexcept { return first_available_; }

 private:
  /// The message ends in a NUL character, which hides the redundant text that std::system_error appends.
  static std::string what_is_gone(std::uint64_t from, std::uint64_t next) {
    const auto first = std::to_string(from);
    if (next <= from)
      return "entries from " + first + " onward were lost because the cluster was restored from a backup" + '\0';
    if (next == from + 1) return "entry " + first + " was removed by the retention policy" + '\0';
    return "entries " + first + " to " + std::to_string(next - 1) + " were removed by the retention policy" + '\0';
  }
  std::uint64_t first_lost_;
  std::uint64_t first_available_;
};

/// Thrown by kv_store::commit() when the idempotency key of a queue entry is in use, and by journal::append() when its
/// key belongs to an append with another number of entries. Nothing was changed.
class [[gnu::visibility("default")]] duplicate_entry_error : public error {
 public:
  duplicate_entry_error(std::uint64_t id, std::uint64_t last_id, const std::string& what)
      : error(make_error_code(errc::exists), what), id_(id), last_id_(last_id) {}
  /// Returns the id of the first entry that was stored with the key.
  std::uint64_t id() const noexcept { return id_; }
  /// Returns the id of the last such entry. The ids of one append are consecutive.
  std::uint64_t last_id() const noexcept { return last_id_; }

 private:
  std::uint64_t id_, last_id_;
};

/// Thrown when a cron expression cannot be parsed.
class [[gnu::visibility("default")]] cron_error : public error {
 public:
  cron_error(std::size_t position, const std::string& what)
      : error(make_error_code(errc::bad_cron), what), position_(position) {}
  /// Returns the byte offset of the invalid part of the expression.
  std::size_t position() const noexcept { return position_; }

 private:
  std::size_t position_;
};

}  // namespace coterie

template <>
struct std::is_error_code_enum<coterie::errc> : std::true_type {};
