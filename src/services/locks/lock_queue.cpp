#include "services/locks/lock_queue.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

namespace {

constexpr std::size_t max_requests_per_lock = 64;  // Further waiters share the last request.
constexpr duration further_request_delay = 10ms;
constexpr duration overtaking_time = 2ms;  // Later local waiters may overtake a foreign request for this long.
constexpr std::uint64_t fences_per_grant = 1ull << fence_sequence_bits;

}  // namespace

// ---- waiters -------------------------------------------------------------------------------------------------------

void lock_queue::add(arrival at, waiter w) {
  quorum_timeout_ = std::max(quorum_timeout_, w.limits.quorum);
  delay_ = std::max(delay_, w.delay);
  if (w.is_try) {
    ++tries_;
    unchecked_.insert(at);
  }
  waiters_.emplace_hint(waiters_.end(), at, std::move(w));
}

lock_queue::waiter lock_queue::remove(arrival at) {
  auto w = std::move(waiters_.extract(at).mapped());
  if (w.is_try) {
    --tries_;
    unchecked_.erase(at);
  }
  if (waiters_.empty()) {
    quorum_timeout_ = {};
    delay_ = {};
  }
  return w;
}

std::optional<lock_queue::arrival> lock_queue::take_unchecked_try() {
  if (unchecked_.empty()) return std::nullopt;
  return unchecked_.extract(unchecked_.begin()).value();
}

void lock_queue::extend_try(arrival at, instant until) {
  auto& w = waiters_.at(at);
  w.is_try = false;
  w.limits.until = until;
  --tries_;
}

// ---- requests ------------------------------------------------------------------------------------------------------

lock_queue::plan lock_queue::plan_request(instant now) {
  if (!has_blocking_waiters() || (grant_ && !grant_->is_contended())) return {};
  auto w = waiters_.upper_bound(!requests_.empty() ? requests_.back().last : grant_ ? grant_->last : 0);
  while (w != waiters_.end() && w->second.is_try) ++w;
  if (w == waiters_.end()) return {};
  // If holds are short, the waiter is served with the earlier ones meanwhile, which saves two log entries.
  const auto due = w->second.limits.since + further_request_delay;
  if ((grant_ || !requests_.empty()) && now < due) return {.retry = due};
  if (requests_.size() < max_requests_per_lock) return {.first = w->first};
  requests_.back().last = open_ended;
  return {};
}

machine::lock_acquire lock_queue::command_for(const std::string& name, arrival first) const {
  return {name, !has_blocking_waiters(), waiters_.at(first).label, false, 0, delay_};
}

void lock_queue::on_queued(ticket t, request_seq seq) {
  auto& r = *std::ranges::find(requests_, t, &request::in_flight);
  r.in_flight = {};
  r.seq = seq;
}

void lock_queue::close_last_request(arrival latest) {
  if (!requests_.empty() && requests_.back().seq && requests_.back().last == open_ended) requests_.back().last = latest;
}

bool lock_queue::is_in_flight(arrival at) const {
  if (requests_.empty() || !requests_.back().in_flight) return false;
  return requests_.size() == 1 || at > requests_[requests_.size() - 2].last;
}

// Returns the last arrival that the grant or an earlier request serves.
lock_queue::arrival lock_queue::last_before(std::vector<request>::const_iterator r) const {
  if (r != requests_.begin()) return std::prev(r)->last;
  return grant_ && grant_->is_contended() ? grant_->last : 0;
}

lock_queue::arrival lock_queue::first_served_by(ticket t) const {
  return last_before(std::ranges::find(requests_, t, &request::in_flight)) + 1;
}

std::optional<lock_queue::request> lock_queue::take(std::vector<request>::const_iterator r) {
  if (r == requests_.end()) return std::nullopt;
  const auto taken = *r;
  requests_.erase(r);
  return taken;
}

lock_queue::request lock_queue::take_request(ticket t) {
  return *take(std::ranges::find(requests_, t, &request::in_flight));
}

std::optional<lock_queue::request> lock_queue::take_request(request_seq seq) {
  return take(std::ranges::find(requests_, seq, &request::seq));
}

std::optional<lock_queue::request> lock_queue::take_unneeded_request(arrival at) {
  const auto r = std::ranges::find_if(requests_, [&](const request& x) { return at <= x.last; });
  if (r == requests_.end()) return std::nullopt;
  const auto other = waiters_.upper_bound(last_before(r));
  return other != waiters_.end() && other->first <= r->last ? std::nullopt : take(r);
}

void lock_queue::forget_queued_requests() {
  std::erase_if(requests_, [](const request& r) { return !r.in_flight; });
}

// ---- the grant -----------------------------------------------------------------------------------------------------

void lock_queue::accept_grant(grant_id id, std::chrono::milliseconds delay, const times& now) {
  grant_ = grant{id, delay, now.steady, now.wall};
}

void lock_queue::on_contended(arrival last, instant now) {
  grant_->last = last;
  grant_->contended_since = now;
}

bool lock_queue::must_pass_on(instant now) const {
  if (grant_->next_sequence >= fences_per_grant || grant_->is_retired) return true;
  if (waiters_.empty()) return grant_->is_contended();
  const auto& [at, next] = *waiters_.begin();
  // The log applies the grant's lock delay if the node fails, so a longer delay needs a new grant.
  if (next.delay > grant_->delay) return true;
  return at > grant_->last && now - grant_->contended_since >= overtaking_time;
}

std::uint64_t lock_queue::hand_out(call_id id, bool is_cacheable, wall_time now) {
  grant_->holder = id;
  grant_->changed = now;
  grant_->client = is_cacheable ? caching::allowed : caching::none;
  questions_ = {};
  return machine::fence_of(log_index(grant_->id.value), grant_->next_sequence++);
}

void lock_queue::on_released(std::optional<std::uint64_t> last_fence, const times& now) {
  grant_->next_sequence = last_fence ? *last_fence % fences_per_grant + 1 : fences_per_grant;
  grant_->holder = {};
  grant_->unused_since = now.steady;
  grant_->changed = now.wall;
}

// ---- a client that caches the grant --------------------------------------------------------------------------------

bool lock_queue::recall() {
  if (!grant_ || grant_->client != caching::allowed) return false;
  grant_->client = caching::recalled;
  return true;
}

std::uint32_t lock_queue::count_question(bool is_idle_check) {
  if (is_idle_check) questions_.awaits_idle_check = true;
  return ++questions_.asked;
}

lock_queue::report lock_queue::on_report(const wire::lock_use& use) {
  bool is_idle = false;
  if (std::exchange(questions_.awaits_idle_check, false)) {
    is_idle = !use.used && questions_.idle_fence == use.fence;
    questions_.idle_fence = use.used ? 0 : use.fence;
  }
  return {++questions_.answered, is_idle};
}

std::string_view lock_queue::violation() const {
  std::size_t tries = 0, unchecked = 0;
  for (const auto& [at, w] : waiters_) {
    tries += w.is_try;
    unchecked += w.is_try && unchecked_.contains(at);
    if (w.delay > delay_) return "a new request would have a shorter lock delay than one of its waiters";
  }
  if (tries != tries_ || unchecked != unchecked_.size()) return "the number of try-locks is wrong";
  if (requests_.size() > max_requests_per_lock) return "a lock has too many requests";
  for (auto r = requests_.begin(); r != requests_.end(); ++r) {
    if (!r->in_flight == !r->seq) return "a request must be either in flight or queued";
    if (r != requests_.begin() && (last_before(r) == open_ended || last_before(r) > r->last))
      return "two requests serve the same waiter";
  }
  if (grant_ && grant_->next_sequence > fences_per_grant) return "a grant has issued a fencing token of another grant";
  if (grant_ && grant_->client != caching::none && !grant_->holder) return "a client caches a grant without a hold";
  return {};
}

}  // namespace coterie::engine
