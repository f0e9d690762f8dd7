// Changes to a queue that come from an operator or from the passing of time, not from producers and workers.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/queues/queue.hpp"

namespace coterie::machine {

void queue::control(const turn& t, const queue_control& c) {
  auto& now = lanes_.record.controls;
  now = {c.paused.value_or(now.paused),
         c.max_concurrency.value_or(now.max_concurrency),
         c.rate_limit.value_or(now.rate_limit),
         c.rate_period.value_or(now.rate_period),
         c.handler_timeout.value_or(now.handler_timeout),
         c.result_ttl.value_or(now.result_ttl),
         c.on_failure.value_or(now.on_failure)};
  if (now.on_failure.empty()) notices_.clear();
  if (now.rate_limit == 0) lanes_.record.recent.clear();
  if (!c.handler_timeout) return;
  // Deliveries from before level 5 have no start time.
  for (const auto& [session, has] : deliveries_.by_session())
    for (const auto id : has.active)
      if (lanes_.find(id)->details.started == wall_time()) lanes_.change(id).details.started = t.lived;
  index_deliveries(t.max);
}

// ---- retrying, cancelling and removing entries ---------------------------------------------------------------------

answer queue::order(turn& t, const queue_order& o) {
  const auto came_to = [](order_outcome what) { return done(static_cast<std::uint64_t>(what)); };
  const bool retry = o.what == entry_order::retry;
  if (const auto* c = lanes_.find(o.id)) {
    if (retry) return came_to(order_outcome::nothing);
    if (c->place == entry_place::taken)
      return refuse(errc::held, fmt::format("a worker is processing queue entry {}: wait until it completes", o.id));
    forget(t, lanes_.extract(o.id));
    return came_to(order_outcome::done);
  }
  if (o.card && (retry ? o.card->place != entry_place::aside : o.card->place == entry_place::finished))
    return came_to(order_outcome::nothing);
  if (!o.card || !lanes_.is_still_filed(*o.card, lanes_.removals_since(o.seen)) || !lanes_.extract_filed(t, *o.card))
    return came_to(order_outcome::moved);
  act_on(t, *o.card, retry ? entry_action::retry : entry_action::purge);
  return came_to(order_outcome::done);
}

// All targets are checked first, because below level 6 removing one card invalidates the read of the others.
answer queue::change(turn& t, queue_change& c) {
  std::uint64_t moved = 0;
  const auto since_read =
      t.max.bug == planted_bug::stale_change ? later_removals{c.seen} : lanes_.removals_since(c.seen);
  std::erase_if(c.targets, [&](const entry_target& target) {
    const auto* card = lanes_.find(target.id);
    if (card == nullptr && target.card && lanes_.is_still_filed(*target.card, since_read)) card = &*target.card;
    if (card == nullptr && moved == 0) moved = target.id;
    if (card == nullptr) return true;
    if (moved != 0 && (c.action == entry_action::retry || card->place == entry_place::taken)) return true;
    return (bit_of(state_of(*card)) & c.states & states_for(c.action)) == 0;
  });
  // The store inserts consecutive keys faster, so the rows of the old lanes are erased before any new ones are written.
  std::vector<entry_card> extracted;
  extracted.reserve(c.targets.size());
  // An entry changes up to four rows. The fifth share leaves room for the records that a save appends.
  t.data.reserve(5 * c.targets.size());
  auto out = done(moved);
  for (auto& target : c.targets) {
    const auto* card = lanes_.find(target.id);
    const bool is_active = card != nullptr && card->place == entry_place::taken;
    // An entry that is already cancelled remains a target, because its key may have to be released.
    if (is_active && card->details.fate == entry_fate::cancelled) continue;
    out.ids.push_back(target.id);
    if (is_active)
      request_stop(t, target.id, entry_fate::cancelled);
    else if (card != nullptr)
      extracted.push_back(lanes_.extract(target.id));
    else if (target.card && lanes_.extract_filed(t, *target.card))
      extracted.push_back(std::move(*target.card));
  }
  for (auto& card : extracted) act_on(t, std::move(card), c.action);
  return out;
}

/// The card has left its lane.
void queue::act_on(turn& t, entry_card c, entry_action action) {
  if (action == entry_action::purge) return forget(t, c);
  if (action == entry_action::cancel) return finish(t, std::move(c), entry_fate::cancelled);
  if (c.place == entry_place::aside) {
    c.attempt = 1;
    c.losses = c.details.postponements = 0;
    c.ends = {};  // a person wants it done
  }
  c.due = t.lived;
  lanes_.arrive(t, std::move(c));
}

/// Changes an active entry in a way that may move its deadline.
template <class Change>
const entry_card& queue::change_delivery(const turn& t, std::uint64_t id, Change change) {
  auto& c = lanes_.change(id);
  deliveries_.remove(c, deadline_of(c, t.max));
  change(c.details);
  deliveries_.add(c, deadline_of(c, t.max));
  return c;
}

const entry_card& queue::set_fate(const turn& t, std::uint64_t id, entry_fate fate) {
  return change_delivery(t, id, [&](entry_details& d) {
    d.fate = fate;
    d.decided = t.lived;
    d.decided_stamp = stamp_of_event(t);
    d.keeps_timeout = fate == entry_fate::cancelled && t.level >= level_with::cancelled_timeouts &&
                      t.max.bug != planted_bug::endless_cancel;
    const bool needs_confirmation = fate == entry_fate::timed_out && t.level >= level_with::confirmed_timeouts;
    d.unconfirmed_stop = needs_confirmation ? t.index : log_index();
  });
}

void queue::request_stop(turn& t, std::uint64_t id, entry_fate why) {
  const auto& c = set_fate(t, id, why);
  if (t.max.bug == planted_bug::hasty_cancel && why == entry_fate::cancelled) lanes_.leave_group(c);
  t.happened.emplace_back(entry_stopped{record().name, c.session, c.fence});
}

// ---- handler timeouts ----------------------------------------------------------------------------------------------

milliseconds queue::timeout_of(const entry_card& c) const {
  return c.details.handler_timeout.count() != 0 ? c.details.handler_timeout : record().controls.handler_timeout;
}

std::optional<wall_time> queue::deadline_of(const entry_card& c, const limits& max) const {
  if (c.details.unconfirmed_stop) return std::nullopt;
  if (c.details.fate == entry_fate::timed_out) return elapsed_at(c.details.decided, max.stop_grace);
  if (timeout_of(c).count() == 0) return std::nullopt;
  const auto timeout = elapsed_at(c.details.started, timeout_of(c));
  if (c.details.fate == entry_fate::none) return timeout;
  // The handler of a cancelled entry has already been asked to stop, so only the end of its grace period remains.
  if (!c.details.keeps_timeout) return std::nullopt;
  return elapsed_at(std::max(timeout, c.details.decided), max.stop_grace);
}

void queue::enforce_timeouts(turn& t) {
  const auto& deadlines = deliveries_.deadlines();
  for (std::size_t n = 0; n < t.max.entries_per_change && !deadlines.empty() && deadlines.begin()->first <= t.lived;
       ++n) {
    auto& c = lanes_.change(deadlines.begin()->second);
    if (c.details.fate != entry_fate::none) {
      detach(t, c);
      end_delivery(t, c, {});
    } else {
      if (t.level < level_with::confirmed_timeouts) ++lanes_.record.totals.timed_out;
      c.error = fmt::format("the handler timed out after {} ms", timeout_of(c).count());
      request_stop(t, c.id, entry_fate::timed_out);
    }
  }
}

bool queue::awaits_confirmation(std::uint64_t id, log_index seen) const {
  const auto* c = lanes_.find(id);
  return c != nullptr && c->details.unconfirmed_stop && c->details.unconfirmed_stop <= seen;
}

void queue::confirm_stop(const turn& t, std::uint64_t id, log_index seen) {
  if (!awaits_confirmation(id, seen)) return;
  change_delivery(t, id, [&](entry_details& d) {
    d.unconfirmed_stop = {};
    d.decided = t.lived;
  });
}

void queue::withdraw_timeout(const turn& t, const entry_card& c) {
  if (c.details.fate != entry_fate::timed_out) return;
  lanes_.change(c.id).error.clear();
  set_fate(t, c.id, entry_fate::none);
}

bool queue::set_delivery(const turn& t, const queue_set_delivery& change) {
  const auto* c = find_active(change.id, change.fence);
  if (c == nullptr || c->details.fate == entry_fate::cancelled) return false;
  withdraw_timeout(t, *c);
  change_delivery(t, c->id, [&](entry_details& d) {
    d.handler_timeout = change.handler_timeout;
    d.attempts = change.attempts;
  });
  return true;
}

std::optional<wall_time> queue::next_tick(const limits& max) const {
  auto next = resume_at_;
  const auto consider = [&](wall_time at) { next = std::min(next.value_or(at), at); };
  if (const auto& deadlines = deliveries_.deadlines(); !deadlines.empty()) consider(deadlines.begin()->first);
  if (const auto last = lanes_.last_removal()) consider(elapsed_at(*last, max.removal_keep));
  return next;
}

// ---- finished entries ----------------------------------------------------------------------------------------------

bool queue::has_too_many_finished(const limits& max, std::uint64_t percent) const {
  return record().finished.count * 100 > max.finished_entries * percent ||
         record().finished_bytes * 100 > max.finished_bytes * percent;
}

std::optional<wall_time> queue::next_eviction(const limits& max) const {
  constexpr milliseconds batching{1'000};  // so that one log entry erases many
  if (record().finished.count == 0) return std::nullopt;
  if (has_too_many_finished(max)) return wall_time();
  return time_of_order(record().finished.from) + record().controls.result_ttl + batching;
}

bool queue::evict_finished(turn& t, const queue_load& load) {
  auto& r = lanes_.record;
  if (r.finished.shrunk > load.seen || r.finished.count < load.cards.size()) return false;
  const bool was_full = has_too_many_finished(t.max);
  for (const auto& c : load.cards) {
    r.finished.from = c.order;
    const bool is_old = elapsed_at(time_of_order(c.order), r.controls.result_ttl) <= t.lived;
    if (!is_old && !(was_full && has_too_many_finished(t.max, 90))) return true;
    lanes_.evict(t, c);
    forget(t, c);
  }
  // If the leader saw no further entry, others may have finished since.
  if (load.next != ~0ull) r.finished.from = load.next;
  return true;
}

}  // namespace coterie::machine
