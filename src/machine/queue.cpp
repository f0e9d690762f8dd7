#include "machine/queue.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "machine/check.hpp"

namespace coterie::machine {
namespace {

constexpr std::uint64_t fair_every = 10;  // one of so many takings goes to what is due longest
constexpr std::uint64_t small_queue_entries = 1'000;
constexpr milliseconds rate_period{10'000};

/// Stamps are rounded down: a span that begins at one has passed a millisecond later.
wall_time after(const turn& t, milliseconds span) { return t.lived + span + milliseconds(1); }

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
  if (item.expires > milliseconds(0)) c.ends = after(t, item.expires);
  if (t.level >= level_with::queue_quotas) r.last_expiry = std::max(r.last_expiry, c.ends);
  ++r.entries;
  ++r.totals.added;
  r.bytes += c.size;
  texts_.emplace_hint(
      texts_.end(), id,
      std::make_shared<const entry_text>(entry_text{r.name, id, t.stamp, std::move(item.type), std::move(item.message),
                                                    std::move(item.key), item.delay, item.expires}));
  if (item.delay == milliseconds(0)) return lanes_.arrive(t, std::move(c));
  c.due = after(t, item.delay);
  lanes_.postpone(t, std::move(c));
}

// ---- taking --------------------------------------------------------------------------------------------------------

void queue::give_places(session_epoch session, std::uint32_t places) {
  if (places == 0)
    lanes_.record.workers.erase(session);
  else
    lanes_.record.workers[session].places = places;
}

/// The one with most free places, and of equals the one that was served longest ago.
queue::workers::iterator queue::next_worker(const registry& who) {
  auto& all = lanes_.record.workers;
  auto best = all.end();
  std::size_t most = 0;
  for (auto it = all.begin(); it != all.end(); ++it) {
    const auto has = taken_.find(it->first);
    const std::size_t busy = has == taken_.end() ? 0 : has->second.size();
    if (busy >= it->second.places) continue;
    const auto free = it->second.places - busy;
    if ((free > most || (free == most && it->second.served < best->second.served)) && who.may_work(it->first)) {
      best = it;
      most = free;
    }
  }
  return best;
}

void queue::serve(turn& t, const registry& who) {
  auto& r = lanes_.record;
  while (lanes_.any_in_line()) {
    const auto worker = next_worker(who);
    if (worker == r.workers.end()) return;
    auto& c = lanes_.take_next((r.takings + 1) % fair_every == 0);
    if (c.ends != wall_time() && c.ends <= t.lived) {
      ++r.totals.expired;
      forget(t, lanes_.extract(c.id));
      continue;
    }
    ++r.takings;
    c.session = worker->first;
    c.fence = worker->second.served = lanes_.tick(t);
    taken_[c.session].insert(c.id);
    t.happened.emplace_back(entry_taken{r.name, c, unsaved_text(c.id)});
  }
}

std::shared_ptr<const entry_text> queue::unsaved_text(std::uint64_t id) const {
  const auto it = texts_.find(id);
  return it == texts_.end() ? nullptr : it->second;
}

// ---- ending --------------------------------------------------------------------------------------------------------

bool queue::end(turn& t, entry_end&& e) {
  const auto has = taken_.find(t.session);
  if (has == taken_.end() || !has->second.contains(e.id) || lanes_.find(e.id)->fence != e.fence) return false;
  has->second.erase(e.id);
  if (has->second.empty()) taken_.erase(has);
  if (e.what == work_outcome::handed_back) {
    lanes_.give_back(e.id);
  } else if (e.what == work_outcome::lost) {
    lose(t, e.id, "its worker was lost");
  } else if (e.what == work_outcome::done) {
    count_done(t.lived);
    forget(t, lanes_.extract(e.id));
  } else {
    auto c = lanes_.extract(e.id);
    c.error = cut_text(e.error, t.max.error_bytes);
    ++lanes_.record.totals.failed;
    if (e.what == work_outcome::refused || c.attempt >= record().options.attempts)
      put_aside(t, std::move(c));
    else
      fail(t, std::move(c), e.pause);
  }
  return true;
}

void queue::fail(turn& t, entry_card c, std::optional<milliseconds> pause) {
  if (t.max.bug == planted_bug::open_group) lanes_.leave_group(c);
  c.due = after(t, pause.value_or(pause_after(record().options, c.id, c.attempt)));
  c.session = {};
  ++c.attempt;
  lanes_.postpone(t, std::move(c));
}

// It may be the entry that ends its workers.
void queue::lose(turn& t, std::uint64_t id, std::string why) {
  auto& c = lanes_.give_back(id);
  c.error = std::move(why);
  if (++c.losses < t.max.losses) return;
  c.error += fmt::format(", {} times", c.losses);
  put_aside(t, lanes_.extract(id));
}

void queue::put_aside(turn& t, entry_card c) {
  c.session = {};
  t.happened.emplace_back(entry_put_aside{record().name, c.id, c.error});
  lanes_.put_aside(t, std::move(c));
}

void queue::forget(turn& t, const entry_card& c) {
  --lanes_.record.entries;
  lanes_.record.bytes -= c.size;
  if (texts_.erase(c.id) == 0) t.data.emplace_back(erase{text_key(record().name, c.id), c.size + queue_row_bytes});
  lanes_.leave_group(c);
}

void queue::end_session(turn& t, session_epoch session, bool expired) {
  give_places(session, 0);
  const auto had = taken_.extract(session);
  if (!had) return;
  for (const auto id : had.mapped())
    if (expired)
      lose(t, id, "its node was lost");
    else
      lanes_.give_back(id);
}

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
  if (o.card && retry && o.card->place != entry_place::aside) return came_to(order_outcome::nothing);
  if (!o.card || !lanes_.extract(t, *o.card, o.seen)) return came_to(order_outcome::moved);
  if (retry) {
    auto c = *o.card;
    c.attempt = 1;
    c.losses = 0;
    c.due = t.lived;
    c.ends = {};  // a person wants it done
    lanes_.arrive(t, std::move(c));
  } else {
    forget(t, *o.card);
  }
  return came_to(order_outcome::done);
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

void queue::restored() {
  lanes_.restored();
  for (const auto& [id, c] : lanes_.in_memory())
    if (c.place == entry_place::taken) taken_[c.session].insert(id);
}

// Each erased range slows down the store's reads until the next flush, so a small queue is erased row by row.
void queue::erase_rows(turn& t) {
  const auto& cards = lanes_.in_memory();
  if (record().totals.added <= small_queue_entries && record().entries == cards.size()) {
    while (!cards.empty()) forget(t, lanes_.extract(cards.begin()->first));
    lanes_.collect(t.data);
  } else {
    for (const char letter : {'L', 'P', 'T', 'p', 't'}) {
      auto [from, to] = queue_keys(letter, record().name);
      t.data.emplace_back(erase_range{std::move(from), std::move(to)});
    }
  }
  t.data.emplace_back(erase{key_of(record())});
}

void queue::collect(std::vector<write>& out) {
  for (const auto& [id, text] : std::exchange(texts_, {})) out.emplace_back(put{*text});
  lanes_.collect(out);
  out.emplace_back(put{record()});
}

}  // namespace coterie::machine
