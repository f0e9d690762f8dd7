#include "api/cache_invalidations.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <mutex>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/edge.hpp"
#include "machine/check.hpp"
#include "runtime/contact_page.hpp"

namespace coterie::detail {

/// Passes the engine's invalidations to a callback, one call each, and publishes how far the callback has got. If too
/// many are waiting, one for all entries replaces them.
class invalidation_queue : public std::enable_shared_from_this<invalidation_queue> {
 public:
  using time = runtime::contact_page::time;

  invalidation_queue(std::shared_ptr<runtime::strand> s, std::function<void(const cache_invalidation&)> f)
      : strand_(std::move(s)), handler_(std::move(f)) {}

  /// Takes a response that follows the registration. Any other than an invalidation changes the verification.
  /// `contact` is the node's latest published contact with a quorum.
  void add(const wire::response& r, time contact) {
    {
      const std::scoped_lock lock(mutex_);
      if (const auto* i = get_if<wire::invalidation_out>(&r)) {
        enqueue(i->key            ? cache_selection::key(*i->key)
                : i->mark.empty() ? cache_selection::all()
                                  : cache_selection::tag(i->mark),
                contact);
      } else {
        const auto* verdict = get_if<wire::cache_verified>(&r);
        is_verified_ = verdict != nullptr && verdict->is;
        enqueue(cache_selection::all(), time::min());
      }
      publish();
    }
    schedule();
  }

  void schedule() {
    strand_->post_once([self = shared_from_this()] { self->deliver_next(); });
  }

  /// Returns the contact that preceded the oldest unfinished event, or time::max() if there is no such event. Returns
  /// time::min() while the application's values may be of any age.
  time handled_until() const noexcept { return handled_until_; }

 private:
  struct event {
    cache_selection entries;
    time contact;
  };
  static constexpr std::size_t max_waiting = 1'024, max_waiting_bytes = 256u << 10;

  void enqueue(cache_selection entries, time contact) {
    const auto is_all = [](const cache_selection& s) { return s.what == cache_selection::kind::all; };
    bytes_ += entries.name.size();
    if (!is_all(entries) && (waiting_.empty() || !is_all(waiting_.front().entries)) && waiting_.size() < max_waiting &&
        bytes_ <= max_waiting_bytes)
      return waiting_.push_back({std::move(entries), contact});
    waiting_.assign(1, {cache_selection::all(), std::min(contact, oldest_waiting())});
    bytes_ = 0;
  }

  time oldest_waiting() const { return waiting_.empty() ? time::max() : waiting_.front().contact; }
  void publish() { handled_until_ = is_verified_ ? std::min(unfinished_, oldest_waiting()) : time::min(); }

  void deliver_next() {
    std::unique_lock lock(mutex_);
    if (waiting_.empty()) return;
    if (unfinished_ != time::max()) enqueue(cache_selection::all(), unfinished_);  // The previous call has thrown.
    const cache_invalidation next{std::move(waiting_.front().entries), is_verified_};
    unfinished_ = waiting_.front().contact;
    waiting_.pop_front();
    bytes_ -= next.entries.name.size();
    const bool has_more = !waiting_.empty();
    lock.unlock();
    if (has_more) schedule();  // This comes first, because the handler may throw.
    handler_(next);
    lock.lock();
    unfinished_ = time::max();
    publish();
  }

  const std::shared_ptr<runtime::strand> strand_;
  const std::function<void(const cache_invalidation&)> handler_;
  std::mutex mutex_;
  std::deque<event> waiting_{{cache_selection::all(), time::min()}};  // A selection of all entries always waits alone.
  std::size_t bytes_ = 0;
  bool is_verified_ = true;        // The engine reports only changes, and starts from this value.
  time unfinished_ = time::max();  // The contact of the event from which the handler has not returned.
  std::atomic<time> handled_until_ = time::min();
};

namespace {

/// Validates the request here, because the engine's refusal reaches only a caller that waits.
result<wire::invalidate_cache> invalidation_of(const node_core& n, std::string_view cache,
                                               const cache_selection& entries) {
  if (n.life.over()) return tl::unexpected(node_closed(n.calls.here()));
  wire::invalidate_cache request{std::string(cache), {}};
  auto ok = machine::check_name("cache", cache);
  if (ok && entries.what == cache_selection::kind::key) ok = check_cache_key(n, request.key.emplace(entries.name));
  if (ok && entries.what == cache_selection::kind::tag) ok = machine::check_name("tag", request.mark = entries.name);
  if (!ok) return tl::unexpected(ok.error());
  return request;
}

}  // namespace

}  // namespace coterie::detail

namespace coterie {

struct cache_watch::impl {
  std::shared_ptr<detail::node_core> node;
  std::shared_ptr<const detail::invalidation_queue> queue;
  ms max_staleness;
  subscription events;  // It is destroyed first, because a running callback may use the other members.
};

// The event loop queues a turn's events before it publishes that turn's contact, so the contact must be read first.
bool cache_watch::is_fresh() const noexcept {
  if (!impl_ || impl_->node->life.over()) return false;
  const auto oldest = runtime::contact_page::now() - impl_->max_staleness;
  return impl_->node->contact().last() > oldest && impl_->queue->handled_until() > oldest;
}

}  // namespace coterie

namespace coterie::detail {

result<void> check_max_staleness(std::string_view cache, ms max_staleness) {
  constexpr ms least{500};
  if (max_staleness >= least) return {};
  return fail(errc::bad_argument, fmt::format("cache {}: max_staleness is {} ms, but must be at least {} ms because "
                                              "nodes do not exchange updates more often",
                                              cache, max_staleness.count(), least.count()));
}

result<void> check_cache_key(const node_core& n, std::string_view key) {
  if (key.size() <= n.max_cached) return {};
  return fail(errc::limit, fmt::format("the key has {} bytes, at most {} are allowed", key.size(), n.max_cached));
}

errand<void> until_invalidated(std::shared_ptr<node_core> node, wire::invalidate_cache request) {
  auto first = request;
  return reading<void>(
      std::move(first),
      [n = std::move(node), request = std::move(request)](const result<wire::done>& r) mutable -> result<void> {
        if (r) return {};
        if (r.error().code == errc::limit) {
          request.wait = false;
          if (request.copy) request.copy->value.reset();
          n->calls.submit(std::move(request));
        }
        return tl::unexpected(r.error());
      });
}

result<void> invalidate_entries(node_core& n, std::string_view cache, const cache_selection& entries) {
  auto request = invalidation_of(n, cache, entries);
  if (!request) return tl::unexpected(request.error());
  return n.calls.tell(std::move(*request));
}

errand<void> invalidate_entries_within(std::shared_ptr<node_core> n, std::string_view cache,
                                       const cache_selection& entries, ms timeout) {
  auto request = invalidation_of(*n, cache, entries);
  if (!request) return tl::unexpected(request.error());
  request->wait = true;
  return until_invalidated(std::move(n), std::move(*request)).with_patience(timeout);
}

cache_watch watch_cache(const std::shared_ptr<node_core>& core, std::string_view cache,
                        std::function<void(const cache_invalidation&)> f, ms max_staleness, executor e) {
  runtime::or_throw(check_max_staleness(cache, max_staleness));
  callback_owner owner(f, e);
  const auto strand = core->host->make_strand(std::move(e), fmt::format("watch of cache '{}'", cache));
  const auto queue = std::make_shared<invalidation_queue>(strand, std::move(f));
  const wire::register_cache request{.cache = std::string(cache), .max_staleness = max_staleness};
  // The driver, which calls this, shares the ownership of the contact page.
  const auto on_response = [queue, contact = &core->contact()](const wire::response& r, bool) {
    queue->add(r, contact->last());
  };
  const auto id = runtime::or_throw(core->calls.open_anywhere(request, on_response)).id;
  queue->schedule();  // The first event follows the registration, so that later loads miss no invalidation.
  auto events =
      owner.subscribe(std::make_shared<runtime::strand_subscription>(strand, [core, id] { core->calls.cancel(id); }));
  return made<cache_watch>(
      std::make_shared<cache_watch::impl>(cache_watch::impl{core, queue, bounded(max_staleness), std::move(events)}));
}

}  // namespace coterie::detail
