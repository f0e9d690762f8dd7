// The locks of a node behind the public API: this process's holds and grants, and what the engine is told of them.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "api/core/under_way.hpp"
#include "local/kept_locks.hpp"
#include "local/lock_holds.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::detail {

/// How many may have a lock at once.
struct lock_kind {
  bool shared = false;
  std::uint32_t permits = 0;  ///< of a semaphore; 0 = a lock
};

class lock_core : public std::enable_shared_from_this<lock_core> {
 public:
  explicit lock_core(std::shared_ptr<node_core>);
  void begin();
  const std::shared_ptr<node_core>& node() const noexcept { return node_; }

  /// For the calling thread. `wait`: nullopt = without bound, 0 = try. False: held by another (with `wait`), or
  /// stopped.
  result<bool> acquire(const std::string& name, const lock_options&, std::optional<ms> wait,
                       const std::stop_token* = nullptr);
  result<void> release_here(const std::string& name);
  /// The same, to share it.
  result<bool> share(const std::string& name, const lock_options&, std::optional<ms> wait);
  /// Not of a thread; nothing = there is none within `wait`.
  result<std::optional<lock_lease>> take_permit(const std::string& name, std::uint32_t permits, const lock_options&,
                                                std::optional<ms> wait, const std::stop_token* = nullptr);
  /// Gives a lease, or fails with held after `wait`. `limit`: as of call_within.
  pending_call begin_acquire(std::string name, const lock_options&, std::optional<ms> wait, lock_kind,
                             std::optional<ms> limit, finish<lock_lease>);

  local::lock_grant* find(std::string_view name) const noexcept;
  bool valid(const local::lock_grant&) const noexcept;
  ms left(const local::lock_grant&) const noexcept;
  std::stop_token lost(local::lock_grant&) const;
  void release(local::lock_grant&) noexcept;
  subscription on_event(std::function<void(const lock_event&)>, executor);

 private:
  struct waiting;
  class acquiring;
  engine::call_id ask(std::string name, const lock_options&, std::optional<ms> wait, const std::shared_ptr<waiting>&,
                      lock_kind, std::optional<ms> timeout);
  /// Null: held by another (with `wait`), or stopped.
  result<std::shared_ptr<local::lock_grant>> wait_for(const std::string& name, const lock_options&,
                                                      std::optional<ms> wait, const std::stop_token*, lock_kind = {});
  void on_answer(waiting&, const wire::response&);
  /// For a caller that has given no time to wait, but may have a limit.
  failure refusal_within(const std::string& name, failure, std::optional<ms> limit) const;
  std::shared_ptr<local::lock_grant> accept(waiting&, const wire::lock_granted&);
  bool give_back_idle(waiting&);
  void on_end(waiting&);
  void on_over(const std::string& name, local::kept_locks::number);
  /// Ends a hold and notifies its owner. Runs on the lease thread.
  void lose(local::lock_grant&);
  /// Ends a hold, if there is one, and leaves the notification to the lease thread. Runs on the loop thread.
  void revoke(const std::shared_ptr<local::lock_grant>&);
  void notify_loss(local::lock_grant&);
  /// The calling thread takes the lock one more time, or for the first.
  result<bool> again(local::lock_hold&) const;
  result<bool> hold(result<std::shared_ptr<local::lock_grant>>);

  std::shared_ptr<node_core> node_;
  std::shared_ptr<local::lock_holds> holds_;
  local::kept_locks grants_;
  std::atomic<local::kept_locks::number> last_grant_ = 0;
  runtime::event_hub<lock_event> events_;
};

/// The locks of a list that somebody uses, as hosts see them.
std::vector<lock_info> owned(wire::lock_list&&);
/// The lock of a list that was asked for by name, when somebody has it.
std::optional<lock_info> only_lock(wire::lock_list);
errand<std::optional<lock_info>> look_at_lock(const std::string& name);

/// What a lock_lease holds.
struct lease_core {
  std::shared_ptr<lock_core> locks;
  std::shared_ptr<local::lock_grant> grant;
};

}  // namespace coterie::detail
