#include "gateway/hub.hpp"

#include <algorithm>

#include "gateway/exchange.hpp"
#include "gateway/local_clients.hpp"
#include "gateway/shared_lines.hpp"
#include "services/locks/protocol.hpp"
#include "services/tokens/protocol.hpp"

namespace coterie::gateway {

void alarm::set(instant at) {
  if (at_ != never) hub_.alarms_.erase({at_, this});
  at_ = at;
  if (at == never) return;
  const bool sooner = at < hub_.next_wake();
  hub_.alarms_.emplace(at, this);
  if (sooner) hub_.node.wake_sooner();
}

void alarm::set_in(duration d) { set(hub_.now() + d); }

hub::hub(surroundings& s, hub_options o)
    : node(s),
      options(std::move(o)),
      processes(std::make_unique<local_clients>(*this)),
      lines(std::make_unique<shared_lines>(*this)) {
  if (options.has_port) follow_tokens();
}

hub::~hub() {
  // These have alarms.
  processes.reset();
  lines.reset();
  while (!exchanges.empty()) std::shared_ptr(exchanges.front())->finish();
  for (const auto& [number, c] : calls_) node.cancel(c.of_node);
}

call_number hub::call(wire::request&& r, std::optional<std::chrono::milliseconds> timeout, receiver f) {
  const auto number = ++last_call_;
  const auto* acquire = get_if<wire::acquire_lock>(&r);
  auto lock = acquire != nullptr ? std::optional(acquire->name) : std::nullopt;
  calls_.emplace(number, open_call{node.submit(number, std::move(r), timeout), std::move(f), std::move(lock)});
  return number;
}

void hub::tell(wire::request r) { node.submit(++last_call_, std::move(r), {}); }

void hub::forget(call_number number, bool cancel) {
  const auto gone = calls_.extract(number);
  if (!gone || !cancel) return;
  node.cancel(gone.mapped().of_node);
  if (!gone.mapped().awaited_lock) return;
  cancelled_waits_.emplace_back(number, std::move(*gone.mapped().awaited_lock));
  if (cancelled_waits_.size() > max_cancelled_waits) cancelled_waits_.pop_front();
}

// The node cannot know that no client saw this grant, and would keep the lock until its lease ends.
void hub::release_unseen(call_number number, const wire::response& what) {
  const auto* grant = get_if<wire::lock_granted>(&what);
  if (grant == nullptr) return;
  for (const auto& [cancelled, lock] : cancelled_waits_)
    if (cancelled == number) return tell(wire::release_lock{lock, grant->fence});
}

void hub::end_runner(call_number number) {
  if (const auto it = calls_.find(number); it != calls_.end()) node.end_runner(it->second.of_node);
}

void hub::on_answer(call_number number, const wire::response& what, bool last) {
  const auto it = calls_.find(number);
  if (it == calls_.end()) return release_unseen(number, what);
  it->second.awaited_lock.reset();
  const auto f = it->second.answer;
  // The driver itself ends a stream that comes quicker than it is passed on.
  if (last) forget(number, holds_alternative<failure>(what));
  f(number, what, last);
}

void hub::on_passive(bool is) {
  if (std::exchange(passive_, is) || !is) return;
  for (const auto& x : std::list(exchanges)) x->on_passive();
}

void hub::tick() {
  for (const auto until = now(); next_wake() <= until;) {
    auto& due = *alarms_.begin()->second;
    due.set(never);
    const auto f = due.f_;  // it may end its alarm
    f();
  }
}

// ---- the memory budget ---------------------------------------------------------------------------------------------

void hub::admit_waiting() {
  memory.admit();
  admit_.set(memory.has_waiters() ? now() + 20ms : never);
}

problem hub::overloaded_by(std::string detail) const {
  ++options.budget->refused;
  return {"limit", std::move(detail), nullptr, true};
}

problem hub::out_of_memory() const {
  return overloaded_by("this caller's share of the memory budget is in use: retry later, or raise --memory-budget");
}

// A single large request can exceed a small budget, which must not end the caller's streams.
bool hub::is_overdrawn(const account& a) const {
  return a.used() > std::max<std::size_t>(options.budget->limit, 128u << 20);
}

// ---- tokens --------------------------------------------------------------------------------------------------------

// A node that has no state yet refuses.
void hub::follow_tokens() {
  call(wire::follow_tokens{}, {}, [this](call_number, const wire::response& r, bool last) {
    if (last && !halted_) ask_again_.set_in(1s);
    const auto* list = get_if<wire::token_list>(&r);
    if (list == nullptr) return;
    tokens_.clear();
    ++token_lists_;
    for (const auto& t : list->tokens) tokens_.emplace(t.id, t);
    for (const auto& x : std::list(exchanges)) x->check_token();
  });
}

const machine::token_record* hub::token(std::string_view id) const {
  const auto it = tokens_.find(id);
  return it == tokens_.end() ? nullptr : &it->second;
}

void hub::log_refusal(std::string text) {
  constexpr duration each = 200ms, saved_up = 4s;
  const auto t = now();
  if (logged_ > t) return;
  logged_ = std::max(logged_, t - saved_up) + each;
  node.log(log_level::warn, std::move(text));
}

void hub::log_slow_subscriber(std::string_view channel) {
  if (auto line = slow_subscribers_.on_loss(channel, now())) node.log(log_level::warn, std::move(*line));
}

}  // namespace coterie::gateway
