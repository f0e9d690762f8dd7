// Decides which worker gets which entry of a queue, and when.
#include <algorithm>
#include <limits>

#include "services/queues/queue.hpp"

namespace coterie::machine {
namespace {

constexpr std::uint64_t fair_every = 10;  // one of this many deliveries takes the entry that has been ready longest
constexpr std::size_t max_skips = 32;     // entries that wait for particular workers and can be overtaken
constexpr int rate_buckets = 10;

/// Returns how many entries a worker may run at once if one of them was lost this often. One loss is an ordinary crash.
/// Each further loss narrows down the culprit, so that only few entries have to use their last chance alone.
std::size_t slots_after_losses(const turn& t, std::uint32_t slots, std::uint32_t losses) {
  if (losses == 0 || t.level < level_with::queue_control) return slots;
  if (losses + 1 >= t.max.losses) return 1;
  for (; losses > 1; --losses) slots /= 4;
  return std::max(slots, 1u);
}

/// Chooses workers during one call of queue::serve().
class worker_choice {
 public:
  worker_choice(const turn& t, const registry& who, const queue& q) : turn_(t), who_(who), queue_(q) {}

  /// Returns the worker that should get an entry without a history, or zero if all are busy.
  session_epoch any() const {
    return freest(0, [](const worker&) { return true; });
  }

  /// Returns the worker for an entry that has failed or was lost, or zero if the entry must wait.
  session_epoch for_retry(const entry_card& c) {
    const auto is_available = [&](const worker& w) {
      return may_get_entries(w) && (free_slots(w, c.losses) > 0 || is_recent(w.second.served_at));
    };
    auto least = std::numeric_limits<std::ptrdiff_t>::max();
    for (const auto& w : queue_.record().workers)
      if (is_available(w)) least = std::min(least, blame(c, w));
    if (const auto session = freest(c.losses, [&](const worker& w) { return blame(c, w) == least; })) return session;

    // The preferred workers are busy. A worker that has succeeded since is not broken, and one that has been idle for
    // long gets a chance to show that.
    const auto may_have_recovered = [&](const worker& w) {
      return w.second.succeeded_at > c.details.started || !is_recent(std::max(w.second.served_at, c.due));
    };
    const auto session = freest(c.losses, may_have_recovered);
    if (!session && !draining_) drain_for(c);
    return session;
  }

  /// Returns the time at which for_retry() may choose differently.
  std::optional<wall_time> patience_end() const { return patience_end_; }

 private:
  using worker = std::pair<const session_epoch, queue_worker>;

  /// Returns 0 if the entry has not failed at the worker, and otherwise the more, the more recently it has.
  static std::ptrdiff_t blame(const entry_card& c, const worker& w) {
    const auto& failed_by = c.details.failed_by;
    return failed_by.rend() - std::find(failed_by.rbegin(), failed_by.rend(), w.first);
  }

  bool may_get_entries(const worker& w) const { return w.first != draining_ && who_.may_work(w.first); }

  bool is_recent(wall_time time) {
    const auto end = time + turn_.max.retry_patience;
    if (end <= turn_.lived) return false;
    patience_end_ = std::min(patience_end_.value_or(end), end);
    return true;
  }

  /// Reserves the emptiest worker that has too many entries to run this one. A long-running handler disqualifies its
  /// worker, because it may never return.
  void drain_for(const entry_card& c) {
    auto fewest = std::numeric_limits<std::size_t>::max();
    for (const auto& w : queue_.record().workers) {
      const auto* has = queue_.deliveries().find(w.first);
      if (has == nullptr || has->active.empty() || has->active.size() >= fewest) continue;
      if (free_slots(w, 0) == 0 || free_slots(w, c.losses) > 0 || !who_.may_work(w.first)) continue;
      if (!is_recent(queue_.lanes().find(*has->active.begin())->details.started)) continue;
      fewest = has->active.size();
      draining_ = w.first;
    }
  }

  std::size_t free_slots(const worker& w, std::uint32_t losses) const {
    const auto* has = queue_.deliveries().find(w.first);
    if (has != nullptr && !has->losses.empty()) losses = std::max(losses, *has->losses.rbegin());
    auto slots = slots_after_losses(turn_, w.second.places, losses);
    if (has == nullptr) return slots;
    slots = std::min(slots, w.second.places - std::min<std::size_t>(w.second.places, has->detached.size()));
    return slots - std::min(slots, has->active.size());
  }

  /// Returns the worker with the most free slots, and among equals the one that was served longest ago.
  template <class Filter>
  session_epoch freest(std::uint32_t losses, const Filter& is_wanted) const {
    const worker* best = nullptr;
    std::size_t most = 0;
    for (const auto& w : queue_.record().workers) {
      const auto free = free_slots(w, losses);
      const bool is_better = free > most || (free == most && best != nullptr && w.second.served < best->second.served);
      if (!is_better || !may_get_entries(w) || !is_wanted(w)) continue;
      best = &w;
      most = free;
    }
    return best == nullptr ? session_epoch() : best->first;
  }

  const turn& turn_;
  const registry& who_;
  const queue& queue_;
  session_epoch draining_;  // It gets nothing, so that it becomes empty enough for an entry that was lost.
  std::optional<wall_time> patience_end_;
};

void count_delivery(queue_record& r, wall_time lived) {
  const auto width = std::max(r.controls.rate_period / rate_buckets, milliseconds(1));
  if (r.recent.empty() || r.recent.back().last.time_since_epoch() / width < lived.time_since_epoch() / width)
    r.recent.emplace_back();
  auto& bucket = r.recent.back();
  bucket = {std::max(bucket.last, lived), bucket.count + 1};
}

}  // namespace

void queue::serve(turn& t, const registry& who) {
  resume_at_.reset();
  lanes_.forget_removals(t.lived - t.max.removal_keep, t.max.remembered_removals);
  worker_choice choice(t, who, *this);
  line_skips skipped{};
  for (std::size_t skips = 0; skips < max_skips;) {
    const auto* c = lanes_.next_in_line((record().takings + 1) % fair_every == 0, skipped);
    auto session = c != nullptr ? choice.any() : session_epoch();
    if (!session || !may_deliver(t)) break;
    if (c->ends != wall_time() && c->ends <= t.lived) {
      finish(t, lanes_.extract(c->id), entry_fate::expired);
      continue;
    }
    if (t.level >= level_with::queue_control && needs_particular_worker(*c)) session = choice.for_retry(*c);
    if (session) {
      deliver(t, c->id, session);
    } else {
      ++skipped[c->priority];
      ++skips;
    }
  }
  if (const auto end = choice.patience_end(); end && skipped != line_skips{}) resume_by(*end);
}

bool queue::may_deliver(const turn& t) {
  auto& r = lanes_.record;
  const auto& limit = r.controls;
  if (limit.paused || (limit.max_concurrency != 0 && deliveries_.active() >= limit.max_concurrency)) return false;
  if (notices_.size() >= t.max.waiting_notices) return false;
  if (limit.rate_limit == 0) return true;
  std::erase_if(r.recent, [&](const rate_bucket& b) { return elapsed_at(b.last, limit.rate_period) <= t.lived; });
  std::uint64_t delivered = 0;
  for (const auto& bucket : r.recent) delivered += bucket.count;
  if (delivered < limit.rate_limit) return true;
  resume_by(elapsed_at(r.recent.front().last, limit.rate_period));
  return false;
}

void queue::deliver(turn& t, std::uint64_t id, session_epoch session) {
  auto& r = lanes_.record;
  auto& worker = r.workers.at(session);
  auto& c = lanes_.take(id);
  ++r.takings;
  if (t.is_measured) wait_time_.observe(t.lived - c.due);
  c.session = session;
  c.fence = worker.served = lanes_.tick(t);
  if (t.level >= level_with::queue_control) {
    c.details.started = worker.served_at = t.lived;
    c.details.started_stamp = stamp_of_event(t);
    c.details.worker = worker.name;
    c.details.progress.clear();
  }
  if (r.controls.rate_limit != 0) count_delivery(r, t.lived);
  deliveries_.add(c, deadline_of(c, t.max));
  t.happened.emplace_back(entry_taken{r.name, c, unsaved_text(id)});
}

}  // namespace coterie::machine
