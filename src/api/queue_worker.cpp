#include "api/queue_worker.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <exception>
#include <map>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/exception_chain.hpp"
#include "api/queue_types.hpp"
#include "machine/limits.hpp"

namespace coterie::detail {

namespace {

/// A handler's result, with the exception and its causes if it threw.
struct handler_outcome : work_result {
  std::vector<machine::failure_part> failure{};
  bool is_refusal = false;  ///< It threw the error with which a drain refuses locks.
};

/// What `f` throws, as a failure.
template <class F>
handler_outcome or_failed(const F& f) {
  try {
    return {f()};
  } catch (const std::exception& e) {
    const auto thrown = std::current_exception();
    return {work_result::retry(e.what()), describe_exception(thrown), is_caused_by(thrown, errc::passive)};
  } catch (...) {
    runtime::rethrow_thread_exit();
    return {work_result::retry(unknown_exception), describe_exception(std::current_exception())};
  }
}

/// Entries wait in a line, and *turns* take them from there. The host's executor gets a turn for each entry. A turn on
/// a thread of the node goes on while entries wait, and before each it sees to it that another turn is on its way: so
/// quick entries share a thread's waking, and none waits behind a slow one.
class queue_worker final : public subscription_state, public std::enable_shared_from_this<queue_worker> {
 public:
  queue_worker(std::shared_ptr<node_core> n, std::string name, delivery_handler f, std::uint32_t at_a_time, executor e)
      : node_(std::move(n)), name_(std::move(name)), at_a_time_(at_a_time), on_(std::move(e)), handler_(std::move(f)) {
    if (!on_) node_->add_worker_threads(at_a_time_);
  }
  ~queue_worker() override {
    if (!on_) node_->add_worker_threads(-std::int64_t{at_a_time_});
  }

  result<void> open() {
    const auto s = node_->calls.open(wire::work_queue{name_, at_a_time_},
                                     [self = shared_from_this()](const wire::response& r, bool) { self->on(r); });
    if (!s) return tl::unexpected(s.error());
    number_ = get<wire::working>(s->first).worker;
    return {};
  }

  // The call stays open: what is on its way here still has to be handed back.
  void close() noexcept override {
    delivery_handler released;  // outside of the lock
    std::vector<std::stop_source> stops;
    std::unique_lock lock(mutex_);
    if (std::exchange(is_closed_, true)) return;
    tell(wire::end_work{number_});
    hand_back_waiting();
    for (const auto& [fence, r] : running_) stops.push_back(r.stop);
    lock.unlock();
    for (auto& s : stops) s.request_stop();
    lock.lock();
    const auto is_this_thread = [](const auto& r) { return r.second.by == std::this_thread::get_id(); };
    quiet_.wait(lock, [&] { return posting_ == 0 && std::all_of(running_.begin(), running_.end(), is_this_thread); });
    was_closed_by_handler_ = !running_.empty();
    if (!was_closed_by_handler_) released.swap(handler_);
  }

 private:
  struct given {
    queue_delivery entry;
    session_epoch epoch;
  };
  struct begun {
    std::stop_source stop;
    std::uint64_t watch = 0;
    std::thread::id by{};
    bool is_stopped = false;  ///< the token learns of it a moment later
    bool is_telling = false;  ///< a progress is on its way to the loop; of those that follow the last one waits
    std::optional<std::string> untold{};
  };
  using held = std::unique_lock<std::mutex>;

  // ---- on the loop
  void on(const wire::response& r) {
    if (const auto* g = get_if<wire::entry_given>(&r)) return on_given({delivery_of(name_, g->entry), g->epoch});
    if (const auto* s = get_if<wire::stop_entry>(&r)) return on_stop(s->fence);
    if (const auto* f = get_if<failure>(&r)) on_failure(*f);
  }

  void on_given(given g) {
    held lock(mutex_);
    if (is_closed_) return hand_back(g.entry);
    waiting_.push_back(std::move(g));
    post_turns(lock);
  }

  void on_stop(std::uint64_t fence) {
    const std::scoped_lock lock(mutex_);
    if (const auto r = running_.find(fence); r != running_.end()) return stop(r->second);
    const auto w =
        std::find_if(waiting_.begin(), waiting_.end(), [&](const auto& g) { return g.entry.fence == fence; });
    if (w == waiting_.end()) return;
    hand_back(w->entry);
    waiting_.erase(w);
  }

  void on_failure(const failure& f) {
    if (f.code != errc::closed)
      node_->host->report(
          log_level::error,
          fmt::format("a worker of queue '{}' has stopped and takes no more entries: {}", name_, f.message));
    const std::scoped_lock lock(mutex_);
    hand_back_waiting();
    for (auto& [fence, r] : running_) stop(r);
  }

  /// The host's stop callbacks must not run on the loop.
  void stop(begun& r) {
    r.is_stopped = true;
    node_->watch().end(r.watch);
  }

  // ---- turns
  bool needs_turn() const {
    if (waiting_.size() <= posted_ || running_.size() + posted_ >= at_a_time_) return false;
    return on_ || posted_ == 0;
  }

  void post_turns(held& lock) {
    while (needs_turn()) {
      ++posted_;
      ++posting_;
      lock.unlock();
      auto r = or_failed([this] {
        auto turn = [self = shared_from_this()] { self->take_turn(); };
        on_ ? on_(std::move(turn)) : node_->workers().post(std::move(turn));
        return work_result::done();
      });
      lock.lock();
      --posting_;
      if (is_closed_) quiet_.notify_all();
      if (r.how != work_result::kind::done) on_refused_turn(r.why);
    }
  }

  /// It counts as an attempt: an entry that was handed back would come again at once. Behind the gate none comes, and
  /// node::bound_executor() refuses all.
  void on_refused_turn(const std::string& why) {
    --posted_;
    if (waiting_.empty()) return;
    end(waiting_.back().entry, {work_result::retry("the handler could not be started: " + why)}, !node_->life.gate());
    waiting_.pop_back();
  }

  void take_turn() {
    delivery_handler released;  // outside of the lock
    held lock(mutex_);
    --posted_;
    while (!waiting_.empty()) {
      do_next(lock);
      if (on_) break;
    }
    if (is_closed_) quiet_.notify_all();
    if (was_closed_by_handler_ && running_.empty()) released.swap(handler_);
    post_turns(lock);
  }

  void do_next(held& lock) {
    const auto next = std::move(waiting_.front());
    waiting_.pop_front();
    const auto at = running_.try_emplace(next.entry.fence).first;
    auto& r = at->second;
    r.by = std::this_thread::get_id();
    r.watch = node_->watch().add(next.epoch, [source = r.stop]() mutable { source.request_stop(); });
    post_turns(lock);
    const bool is_wanted = !r.is_stopped && !is_closed_;
    lock.unlock();
    // The watch is there before the lease is looked at, so no end of it passes unseen.
    const bool begins = is_wanted && node_->valid(next.epoch) && !r.stop.stop_requested();
    const auto outcome = begins ? call(next.entry, r.stop.get_token()) : handler_outcome{work_result::retry({})};
    node_->watch().remove(r.watch);
    // The refusal may come from another node. If this one is active, it would get a requeued entry again at once.
    const bool is_drained = outcome.is_refusal && !node_->life.gate();
    // The engine knows by itself of the stops that it asked for.
    end(next.entry, outcome, !begins || is_drained || r.stop.stop_requested());
    lock.lock();
    running_.erase(at);
  }

  handler_outcome call(const queue_delivery& e, const std::stop_token& token) try {
    const runtime::callback_scope scope(node_->host.get(), true);
    return or_failed([&] {
      const progress show = [weak = weak_from_this(), fence = e.fence](std::string_view text) {
        if (const auto self = weak.lock(); self && self->born.here()) self->on_progress(fence, std::string(text));
      };
      try {
        return handler_(e, token, show);
      } catch (...) {
        // Such a failure is not an attempt, so the entry's history omits it.
        if (token.stop_requested())
          node_->host->log_exception(fmt::format("queue '{}'", name_), "a handler that was asked to stop");
        throw;
      }
    });
  } catch (...) {
    on_thread_exit(e);
    throw;
  }

  /// The handler has ended its thread, as an interpreter does that shuts down. It must not be called again, so the
  /// worker closes before the entry is requeued.
  void on_thread_exit(const queue_entry& e) {
    held lock(mutex_);
    node_->watch().remove(running_.at(e.fence).watch);
    running_.erase(e.fence);
    quiet_.notify_all();
    lock.unlock();
    close();
    hand_back(e);
  }

  // ---- what the engine is told
  /// With a text the handler has told it; without one the loop has taken the one before.
  void on_progress(std::uint64_t fence, std::optional<std::string> text) {
    {
      const std::scoped_lock lock(mutex_);
      const auto at = running_.find(fence);
      if (at == running_.end()) return;
      auto& r = at->second;
      if (text && r.is_telling) return r.untold.swap(text);
      if (!text) text.swap(r.untold);
      r.is_telling = text.has_value();
    }
    if (!text) return;
    node_->calls.submit(wire::tell_progress{name_, fence, std::move(*text)},
                        [self = shared_from_this(), fence](const auto&, bool) { self->on_progress(fence, {}); });
  }

  void end(const queue_entry& e, const handler_outcome& r, bool was_cut_off) {
    using machine::work_outcome;
    machine::entry_end how{e.id, e.fence};
    if (r.how == work_result::kind::failed && was_cut_off) {
      how.what = work_outcome::handed_back;
    } else if (r.how == work_result::kind::done) {
      how.message = r.why;
    } else {
      how.what = r.how == work_result::kind::failed      ? work_outcome::failed
                 : r.how == work_result::kind::postponed ? work_outcome::postponed
                                                         : work_outcome::refused;
      how.failure = r.failure;
      how.message = r.why;
      how.pause = r.pause;
    }
    tell(wire::end_entry{name_, std::move(how)});
  }
  void hand_back(const queue_entry& e) { end(e, {work_result::retry({})}, true); }
  void hand_back_waiting() {
    for (const auto& g : std::exchange(waiting_, {})) hand_back(g.entry);
  }
  void tell(wire::request r) { node_->calls.submit(std::move(r)); }

  const std::shared_ptr<node_core> node_;
  const std::string name_;
  const std::uint32_t at_a_time_;
  const executor on_;
  delivery_handler handler_;  // goes with the subscription, or with the call that ended it
  std::uint64_t number_ = 0;  // by which the engine knows this worker

  std::mutex mutex_;
  std::condition_variable quiet_;
  std::deque<given> waiting_;
  std::map<std::uint64_t, begun> running_;  // by fence; with posted_ at most at_a_time_
  std::size_t posted_ = 0;                  // turns that have not begun
  std::size_t posting_ = 0;                 // calls of the executor, which the host may destroy after close()
  bool is_closed_ = false, was_closed_by_handler_ = false;
};

}  // namespace

result<subscription> start_worker(std::shared_ptr<node_core> n, std::string queue_name, delivery_handler f,
                                  std::uint32_t at_a_time, executor e) {
  if (!f)
    return fail(errc::bad_argument, "a worker needs a handler: pass the function that processes the queue's entries");
  if (const auto most = machine::limits{}.queue_places; at_a_time < 1 || at_a_time > most)
    return fail(at_a_time < 1 ? errc::bad_argument : errc::limit,
                fmt::format("a worker's concurrency must be 1 to {}, not {}", most, at_a_time));
  if (auto ok = n->calls.may_wait(); !ok) return tl::unexpected(ok.error());
  callback_owner owner(f, e);
  auto w = std::make_shared<queue_worker>(std::move(n), std::move(queue_name), std::move(f), at_a_time, std::move(e));
  if (auto ok = w->open(); !ok) return tl::unexpected(ok.error());
  return owner.subscribe(std::move(w));
}

}  // namespace coterie::detail

namespace coterie {

// This is not inline, so that a program which uses it does not link with a library that would reject the entry.
work_result work_result::postpone(ms delay, std::string reason) { return {kind::postponed, std::move(reason), delay}; }

}  // namespace coterie
