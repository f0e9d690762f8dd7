#include "api/core/calls.hpp"

#include <algorithm>
#include <future>
#include <thread>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/internal_error.hpp"
#include "services/journals/protocol.hpp"
#include "threads/call_limit.hpp"

namespace coterie::detail {

failure node_closed(bool here) {
  return {errc::closed,
          here ? "the node has stopped: start a new one"
               : "the node belongs to the parent process and cannot be used in a forked child: start a new node in "
                 "this process",
          0, 0};
}

failure not_its_turn(ms had) {
  return {errc::timeout, fmt::format("the call timed out after {} ms while waiting for earlier calls", had.count())};
}

ms bounded(ms d) {
  constexpr ms longest = std::chrono::hours(24 * 365 * 50);
  return std::clamp(d, ms::zero(), longest);
}

calls::~calls() { COTERIE_ASSERT(!driver_); }

void calls::begin(std::unique_ptr<runtime::driver> d) {
  call_timeout_ = std::chrono::ceil<ms>(d->options().engine.call_timeout);
  const std::unique_lock lock(driver_mutex_);
  driver_ = std::move(d);
}

void calls::end() {
  std::shared_ptr<runtime::driver> driver;
  {
    const std::unique_lock lock(driver_mutex_);
    driver = std::move(driver_);
  }
  while (driver.use_count() > 1) std::this_thread::yield();  // calls that are just being handed over
}

std::shared_ptr<runtime::driver> calls::driver() const {
  if (!here()) return nullptr;
  const std::shared_lock lock(driver_mutex_);
  return driver_;
}

bool calls::on_loop_thread() const {
  const auto d = driver();
  return d && d->on_loop_thread();
}

void calls::happened(engine::event e) {
  if (const auto d = driver()) d->happened(std::move(e));
}

void calls::set_conditions(const void* owner, wire::conditions all) {
  if (const auto d = driver()) d->set_conditions(owner, std::move(all));
}

engine::call_id calls::submit(wire::request r, on_answer f, std::optional<ms> timeout) {
  if (const auto d = driver()) return d->submit(std::move(r), std::move(f), timeout);
  f(node_closed(here()), true);
  return {};
}

result<void> calls::tell(wire::request r) {
  const auto d = driver();
  return d ? d->tell(std::move(r)) : tl::unexpected(node_closed(here()));
}

void calls::cancel(engine::call_id id) {
  if (const auto d = driver(); d && id) d->cancel(id);
}

void calls::post_after(ms pause, std::function<void()> f) {
  if (const auto d = driver()) d->post_after(pause, std::move(f));
}

// A driver that ends first destroys the promise, which ends the wait, too.
void calls::cancel_and_wait(engine::call_id id) {
  auto d = driver();
  if (!d || !id) return;
  d->cancel(id);
  if (d->on_loop_thread()) return;
  auto promise = std::make_shared<std::promise<void>>();
  const auto taken = promise->get_future();
  d->post([promise = std::move(promise)] { promise->set_value(); });
  d.reset();  // end() waits for that
  taken.wait();
}

void calls::end_runner(engine::call_id id) {
  if (const auto d = driver(); d && id) d->end_runner(id);
}

result<void> calls::may_wait() const {
  if (host_.forbids_waiting())
    return fail(errc::in_callback,
                "a blocking call is not allowed in a callback that runs on the node's own thread: give the callback an "
                "executor");
  const auto d = driver();
  if (!d) return tl::unexpected(node_closed(here()));
  if (d->on_loop_thread())
    return fail(errc::in_callback,
                "a blocking call is not allowed on the node's event loop: make the call on another thread");
  return {};
}

result<wire::response> calls::ask_any(wire::request r, std::optional<ms> patience, std::optional<ms> timeout) {
  if (auto ok = may_wait(); !ok) return tl::unexpected(ok.error());
  // The node would give up before the caller does.
  if (patience && !timeout) timeout = std::max(bounded(*patience), call_timeout_);
  if (!timeout) timeout = runtime::call_limit();
  auto promise = std::make_shared<std::promise<wire::response>>();
  auto answer = promise->get_future();
  const auto id = submit(
      std::move(r),
      [promise](wire::response&& a, bool last) {
        if (last) promise->set_value(std::move(a));
      },
      timeout);
  if (patience && answer.wait_for(bounded(*patience)) != std::future_status::ready) {
    cancel(id);
    return fail(errc::indeterminate,
                fmt::format("no response within {} ms: the operation may still take effect", patience->count()));
  }
  auto a = answer.get();
  if (auto* f = get_if<failure>(&a)) return tl::unexpected(with_time(std::move(*f), timeout));
  return a;
}

failure calls::with_time(failure f, std::optional<ms> had) const {
  if (is_internal_failure(f)) return f;
  if (f.code == errc::timeout || f.code == errc::no_quorum || f.code == errc::indeterminate)
    f.message += fmt::format(" (the timeout was {} ms)", had.value_or(call_timeout_).count());
  return f;
}

result<calls::stream> calls::open(wire::request r, on_answer rest) {
  if (auto ok = may_wait(); !ok) return tl::unexpected(ok.error());
  return open_anywhere(std::move(r), std::move(rest));
}

// The loop waits for no callback, so one may wait for the loop.
result<calls::stream> calls::open_anywhere(wire::request r, on_answer rest) {
  // All others are answered at once.
  const auto limit = holds_alternative<wire::begin_process>(r) ? runtime::call_limit() : std::nullopt;
  auto promise = std::make_shared<std::promise<wire::response>>();
  auto answer = promise->get_future();
  const auto id =
      submit(std::move(r), [promise, rest = std::move(rest), begun = false](wire::response&& a, bool last) mutable {
        if (std::exchange(begun, true))
          rest(std::move(a), last);
        else
          promise->set_value(std::move(a));
      });
  if (on_loop_thread()) return stream{id};
  if (limit && answer.wait_for(bounded(*limit)) != std::future_status::ready) {
    cancel(id);
    return tl::unexpected(not_its_turn(*limit));
  }
  auto first = answer.get();
  if (auto* f = get_if<failure>(&first)) return tl::unexpected(with_time(std::move(*f), {}));
  return stream{id, std::move(first)};
}

result<untyped_value> calls::run(untyped_errand e) {
  while (e.first.request.has_value()) e.first = e.read(ask_any(std::move(e.first.request), e.patience));
  return std::move(e.first.outcome);
}

}  // namespace coterie::detail
