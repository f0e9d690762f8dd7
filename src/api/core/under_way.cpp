#include "api/core/under_way.hpp"

#include <algorithm>

namespace coterie::detail {

call_failure failure_for_host(const failure& f) {
  try {
    runtime::raise(f);
  } catch (const error& e) {
    return {e.code(), e.what(), std::current_exception()};
  }
}

call_failure cancellation() {
  const error e(std::make_error_code(std::errc::operation_canceled), std::string("the call was cancelled") + '\0');
  return {e.code(), e.what(), std::make_exception_ptr(e)};
}

// The answer may come, and the next request be made, before submit() returns. Ids rise.
void under_way::ask(wire::request r) {
  const auto on_first = [self = shared_from_this(), is_first = true](const wire::response& a, bool) mutable {
    if (!std::exchange(is_first, false)) return;
    if (const auto* f = get_if<failure>(&a))
      self->on_answer(tl::unexpected(self->node_->calls.with_time(*f, self->terms_.limit)));
    else
      self->on_answer(a);
  };
  const auto id = node_->calls.submit(std::move(r), on_first, terms_.limit);
  std::unique_lock lock(mutex_);
  call_ = std::max(call_, id);
  if (!has_hung_up_) return;
  lock.unlock();
  node_->calls.cancel(id);
}

void under_way::ask_again(wire::request r) {
  if (terms_.pause == ms::zero()) return ask(std::move(r));
  node_->calls.post_after(terms_.pause, [self = shared_from_this(), r = std::move(r)] {
    if (self->unless_over([] { return false; })) self->ask(r);
  });
}

void under_way::cancel() noexcept {
  if (node_->calls.here())
    runtime::guarded(node_->host->completion_log(), "an executor", [&] { break_off(cancellation()); });
}

// A second at a time: no timer outlives its call for long.
void under_way::give_up_after(ms limit, failure why) {
  const auto step = std::min(limit, ms(1'000));
  node_->calls.post_after(step, [weak = weak_from_this(), left = limit - step, why = std::move(why)] {
    const auto self = weak.lock();
    if (!self || !self->unless_over([] { return false; })) return;
    if (left > ms::zero()) return self->give_up_after(left, why);
    self->break_off(failure_for_host(why));
  });
}

void under_way::break_off(call_failure why) {
  if (!end()) return;
  hang_up();
  tell_failure(std::move(why));
}

void under_way::hang_up() noexcept {
  if (!node_->calls.here()) return;
  std::unique_lock lock(mutex_);
  has_hung_up_ = true;
  const auto id = call_;
  lock.unlock();
  runtime::guarded({}, "", [&] { node_->calls.cancel(id); });
}

bool under_way::end() noexcept {
  const std::scoped_lock lock(mutex_);
  return !std::exchange(is_over_, true);
}

void under_way::end_as_closed() noexcept {
  if (end())
    runtime::guarded(node_->host->completion_log(), "an executor",
                     [&] { tell_failure(failure_for_host(node_closed(true))); });
}

namespace {

class errand_under_way final : public under_way {
 public:
  errand_under_way(std::shared_ptr<node_core> n, terms t, decltype(untyped_errand::read) r, finish<untyped_value> f)
      : under_way(std::move(n), t), read_(std::move(r)), finish_(std::move(f)) {}
  ~errand_under_way() override { end_as_closed(); }

 private:
  void on_answer(result<wire::response> r) override {
    untyped_step next;
    if (!unless_over([&] { return !(next = read_(std::move(r))).request.has_value(); })) return;
    if (next.request.has_value())
      ask_again(std::move(next.request));
    else
      std::exchange(finish_, nullptr)(result_for_host(std::move(next.outcome)));
  }
  void tell_failure(call_failure f) override {
    std::exchange(finish_, nullptr)(failed_call<untyped_value>(std::move(f)));
  }

  decltype(untyped_errand::read) read_;
  finish<untyped_value> finish_;
};

}  // namespace

pending_call begin_untyped(const std::shared_ptr<node_core>& n, untyped_errand e, under_way::terms t,
                           finish<untyped_value> f) {
  if (!e.first.request.has_value()) {
    f(result_for_host(std::move(e.first.outcome)));
    return {};
  }
  if (e.patience) t.limit = bounded(*e.patience);
  const auto u = std::make_shared<errand_under_way>(n, t, std::move(e.read), std::move(f));
  u->ask(std::move(e.first.request));
  return made<pending_call>(u);
}

async_call<untyped_value> not_waiting_untyped(const std::shared_ptr<node_core>& n, untyped_errand e) {
  const auto stays = e.has_effect ? effect::some : effect::none;
  return beginning_with<untyped_value>(*n, stays, [n, e = std::move(e)](std::optional<ms> limit, auto f) mutable {
    return begin_untyped(n, std::move(e), {limit}, std::move(f));
  });
}

}  // namespace coterie::detail
