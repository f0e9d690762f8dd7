// The memory that a node spends on its clients, and the rule that divides it among them (docs/services/overload.md). It
// knows nothing of requests, sockets or clocks.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <utility>

namespace coterie {

inline constexpr std::size_t default_memory_budget = 256u << 20;

/// The totals of one node, which all its listeners share. Thread-safe.
struct memory_budget {
  explicit memory_budget(std::size_t amount = default_memory_budget) : limit(amount) {}
  std::size_t available() const;

  const std::size_t limit;
  std::atomic<std::size_t> used{0};     ///< may exceed the limit, because the budget governs admission only
  std::atomic<std::size_t> waiting{0};  ///< reservations that are waiting now
  std::atomic<std::uint64_t> delayed{0}, refused{0};
};

class budget_account;
class reservation;

/// Admits the waiting reservations of one listener. The queue, its accounts and their reservations belong to one
/// thread, and the queue outlives the reservations.
class budget_queue {
 public:
  /// `wake` asks for a call of admit() soon, and must not make that call itself. Other threads free memory without
  /// notice, so the owner also calls admit() periodically while has_waiters() is true.
  explicit budget_queue(std::shared_ptr<memory_budget> b, std::function<void()> wake = {})
      : budget_(std::move(b)), wake_(std::move(wake)) {}

  memory_budget& budget() const { return *budget_; }
  bool has_waiters() const { return !turns_.empty(); }
  /// Grants the reservations that fit. Accounts take turns, and each account is served in order of arrival.
  void admit();

 private:
  friend reservation;
  const std::shared_ptr<memory_budget> budget_;
  const std::function<void()> wake_;
  std::list<budget_account*> turns_;  // the accounts that have waiters
};

/// One caller's part of the budget. A caller may hold about as much as it leaves available: half of the budget when it
/// is alone. This is the dynamic threshold of Choudhury and Hahne (1998).
class budget_account {
 public:
  explicit budget_account(budget_queue& q) : queue_(q) {}
  std::size_t used() const { return used_; }
  std::size_t waiting() const { return waiters_.size(); }
  /// Returns true if the caller holds clearly more than admission would grant it now.
  bool is_over_share() const { return used_ >= 2 * queue_.budget().available(); }

 private:
  friend budget_queue;
  friend reservation;
  bool has_room(std::size_t amount) const;

  budget_queue& queue_;
  std::size_t used_ = 0;
  std::list<reservation*> waiters_;
};

/// Bytes that are charged to an account until the reservation is released or destroyed.
class reservation {
 public:
  explicit reservation(std::shared_ptr<budget_account> a) : account_(std::move(a)) {}
  ~reservation() { release(); }
  reservation(const reservation&) = delete;
  reservation& operator=(const reservation&) = delete;

  std::size_t size() const { return bytes_; }
  bool is_waiting() const { return static_cast<bool>(on_granted_); }
  /// Sets the charge without admission, for memory that is already in use.
  void resize(std::size_t amount);
  /// Replaces the charge by `amount` if it fits and no other reservation of the account is waiting. Otherwise it
  /// returns false and holds nothing.
  bool try_reserve(std::size_t amount);
  /// Queues the reservation. budget_queue::admit() charges the bytes and then calls `on_granted`.
  void wait_for(std::size_t amount, std::function<void()> on_granted);
  /// Returns the bytes, and stops waiting.
  void release();
  /// Moves the charge to another account, and stops waiting.
  void move_to(std::shared_ptr<budget_account>);

 private:
  friend budget_queue;
  std::function<void()> stop_waiting();

  std::shared_ptr<budget_account> account_;
  std::size_t bytes_ = 0, wanted_ = 0;
  std::function<void()> on_granted_;
  std::list<reservation*>::iterator place_;  // valid while it is waiting
};

}  // namespace coterie
