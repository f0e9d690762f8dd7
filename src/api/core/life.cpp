#include "api/core/life.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/edge.hpp"

namespace coterie::detail {

namespace {

constexpr ms callback_patience(5'000);  // for callbacks of the host that are told of a state
constexpr ms brief_patience(100);       // for those that wait for this very thread, as it seems
constexpr ms patience_at_start(3'000);  // to be ready takes a moment

/// The end is told by on_halted, with its reason.
std::optional<node_state> state_of(wire::node_phase p) noexcept {
  switch (p) {
    case wire::node_phase::forming:
      return node_state::forming;
    case wire::node_phase::joining:
      return node_state::joining;
    case wire::node_phase::active:
      return node_state::active;
    case wire::node_phase::stopping:
      return node_state::stopping;
    case wire::node_phase::leaving:
      return node_state::leaving;
    case wire::node_phase::passive:
      return node_state::passive;
    case wire::node_phase::activating:
      return node_state::activating;
    case wire::node_phase::passivating:
      return node_state::passivating;
    case wire::node_phase::unknown:
    case wire::node_phase::failed:
      break;
  }
  return std::nullopt;
}

node_state end_of(engine::node_end e) noexcept {
  switch (e) {
    case engine::node_end::stopped:
      return node_state::stopped;
    case engine::node_end::left:
      return node_state::left;
    case engine::node_end::failed:
    case engine::node_end::moves:
      break;
  }
  return node_state::failed;
}

bool is_final(node_state s) noexcept {
  return s == node_state::stopped || s == node_state::left || s == node_state::failed;
}

tl::unexpected<failure> waits_for_callbacks() {
  return fail(
      errc::in_callback,
      "a node cannot be activated or passivated from one of its own callbacks: make the call on another thread");
}

/// Returns why a node in this state accepts no tasks, and what the application can do.
const char* refusal_of_tasks(node_state s) noexcept {
  if (s == node_state::passive || s == node_state::passivating)
    return "the node is not active: activate it, or use another node";
  if (s == node_state::stopping || s == node_state::leaving) return "the node is stopping: use another node";
  return "the node is not active yet, because it has not joined its cluster or has no quorum: wait with wait_ready(), "
         "or use another node";
}

}  // namespace

void life::on_phase(const engine::phase_changed& p) {
  if (const auto s = state_of(p.now)) set_state(*s);
  if (!p.takes_work) close_gate();
}

void life::on_halted(const engine::halted& h) {
  {
    const std::scoped_lock lock(state_mutex_);
    end_reason_ = h.reason;
  }
  set_state(end_of(h.how));
  over_ = true;
  const std::scoped_lock lock(state_mutex_);
  halted_ = true;
  state_changed_.notify_all();
}

subscription life::on_state(const std::shared_ptr<life>& self, std::function<void(node_state)> f, executor e) {
  callback_owner owner(f, e);
  auto strand = self->host_.make_strand(std::move(e), "state listener");
  const std::scoped_lock lock(self->state_mutex_);
  const auto id = self->state_hub_.add(strand, f);
  strand->post([f, s = self->state_.load()] { f(s); });
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(strand, [self, id] { self->state_hub_.remove(id); }));
}

std::string life::end_reason() const {
  if (!here()) return node_closed(false).message;
  const std::scoped_lock lock(state_mutex_);
  if (state_ == node_state::stopped) return "the node was asked to stop: start it again to resume";
  if (state_ == node_state::left)
    return "the node has left its cluster: to join as a new member, start it once with the setting 'rejoin'";
  return state_ == node_state::failed ? end_reason_ : "";
}

void life::set_state(node_state s) {
  std::vector<std::function<void()>> waiting;
  {
    const std::scoped_lock lock(state_mutex_);
    if (state_ == s || is_final(state_)) return;
    const auto before = state_.exchange(s);
    open_gate(before, s);
    if (s == node_state::activating) ++activations_;
    state_hub_.emit(s);
    waiting.swap(at_next_state_);
  }
  state_changed_.notify_all();
  for (const auto& f : waiting) f();
}

// Who has lost contact still takes requests, and who could not leave goes on as before.
void life::open_gate(node_state before, node_state now) {
  const std::scoped_lock lock(work_mutex_);
  if (now == node_state::leaving) was_open_ = gate_;
  if (now == node_state::active)
    gate_ = true;
  else if (now != node_state::joining && now != node_state::passivating)
    gate_ = false;
  else if (before == node_state::leaving)
    gate_ = was_open_;
}

void life::close_gate() {
  const std::scoped_lock lock(work_mutex_);
  gate_ = false;
}

void life::at_next_state(std::function<void()> f) {
  const std::scoped_lock lock(state_mutex_);
  if (!is_final(state_)) at_next_state_.push_back(std::move(f));
}

bool life::wait_halted(std::chrono::steady_clock::time_point until) {
  std::unique_lock lock(state_mutex_);
  return state_changed_.wait_until(lock, until, [&] { return halted_; });
}

/// Hosts ask again and again: they are told once.
void life::report_missing(const wire::status_info& s) {
  auto what = fmt::format("its state is '{}'", to_string(s.state));
  for (const auto& w : s.warnings) what += "; " + w;
  {
    const std::scoped_lock lock(state_mutex_);
    if (what == missing_) return;
    missing_ = what;
  }
  host_.report(log_level::warn, "the node is not ready: " + what);
}

errand<bool> life::until_ready(ms timeout) {
  const auto until = std::chrono::steady_clock::now() + bounded(timeout);
  return reading<bool>(wire::get_status{}, [this, until](result<wire::status_info> s) -> next_step<bool> {
    if (!s && s.error().code == errc::in_callback) return tl::unexpected(s.error());
    if (s && s->ready) return result<bool>(true);
    if (over() || is_final(state_)) return result<bool>(false);
    const auto now = std::chrono::steady_clock::now();
    if (now < until) return wire::request(wire::get_status{});
    if (s && now >= began_ + patience_at_start) report_missing(*s);
    return result<bool>(false);
  });
}

bool life::wait_ready(ms timeout) {
  if (!here()) return false;
  const auto until = std::chrono::steady_clock::now() + bounded(timeout);
  const auto e = until_ready(timeout);
  for (;;) {
    auto next = e.read(calls_.ask_any(wire::get_status{}, {}));
    if (!next.request.has_value()) return runtime::or_throw(typed<bool>(std::move(next.outcome)));
    std::unique_lock lock(state_mutex_);
    state_changed_.wait_until(lock, std::min(until, std::chrono::steady_clock::now() + between_looks));
  }
}

bool life::wait_active(ms pause, const std::stop_token& stop) {
  std::unique_lock lock(state_mutex_);
  state_changed_.wait_for(lock, stop, pause, [&] { return is_final(state_); });
  state_changed_.wait(lock, stop, [&] { return state_ == node_state::active || is_final(state_); });
  return !stop.stop_requested() && !is_final(state_);
}

result<void> life::activate(ms timeout) {
  if (host_.is_calling()) return waits_for_callbacks();
  // The node itself says when it is too late: then it is passive, and stays so.
  if (auto done = calls_.ask_any(wire::activate_node{}, {}, bounded(timeout)); !done)
    return tl::unexpected(done.error());
  wait_told();
  return {};
}

/// Until the host's callbacks have seen the state.
void life::wait_told() const {
  const auto patience = state_hub_.has_only_this_thread() ? brief_patience : callback_patience;
  state_hub_.wait_handled(std::chrono::steady_clock::now() + patience);
}

result<void> life::passivate(ms drain, passive_until end) {
  if (host_.is_calling()) return waits_for_callbacks();
  const auto until = std::chrono::steady_clock::now() + gate_delay_ + bounded(drain);
  const wire::passivate_node how{bounded(drain), end == passive_until::restart};
  if (auto done = calls_.ask(how); !done) return tl::unexpected(done.error());
  work_.wait_idle(until);
  wait_told();
  return {};
}

errand<void> life::until_passive(ms drain, passive_until end) {
  const auto until = std::chrono::steady_clock::now() + gate_delay_ + bounded(drain);
  return {wire::passivate_node{bounded(drain), end == passive_until::restart},
          [this, until](result<wire::response> r) -> next_step<void> {
            if (!r) return tl::unexpected(std::move(r.error()));
            if (work_.wait_idle({}) || std::chrono::steady_clock::now() >= until) return result<void>();
            return wire::request(wire::get_status{});
          }};
}

executor life::bound_executor(std::weak_ptr<life> of) {
  return [weak = std::move(of)](std::function<void()> f) {
    const auto self = weak.lock();
    if (!self || self->over()) runtime::raise(node_closed(!self || self->here()));
    const std::scoped_lock lock(self->work_mutex_);
    if (!self->gate()) runtime::raise({errc::passive, refusal_of_tasks(self->state()), 0, 0});
    self->work_.post([host = self->host_.shared_from_this(), f = std::move(f)]() mutable {
      const runtime::callback_gate::pass running(host->completions);
      const auto task = std::exchange(f, nullptr);
      try {
        task();
      } catch (...) {
        host->log_exception("bound executor", "a task");
      }
    });
  };
}

}  // namespace coterie::detail
