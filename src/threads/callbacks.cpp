#include "threads/callbacks.hpp"

#include <cstdlib>
#include <exception>
#include <new>
#include <optional>
#include <string_view>
#include <utility>

#include <cxxabi.h>

#include "base/assert.hpp"

namespace coterie {

namespace {
thread_local bool exits_in_stop_callback = false;

/// A busy callback thread sets its signal mask again after this time, in case a callback has changed it.
constexpr std::chrono::milliseconds mask_lifetime{50};
/// Only a callback thread sets this. Only its loop may renew the mask, because a strand can also run inside a callback
/// that has set its own.
thread_local std::optional<std::chrono::steady_clock::time_point> mask_expiry;
bool has_mask_expired() noexcept { return mask_expiry && std::chrono::steady_clock::now() >= *mask_expiry; }

/// Leaks the subscription where closing it could block forever. A forked child has none of its threads. During exit()
/// in a stop callback, the function that registered that callback cannot return.
void end(std::shared_ptr<detail::subscription_state> s) noexcept {
  if (!s) return;
  if (s->born.here() && !exits_in_stop_callback) {
    const runtime::callback_scope scope(&runtime::callback_scope::stop_requests);
    s->close();
  } else {
    [[maybe_unused]] static thread_local const void* volatile leaked = nullptr;  // stays reachable for leak checkers
    leaked = new (std::nothrow) std::pair<const void*, decltype(s)>(+leaked, std::move(s));
  }
}
}  // namespace

subscription::subscription() noexcept = default;
subscription::subscription(std::shared_ptr<detail::subscription_state> s) noexcept : state_(std::move(s)) {}
subscription::subscription(subscription&& other) noexcept = default;
subscription& subscription::operator=(subscription&& other) noexcept {
  if (this != &other) end(std::exchange(state_, std::exchange(other.state_, nullptr)));
  return *this;
}
subscription::~subscription() { end(std::move(state_)); }
void subscription::detach() noexcept {
  if (state_ && state_->born.here()) state_.reset();
}
subscription::operator bool() const noexcept { return state_ != nullptr; }

}  // namespace coterie

namespace coterie::runtime {

// ---- callback_scope ------------------------------------------------------------------------------------------------

namespace {
const callback_scope*& innermost() noexcept {
  static thread_local const callback_scope* scope = nullptr;
  return scope;
}

/// exit() destroys the calling thread's thread-local objects first, and does not unwind its stack. An exit handler
/// would come too late for a static node, whose destructor is registered after it.
struct exit_detector {
  ~exit_detector() {
    if (!callback_scope::inside_any()) return;
    exits_in_stop_callback = callback_scope::inside(&callback_scope::stop_requests);
    exit_call::run_all();
  }
};
}  // namespace

callback_scope::callback_scope(const void* node, bool may_wait) noexcept
    : node_(node), may_wait_(may_wait), outer_(innermost()) {
  static thread_local const exit_detector detector{};
  innermost() = this;
}
callback_scope::~callback_scope() { innermost() = outer_; }
bool callback_scope::inside(const void* node) noexcept {
  for (const auto* s = innermost(); s != nullptr; s = s->outer_)
    if (s->node_ == node) return true;
  return false;
}
bool callback_scope::inside_any() noexcept { return innermost() != nullptr; }
bool callback_scope::forbids_waiting(const void* node) noexcept {
  for (const auto* s = innermost(); s != nullptr; s = s->outer_)
    if (s->node_ == node && !s->may_wait_) return true;
  return false;
}

void rethrow_thread_exit() {
  if (!std::current_exception()) throw;  // forced unwinding is not a C++ exception
}

std::string exception_name(const std::type_info& type) {
  const std::unique_ptr<char, decltype(&std::free)> demangled(
      abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free);
  std::string name = demangled ? demangled.get() : type.name();
  constexpr std::string_view wrapper = "std::_Nested_exception<";
  if (!name.starts_with(wrapper)) return name;
  name = name.substr(wrapper.size(), name.size() - wrapper.size() - 1);
  return name.substr(0, name.find_last_not_of(' ') + 1);
}

std::string describe_thrown_object() {
  const auto* type = std::current_exception() ? abi::__cxa_current_exception_type() : nullptr;
  return "an object that is not a std::exception" + (type != nullptr ? " (" + exception_name(*type) + ")" : "");
}

void guarded(const std::function<void(const std::string&)>& report, const char* what, const std::function<void()>& f) {
  try {
    f();
  } catch (const std::exception& e) {
    if (report) report(std::string(what) + " threw: " + e.what());
  } catch (...) {
    rethrow_thread_exit();
    if (report) report(std::string(what) + " threw " + describe_thrown_object());
  }
}

// ---- callback_thread -----------------------------------------------------------------------------------------------

callback_thread::callback_thread(const signal_mask& signals, const char* name) : signals_(signals) {
  thread_ = start_thread(name, [this] { run(); });
}

void callback_thread::stop() {
  if (!thread_.joinable()) return;
  COTERIE_ASSERT(!is_here());
  {
    const std::scoped_lock lock(mutex_);
    ending_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void callback_thread::post(std::function<void()> f) {
  {
    const std::scoped_lock lock(mutex_);
    if (ending_ && queue_.empty() && !is_here()) return;
    queue_.push_back(std::move(f));
  }
  wake_.notify_one();
}

void callback_thread::post_after(std::chrono::milliseconds pause, std::function<void()> f) {
  {
    const std::scoped_lock lock(mutex_);
    if (ending_) return;
    later_.emplace(std::chrono::steady_clock::now() + pause, std::move(f));
  }
  wake_.notify_one();
}

/// Behind all that was posted before.
void callback_thread::take_due() {
  const auto now = std::chrono::steady_clock::now();
  while (!later_.empty() && later_.begin()->first <= now) {
    queue_.push_back(std::move(later_.begin()->second));
    later_.erase(later_.begin());
  }
}

// Consecutive callbacks share one change of the signal mask, whose system calls cost more than a short callback.
void callback_thread::run() {
  std::optional<signal_mask_scope> mask;
  std::unique_lock lock(mutex_);
  for (;;) {
    if (!later_.empty() && !ending_) take_due();
    if (queue_.empty() && mask) {
      lock.unlock();
      mask.reset();
      lock.lock();
      continue;
    }
    if (queue_.empty()) {
      if (ending_) return;
      const auto next = later_.empty() ? time::max() : later_.begin()->first;
      later_.empty() ? wake_.wait(lock) : void(wake_.wait_until(lock, next));
      continue;
    }
    auto f = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    if (!mask || has_mask_expired()) {
      mask.emplace(signals_);
      mask_expiry = std::chrono::steady_clock::now() + mask_lifetime;
    }
    {
      const callback_scope scope(this);
      f();
      f = nullptr;
    }
    lock.lock();
  }
}

// ---- strand --------------------------------------------------------------------------------------------------------

void strand::post(std::function<void()> f, std::size_t size) { post(call(std::move(f), size), false); }
void strand::post_once(std::function<void()> f) { post(call(std::move(f), 0), true); }

std::function<void()> strand::take() {
  auto c = std::move(queue_.front());
  queue_.pop_front();
  bytes_ -= c.second;
  return std::move(c.first);
}

void strand::post(call c, bool once) {
  {
    const std::scoped_lock lock(mutex_);
    if (closed_ || (once && !queue_.empty())) return;
    while (!queue_.empty() && (queue_.size() >= opt_.limit || bytes_ + c.second > opt_.max_bytes)) {
      take();
      ++dropped_;
    }
    bytes_ += c.second;
    queue_.push_back(std::move(c));
    if (std::exchange(scheduled_, true)) return;
  }
  schedule();
}

// Calls that the executor refuses stay queued, and are offered again with the next call or after a delay. Only the
// first refusal in a row is reported.
void strand::schedule() {
  const auto report_first = [this](const std::string& what) {
    std::unique_lock lock(mutex_);
    if (std::exchange(refused_, true)) return;
    lock.unlock();
    if (opt_.report) opt_.report(what);
  };
  bool taken = false;
  guarded(report_first, "an executor", [&] {
    opt_.run([self = shared_from_this()] { self->run(); });
    taken = true;
  });
  if (taken) return;
  {
    const std::scoped_lock lock(mutex_);
    scheduled_ = false;
    if (!opt_.retry || std::exchange(retry_pending_, true)) return;
  }
  guarded(opt_.report, "scheduling a retry", [this] { opt_.retry([self = shared_from_this()] { self->retry(); }); });
}

void strand::retry() {
  std::unique_lock lock(mutex_);
  retry_pending_ = false;
  if (queue_.empty() || std::exchange(scheduled_, true)) return;
  retrying_ = std::this_thread::get_id();
  lock.unlock();
  schedule();
  lock.lock();
  retrying_ = {};
  if (closed_) idle_.notify_all();
}

// A few calls at a time, so that one busy subscription leaves the others their turn.
void strand::run() {
  const callback_scope scope(opt_.node, opt_.may_wait);
  std::unique_lock lock(mutex_);
  refused_ = false;
  for (int i = 0; i < 64 && !queue_.empty(); ++i) {
    auto f = take();
    running_ = std::this_thread::get_id();
    if (first_ == std::thread::id{}) first_ = running_;
    several_ = several_ || first_ != running_;
    lock.unlock();
    try {
      guarded(opt_.report, "a callback", f);
    } catch (...) {  // The thread is exiting. No further call is scheduled, and close() must not wait for this one.
      lock.lock();
      running_ = {};
      idle_.notify_all();
      throw;
    }
    f = nullptr;
    lock.lock();
    running_ = {};
    if (closed_) idle_.notify_all();
    if (has_mask_expired()) break;
  }
  if (queue_.empty()) {
    scheduled_ = false;
    return;
  }
  lock.unlock();
  schedule();
}

void strand::close() noexcept {
  std::deque<call> dropped;
  std::unique_lock lock(mutex_);
  closed_ = true;
  dropped.swap(queue_);
  bytes_ = 0;
  const auto is_other = [](std::thread::id t) { return t != std::thread::id{} && t != std::this_thread::get_id(); };
  idle_.wait(lock, [&] { return !is_other(running_) && !is_other(retrying_); });
}

std::uint64_t strand::dropped() const {
  const std::scoped_lock lock(mutex_);
  return dropped_;
}

bool strand::has_only_this_thread() const {
  const std::scoped_lock lock(mutex_);
  return !several_ && first_ == std::this_thread::get_id();
}

void strand_subscription::close() noexcept {
  if (undo_) {
    undo_();
    undo_ = nullptr;
  }
  calls->close();
}

}  // namespace coterie::runtime
