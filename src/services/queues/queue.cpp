#include "services/queues/queue.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "machine/check.hpp"

namespace coterie::machine {
namespace {

constexpr std::uint64_t small_queue_entries = 1'000;
constexpr milliseconds rate_period{10'000};
/// The size of an erased history row is unknown. This estimate is enough for the store to compact the largest ones.
constexpr std::uint32_t attempt_row_bytes = 2'560;

void remember_failure(std::vector<session_epoch>& failed_by, session_epoch session) {
  constexpr std::size_t remembered = 8;
  std::erase(failed_by, session);
  if (failed_by.size() >= remembered) failed_by.erase(failed_by.begin());
  failed_by.push_back(session);
}

std::uint64_t period_of(wall_time lived) { return static_cast<std::uint64_t>(lived.time_since_epoch() / rate_period); }

}  // namespace

milliseconds pause_after(const queue_options& o, std::uint64_t id, std::uint32_t attempt) {
  auto pause = o.pause;
  for (std::uint32_t i = 1; i < attempt && pause > milliseconds(0) && pause < o.longest_pause; ++i) pause *= 2;
  const auto percent = 80 + static_cast<milliseconds::rep>(hash64(big_endian(id), attempt) % 41);
  return std::min(pause, o.longest_pause) * percent / 100;
}

queue::queue(const turn& t, std::string name) {
  lanes_.record.name = std::move(name);
  lanes_.record.forgotten_key = t.removed.forgotten_key;
  lanes_.begin(t);
}

void queue::set(const turn& t, const queue_options& o) {
  auto& r = lanes_.record;
  if (t.level >= level_with::queue_quotas) r.key_shift += o.key_window - r.options.key_window;
  r.options = o;
}

void queue::add(turn& t, std::uint64_t id, queue_item&& item) {
  auto& r = lanes_.record;
  entry_card c{.id = id, .priority = item.priority, .size = static_cast<std::uint32_t>(bytes_of(item)), .due = t.lived};
  c.group = std::move(item.group);
  c.details.handler_timeout = item.handler_timeout;
  c.details.attempts = item.attempts;
  if (item.expires > milliseconds(0)) c.ends = elapsed_at(t.lived, item.expires);
  if (t.level >= level_with::queue_quotas) r.last_expiry = std::max(r.last_expiry, c.ends);
  ++r.entries;
  ++r.totals.added;
  r.bytes += c.size;
  texts_.emplace_hint(
      texts_.end(), id,
      std::make_shared<const entry_text>(
          entry_text{r.name, id, t.stamp, std::move(item.type), std::move(item.message), std::move(item.key),
                     item.delay, item.expires, std::move(item.traceparent), item.binary, std::move(item.tracestate)}));
  if (item.not_before > t.stamp && t.max.bug == planted_bug::paused_schedule)
    item.delay = item.not_before - elapsed_at(t.stamp, {});
  else if (item.not_before > t.stamp)
    return lanes_.schedule(t, std::move(c), item.not_before);
  if (item.delay == milliseconds(0)) return lanes_.arrive(t, std::move(c));
  c.due = elapsed_at(t.lived, item.delay);
  lanes_.postpone(t, std::move(c));
}

// ---- taking --------------------------------------------------------------------------------------------------------

void queue::give_places(session_epoch session, std::uint32_t places, std::string worker_name) {
  if (places == 0) return void(lanes_.record.workers.erase(session));
  auto& worker = lanes_.record.workers[session];
  worker.places = places;
  worker.name = std::move(worker_name);
}

bool queue::load(turn& t, queue_load&& c) {
  if (t.max.bug != planted_bug::stale_load) lanes_.cut_at_removed(c);
  return c.lane.place == entry_place::finished ? evict_finished(t, c) : lanes_.load(t, std::move(c));
}

const entry_card* queue::find_active(std::uint64_t id, std::uint64_t fence) const {
  const auto* c = lanes_.find(id);
  return c != nullptr && c->place == entry_place::taken && c->fence == fence ? c : nullptr;
}

bool queue::is_current(std::uint64_t id, std::uint64_t fence) const {
  const auto* c = find_active(id, fence);
  return c != nullptr && c->details.fate == entry_fate::none;
}

bool queue::set_progress(const turn& t, const entry_progress& p) {
  if (!is_current(p.id, p.fence)) return false;
  lanes_.change(p.id).details.progress = cut_text(p.text, t.max.message_bytes);
  return true;
}

std::shared_ptr<const entry_text> queue::unsaved_text(std::uint64_t id) const {
  const auto it = texts_.find(id);
  return it == texts_.end() ? nullptr : it->second;
}

// ---- ending --------------------------------------------------------------------------------------------------------

bool queue::end(turn& t, entry_end&& e) {
  if (end_detached(e.fence)) return true;
  const auto* c = find_active(e.id, e.fence);
  if (c == nullptr || c->session != t.session) return false;
  // Any outcome from a client shows that it is alive. A node reports these two also for a worker that has crashed.
  const bool is_unfinished = e.what == work_outcome::lost || e.what == work_outcome::handed_back;
  if (c->details.unconfirmed_stop && is_unfinished && !t.who.session(t.session)->is_client) withdraw_timeout(t, *c);
  end_delivery(t, *c, std::move(e));
  return true;
}

void queue::complete(turn& t, std::uint64_t id, std::string result) {
  const auto& c = *lanes_.find(id);
  detach(t, c);
  end_delivery(t, c, {.what = work_outcome::done, .message = std::move(result)});
}

void queue::end_session(turn& t, session_epoch session, const std::vector<std::uint64_t>* started,
                        std::string_view why) {
  give_places(session, 0);
  const auto* found = deliveries_.find(session);
  if (found == nullptr) return;
  const auto had = *found;
  for (const auto fence : had.detached) end_detached(fence);
  for (const auto id : had.active) {
    const auto& c = *lanes_.find(id);
    const bool is_lost = started == nullptr || std::ranges::binary_search(*started, c.fence);
    // The timeout was only a symptom of the crash, which another entry may have caused.
    if (is_lost || c.details.unconfirmed_stop) withdraw_timeout(t, c);
    end_delivery(t, c, {.what = is_lost ? work_outcome::lost : work_outcome::handed_back}, why);
  }
}

/// A cancellation or a timeout overrides the outcome that the worker reports.
void queue::end_delivery(turn& t, const entry_card& c, entry_end&& e, std::string_view why_lost) {
  deliveries_.remove(c, deadline_of(c, t.max));
  if (c.details.fate == entry_fate::timed_out) {
    if (t.level < level_with::confirmed_timeouts || e.what != work_outcome::failed) e.pause.reset();
    if (t.level >= level_with::confirmed_timeouts) ++lanes_.record.totals.timed_out;
    e.what = work_outcome::failed;
    e.message = c.error;
  }
  const bool has_outcome = e.what != work_outcome::handed_back && e.what != work_outcome::lost;
  if (t.is_measured && has_outcome && c.details.started != wall_time())
    handler_time_.observe(t.lived - c.details.started);
  if (c.details.fate == entry_fate::cancelled)
    finish(t, lanes_.extract(c.id), entry_fate::cancelled);
  else if (e.what == work_outcome::handed_back)
    lanes_.give_back(c.id);
  else if (e.what == work_outcome::lost)
    lose(t, c.id, why_lost);
  else if (e.what == work_outcome::done)
    succeed(t, lanes_.extract(c.id), std::move(e.message));
  else if (e.what == work_outcome::postponed)
    postpone(t, lanes_.extract(c.id), e);
  else
    fail(t, lanes_.extract(c.id), std::move(e));
}

void queue::detach(const turn& t, const entry_card& c) {
  const detached_delivery d{c.session, c.id, c.details.fate != entry_fate::none, t.index};
  if (lanes_.record.detached.try_emplace(c.fence, d).second) deliveries_.add(c.fence, d);
}

bool queue::end_detached(std::uint64_t fence) {
  const auto gone = lanes_.record.detached.extract(fence);
  if (gone) deliveries_.remove(fence, gone.mapped());
  return bool(gone);
}

// The work is done, so a result that is too large must not cause a retry.
void queue::succeed(turn& t, entry_card c, std::string result) {
  auto& workers = lanes_.record.workers;
  if (const auto w = workers.find(c.session); w != workers.end() && t.level >= level_with::queue_control)
    w->second.succeeded_at = t.lived;
  count_done(t.lived);
  c.error.clear();
  if (result.size() <= t.max.result_bytes)
    c.details.result = std::move(result);
  else
    c.error = fmt::format("the result was discarded, because it is larger than {} bytes", t.max.result_bytes);
  finish(t, std::move(c), entry_fate::completed);
}

void queue::fail(turn& t, entry_card c, entry_end&& e) {
  const bool is_rejected = e.what == work_outcome::refused;
  auto outcome = is_rejected ? attempt_outcome::rejected : attempt_outcome::failed;
  if (c.details.fate == entry_fate::timed_out) outcome = attempt_outcome::timed_out;
  c.error = cut_text(e.message, t.max.error_bytes);
  record_attempt(t, c, outcome, std::move(e.failure));
  c.details.fate = entry_fate::none;
  c.details.unconfirmed_stop = {};
  ++lanes_.record.totals.failed;
  ++lanes_.record.failure_streak;
  const auto attempts = c.details.attempts != 0 ? c.details.attempts : record().options.attempts;
  if (is_rejected || c.attempt >= attempts) return put_aside(t, std::move(c), outcome);
  const auto backoff = e.pause.value_or(pause_after(record().options, c.id, c.attempt));
  ++c.attempt;
  retry_after(t, std::move(c), backoff);
}

void queue::postpone(turn& t, entry_card c, const entry_end& e) {
  if (!e.message.empty()) c.error = cut_text(e.message, t.max.error_bytes);
  const auto delay = e.pause.value_or(pause_after(record().options, c.id, c.attempt));
  ++c.details.postponements;
  retry_after(t, std::move(c), delay);
}

void queue::retry_after(turn& t, entry_card c, milliseconds delay) {
  if (t.level >= level_with::queue_control) remember_failure(c.details.failed_by, c.session);
  if (t.max.bug == planted_bug::open_group) lanes_.leave_group(c);
  c.due = elapsed_at(t.lived, delay);
  c.session = {};
  lanes_.postpone(t, std::move(c));
}

void queue::record_attempt(turn& t, entry_card& c, attempt_outcome outcome, std::vector<failure_part> parts) {
  if (t.level < level_with::attempt_history) return;
  auto& r = lanes_.record;
  const auto number = c.details.failures++;
  if (r.kept_attempts >= t.max.detailed_attempts) parts.clear();
  if (number < t.max.attempts_kept)
    ++r.kept_attempts;
  else
    t.data.emplace_back(erase{attempt_key(r.name, c.id, number - t.max.attempts_kept), attempt_row_bytes});
  t.data.emplace_back(put{entry_attempt{r.name, c.id, number, c.attempt, outcome, c.details.started_stamp, t.stamp,
                                        c.details.worker, c.error, std::move(parts)}});
}

// The entry may be what kills its workers. queue_dispatch.cpp ensures that it was alone the last time.
void queue::lose(turn& t, std::uint64_t id, std::string_view why) {
  auto& c = lanes_.give_back(id);
  c.error = why;
  record_attempt(t, c, attempt_outcome::lost, {});
  ++lanes_.record.failure_streak;
  if (++c.losses < t.max.losses) return;
  c.error += fmt::format(", {} times", c.losses);
  put_aside(t, lanes_.extract(id), attempt_outcome::lost);
}

void queue::notify(const turn& t, const entry_card& c, std::string_view cause) {
  if (record().controls.on_failure.empty()) return;
  notices_.push({record().name, lanes_.tick(t), notice_message(record().name, c, cause)});
}

bool queue::pass_notices(turn& t, queue& target) {
  const auto before = notices_.size();
  for (; notices_.size() != 0; notices_.pop()) {
    auto item = notices_.front();
    if (has_room(target.record(), 1, bytes_of(item)))
      target.add(t, ++t.globals.last_entry_id, std::move(item));
    else if (t.max.bug != planted_bug::dropped_notice)
      break;
  }
  return notices_.size() != before;
}

void queue::put_aside(turn& t, entry_card c, attempt_outcome cause) {
  notify(t, c, attempt_outcome_names.at(static_cast<std::size_t>(cause)));
  c.session = {};
  c.details.failed_by.clear();
  if (t.level >= level_with::queue_control) c.details.decided = t.lived;
  c.details.decided_stamp = stamp_of_event(t);
  t.happened.emplace_back(entry_put_aside{record().name, c.id, c.error});
  lanes_.put_aside(t, std::move(c));
}

void queue::finish(turn& t, entry_card c, entry_fate fate) {
  auto& r = lanes_.record;
  if (fate == entry_fate::cancelled) ++r.totals.cancelled;
  if (fate == entry_fate::expired) {
    ++r.totals.expired;
    notify(t, c, "expired");
  }
  if (r.controls.result_ttl.count() == 0) return forget(t, c);
  --r.entries;
  r.bytes -= c.size;
  c.size += static_cast<std::uint32_t>(c.details.result.size());
  r.finished_bytes += c.size;
  c.session = {};
  c.details.fate = fate;
  c.details.decided = t.lived;
  c.details.decided_stamp = stamp_of_event(t);
  if (c.due_stamp == wall_time()) fix_due(t, c);
  t.happened.emplace_back(entry_finished{c.id});
  lanes_.keep_finished(t, std::move(c));
}

void queue::forget(turn& t, const entry_card& c) {
  auto& r = lanes_.record;
  if (texts_.erase(c.id) == 0) t.data.emplace_back(erase{text_key(r.name, c.id), c.size + queue_row_bytes});
  const auto kept = std::min(c.details.failures, t.max.attempts_kept);
  r.kept_attempts -= kept;
  for (auto number = c.details.failures - kept; number < c.details.failures; ++number)
    t.data.emplace_back(erase{attempt_key(r.name, c.id, number), attempt_row_bytes});
  if (c.place == entry_place::finished) return void(r.finished_bytes -= c.size);
  --r.entries;
  r.bytes -= c.size;
  if (r.controls.result_ttl.count() != 0) t.happened.emplace_back(entry_finished{c.id});
  lanes_.leave_group(c);
}

// ---- the rate ------------------------------------------------------------------------------------------------------

void queue::count_done(wall_time lived) {
  auto& r = lanes_.record;
  if (const auto now = period_of(lived); now != r.period) {
    r.done_before = now == r.period + 1 ? r.done_now : 0;
    r.done_now = 0;
    r.period = now;
  }
  ++r.done_now;
  ++r.totals.done;
  r.failure_streak = 0;
}

double queue::rate(wall_time lived) const {
  const auto& r = record();
  const auto now = std::max(period_of(lived), r.period);
  if (now > r.period + 1) return 0;
  const auto count = now == r.period ? r.done_before + r.done_now : r.done_now;
  const std::chrono::duration<double> span = rate_period + lived.time_since_epoch() % rate_period;
  return static_cast<double>(count) / span.count();
}

// ---- storage -------------------------------------------------------------------------------------------------------

void queue::restored(const limits& max) {
  lanes_.restored();
  index_deliveries(max);
  const auto has_failed = [](const auto& c) {
    return c.second.details.started != wall_time() && needs_particular_worker(c.second);
  };
  if (!record().recent.empty() || std::ranges::any_of(lanes_.in_memory(), has_failed)) resume_at_ = wall_time();
}

void queue::index_deliveries(const limits& max) {
  deliveries_ = {};
  for (const auto& [id, c] : lanes_.in_memory())
    if (c.place == entry_place::taken) deliveries_.add(c, deadline_of(c, max));
  for (const auto& [fence, d] : record().detached) deliveries_.add(fence, d);
}

// Each range costs the store a read, so a small queue whose keys are all in memory is erased by those keys.
void queue::erase_rows(turn& t) {
  notices_.clear();
  notices_.collect(record().name, t.data);
  const auto& cards = lanes_.in_memory();
  if (record().totals.added <= small_queue_entries && record().entries == cards.size() &&
      record().finished.count == 0) {
    lanes_.forget_removals(wall_time::max(), 0);
    while (!cards.empty()) forget(t, lanes_.extract(cards.begin()->first));
    lanes_.collect(t.data);
  } else {
    for (const char letter : {'F', 'L', 'P', 'T', 'p', 'r', 't'}) {
      auto [from, to] = queue_keys(letter, record().name);
      t.data.emplace_back(erase_range{std::move(from), std::move(to)});
    }
  }
  t.data.emplace_back(erase{key_of(record())});
}

void queue::collect(std::vector<write>& out) {
  for (const auto& [id, text] : std::exchange(texts_, {})) out.emplace_back(put{*text});
  lanes_.collect(out);
  notices_.collect(record().name, out);
  out.emplace_back(put{record()});
}

}  // namespace coterie::machine
