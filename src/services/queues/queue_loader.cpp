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
constexpr duration after_refusal = 50ms;
}  // namespace

void queue_loader::settle() {
  const auto term = replica_ && replica_->leading() ? replica_->core().current_term() : term_number();
  if (std::exchange(term_, term) != term) {
    reads_.clear();
    to_propose_.clear();
    under_way_.clear();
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
  if (!under_way_.try_emplace({name, wanted.lane}).second) return;
  const auto number = ctx_.fresh_read(*this);
  reads_[number] = {name, wanted.lane, q.record().clock};
  replica_->save_state();
  ctx_.emit(read{.id = number,
                 .from = machine::lane_key(name, wanted.lane, wanted.from),
                 .to = machine::lane_key(name, wanted.lane, ~0ull),
                 .max_items = wanted.most});
}

void queue_loader::on_read(const read_done& r) {
  auto found = reads_.extract(r.id);
  if (!found) return;
  auto& load = found.mapped();
  const auto due = last_order_for(load);
  load.next = ~0ull;
  for (const auto& row : r.items) {
    auto filed = record_in<machine::filed_card>(row);
    if (!filed) continue;
    if (r.more || filed->card.order > due) load.next = filed->card.order;
    if (filed->card.order > due) break;
    load.cards.push_back(std::move(filed->card));
  }
  lane from{load.queue, load.lane};
  to_propose_.emplace_back(std::move(from), std::move(load));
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
