// Calls into the host's code: one at a time and in order for each subscription, on an executor, never under a lock.
// Knows which node's callback a thread is in. Knows nothing of what is called.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <typeinfo>
#include <utility>
#include <vector>

#include "coterie/common.hpp"
#include "threads/host_process.hpp"
#include "threads/threads.hpp"

namespace coterie::detail {

/// What a subscription object ends.
struct subscription_state {
  const runtime::birthplace born{};
  virtual ~subscription_state() = default;
  /// No call begins after it; waits for one under way, unless it is on this thread. Any number of times.
  virtual void close() noexcept = 0;
};

}  // namespace coterie::detail

namespace coterie::runtime {

/// While it lives, this thread is inside a callback of `node`. Threads that know no node pass another address. If
/// the thread calls exit() meanwhile, every exit_call runs before any static object is destroyed.
class callback_scope {
 public:
  /// Its address takes the place of `node` while a thread requests stops, which runs the application's stop callbacks.
  static constexpr char stop_requests = 0;

  /// `may_wait`: the thread is the host's, so waiting there holds up nothing of the node.
  explicit callback_scope(const void* node, bool may_wait = false) noexcept;
  ~callback_scope();
  callback_scope(const callback_scope&) = delete;
  static bool inside(const void* node) noexcept;
  static bool inside_any() noexcept;
  static bool forbids_waiting(const void* node) noexcept;

 private:
  const void* const node_;
  const bool may_wait_;
  const callback_scope* const outer_;
};

/// One thread that runs what it is given, in order, or not before its time.
class callback_thread {
 public:
  /// The functions run with `signals` blocked.
  explicit callback_thread(const signal_mask& signals, const char* name = "coterie-calls");
  ~callback_thread() { stop(); }
  /// Runs what is there, then ends; later posts are dropped. Not from its own thread. Any number of times.
  void stop();
  void post(std::function<void()>);
  /// Dropped when the thread ends before.
  void post_after(std::chrono::milliseconds, std::function<void()>);
  bool is_here() const noexcept { return std::this_thread::get_id() == thread_.get_id(); }

 private:
  using time = std::chrono::steady_clock::time_point;
  void run();
  void take_due();
  const signal_mask signals_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<std::function<void()>> queue_;
  std::multimap<time, std::function<void()>> later_;
  bool ending_ = false;
  std::thread thread_;
};

/// The calls of one subscription.
class strand : public std::enable_shared_from_this<strand> {
 public:
  struct options {
    executor run{};                                    ///< where
    const void* node = nullptr;                        ///< whose callbacks these are
    std::function<void(const std::string&)> report{};  ///< what a callback threw
    std::size_t limit = 10'000;                        ///< waiting calls; one more drops the oldest
    std::size_t max_bytes = 64u << 20;                 ///< and so much of what comes with them
    bool may_wait = false;                             ///< see callback_scope
    executor retry{};  ///< runs a function after a delay; used to offer calls again after `run` has thrown
  };
  explicit strand(options o) : opt_(std::move(o)) {}

  /// `size`: bytes that the call keeps.
  void post(std::function<void()>, std::size_t size = 0);
  /// Only when nothing is waiting: for calls that say the same as the one before.
  void post_once(std::function<void()>);
  void close() noexcept;
  std::uint64_t dropped() const;
  /// Whether all calls so far ran on this thread: then the next may wait for it.
  bool has_only_this_thread() const;

 private:
  using call = std::pair<std::function<void()>, std::size_t>;
  void post(call, bool once);
  std::function<void()> take();
  void schedule();
  void retry();
  void run();

  const options opt_;
  mutable std::mutex mutex_;
  std::condition_variable idle_;
  std::deque<call> queue_;
  std::size_t bytes_ = 0;  ///< bytes in queue_
  std::uint64_t dropped_ = 0;
  std::thread::id running_{};
  std::thread::id first_{};     ///< that called something
  bool several_ = false;        ///< threads did
  std::thread::id retrying_{};  ///< is calling the executor, which the application may destroy after close()
  bool scheduled_ = false, closed_ = false;
  bool retry_pending_ = false;
  bool refused_ = false;  ///< the executor has thrown, and no call has run since
};

/// For use in `catch (...)`: rethrows if pthread_exit() is unwinding the thread, because swallowing that aborts the
/// process. CPython ends threads in this way when they are inside a callback while the interpreter shuts down.
void rethrow_thread_exit();

/// Returns the name of a type, without the wrapper that std::throw_with_nested() adds.
std::string exception_name(const std::type_info&);
/// Describes the object that the caller has caught, which is not a std::exception, and names its type.
std::string describe_thrown_object();

/// Calls f and reports what it throws. Only the unwinding of pthread_exit() passes through.
void guarded(const std::function<void(const std::string&)>& report, const char* what, const std::function<void()>& f);

/// A subscription that consists of a strand and something to undo.
struct strand_subscription final : coterie::detail::subscription_state {
  strand_subscription(std::shared_ptr<strand> s, std::function<void()> undo)
      : calls(std::move(s)), undo_(std::move(undo)) {}
  void close() noexcept override;

 private:
  std::shared_ptr<strand> calls;
  std::function<void()> undo_;
};

/// Several strands that are told the same events.
template <class Event>
class event_hub {
 public:
  using handler = std::function<void(const Event&)>;
  std::uint64_t add(std::shared_ptr<strand> s, handler f) {
    const std::scoped_lock lock(mutex_);
    list_.emplace_hint(list_.end(), ++last_, one{std::move(s), std::make_shared<const handler>(std::move(f))});
    return last_;
  }
  void remove(std::uint64_t id) {
    const std::scoped_lock lock(mutex_);
    list_.erase(id);
  }
  void emit(const Event& e) {
    for (const auto& x : copy()) x.calls->post([f = x.f, e] { (*f)(e); });
  }
  bool empty() const {
    const std::scoped_lock lock(mutex_);
    return list_.empty();
  }
  /// Whether one of them has only ever called on this thread.
  bool has_only_this_thread() const {
    const auto all = copy();
    return std::any_of(all.begin(), all.end(), [](const one& x) { return x.calls->has_only_this_thread(); });
  }
  /// Until what was emitted before has been handled, or is not wanted any more. False: not by then.
  bool wait_handled(std::chrono::steady_clock::time_point until) const {
    const auto done = std::make_shared<std::promise<void>>();
    auto handled = done->get_future();
    {
      const std::shared_ptr<void> all(nullptr, [done](void*) { done->set_value(); });
      for (const auto& x : copy()) x.calls->post([all] {});
    }
    return handled.wait_until(until) == std::future_status::ready;
  }

 private:
  struct one {
    std::shared_ptr<strand> calls;
    std::shared_ptr<const handler> f;
  };
  std::vector<one> copy() const {
    const std::scoped_lock lock(mutex_);
    std::vector<one> r;
    r.reserve(list_.size());
    for (const auto& [id, x] : list_) r.push_back(x);
    return r;
  }
  mutable std::mutex mutex_;
  std::map<std::uint64_t, one> list_;  // in the order in which they came
  std::uint64_t last_ = 0;
};

}  // namespace coterie::runtime
