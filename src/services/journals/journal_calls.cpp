#include "services/journals/journal_calls.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "kernel/rows.hpp"
#include "machine/check.hpp"
#include "machine/machine.hpp"
#include "services/journals/id_ranges.hpp"
#include "services/journals/index_history.hpp"
#include "services/journals/journals.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t batch_bytes = 8u << 20;
constexpr std::size_t max_callers = 1'000, max_consumers = 1'000;
constexpr std::size_t first_blocks = 2;  // then as many as these let expect
constexpr std::uint64_t whole_gap = ~0ull;

std::string_view journal_of(std::string_view place) { return place.substr(0, place.find('/')); }
bool is_named(std::string_view place) { return place.find('/') != place.npos; }

failure no_cursor(const std::string& journal, const std::string& consumer) {
  return {errc::not_found, fmt::format("the journal {} has no {} on this node", journal,
                                       consumer.empty() ? "default cursor" : "consumer " + consumer)};
}

/// Returns the id of the journal's last entry. For an index, a missing journal may be any of the removed ones.
std::uint64_t last_for(const wire::read_journal& r, const machine::machine& m) {
  if (const auto* j = journals_in(m).find(r.journal)) return j->last;
  return r.for_index ? m.globals().removed.last_journal_id : 0;
}

/// Returns the position that includes every entry of the journal. For an index, it also names the cluster's history.
/// Any reader may continue from the position of an index.
std::uint64_t end_for(const wire::read_journal& r, const machine::machine& m) {
  const auto start = machine::history_start(m.globals());
  return std::max(last_for(r, m), r.for_index || r.after == start ? start : 0);
}

/// Returns true if the reader has seen entries of another cluster, such as those that a restore has lost.
bool is_foreign(const wire::read_journal& r, const machine::machine& m) {
  return machine::is_skipped(r.after, m.globals()) && r.after != machine::history_start(m.globals());
}

}  // namespace

journal_calls::journal_calls(context& c, disk_queue& d, std::optional<replica>& r, const index_history& h,
                             cursor_map cursors)
    : ctx_(c), disk_(d), replica_(r), history_(h), cursors_(std::move(cursors)) {
  cursors_.erase(std::string(index_history::move_record));
  std::erase_if(cursors_, [](const auto& x) { return x.first.starts_with('/'); });  // These belong to cursor_rewinds.
  named_ = static_cast<std::size_t>(std::ranges::count_if(cursors_, [](const auto& x) { return is_named(x.first); }));
}

result<std::string> journal_calls::place_of(const std::string& journal, const std::string& consumer) {
  if (auto ok = machine::check_journal(journal); !ok) return tl::unexpected(ok.error());
  if (consumer.empty()) return journal;
  if (auto ok = machine::check_journal(consumer, "consumer"); !ok) return tl::unexpected(ok.error());
  return journal + "/" + consumer;
}

std::pair<std::string_view, std::string_view> journal_calls::parts_of(std::string_view place) {
  const auto journal = journal_of(place);
  return {journal, place.substr(std::min(journal.size() + 1, place.size()))};
}

cursor journal_calls::at(std::string_view place) const {
  const auto it = cursors_.find(place);
  return it == cursors_.end() ? cursor{} : it->second;
}

std::uint64_t journal_calls::left(std::string_view place, const machine::journal_record* j) const {
  return j == nullptr ? 0 : std::min(j->count, j->total - std::min(at(place).ordinal, j->total));
}

bool journal_calls::is_ahead(const std::string& journal, const std::string& consumer, const machine::machine& m) const {
  const auto place = place_of(journal, consumer);
  const auto* j = journals_in(m).find(journal);
  return place && at(*place).id > (j == nullptr ? 0 : j->last);
}

bool journal_calls::is_ahead(const wire::read_journal& r, const machine::machine& m) {
  return r.after != wire::from_now && r.after > end_for(r, m);
}

// ---- reading -------------------------------------------------------------------------------------------------------

void journal_calls::read_entries(reading r, replica& rep) {
  const auto* j = journals_in(rep.machine()).find(r.journal);
  // The oldest block may hold entries that were removed.
  if (j != nullptr) {
    r.trimmed = j->trimmed;
    r.from = std::max(r.from, j->trimmed + 1);
  }
  r.max = std::clamp<std::size_t>(r.max, 1, 10'000);
  if (j != nullptr && read_from_memory(r, *j, rep)) return;
  rep.save_state();
  read_on(std::move(r));
}

bool journal_calls::read_from_memory(reading& r, const machine::journal_record& j, replica& rep) {
  // Other readers rely on finding the same entries after a power loss, even without a quorum.
  const bool is_consumer = r.asked ? r.asked->wait && !r.asked->for_index : !r.place.empty();
  if (!is_consumer || rep.installing()) return false;
  auto found = journals_in(rep.machine()).recent().read(j, r.from, r.max);
  if (!found || exceeds_max_bytes(r, *found)) return false;
  r.found = std::move(*found);
  from_memory_.push_back(std::move(r));
  rep.after_commit_is_logged([this] { answer_from_memory(); });
  return true;
}

bool journal_calls::answer_from_memory() {
  if (from_memory_.empty()) return false;
  auto r = std::move(from_memory_.front());
  from_memory_.pop_front();
  answer(std::move(r), *replica_);
  return true;
}

bool journal_calls::exceeds_max_bytes(const reading& r, const std::vector<machine::journal_entry>& found) {
  return r.asked && r.asked->max_bytes != 0 && wire::response_size(found) > r.asked->max_bytes;
}

void journal_calls::read_on(reading r) {
  const auto missing = r.max - r.found.size();
  const std::size_t allowed = r.asked && r.asked->max_bytes != 0 ? r.asked->max_bytes : batch_bytes;
  const auto id = ctx_.fresh_read(*this);
  ctx_.emit(coterie::engine::read{.id = id,
                                  .in = disk::space::state,
                                  .from = machine::entry_key(r.journal, r.from),
                                  .to = machine::entry_key(r.journal, ~0ull),
                                  .max_items = r.found.empty() ? first_blocks : missing * r.blocks / r.found.size() + 1,
                                  .max_bytes = std::min(allowed, batch_bytes - r.bytes)});
  reads_.emplace(id, std::move(r));
}

void journal_calls::peek(call_id id, const wire::peek_journal& p, const wire::as_of& now, replica& rep) {
  const auto place = place_of(p.journal, p.consumer);
  if (!place) return ctx_.reply(id, place.error());
  read_entries({.call = id, .journal = p.journal, .from = at(*place).id + 1, .max = p.max, .as_of = now}, rep);
}

void journal_calls::count(call_id id, const wire::count_journal& c, const wire::as_of& now, const replica& rep) {
  const auto place = place_of(c.journal, c.consumer);
  if (!place) return ctx_.reply(id, place.error());
  const auto* j = journals_in(rep.machine()).find(c.journal);
  ctx_.reply(id, wire::journal_counts{left(*place, j), j == nullptr ? 0 : j->count, at(*place).id, now,
                                      j == nullptr ? 0 : j->last, machine::own_range_of(ctx_.cluster)});
}

void journal_calls::read(call_id id, wire::read_journal r, replica& rep) {
  if (auto ok = machine::check_journal(r.journal); !ok) return ctx_.reply(id, ok.error());
  if (r.max < 1 || r.max > 10'000) return ctx_.refuse(id, errc::limit, "the batch size must be 1 to 10000 entries");
  const auto* j = journals_in(rep.machine()).find(r.journal);
  const auto last = last_for(r, rep.machine());
  const auto requested = r.after == wire::from_now ? 0 : r.after;
  const auto end = end_for(r, rep.machine());
  wire::entries none;
  none.trimmed = j == nullptr ? 0 : j->trimmed_for(requested);
  if (r.after == wire::from_now) {
    r.after = end;
    none.replaying = r.for_index && none.trimmed < history_.first_valid_position();
  } else if (r.for_index) {
    const bool may_be_removed = j == nullptr && r.after != 0 && r.after < last;
    none.gap =
        may_be_removed || is_foreign(r, rep.machine()) || (!r.replaying && r.after < history_.first_valid_position());
  }
  none.gap = none.gap || r.after > end;  // the cluster was restored or replaced
  if (r.after == 0 && (j == nullptr || j->count == 0)) r.after = last;
  if (!none.gap && r.after < last)
    return read_entries({.call = id, .journal = r.journal, .from = r.after + 1, .max = r.max, .asked = r}, rep);
  if (!none.gap && r.wait && !r.replaying) return void(readers_.emplace(id, std::move(r)));
  none.next = none.gap ? last : r.after;
  reply_page(id, r, std::move(none));
}

// A replay needs no proof until it has delivered every entry from before the first valid position.
void journal_calls::reply_page(call_id id, const wire::read_journal& r, wire::entries page) {
  if (r.for_index) page.history = machine::own_range_of(ctx_.cluster);
  if (r.replaying && !page.gap) {
    const auto first_valid = history_.first_valid_position();
    if (page.behind == 0) page.next = std::max(page.next, first_valid);
    page.replaying = page.next < first_valid;
  }
  ctx_.reply(id, std::move(page));
}

// ---- processing ----------------------------------------------------------------------------------------------------

bool journal_calls::has_room(call_id id, const std::string& place) {
  if (!is_named(place) || cursors_.contains(place)) return true;
  const auto begun = std::ranges::count_if(
      queues_, [&](const auto& q) { return is_named(q.first) && q.first != place && !cursors_.contains(q.first); });
  if (named_ + static_cast<std::size_t>(begun) < max_consumers) return true;
  ctx_.refuse(id, errc::limit,
              fmt::format("this node has reached its limit of {} consumers: remove an unused one", max_consumers));
  return false;
}

void journal_calls::begin(call_id id, const wire::begin_process& b, replica& rep) {
  const auto place = place_of(b.journal, b.consumer);
  if (!place) return ctx_.reply(id, place.error());
  if (b.max < 1 || b.max > 10'000) return ctx_.refuse(id, errc::limit, "the batch size must be 1 to 10000 entries");
  if (!has_room(id, *place)) return;
  auto& q = queues_[*place];
  if (q.waiting.size() >= max_callers)
    return ctx_.refuse(
        id, errc::limit,
        fmt::format("{} callers are already waiting to process {}, which is the limit", max_callers, *place));
  q.waiting.emplace_back(id, b);
  if (!q.now) next(*place, rep);
}

bool journal_calls::is_unused(call_id id, const std::string& place) {
  if (!queues_.contains(place)) return true;
  ctx_.refuse(id, errc::unavailable, fmt::format("the consumer {} is processing entries: stop it first", place));
  return false;
}

// A new cursor starts at the oldest retained entry, so it has no gap.
std::optional<cursor_gap> journal_calls::gap_at(const std::string& place, const machine::machine& m) const {
  const auto it = cursors_.find(place);
  const auto [journal, consumer] = parts_of(place);
  return it == cursors_.end() ? std::nullopt : gap_after(it->second, journal, consumer, m);
}

bool journal_calls::pass_gap(const std::string& place, std::uint64_t upto, const machine::machine& m, call_id call,
                             std::uint64_t token) {
  const auto gap = upto == 0 ? std::nullopt : gap_at(place, m);
  if (!gap) return false;
  if (upto < gap->end) {
    if (upto <= at(place).id) return false;
    save(place, {upto, at(place).ordinal}, call, token);
  } else if (gap->past) {
    save(place, *gap->past, call, token);
  } else {
    erase_cursor(place, call, token);
  }
  return true;
}

void journal_calls::skip_gap(call_id id, const wire::skip_gap& s, const machine::machine& m) {
  const auto place = place_of(s.journal, s.consumer);
  if (!place) return ctx_.reply(id, place.error());
  if (!cursors_.contains(*place)) return ctx_.reply(id, no_cursor(s.journal, s.consumer));
  if (is_unused(id, *place) && !pass_gap(*place, whole_gap, m, id)) ctx_.reply(id, wire::done{});
}

bool journal_calls::start(const std::string& place, call_id id, const wire::begin_process& b, replica& rep) {
  pass_gap(place, b.handled_gap, rep.machine());
  auto gap = gap_at(place, rep.machine());
  if (gap && b.on_gap != wire::on_gap::deliver) {
    if (b.on_gap == wire::on_gap::pass) pass_gap(place, whole_gap, rep.machine());
    ctx_.reply(id, std::move(gap->report));
    return false;
  }
  queues_[place].now = turn{.call = id, .token = ++next_token_, .is_gap = gap.has_value()};
  if (gap) {
    // The range begins after the cursor even if the journal is gone, so that no client takes it for an earlier gap.
    const auto first_lost = gap->report.first;
    ctx_.reply(id, wire::journal_gap{next_token_, first_lost, std::max(gap->report.second, first_lost + 1)}, false);
    return true;
  }
  // From now on, the consumer is told of entries that expire, even if it never completes a batch. At the limit of
  // journals, a cursor that is older than its journal would look like one of a journal that was removed.
  if (!cursors_.contains(place)) {
    const auto& journals = journals_in(rep.machine());
    if (const auto* j = journals.find(b.journal))
      save(place, {0, j->total - j->count}, {});
    else if (journals.all().size() < rep.machine().max().journals)
      save(place, {}, {});
  }
  read_entries({.call = id, .journal = b.journal, .place = place, .from = at(place).id + 1, .max = b.max}, rep);
  return true;
}

void journal_calls::next(const std::string& place, replica& rep) {
  const auto it = queues_.find(place);
  if (it == queues_.end()) return;
  it->second.now.reset();
  for (auto& waiting = it->second.waiting; !waiting.empty();) {
    const auto [call, request] = std::move(waiting.front());
    waiting.pop_front();
    if (start(place, call, request, rep)) return;
  }
  queues_.erase(it);
}

void journal_calls::begin_stop() {
  for (auto& [place, q] : queues_)
    for (const auto& [call, request] : std::exchange(q.waiting, {}))
      ctx_.refuse(call, errc::closed, "the node is stopping: resume reading the journal after the node has restarted");
}

bool journal_calls::idle() const {
  return std::ranges::none_of(queues_, [](const auto& q) { return q.second.now.has_value(); });
}

bool journal_calls::take(reading& r, const disk::item& row) {
  auto block = record_in<machine::journal_block>(row);
  if (!block) return false;
  for (auto& e : block->entries)
    if (e.id >= r.from && r.found.size() < r.max) r.found.push_back(std::move(e));
  r.bytes += row.second.size();
  ++r.blocks;
  return true;
}

void journal_calls::on_read(const read_done& d) {
  auto found = reads_.extract(d.id);
  if (!found) return;
  auto& r = found.mapped();
  auto& rep = *replica_;
  for (const auto& row : d.items)
    if (!take(r, row)) {
      ctx_.log(log_level::error,
               fmt::format("an entry of {} cannot be decoded: the data on disk is damaged", r.journal));
      ctx_.refuse(r.call, errc::closed, fmt::format("an entry of {} cannot be decoded", r.journal));
      if (!r.place.empty()) next(r.place, rep);
      return;
    }
  if (exceeds_max_bytes(r, r.found))
    return ctx_.reply(r.call,
                      limit_failure(limit_kind::response_too_large,
                                    "the entries exceed the response size limit (max_bytes): request fewer entries"));
  if (!r.found.empty()) r.from = r.found.back().id + 1;
  // What was removed since the first blocks were read is a gap to be told: it begins the next batch.
  const auto* j = journals_in(rep.machine()).find(r.journal);
  const bool whole = j != nullptr && j->trimmed < r.from;
  if (d.more && whole && r.found.size() < r.max && r.bytes < batch_bytes) return read_on(std::move(r));
  answer(std::move(r), rep);
}

void journal_calls::answer(reading r, replica& rep) {
  if (r.asked) return answer_read(std::move(r), rep);
  wire::entries list{std::move(r.found), 0, r.as_of};
  if (r.place.empty()) return ctx_.reply(r.call, std::move(list));
  const auto q = queues_.find(r.place);
  if (q == queues_.end() || !q->second.now || q->second.now->call != r.call) return;  // cancelled meanwhile
  if (list.list.empty()) {
    ctx_.reply(r.call, std::move(list));
    return next(r.place, rep);
  }
  auto& t = *q->second.now;
  for (const auto& e : list.list) t.batch.push_back({e.id, e.ordinal});
  list.token = t.token;
  ctx_.reply(r.call, std::move(list), false);
}

void journal_calls::answer_read(reading r, replica& rep) {
  const auto* j = journals_in(rep.machine()).find(r.journal);
  // Something was removed meanwhile, and nobody can say whether before or after it was read.
  if (j == nullptr || j->trimmed != r.trimmed) return read(r.call, *r.asked, rep);
  wire::entries out{std::move(r.found)};
  out.next = out.list.empty() ? std::max(r.asked->after, j->trimmed) : out.list.back().id;
  out.behind = out.list.empty() ? 0 : j->total - out.list.back().ordinal;
  out.trimmed = j->trimmed_for(r.asked->after);
  out.gap = r.asked->after != 0 && (j->trimmed > r.asked->after || is_foreign(*r.asked, rep.machine()));
  reply_page(r.call, *r.asked, std::move(out));
}

void journal_calls::end(call_id id, const wire::end_process& e, replica& rep) {
  const auto place = place_of(e.journal, e.consumer);
  const auto q = place ? queues_.find(*place) : queues_.end();
  if (q == queues_.end() || !q->second.now || q->second.now->token != e.token)
    return ctx_.refuse(
        id, errc::bad_argument,
        fmt::format("no batch of {} with this token is being processed: request a new batch", e.journal));
  auto& t = *q->second.now;
  if (t.is_gap) {
    ctx_.reply(t.call, wire::done{});
    if (pass_gap(*place, e.cursor, rep.machine(), id, e.token)) return;
    ctx_.reply(id, wire::done{});
    return next(*place, rep);
  }
  const auto here = at(*place);
  if (e.cursor == 0 || e.cursor == here.id) {
    ctx_.reply(t.call, wire::done{});
    ctx_.reply(id, wire::done{});
    return next(*place, rep);
  }
  const auto p = std::find_if(t.batch.begin(), t.batch.end(), [&](const auto& x) { return x.id == e.cursor; });
  if (p == t.batch.end()) {
    // An id outside the batch is an error: nothing moves, and the batch is over (docs/services/journals.md).
    ctx_.reply(t.call, wire::done{});
    ctx_.refuse(
        id, errc::bad_argument,
        fmt::format(
            "entry id {} is outside the current batch ({} to {}), so the journal consumer's cursor was not moved",
            e.cursor, t.batch.front().id, t.batch.back().id));
    return next(*place, rep);
  }
  ctx_.reply(t.call, wire::done{});
  if (p->id < here.id) {  // it was reset meanwhile: that stays behind it
    ctx_.reply(id, wire::done{});
    return next(*place, rep);
  }
  save(*place, {p->id, p->ordinal}, id, e.token);
}

void journal_calls::save(const std::string& place, cursor c, call_id call, std::uint64_t token) {
  if (cursors_.insert_or_assign(place, c).second && is_named(place)) ++named_;
  disk::batch b{disk::put(disk::space::local, cursor_key(place), cursor_value(c))};
  disk_.write(std::move(b), true, [=, this] { on_saved(call, place, token); });
}

void journal_calls::on_saved(call_id call, const std::string& place, std::uint64_t token) {
  if (!call) return;
  ctx_.reply(call, wire::done{});
  const auto q = queues_.find(place);
  if (q != queues_.end() && q->second.now && token && q->second.now->token == token) next(place, *replica_);
}

void journal_calls::reset(call_id id, const wire::reset_journal& r, const replica& rep) {
  const auto place = place_of(r.journal, r.consumer);
  if (!place) return ctx_.reply(id, place.error());
  const auto* j = journals_in(rep.machine()).find(r.journal);
  if (j == nullptr) return ctx_.reply(id, wire::done{});
  if (has_room(id, *place)) save(*place, {j->last, j->total}, id);
}

// ---- consumers -----------------------------------------------------------------------------------------------------

void journal_calls::list(call_id id, const wire::list_consumers& l, const replica& rep) {
  if (auto ok = machine::check_journal(l.journal); !ok) return ctx_.reply(id, ok.error());
  const auto prefix = l.journal + "/";
  const auto* j = journals_in(rep.machine()).find(l.journal);
  wire::consumer_list out;
  for (auto c = cursors_.lower_bound(prefix); c != cursors_.end() && c->first.starts_with(prefix); ++c)
    out.consumers.push_back({c->first.substr(prefix.size()), c->second.id, left(c->first, j)});
  ctx_.reply(id, std::move(out));
}

void journal_calls::remove(call_id id, const wire::remove_consumer& r) {
  const auto place = place_of(r.journal, r.consumer);
  if (!place) return ctx_.reply(id, place.error());
  if (!is_unused(id, *place)) return;
  if (std::ranges::any_of(watchers_, [&](const auto& w) { return w.second.place == *place && !w.second.for_config; }))
    return ctx_.refuse(
        id, errc::unavailable,
        fmt::format("{} is waiting for entries and would restart from the oldest one: stop the consumer first",
                    *place));
  if (!cursors_.contains(*place)) return ctx_.reply(id, no_cursor(r.journal, r.consumer));
  erase_cursor(*place, id);
}

void journal_calls::erase_cursor(const std::string& place, call_id call, std::uint64_t token) {
  cursors_.erase(place);
  if (is_named(place)) --named_;
  disk_.write({disk::erase(disk::space::local, cursor_key(place))}, true, [=, this] { on_saved(call, place, token); });
}

// ---- who is told ---------------------------------------------------------------------------------------------------

void journal_calls::watch(call_id id, const wire::watch_journal& w, const replica& rep) {
  const auto place = place_of(w.journal, w.consumer);
  if (!place) return ctx_.reply(id, place.error());
  const auto& added = watchers_[id] = {*place, w.for_config};
  ctx_.reply(id, wire::done{}, false);
  const auto* j = journals_in(rep.machine()).find(w.journal);
  if (j != nullptr && j->last > j->origin) notify(id, added, j->last);
}

// The cursor of a config was left by version 1.3.0 or by an operator. Nobody moves it, so it would show a growing lag.
void journal_calls::notify(call_id id, const watcher& w, std::uint64_t last) {
  if (w.for_config && cursors_.contains(w.place)) erase_cursor(w.place, {});
  if (last > at(w.place).id) ctx_.reply(id, wire::journal_ready{}, false);
}

void journal_calls::on_grew(const std::string& journal, std::uint64_t last, replica& rep) {
  for (const auto& [id, w] : watchers_)
    if (journal_of(w.place) == journal) notify(id, w, last);
  std::vector<std::pair<call_id, wire::read_journal>> now;
  std::erase_if(readers_, [&](auto& r) {
    if (r.second.journal != journal || last <= r.second.after) return false;
    now.emplace_back(r.first, std::move(r.second));
    return true;
  });
  for (auto& [id, r] : now) read(id, std::move(r), rep);
}

std::vector<std::string> journal_calls::give_way(call_id id) {
  watchers_.erase(id);
  readers_.erase(id);
  std::vector<std::string> ended;
  for (auto& [place, q] : queues_) {
    std::erase_if(q.waiting, [&](const auto& w) { return w.first == id; });
    if (q.now && q.now->call == id) ended.push_back(place);
  }
  return ended;
}

}  // namespace coterie::engine
