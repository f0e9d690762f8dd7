// Types that all services share: executors, timeouts and subscriptions.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>

#include "coterie/abi.hpp"
#include "coterie/chrono.hpp"  // IWYU pragma: export
#include "coterie/error.hpp"

namespace coterie {

/// A function that decides where callbacks run. It must schedule its argument to run once, soon, on any thread. It must
/// not run the argument inline or block, and it may be called from any thread. If no executor is given, callbacks run
/// on the node's callback thread. The node may call an executor with all asynchronous signals blocked, and a thread
/// that the executor starts inherits that mask.
using executor = std::function<void(std::function<void()>)>;

/// The result of a read from this node's local replica. Such a read needs no quorum, so the value may be out of date.
template <class T>
struct stale {
  T value{};
  std::uint64_t index = 0;  ///< The value reflects the replicated log at least up to this index.
  /// An upper bound on staleness: the value includes every change that was committed more than `age` before the read.
  /// It is nullopt if the node has had no contact with a quorum since it started.
  std::optional<ms> age{};
};

/// The name and fencing token of a lock that the caller holds, as returned by cluster_mutex::guard() and
/// lock_lease::guard(). Pass it to a write to make that write fail with errc::lock_lost if the lock is no longer held.
struct held_lock {
  std::string name;
  std::uint64_t fence = 0;
};

/// Overrides the setting `call-timeout` for the current thread while this object exists, for example `call_within
/// limit(200ms);`. It applies to blocking calls that have no timeout argument. Calls that would otherwise wait
/// indefinitely, such as cluster_mutex::lock() and journal::process(), fail with errc::timeout after this limit.
///
/// If scopes are nested, the innermost one applies. The node checks timeouts every 100 ms, so a call may take that much
/// longer. A limit below 1 ms is treated as 1 ms.
class [[gnu::visibility("default")]] call_within {
 public:
  [[nodiscard("the timeout lasts only as long as this object: store it in a variable")]] explicit call_within(
      ms limit) noexcept;
  ~call_within();
  call_within(const call_within&) = delete;
  call_within& operator=(const call_within&) = delete;

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  [[nodiscard("the timeout lasts only as long as this object: store it in a variable")]] explicit call_within(
      detail::inexact_duration limit) noexcept
      : call_within(limit.rounded) {}

 private:
  const std::optional<ms> before_;
};

namespace detail {
struct subscription_state;
/// Gives the library access to the private constructors of public classes.
struct maker;

/// Implements the inline to_string() functions. Those are templates, so that an application's own to_string() for the
/// same enumeration takes precedence.
template <class Enum>
constexpr const char* enumerator_name(Enum value, std::initializer_list<const char*> names) noexcept {
  const auto index = static_cast<std::size_t>(value);
  return index < names.size() ? names.begin()[index] : "unknown";
}

/// Matches `{"type", "message"}` in a braced batch, for deleted overloads. Without them, the batch would become one
/// item, and each pair of literals would become the iterator range of a string.
struct braced_item {
  template <std::same_as<char> Char, std::size_t Size>
  braced_item(const char*, const Char (&)[Size]) {}  // NOLINT(*-avoid-c-arrays)
};
using pass_a_vector_of_items = std::initializer_list<braced_item>;

/// The base of results that later versions can extend with further functions. Their layout never changes. They are
/// immutable, thread-safe and cheap to copy, and may outlive their node. A default-constructed one is empty.
class opaque_result {
  friend struct maker;
  std::shared_ptr<const void> contents_;
};
}  // namespace detail

/// Keeps a callback registered until this object is destroyed. The calls of one subscription run one at a time and in
/// order, except those of queue workers and job runners. If the callback throws, the exception is logged and the
/// subscription continues.
///
/// On the node's callback thread, blocking calls fail with errc::in_callback unless documented otherwise. A callback
/// that runs on an application's executor may block. A subscription is move-only and is not thread-safe.
class [[gnu::visibility("default"),
        nodiscard("discarding the subscription cancels it: store it or call detach()")]] subscription {
 public:
  /// Creates an empty subscription.
  subscription() noexcept;
  subscription(subscription &&) noexcept;
  subscription& operator=(subscription&&) noexcept;
  /// Unregisters the callback. Blocks until a running call has returned, unless the callback itself is the caller.
  ~subscription();
  /// Keeps the callback registered until the node stops, even after this object is destroyed.
  void detach() noexcept;
  /// Returns true if this object holds a registered callback.
  explicit operator bool() const noexcept;

 private:
  friend struct detail::maker;
  explicit subscription(std::shared_ptr<detail::subscription_state>) noexcept;
  std::shared_ptr<detail::subscription_state> state_;
};

}  // namespace coterie
