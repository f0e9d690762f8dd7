#include "api/core/host_calls.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "runtime/clocks.hpp"
#include "runtime/standard_error.hpp"

namespace coterie::detail {

namespace {

constexpr ms executor_retry_delay(100);

log_severity severity_of(log_level level) noexcept {
  static_assert(static_cast<int>(log_level::warn) == static_cast<int>(log_severity::warning) &&
                static_cast<int>(log_level::error) == static_cast<int>(log_severity::error));
  return static_cast<log_severity>(level);
}

}  // namespace

const char* log_prefix(log_severity severity) noexcept {
  switch (severity) {
    case log_severity::debug:
      return "debug ";
    case log_severity::info:
      return "info  ";
    case log_severity::warning:
      return "warn  ";
    case log_severity::error:
      return "error ";
  }
  return "";
}

host_calls::host_calls(options o) : opt_(std::move(o)), executor_(opt_.callbacks) {
  if (opt_.log)
    log_ = std::make_unique<runtime::log_thread>(
        signals, [f = opt_.log](const log_line& line) { f(severity_of(line.level), line.text); }, this);
  if (executor_) return;
  callback_thread_ = std::make_shared<runtime::callback_thread>(signals);
  executor_ = [t = callback_thread_](std::function<void()> f) { t->post(std::move(f)); };
}

std::shared_ptr<runtime::strand> host_calls::make_strand(executor e, std::string subject) {
  const bool may_wait = e || opt_.callbacks;
  const auto retry = [weak = weak_from_this()](std::function<void()> f) {
    if (const auto self = weak.lock()) self->retry_later(std::move(f));
  };
  auto s = std::make_shared<runtime::strand>(runtime::strand::options{.run = e ? std::move(e) : executor_,
                                                                      .node = this,
                                                                      .report = error_log(std::move(subject)),
                                                                      .may_wait = may_wait,
                                                                      .retry = retry});
  const std::scoped_lock lock(mutex_);
  if (is_closed_) {
    s->close();
    return s;
  }
  if (strands_.size() >= most_strands_) {
    std::erase_if(strands_, [](const auto& w) { return w.expired(); });
    most_strands_ = std::max(most_strands_, 2 * strands_.size());
  }
  strands_.push_back(s);
  return s;
}

void host_calls::retry_later(std::function<void()> f) {
  if (!born_.here()) return;
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  if (!retry_thread_) retry_thread_ = std::make_unique<runtime::callback_thread>(signals, "coterie-retry");
  retry_thread_->post_after(executor_retry_delay, std::move(f));
}

// Every asynchronous call ends here, so the error log, which allocates, is created only when something has thrown.
void host_calls::call(std::function<void()> f) {
  const auto weak = weak_from_this();  // An executor that runs the handler at once may destroy the node.
  const auto report = [&weak](const std::string& message) {
    if (const auto self = weak.lock()) self->completion_log()(message);
  };
  runtime::guarded(report, "an executor", [&] {
    executor_([self = shared_from_this(), shared = std::make_shared<std::function<void()>>(std::move(f))] {
      const runtime::callback_gate::pass running(self->completions);
      // The executor may keep copies of this task. The handler is destroyed outside the scope, as it may own the node.
      const auto handler = std::exchange(*shared, nullptr);
      const runtime::callback_scope scope(self.get(), self->opt_.callbacks != nullptr);
      runtime::guarded([&self](const std::string& message) { self->completion_log()(message); }, "a callback", handler);
    });
  });
}

void host_calls::call_surely(std::function<void()> f) {
  if (!callback_thread_) return call(std::move(f));
  if (born_.here()) {
    const std::scoped_lock lock(mutex_);
    if (!is_closed_) return call(std::move(f));
  }
  runtime::guarded(completion_log(), "a callback", f);
}

void host_calls::report(log_level level, const std::string& text) const {
  if (log_ && born_.here())
    log_->say({level, text});
  else if (!log_ && level >= log_level::warn)
    runtime::say_on_standard_error(fmt::format("coterie{}{}: {}{}", opt_.name.empty() ? "" : " ", opt_.name,
                                               log_prefix(severity_of(level)), text));
}

std::function<void(const std::string&)> host_calls::error_log(std::string subject) const {
  return [weak = weak_from_this(), subject = std::move(subject)](const std::string& message) {
    const auto self = weak.lock();
    if (!self) return;
    // A forked child may have inherited a locked mutex.
    if (!self->born_.here()) return self->report(log_level::error, subject + ": " + message);
    std::unique_lock lock(self->exceptions_mutex_);
    const auto lines = self->exceptions_.lines_for(subject, message, std::chrono::steady_clock::now());
    lock.unlock();
    for (const auto& line : lines) self->report(log_level::error, line);
  };
}

void host_calls::log_exception(std::string subject, const char* thrower) {
  runtime::rethrow_thread_exit();
  if (!born_.here()) return;
  if (const std::scoped_lock lock(mutex_); is_closed_) return;
  runtime::guarded(error_log(std::move(subject)), thrower, [] { throw; });
}

void host_calls::log_slow_subscriber(std::string_view channel) {
  if (const auto line = slow_subscribers_.on_loss(channel, runtime::read_steady())) report(log_level::warn, *line);
}

void host_calls::close() {
  if (!born_.here()) return;
  {
    const std::scoped_lock lock(mutex_);
    is_closed_ = true;
  }
  retry_thread_.reset();
  if (callback_thread_) callback_thread_->stop();
  std::vector<std::weak_ptr<runtime::strand>> strands;
  {
    const std::scoped_lock lock(mutex_);
    strands.swap(strands_);
  }
  for (const auto& w : strands)
    if (const auto s = w.lock()) s->close();
  if (log_) log_->stop();
}

}  // namespace coterie::detail
