// A card passes from the disk into memory in the order of its lane, and nothing passes a card that is on the disk. A
// group is known only from when its first card comes into memory: so groups that merely wait cost none.
#include "services/queues/queue_lanes.hpp"

#include <algorithm>

namespace coterie::machine {
namespace {

/// The first card on a group's disk became due no earlier than this one.
void note_blocked_due(const turn& t, lane_record& lane, const entry_card& c) {
  if (c.place == entry_place::behind && t.level >= level_with::queue_control) lane.blocked_due = c.due;
}

}  // namespace

void fix_due(const turn& t, entry_card& c) {
  if (t.level >= level_with::absolute_entry_times) c.due_stamp = c.due + t.leapt();
}

std::uint64_t queue_lanes::tick(const turn& t) {
  record.clock = std::max(record.clock + 1, fence_of(t.grant()));
  return record.clock;
}

void queue_lanes::begin(const turn& t) {
  tick(t);
  record.later = record.aside = new_lane();
  record.lines.fill(new_lane());
  if (t.level >= level_with::queue_control) record.finished = new_lane();
}

// ---- into a lane ---------------------------------------------------------------------------------------------------

bool queue_lanes::is_head(const entry_card& c) const {
  const auto g = c.group.empty() ? groups_.end() : groups_.find(c.group);
  return g != groups_.end() && g->second.head == c.id;
}

bool queue_lanes::may_begin(const entry_card& c, const limits& max) const {
  return c.group.empty() || groups_.size() < max.groups || groups_.contains(c.group);
}

// A head never waits on the disk of a line: it could stand behind a card that waits for its group to end.
void queue_lanes::arrive(turn& t, entry_card c) {
  c.place = entry_place::line;
  c.order = 0;
  fix_due(t, c);
  if (is_head(c)) return keep(std::move(c));
  if (record.lines[c.priority].count == 0 && lines_[c.priority].size() < t.max.line_cards && may_begin(c, t.max))
    return admit(t, std::move(c));
  c.order = tick(t);
  file(t, std::move(c));
}

/// All that became due before it, with its priority, are in memory or behind their heads.
void queue_lanes::admit(turn& t, entry_card c) {
  if (c.group.empty()) return keep(std::move(c));
  const auto [it, is_new] = groups_.try_emplace(c.group);
  auto& g = it->second;
  if (is_new) {
    g.head = c.id;
    g.behind = new_lane();  // an earlier group of that name had its last card taken before
    changed_groups_.added(c.group);
    return keep(std::move(c));
  }
  c.place = entry_place::behind;
  c.order = tick(t);
  if (g.behind.count == 0 && g.next.size() < t.max.group_cards && behind_ < t.max.behind_cards)
    return keep(std::move(c));
  file(t, std::move(c));
}

void queue_lanes::postpone(turn& t, entry_card c) {
  c.place = entry_place::later;
  c.order = order_of_time(c.due);
  c.due_stamp = {};
  record.later_grown = tick(t);
  record.later_lowest = std::min(record.later_lowest, c.order);
  file(t, std::move(c));
}

void queue_lanes::schedule(turn& t, entry_card c, wall_time not_before) {
  if (record.scheduled_grown == 0) record.scheduled = new_lane();  // the queue may be older than level 6
  c.place = entry_place::scheduled;
  c.order = order_of_time(not_before);
  c.due = not_before - t.leapt();
  c.due_stamp = not_before;
  record.scheduled_grown = tick(t);
  record.scheduled_lowest = std::min(record.scheduled_lowest, c.order);
  file(t, std::move(c));
}

void queue_lanes::put_aside(turn& t, entry_card c) {
  leave_group(c);
  c.place = entry_place::aside;
  c.order = c.id;
  file(t, std::move(c));
}

void queue_lanes::keep_finished(turn& t, entry_card c) {
  leave_group(c);
  c.place = entry_place::finished;
  c.order = record.last_finished = std::max(record.last_finished, order_of_time(t.lived));
  file(t, std::move(c));
}

void queue_lanes::keep(entry_card c) {
  changed_cards_.added(c.id);
  const auto id = c.id;
  link(cards_.emplace_hint(cards_.end(), id, std::move(c))->second);
}

void queue_lanes::link(const entry_card& c) {
  if (c.place == entry_place::line) lines_[c.priority].emplace(c.due, c.id);
  if (c.place != entry_place::behind) return;
  groups_[c.group].next.emplace(c.order, c.id);
  ++behind_;
}

const lane_record* queue_lanes::find_lane(const lane_name& name) const {
  if (name.place == entry_place::line) return &record.lines[name.priority];
  if (name.place == entry_place::later) return &record.later;
  if (name.place == entry_place::scheduled) return &record.scheduled;
  if (name.place == entry_place::aside) return &record.aside;
  if (name.place == entry_place::finished) return &record.finished;
  const auto g = name.place == entry_place::behind ? groups_.find(name.group) : groups_.end();
  return g == groups_.end() ? nullptr : &g->second.behind;
}

lane_record* queue_lanes::change_lane(const lane_name& name) {
  auto* lane = const_cast<lane_record*>(find_lane(name));
  if (lane != nullptr && name.place == entry_place::behind) changed_groups_.changed(name.group);
  return lane;
}

void queue_lanes::file(turn& t, entry_card c) {
  auto& lane = *change_lane(lane_of(c));
  if (lane.count == 0) note_blocked_due(t, lane, c);
  lane.from = lane.count++ == 0 ? c.order : std::min(lane.from, c.order);
  t.data.emplace_back(put{filed_card{record.name, filing::by_id, c}});
  c.details.result.clear();
  t.data.emplace_back(put{filed_card{record.name, filing::in_lane, std::move(c)}});
}

// ---- out of a lane -------------------------------------------------------------------------------------------------

bool queue_lanes::any_in_line() const {
  return std::ranges::any_of(lines_, [](const auto& line) { return !line.empty(); });
}

const entry_card* queue_lanes::next_in_line(bool due_longest, const line_skips& skipped) const {
  const std::pair<wall_time, std::uint64_t>* best = nullptr;
  for (std::size_t p = 0; p < priorities; ++p) {
    if (lines_[p].size() <= skipped[p]) continue;
    const auto& first = *std::next(lines_[p].begin(), skipped[p]);
    if (best == nullptr || !due_longest || first < *best) best = &first;
  }
  return best == nullptr ? nullptr : find(best->second);
}

entry_card& queue_lanes::change(std::uint64_t id) {
  changed_cards_.changed(id);
  return cards_.find(id)->second;
}

entry_card& queue_lanes::take(std::uint64_t id) {
  auto& c = change(id);
  lines_[c.priority].erase({c.due, id});
  c.place = entry_place::taken;
  return c;
}

entry_card& queue_lanes::give_back(std::uint64_t id) {
  auto& c = change(id);
  c.place = entry_place::line;
  c.session = {};
  link(c);
  return c;
}

entry_card queue_lanes::extract(std::uint64_t id) {
  auto c = std::move(cards_.extract(id).mapped());
  changed_cards_.removed(id);
  if (c.place == entry_place::line) lines_[c.priority].erase({c.due, id});
  if (c.place == entry_place::behind) behind_ -= groups_.find(c.group)->second.next.erase({c.order, id});
  return c;
}

void queue_lanes::leave_group(const entry_card& c) {
  if (!is_head(c)) return;
  const auto it = groups_.find(c.group);
  auto& g = it->second;
  g.head = 0;
  changed_groups_.changed(c.group);
  if (g.next.empty()) return on_headless(it);
  g.head = g.next.extract(g.next.begin()).value().second;
  --behind_;
  give_back(g.head);
}

void queue_lanes::on_headless(groups::iterator it) {
  if (it->second.behind.count > 0) return void(headless_.emplace(it->second.behind.from, it->first));
  headless_.erase({it->second.behind.from, it->first});
  changed_groups_.removed(it->first);
  groups_.erase(it);
}

void queue_lanes::unfile(turn& t, lane_record& lane, const entry_card& c) {
  --lane.count;
  t.data.emplace_back(erase{card_key(record.name, c.id), queue_row_bytes});
  t.data.emplace_back(erase{lane_key(record.name, c), queue_row_bytes});
}

void queue_lanes::unfile_loaded(turn& t, lane_record& lane, const entry_card& c) {
  unfile(t, lane, c);
  lane.loaded = std::max(lane.loaded, c.order + 1);
}

later_removals queue_lanes::removals_since(std::uint64_t seen) const {
  if (seen < record.forgotten_removal) return {seen, false};
  later_removals out{seen};
  for (auto it = removals_.upper_bound(seen); it != removals_.end(); ++it)
    out.ids.insert(out.ids.end(), it->second.ids.begin(), it->second.ids.end());
  std::ranges::sort(out.ids);
  return out;
}

void queue_lanes::note_removal(turn& t, std::uint64_t id) {
  if (t.removal == 0) {
    t.removal = tick(t);
    removals_.emplace(t.removal, queue_removal{record.name, t.removal, t.lived});
    changed_removals_.added(t.removal);
  }
  removals_.at(t.removal).ids.push_back(id);
  ++removed_ids_;
}

void queue_lanes::forget_removals(wall_time before, std::size_t max_ids) {
  while (!removals_.empty() && (removals_.begin()->second.time < before || removed_ids_ > max_ids)) {
    const auto oldest = removals_.extract(removals_.begin());
    record.forgotten_removal = oldest.key();
    removed_ids_ -= oldest.mapped().ids.size();
    changed_removals_.removed(oldest.key());
  }
}

std::optional<wall_time> queue_lanes::last_removal() const {
  return removals_.empty() ? std::nullopt : std::optional(removals_.rbegin()->second.time);
}

// The card cannot be skipped, because it may have returned to the lane before the leader read it.
void queue_lanes::cut_at_removed(queue_load& load) const {
  const auto removals = removals_since(load.seen);
  const auto first = std::ranges::find_if(load.cards, [&](const entry_card& c) { return removals.may_include(c.id); });
  if (first == load.cards.end()) return;
  load.next = first->order;
  load.cards.erase(first, load.cards.end());
}

// A busy lane is loaded all the time. That concerns only the cards at its front.
bool queue_lanes::is_still_filed(const entry_card& c, const later_removals& since) const {
  const auto* lane = find_lane(lane_of(c));
  return lane != nullptr && lane->removed <= since.seen && !since.may_include(c.id) &&
         (lane->shrunk <= since.seen || c.order >= lane->loaded);
}

bool queue_lanes::extract_filed(turn& t, const entry_card& c) {
  auto* lane = change_lane(lane_of(c));
  if (lane == nullptr || lane->count == 0) return false;
  unfile(t, *lane, c);
  if (t.level >= level_with::exact_removals)
    note_removal(t, c.id);
  else
    lane->shrunk = lane->removed = tick(t);
  lane->blocked = false;
  if (c.place == entry_place::behind)
    if (const auto g = groups_.find(c.group); g->second.head == 0) on_headless(g);
  return true;
}

void queue_lanes::evict(turn& t, const entry_card& c) {
  unfile_loaded(t, record.finished, c);
  record.finished.shrunk = tick(t);
}

// ---- loads ---------------------------------------------------------------------------------------------------------

// Only loads and removals take cards from the disk, and each leaves its mark: without one the cards are still there.
bool queue_lanes::load(turn& t, queue_load&& c) {
  auto* lane = change_lane(c.lane);
  if (lane == nullptr || lane->count < c.cards.size()) return false;
  if (lane->shrunk > c.seen && t.max.bug != planted_bug::stale_load) return false;
  if (std::ranges::any_of(c.cards, [&](const auto& card) { return cards_.contains(card.id); })) return false;
  lane->shrunk = tick(t);
  if (c.lane.place == entry_place::line)
    load_line(t, *lane, std::move(c.cards));
  else if (c.lane.place == entry_place::behind)
    load_group(t, groups_.find(c.lane.group), std::move(c.cards));
  else
    load_delayed(t, *lane, std::move(c));
  return true;
}

void queue_lanes::load_line(turn& t, lane_record& line, std::vector<entry_card>&& cards) {
  for (auto& c : cards) {
    line.blocked = !may_begin(c, t.max);
    if (line.blocked && t.level >= level_with::queue_quotas) line.blocked_due = c.due;
    if (line.blocked) return;
    unfile_loaded(t, line, c);
    line.from = c.order + 1;
    admit(t, std::move(c));
  }
}

void queue_lanes::load_group(turn& t, groups::iterator it, std::vector<entry_card>&& cards) {
  auto& g = it->second;
  for (auto& c : cards) {
    note_blocked_due(t, g.behind, c);
    if (g.head != 0 && behind_ >= t.max.behind_cards) return;
    unfile_loaded(t, g.behind, c);
    if (g.head == 0) {
      g.head = c.id;
      headless_.erase({g.behind.from, it->first});
      c.place = entry_place::line;
    }
    g.behind.from = c.order + 1;
    keep(std::move(c));
  }
}

// Cards become later in any order. Those that did since the leader read may stand before what it saw next.
void queue_lanes::load_delayed(turn& t, lane_record& lane, queue_load&& c) {
  const bool is_scheduled = c.lane.place == entry_place::scheduled;
  const auto lowest = std::exchange(is_scheduled ? record.scheduled_lowest : record.later_lowest, ~0ull);
  auto next = (is_scheduled ? record.scheduled_grown : record.later_grown) > c.seen ? std::min(c.next, lowest) : c.next;
  for (auto& card : c.cards) {
    if (is_scheduled) card.due = card.due_stamp - t.leapt();
    if (card.due > t.lived) {
      next = std::min(next, card.order);
      break;
    }
    unfile_loaded(t, lane, card);
    arrive(t, std::move(card));
  }
  lane.from = next;
}

bool queue_lanes::is_short(std::size_t priority, const limits& max) const {
  const auto& line = record.lines[priority];
  return line.count > 0 && lines_[priority].size() <= max.line_cards / 2 &&
         (!line.blocked || groups_.size() < max.groups);
}

bool queue_lanes::wants_load(const limits& max) const {
  for (std::size_t p = 0; p < priorities; ++p)
    if (is_short(p, max)) return true;
  return !headless_.empty();
}

std::vector<wanted_load> queue_lanes::wanted_loads(const limits& max, std::size_t most_groups) const {
  std::vector<wanted_load> out;
  for (auto p = priorities; p-- > 0;) {
    if (!is_short(p, max)) continue;
    const auto room = max.line_cards - lines_[p].size();
    out.push_back({{entry_place::line, static_cast<std::uint8_t>(p)},
                   record.lines[p].from,
                   record.lines[p].blocked ? std::min(room, max.groups - groups_.size()) : room});
  }
  for (auto g = headless_.begin(); g != headless_.end() && most_groups-- > 0; ++g)
    out.push_back({{entry_place::behind, 0, g->second}, g->first, std::min(max.group_cards + 1, max.line_cards)});
  return out;
}

// ---- what stands there ---------------------------------------------------------------------------------------------

const entry_card* queue_lanes::find(std::uint64_t id) const {
  const auto it = cards_.find(id);
  return it == cards_.end() ? nullptr : &it->second;
}

std::uint64_t queue_lanes::due() const {
  std::uint64_t n = headless_.size();
  for (std::size_t p = 0; p < priorities; ++p) n += lines_[p].size() + record.lines[p].count;
  return n;
}

std::optional<wall_time> queue_lanes::due_since() const {
  std::optional<wall_time> oldest;
  for (const auto& line : lines_)
    if (!line.empty() && (!oldest || line.begin()->first < *oldest)) oldest = line.begin()->first;
  for (const auto& line : record.lines)
    if (line.blocked && line.blocked_due != wall_time() && (!oldest || line.blocked_due < *oldest))
      oldest = line.blocked_due;
  return oldest;
}

std::optional<blocked_group> queue_lanes::longest_blocked() const {
  std::optional<blocked_group> oldest;
  for (const auto& [name, g] : groups_) {
    if (g.head == 0 || (g.next.empty() && g.behind.count == 0)) continue;
    const auto since = g.next.empty() ? g.behind.blocked_due : find(g.next.begin()->second)->due;
    if (since != wall_time() && (!oldest || since < oldest->since)) oldest = blocked_group{name, g.head, since};
  }
  return oldest;
}

// ---- storage -------------------------------------------------------------------------------------------------------

void queue_lanes::restore(const queue_group& r) { groups_[r.name] = {r.head, r.behind}; }

void queue_lanes::restore(const queue_removal& r) {
  if (removals_.emplace(r.clock, r).second) removed_ids_ += r.ids.size();
}

void queue_lanes::restored() {
  for (const auto& [id, c] : cards_) link(c);
  for (const auto& [name, g] : groups_)
    if (g.head == 0) headless_.emplace(g.behind.from, name);
}

void queue_lanes::collect(std::vector<write>& out) {
  changed_groups_.drain([&](const std::string& name) {
    const auto it = groups_.find(name);
    if (it == groups_.end()) return void(out.emplace_back(erase{key_of(queue_group{record.name, name})}));
    out.emplace_back(put{queue_group{record.name, name, it->second.head, it->second.behind}});
  });
  changed_removals_.drain([&](std::uint64_t clock) {
    if (const auto it = removals_.find(clock); it != removals_.end()) return void(out.emplace_back(put{it->second}));
    out.emplace_back(erase{key_of(queue_removal{record.name, clock})});
  });
  changed_cards_.drain([&](std::uint64_t id) {
    const auto* c = find(id);
    if (c != nullptr) return void(out.emplace_back(put{filed_card{record.name, filing::in_memory, *c}}));
    out.emplace_back(erase{key_of(filed_card{record.name, filing::in_memory, {.id = id}})});
  });
}

void queue_lanes::add_to(digest_builder& d) const {
  d.add(record);
  for (const auto& [name, g] : groups_) d.add(queue_group{record.name, name, g.head, g.behind});
  for (const auto& [id, c] : cards_) d.add(c);
  for (const auto& [clock, removal] : removals_) d.add(removal);
}

}  // namespace coterie::machine
