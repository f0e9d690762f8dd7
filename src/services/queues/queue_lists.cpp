#include "services/queues/queue_lists.hpp"

#include <algorithm>
#include <utility>

#include "base/sort.hpp"
#include "machine/check.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_pages = 32;  // at a time
constexpr std::size_t max_page_entries = 1'000, max_page_bytes = 8u << 20;
}  // namespace

void queue_lists::list(call_id id, const wire::list_queues& wanted, const replica& r) {
  wire::queue_list out;
  if (wanted.queue.empty()) {
    for (const auto& [name, q] : queues_in(r.machine()).all()) out.queues.push_back(described(q, r));
  } else if (auto ok = machine::check_queue(wanted.queue); !ok) {
    return ctx_.reply(id, ok.error());
  } else if (const auto* q = queues_in(r.machine()).find(wanted.queue)) {
    out.queues.push_back(described(*q, r));
    out.queues.back().here = work_.running(wanted.queue);
    out.queues.back().workers = workers_of(*q);
  }
  ctx_.reply(id, std::move(out));
}

void queue_lists::begin_aside(call_id id, const wire::list_aside& wanted, replica& r) {
  if (auto ok = machine::check_queue(wanted.queue); !ok) return ctx_.reply(id, ok.error());
  if (wanted.max == 0 || wanted.after == ~0ull) return ctx_.reply(id, wire::entry_list{});
  if (pages_.size() >= max_pages)
    return ctx_.refuse(id, errc::limit, "too many queue listings are in progress on this node: try again later");
  pages_[id] = {wanted.queue};
  r.save_state();
  const machine::lane_name aside{machine::entry_place::aside};
  begin(id, machine::lane_key(wanted.queue, aside, wanted.after + 1), machine::lane_key(wanted.queue, aside, ~0ull),
        std::min<std::size_t>(wanted.max, max_page_entries));
}

void queue_lists::begin_history(call_id id, const wire::get_entry_history& wanted, replica& r) {
  if (auto ok = machine::check_queue(wanted.queue); !ok) return ctx_.reply(id, ok.error());
  if (history_reads_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many reads are pending on this node: try again later");
  r.save_state();
  const auto number = ctx_.fresh_read(*this);
  history_reads_[number] = id;
  ctx_.emit(read{.id = number,
                 .from = machine::attempt_key(wanted.queue, wanted.id, 0),
                 .to = machine::attempt_key(wanted.queue, wanted.id, ~0u),
                 .max_items = ctx_.opt->limits.attempts_kept});
}

read_id queue_lists::begin(call_id id, bytes from, bytes to, std::size_t max) {
  const auto number = ctx_.fresh_read(*this);
  reads_[number] = id;
  ctx_.emit(read{.id = number, .from = std::move(from), .to = std::move(to), .max_items = max});
  return number;
}

void queue_lists::read_texts(call_id id, page& p, const read_done& cards) {
  p.has_cards = true;
  p.out.more = cards.more;
  std::size_t size = 0;
  for (const auto& row : cards.items) {
    auto filed = record_in<machine::filed_card>(row);
    if (!filed) continue;
    if (size >= max_page_bytes) return void(p.out.more = true);
    size += filed->card.size;
    const auto entry = p.out.next = filed->card.id;
    p.unread[begin(id, machine::text_key(p.queue, entry), machine::text_key(p.queue, entry + 1), 1)] =
        std::move(filed->card);
  }
}

void queue_lists::on_read(const read_done& r) {
  if (const auto asked = history_reads_.extract(r.id)) {
    wire::entry_history out;
    for (const auto& row : r.items)
      if (auto attempt = record_in<machine::entry_attempt>(row)) out.attempts.push_back(std::move(*attempt));
    return ctx_.reply(asked.mapped(), std::move(out));
  }
  const auto call = reads_.extract(r.id);
  if (!call) return;
  const auto it = pages_.find(call.mapped());
  if (it == pages_.end()) return;
  auto& p = it->second;
  if (!p.has_cards) {
    read_texts(it->first, p, r);
  } else if (const auto card = p.unread.extract(r.id); !r.items.empty()) {  // else it was removed meanwhile
    if (auto text = record_in<machine::entry_text>(r.items.front()))
      p.out.entries.push_back(entry_of(card.mapped(), std::move(*text)));
  }
  if (!p.unread.empty()) return;
  sort_by(p.out.entries, &wire::queue_entry::id);
  ctx_.reply(it->first, std::move(p.out));
  pages_.erase(it);
}

}  // namespace coterie::engine
