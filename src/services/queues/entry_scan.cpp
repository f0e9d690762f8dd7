#include "services/queues/entry_scan.hpp"

#include <algorithm>

#include "base/ascii.hpp"
#include "kernel/rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t chunk_cards = 1'000, scan_page_bytes = 4u << 20, rows_per_fetch = 64;

/// The rows of one or more adjacent lanes on the disk.
struct lane_rows {
  machine::entry_states states = 0;  ///< Each of the cards has one of these.
  std::uint64_t count = 0;
  bytes from, to;
};

/// Returns ranges that together contain each card on the disk once.
std::vector<lane_rows> lanes_on_disk(const machine::queue& q) {
  using place = machine::entry_place;
  using state = machine::entry_state;
  const auto& r = q.record();
  std::vector<lane_rows> all;
  std::uint64_t listed = 0;
  const auto add = [&](const machine::lane_name& name, machine::entry_states states) {
    const auto& lane = *q.lanes().find_lane(name);
    if (lane.count == 0) return;
    listed += lane.count;
    all.push_back(
        {states, lane.count, machine::lane_key(r.name, name, lane.from), machine::lane_key(r.name, name, ~0ull)});
  };
  for (std::uint8_t priority = 0; priority < machine::priorities; ++priority)
    add({place::line, priority}, bit_of(state::ready));
  add({place::later}, bit_of(state::delayed));
  add({place::scheduled}, bit_of(state::delayed));
  add({place::aside}, bit_of(state::dead));
  // Each group has its own lane, and all of them have the priority 0. `entries` does not count finished entries.
  if (const auto blocked = r.entries - q.lanes().in_memory().size() - listed; blocked != 0)
    all.push_back({bit_of(state::blocked), blocked, machine::lane_key(r.name, {place::behind, 0}, 0),
                   machine::lane_key(r.name, {place::behind, 1}, 0)});
  add({place::finished}, bit_of(state::completed) | bit_of(state::cancelled) | bit_of(state::expired));
  return all;
}

bool matches_card(const wire::entry_filter& f, const machine::entry_card& c) {
  return (f.states & bit_of(machine::state_of(c))) != 0 && (!f.failed || !c.error.empty()) &&
         (f.group.empty() || f.group == c.group);
}

/// The search text is in lower case.
bool has_search_text(const wire::entry_filter& f, std::initializer_list<const std::string*> fields) {
  return std::ranges::any_of(fields, [&](const auto* text) { return lowered(*text).find(f.search) != text->npos; });
}

bool matches_type(const wire::entry_filter& f, const machine::entry_text& t) {
  return f.type.empty() || f.type == t.type;
}

bool matches_text(const wire::entry_filter& f, const machine::entry_card& c, const machine::entry_text& t) {
  return matches_type(f, t) &&
         (f.search.empty() || has_search_text(f, {&t.type, &t.message, &t.key, &c.group, &c.error, &c.details.worker}));
}

// Stacks are left out, because they quote source code that has nothing to do with the error.
bool matches_failure(const wire::entry_filter& f, const read_done& r) {
  const auto attempt = r.items.empty() ? std::nullopt : record_in<machine::entry_attempt>(r.items.front());
  return attempt && std::ranges::any_of(attempt->failure, [&](const auto& part) {
           return has_search_text(f, {&part.type, &part.message});
         });
}
}  // namespace

entry_scan::entry_scan(query q, instant end_by) : query_(std::move(q)), end_by_(end_by), unread_(query_.filter.range) {
  query_.filter.search = lowered(query_.filter.search);
}

wire::entry_range entry_scan::rest_from(std::uint64_t id) const {
  return query_.descending ? wire::entry_range{unread_.after, id + 1} : wire::entry_range{id - 1, unread_.before};
}

std::vector<read_id> entry_scan::advance(context& ctx, disk_reader& owner, replica& r) {
  while (found_.size() < query_.max && found_bytes_ < scan_page_bytes) {
    const bool is_late = has_progressed_ && ctx.now.steady >= end_by_;
    if (!candidates_.empty()) {
      if (lacks_text(candidates_.front())) return is_late ? std::vector<read_id>() : fetch_texts(ctx, owner);
      if (lacks_failure(candidates_.front())) return is_late ? std::vector<read_id>() : fetch_failures(ctx, owner);
      if (candidates_.front().lacks_result) return is_late ? std::vector<read_id>() : fetch_results(ctx, owner);
      consider(std::move(candidates_.front()));
      candidates_.pop_front();
      has_progressed_ = true;
      continue;
    }
    const auto* q = queues_in(r.machine()).find(query_.queue);
    if (q == nullptr) unread_ = {0, 0};
    if (q == nullptr || unread_.empty() || is_late) break;
    begin_chunk(ctx, owner, r, *q);
    if (!card_reads_.empty()) return card_reads_;
    finish_chunk();
  }
  return {};
}

// ---- cards ---------------------------------------------------------------------------------------------------------

void entry_scan::begin_chunk(context& ctx, disk_reader& owner, replica& r, const machine::queue& q) {
  if (found_.empty()) seen_ = q.record().clock;
  r.save_state();
  chunk_ = unread_;
  const auto& cards = q.lanes().in_memory();
  for (auto low = cards.upper_bound(chunk_.after), high = cards.lower_bound(chunk_.before); low != high;) {
    const auto& card = (query_.descending ? --high : low++)->second;
    if (matches_card(query_.filter, card)) candidates_.push_back({card});
    if (candidates_.size() < chunk_cards) continue;
    end_chunk_at(card.id);
    break;
  }
  const auto states = query_.filter.states;
  // The lane of the dead letters is also sorted by id.
  const bool only_dead = states == bit_of(machine::entry_state::dead);
  if (!only_dead && may_read_lanes_ && read_lanes(ctx, owner, q)) return;
  const auto key = [&](std::uint64_t id) {
    return only_dead ? machine::lane_key(query_.queue, {machine::entry_place::aside}, id)
                     : machine::card_key(query_.queue, id);
  };
  ctx.emit(read{.id = card_reads_.emplace_back(ctx.fresh_read(owner)),
                .from = key(chunk_.after + 1),
                .to = key(chunk_.before),
                .max_items = chunk_cards,
                .reverse = query_.descending});
}

/// Starts to read the whole lanes of the wanted states, and returns true, if they are small and that saves work.
bool entry_scan::read_lanes(context& ctx, disk_reader& owner, const machine::queue& q) {
  auto lanes = lanes_on_disk(q);
  const auto is_wanted = [&](const lane_rows& l) { return (l.states & query_.filter.states) != 0; };
  std::uint64_t all_rows = 0, wanted_rows = 0;
  for (const auto& l : lanes) {
    all_rows += l.count;
    if (is_wanted(l)) wanted_rows += l.count;
  }
  if (wanted_rows > chunk_cards || 2 * wanted_rows > std::min(all_rows, chunk_.before - chunk_.after - 1)) return false;
  if (wanted_rows != 0) awaited_lane_rows_ = wanted_rows;
  for (auto& l : lanes)
    if (is_wanted(l))
      ctx.emit(read{.id = card_reads_.emplace_back(ctx.fresh_read(owner)),
                    .from = std::move(l.from),
                    .to = std::move(l.to),
                    .max_items = l.count});
  return true;
}

void entry_scan::on_cards(const read_done& r) {
  const bool from_lanes = awaited_lane_rows_.has_value();
  for (const auto& row : r.items) {
    auto filed = record_in<machine::filed_card>(row);
    if (!filed) continue;
    if (r.more && !from_lanes) end_chunk_at(filed->card.id);
    if (!matches_card(query_.filter, filed->card)) continue;
    const bool lacks_result =
        from_lanes && query_.wanted == detail::all && machine::state_of(filed->card) == machine::entry_state::completed;
    candidates_.push_back({.card = std::move(filed->card), .is_filed = true, .lacks_result = lacks_result});
  }
  if (from_lanes) *awaited_lane_rows_ -= r.items.size();
  if (!card_reads_.empty()) return;
  if (std::exchange(awaited_lane_rows_, std::nullopt).value_or(0) == 0) return finish_chunk();
  // The lanes were too large for their reads, so the chunk begins again, and is read by id.
  may_read_lanes_ = false;
  candidates_.clear();
}

void entry_scan::end_chunk_at(std::uint64_t id) {
  chunk_ = query_.descending ? wire::entry_range{id - 1, chunk_.before} : wire::entry_range{chunk_.after, id + 1};
}

void entry_scan::finish_chunk() {
  std::erase_if(candidates_, [&](const match& m) { return m.card.id <= chunk_.after || m.card.id >= chunk_.before; });
  const auto precedes = [&](const match& a, const match& b) {
    return query_.descending ? a.card.id > b.card.id : a.card.id < b.card.id;
  };
  // The cards from memory come first and are sorted. Those from the disk are sorted unless they are from lanes.
  const auto filed = std::ranges::find_if(candidates_, &match::is_filed);
  if (!std::is_sorted(filed, candidates_.end(), precedes)) std::sort(filed, candidates_.end(), precedes);
  std::inplace_merge(candidates_.begin(), filed, candidates_.end(), precedes);
  unread_ = rest_from(query_.descending ? chunk_.after : chunk_.before);
  has_progressed_ = has_progressed_ || candidates_.empty();
}

void entry_scan::on_read(const read_done& r) {
  if (const auto asked = failure_reads_.extract(r.id)) {
    candidates_[asked.mapped()].has_cause = matches_failure(query_.filter, r);
    return;
  }
  if (const auto asked = result_reads_.extract(r.id)) {
    auto& m = candidates_[asked.mapped()];
    auto filed = r.items.empty() ? std::nullopt : record_in<machine::filed_card>(r.items.front());
    if (filed) m.card.details.result = std::move(filed->card.details.result);
    m.is_gone = m.is_gone || !filed;
    m.lacks_result = false;
    return;
  }
  if (std::erase(card_reads_, r.id) != 0) return on_cards(r);
  if (const auto missing = texts_.on_read(r); !missing.empty())
    for (auto& m : candidates_) m.is_gone = m.is_gone || std::ranges::binary_search(missing, m.card.id);
}

// ---- texts ---------------------------------------------------------------------------------------------------------

/// Returns how many of the first candidates may be needed to fill the page.
std::size_t entry_scan::needed_candidates() const {
  return std::min(candidates_.size(), searches_texts() ? chunk_cards : query_.max - found_.size());
}

bool entry_scan::lacks_text(match& m) {
  if (m.is_gone || (query_.wanted == detail::none && !searches_texts())) return false;
  if (!m.text) m.text = texts_.take(m.card.id);
  return !m.text;
}

std::vector<read_id> entry_scan::fetch_texts(context& ctx, disk_reader& owner) {
  const auto count = needed_candidates();
  std::vector<const machine::entry_card*> cards;
  for (std::size_t i = 0, size = 0; i < count && size < scan_page_bytes; size += candidates_[i++].card.size)
    if (lacks_text(candidates_[i])) cards.push_back(&candidates_[i].card);
  return texts_.fetch(ctx, owner, query_.queue, std::move(cards));
}

/// Returns true if only the entry's last failure can still make it match, and that has not been read.
bool entry_scan::lacks_failure(match& m) {
  const auto& f = query_.filter;
  return !f.search.empty() && !m.has_cause && m.card.details.failures != 0 && !m.card.error.empty() && !m.is_gone &&
         !lacks_text(m) && matches_type(f, *m.text) && !matches_text(f, m.card, *m.text);
}

std::vector<read_id> entry_scan::fetch_failures(context& ctx, disk_reader& owner) {
  std::vector<read_id> started;
  for (std::size_t i = 0; i < std::min(candidates_.size(), rows_per_fetch); ++i) {
    if (!lacks_failure(candidates_[i])) continue;
    const auto& card = candidates_[i].card;
    failure_reads_[started.emplace_back(ctx.fresh_read(owner))] = i;
    ctx.emit(read{.id = started.back(),
                  .from = machine::attempt_key(query_.queue, card.id, card.details.failures - 1),
                  .to = machine::attempt_key(query_.queue, card.id, card.details.failures),
                  .max_items = 1});
  }
  return started;
}

std::vector<read_id> entry_scan::fetch_results(context& ctx, disk_reader& owner) {
  std::vector<read_id> started;
  for (std::size_t i = 0; i < std::min(needed_candidates(), rows_per_fetch); ++i) {
    if (!candidates_[i].lacks_result) continue;
    const auto id = candidates_[i].card.id;
    result_reads_[started.emplace_back(ctx.fresh_read(owner))] = i;
    ctx.emit(read{.id = started.back(),
                  .from = machine::card_key(query_.queue, id),
                  .to = machine::card_key(query_.queue, id + 1),
                  .max_items = 1});
  }
  return started;
}

void entry_scan::consider(match&& m) {
  if (m.is_gone || (m.text && !m.has_cause.value_or(false) && !matches_text(query_.filter, m.card, *m.text))) return;
  if (query_.wanted == detail::all) {
    found_bytes_ += m.card.size;
  } else {
    std::string().swap(m.card.details.result);
    if (m.text) std::string().swap(m.text->message);
  }
  found_.push_back(std::move(m));
}

}  // namespace coterie::engine
