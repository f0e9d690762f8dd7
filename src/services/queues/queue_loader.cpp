#include "services/queues/queue_loader.hpp"

#include <algorithm>

#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_under_way = 256, groups_at_once = 64;  // of all queues; of one
/// Of those that are later few are due at a time, unless their lane is this far behind.
constexpr std::size_t few_cards = 32;
constexpr std::chrono::milliseconds far_behind{20};
constexpr std::chrono::milliseconds longest_wait{1'000};  // the time of the log may be set meanwhile
constexpr duration after_refusal = 50ms, after_disagreement = 1s;

bool is_delayed(const machine::lane_name& lane) {
  return lane.place == machine::entry_place::later || lane.place == machine::entry_place::scheduled;
}

bool changes_lane(const machine::queue_load& load, const machine::lane_record& lane) {
  const bool moves_on =
      is_delayed(load.lane) || (load.lane.place == machine::entry_place::finished && load.next != ~0ull);
  return !load.cards.empty() || (moves_on && load.next != lane.from);
}
}  // namespace

void queue_loader::settle() {
  const auto term = replica_ && replica_->leading() ? replica_->core().current_term() : term_number();
  if (std::exchange(term_, term) != term) {
    reads_.clear();
    to_propose_.clear();
    under_way_.clear();
    from_start_.clear();
    paused_.clear();
    next_ = ctx_.now.steady;
  }
  if (!term_) return;
  if (replica_->is_saving()) return propose();  // a read would force the rest of the save into this turn
  const auto applied = replica_->core().applied();
  const bool has_room = std::erase_if(under_way_, [&](const auto& l) { return l.second && l.second <= applied; }) != 0;
  const auto news = queues_in(replica_->machine()).news();
  if (std::exchange(news_, news) != news || has_room || ctx_.now.steady >= next_) look();
  propose();
}

void queue_loader::look() {
  const auto& all = queues_in(replica_->machine());
  const auto& max = ctx_.opt->limits;
  const auto lived = all.timed().empty() ? wall_time() : replica_->lived();
  next_ = never;
  std::erase_if(paused_, [this](const auto& pause) { return pause.second <= ctx_.now.steady; });
  for (const auto& [l, until] : paused_) next_ = std::min(next_, until);
  for (const auto& [name, from] : all.timed()) {
    if (from <= lived)
      begin_timed(*all.find(name), lived);
    else
      next_ = std::min(next_, ctx_.now.steady + std::min(from - lived, longest_wait));
  }
  const auto stamp = all.scheduled().empty() ? wall_time() : replica_->log_now();
  for (const auto& [name, from] : all.scheduled()) {
    if (const auto& q = *all.find(name); from <= stamp)
      begin_delayed(q, machine::entry_place::scheduled, q.record().scheduled, stamp);
    else
      next_ = std::min(next_, ctx_.now.steady + std::min(from - stamp, longest_wait));
  }
  const auto& wanting = all.wanting();
  auto name = wanting.upper_bound(last_served_);
  for (auto left = wanting.size(); left > 0 && under_way_.size() < max_under_way; --left, ++name) {
    if (name == wanting.end()) name = wanting.begin();
    last_served_ = *name;
    const auto& q = *all.find(*name);
    for (const auto& wanted : q.lanes().wanted_loads(max, groups_at_once)) begin(q, wanted);
  }
  begin_rechecks();
}

void queue_loader::recheck_delayed() {
  if (!term_) return;
  for (const auto& [name, q] : queues_in(replica_->machine()).all()) {
    if (q.record().later.count > 0) from_start_.insert({name, {machine::entry_place::later}});
    if (q.record().scheduled.count > 0) from_start_.insert({name, {machine::entry_place::scheduled}});
  }
  next_ = ctx_.now.steady;
}

// Other lanes are read when their entries are needed, but a delayed one may not be due for a long time.
void queue_loader::begin_rechecks() {
  for (auto it = from_start_.begin(); it != from_start_.end() && under_way_.size() < max_under_way / 2;) {
    const auto l = *it++;
    const auto* q = queues_in(replica_->machine()).find(l.first);
    if (q == nullptr)
      from_start_.erase(l);
    else if (is_delayed(l.second))
      begin(*q, {l.second, 0, std::min(few_cards, ctx_.opt->limits.line_cards)});
  }
}

void queue_loader::begin_delayed(const machine::queue& q, machine::entry_place place, const machine::lane_record& l,
                                 wall_time now) {
  const auto from = machine::time_of_order(l.from);
  if (l.count == 0 || from > now) return;
  const auto max_cards = ctx_.opt->limits.line_cards;
  begin(q, {{place}, l.from, now - from > far_behind ? max_cards : std::min(few_cards, max_cards)});
}

void queue_loader::begin_timed(const machine::queue& q, wall_time lived) {
  const auto& r = q.record();
  const auto& max = ctx_.opt->limits;
  begin_delayed(q, machine::entry_place::later, r.later, lived);
  if (const auto at = q.next_eviction(max); at && *at <= lived)
    begin(q, {{machine::entry_place::finished}, r.finished.from, max.line_cards});
  const lane ticks{r.name, {machine::entry_place::taken}};  // no load uses this lane
  if (const auto at = q.next_tick(max); at && *at <= lived && under_way_.try_emplace(ticks).second)
    to_propose_.emplace_back(ticks, machine::queue_tick{r.name});
}

/// Returns the order up to which the lane's cards are due.
std::uint64_t queue_loader::last_order_for(const machine::queue_load& load) const {
  if (load.lane.place == machine::entry_place::later) return machine::order_of_time(replica_->lived());
  if (load.lane.place == machine::entry_place::scheduled) return machine::order_of_time(replica_->log_now());
  const auto* q = queues_in(replica_->machine()).find(load.queue);
  if (load.lane.place != machine::entry_place::finished || q == nullptr || q->has_too_many_finished(ctx_.opt->limits))
    return ~0ull;
  return machine::order_of_time(replica_->lived() - q->record().controls.result_ttl);
}

void queue_loader::begin(const machine::queue& q, const machine::wanted_load& wanted) {
  const auto& name = q.record().name;
  const lane l{name, wanted.lane};
  if (paused_.contains(l) || !under_way_.try_emplace(l).second) return;
  const auto number = ctx_.fresh_read(*this);
  const auto from = from_start_.erase(l) != 0 ? 0 : wanted.from;
  reads_[number] = {{name, wanted.lane, q.record().clock}, *q.lanes().find_lane(wanted.lane), from == 0};
  replica_->save_state();
  ctx_.emit(read{.id = number,
                 .from = machine::lane_key(name, wanted.lane, from),
                 .to = machine::lane_key(name, wanted.lane, ~0ull),
                 .max_items = wanted.most});
}

void queue_loader::on_read(const read_done& r) {
  auto found = reads_.extract(r.id);
  if (!found) return;
  auto& [load, before, is_from_start] = found.mapped();
  lane l{load.queue, load.lane};
  // A leader whose disk lacked rows has moved `from` past them on all replicas.
  const bool lacks_rows = !r.more && r.items.size() < before.count;
  if (lacks_rows && !is_from_start) {
    from_start_.insert(l);
    return retry(l, 0s);
  }
  const auto due = last_order_for(load);
  load.next = ~0ull;
  for (const auto& row : r.items) {
    auto filed = record_in<machine::filed_card>(row);
    if (!filed) continue;
    if (r.more || filed->card.order > due) load.next = filed->card.order;
    if (filed->card.order > due) break;
    load.cards.push_back(std::move(filed->card));
  }
  // If this replica is wrong, its loads would be repeated without an end.
  const bool has_extra_rows = r.items.size() > before.count, is_useless = !changes_lane(load, before);
  if ((has_extra_rows || (lacks_rows && is_useless)) && is_unchanged(found.mapped()))
    return retry(l, after_disagreement);
  if (is_useless) return retry(l, 1ms);
  to_propose_.emplace_back(std::move(l), std::move(load));
}

bool queue_loader::is_unchanged(const lane_read& r) const {
  const auto* q = queues_in(replica_->machine()).find(r.load.queue);
  const auto* now = q != nullptr ? q->lanes().find_lane(r.load.lane) : nullptr;
  return now != nullptr && now->count == r.before.count && now->from == r.before.from;
}

void queue_loader::retry(const lane& l, duration pause) {
  under_way_.erase(l);
  paused_[l] = ctx_.now.steady + pause;
  next_ = ctx_.now.steady;
}

void queue_loader::propose() {
  if (to_propose_.empty()) return;
  std::vector<lane> lanes;
  std::vector<machine::command> commands;
  for (auto& [from, body] : std::exchange(to_propose_, {})) {
    lanes.push_back(std::move(from));
    commands.emplace_back().body = std::move(body);
  }
  const auto last = replica_->propose(commands);
  for (const auto& l : lanes)
    if (last)
      under_way_[l] = *last;
    else
      under_way_.erase(l);
  if (!last) next_ = std::min(next_, ctx_.now.steady + after_refusal);
}

}  // namespace coterie::engine
