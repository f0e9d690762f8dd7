#include "services/queues/entry_calls.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "machine/check.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_scans = 16, max_entry_calls = 10'000, max_listed_entries = 1'000, max_filter_bytes = 1'024;
constexpr wire::milliseconds longest_entry_wait = 24h * 365;
constexpr duration scan_time = 250ms;  // so that a search for something rare still responds quickly

entry_scan::query query_for(const entry_calls::request& r, const machine::limits& max) {
  using detail = entry_scan::detail;
  return std::visit(overloaded{
                        [](const wire::list_entries& x) {
                          return entry_scan::query{x.queue, x.filter,
                                                   std::clamp<std::size_t>(x.max, 1, max_listed_entries),
                                                   x.newest_first, detail::all};
                        },
                        [](const wire::wait_entry& x) {
                          return entry_scan::query{x.queue, {wire::entry_range::of(x.id)}};
                        },
                        // Removing the newest entries first never unblocks an entry that is about to be removed.
                        [&](const wire::change_entries& x) {
                          return entry_scan::query{x.queue, x.filter, max.entries_per_change,
                                                   x.action != machine::entry_action::retry,
                                                   x.release_keys ? detail::key : detail::none};
                        },
                    },
                    r);
}

result<void> check_query(const entry_scan::query& q) {
  if (std::max({q.filter.search.size(), q.filter.type.size(), q.filter.group.size()}) > max_filter_bytes)
    return fail(errc::bad_argument,
                fmt::format("a search text, type or group may have at most {} bytes", max_filter_bytes));
  return machine::check_queue(q.queue);
}
}  // namespace

bool entry_calls::keeps_results(const std::string& queue) const {
  const auto* q = queues_in(replica_->machine()).find(queue);
  return q != nullptr && q->record().controls.result_ttl.count() != 0;
}

void entry_calls::begin(call_id id, request r, instant deadline) {
  const auto& m = replica_->machine();
  if (const auto ok = check_query(query_for(r, ctx_.opt->limits)); !ok) return ctx_.reply(id, ok.error());
  // Waits pile up when a queue is stuck, which is when the other requests are needed most.
  const bool is_wait = holds_alternative<wire::wait_entry>(r);
  if ((is_wait ? awaited_.size() : calls_.size() - awaited_.size()) >= max_entry_calls)
    return ctx_.refuse(id, errc::limit,
                       "too many requests for queue entries are pending on this node: try again later");
  if (auto* change = get_if<wire::change_entries>(&r)) {
    auto& f = change->filter;
    f.states &= states_for(change->action);
    f.range.before = std::min(f.range.before, m.globals().last_entry_id + 1);
  } else if (const auto* wait = get_if<wire::wait_entry>(&r)) {
    if (queues_in(m).find(wait->queue) != nullptr && !keeps_results(wait->queue))
      return ctx_.refuse(id, errc::bad_argument,
                         fmt::format("the queue '{0}' keeps no results, so you cannot wait for an entry: set its "
                                     "result TTL, e.g. with coterie queue set {0} --result-ttl 1h",
                                     wait->queue));
    deadline = ctx_.now.steady + std::clamp(wait->wait, wire::milliseconds(0), longest_entry_wait);
    awaited_.emplace(wait->id, id);
  }
  calls_.emplace(id, pending{std::move(r), deadline});
  unstarted_.insert(id);
}

// ---- scans ---------------------------------------------------------------------------------------------------------

bool entry_calls::may_start() const {
  return !unstarted_.empty() && scans_ < max_scans && !replica_->installing() && !replica_->is_saving();
}

void entry_calls::settle() {
  while (may_start()) {
    const auto id = unstarted_.extract(unstarted_.begin()).value();
    auto& p = calls_.at(id);
    ++scans_;
    p.scan = std::make_unique<entry_scan>(query_for(p.what, ctx_.opt->limits),
                                          ctx_.now.steady + std::min(scan_time, (p.deadline - ctx_.now.steady) / 2));
    advance(id, p);
  }
}

void entry_calls::advance(call_id id, pending& p) {
  for (const auto number : p.scan->advance(ctx_, *this, *replica_)) reads_[number] = id;
  if (!p.scan->is_reading()) std::visit([&](const auto& x) { this->complete(id, p, x); }, p.what);
}

void entry_calls::on_read(const read_done& r) {
  const auto call = reads_.extract(r.id);
  if (!call || !call.mapped()) return;
  auto& p = calls_.at(call.mapped());
  if (replica_->installing()) return restart(call.mapped(), p);  // the disk may be ahead of the memory
  p.scan->on_read(r);
  if (!p.scan->is_reading()) advance(call.mapped(), p);
}

void entry_calls::end_scan(call_id id, pending& p) {
  if (!p.scan) return;
  for (auto& [number, call] : reads_)
    if (call == id) call = {};
  p.scan.reset();
  --scans_;
}

void entry_calls::restart(call_id id, pending& p) {
  end_scan(id, p);
  unstarted_.insert(id);
}

void entry_calls::on_installed() {
  for (auto& [id, p] : calls_)
    if (!p.command) restart(id, p);
}

// ---- what each request does with its page --------------------------------------------------------------------------

void entry_calls::complete(call_id id, pending& p, const wire::list_entries&) {
  wire::entry_page page{.rest = p.scan->rest()};
  for (auto& m : p.scan->found())
    page.entries.push_back(status_of(std::move(m.card), std::move(*m.text), replica_->machine().globals().leapt));
  finish(id, std::move(page));
}

void entry_calls::complete(call_id id, pending& p, const wire::wait_entry&) {
  const auto& found = p.scan->found();
  if (found.empty() || is_final(machine::state_of(found.front().card))) return finish(id, wire::done{});
  end_scan(id, p);
}

void entry_calls::on_finished(std::uint64_t entry) {
  for (auto it = awaited_.lower_bound({entry, {}}); it != awaited_.end() && it->first == entry;)
    finish((it++)->second, wire::done{});
}

void entry_calls::complete(call_id id, pending& p, const wire::change_entries& x) {
  machine::queue_change change{x.queue, x.action, x.filter.states, p.scan->seen()};
  change.targets.reserve(p.scan->found().size());
  for (auto& m : std::exchange(p.scan->found(), {})) {
    auto& target = change.targets.emplace_back(machine::entry_target{m.card.id});
    if (m.is_filed) target.card = std::move(m.card);
    if (x.release_keys) target.key = std::move(m.text->key);
  }
  if (change.targets.empty()) return finish(id, wire::entries_changed{{}, p.scan->rest()});
  const auto submitted = outbox_.submit(this, std::move(change), p.deadline);
  if (!submitted) return finish(id, submitted.error());
  p.command = submitted->id;
  commands_[p.command] = id;
}

void entry_calls::on_answer(const outbox::answered& a) {
  const auto call = commands_.extract(a.id);
  if (!call) return;
  auto& p = calls_.at(call.mapped());
  p.command = {};
  const auto moved = a.what.value;
  if (!a.what.ok())
    finish(call.mapped(), failure{a.what.code, a.what.text.empty() ? describe(a.what.code) : a.what.text});
  else if (a.what.ids.empty() && moved != 0)
    restart(call.mapped(), p);
  else
    finish(call.mapped(), wire::entries_changed{a.what.ids, moved != 0 ? p.scan->rest_from(moved) : p.scan->rest()});
}

// ---- ending --------------------------------------------------------------------------------------------------------

void entry_calls::retry() {
  for (auto it = calls_.begin(); it != calls_.end();) {
    const auto& [id, p] = *it++;
    const bool is_late = ctx_.now.steady >= p.deadline;
    if (const auto* wait = get_if<wire::wait_entry>(&p.what)) {
      if (is_late || !keeps_results(wait->queue)) finish(id, wire::done{});
    } else if (is_late && !p.command) {
      finish(id, failure{errc::timeout, "the queue's entries were not read in time: nothing was done; try again"});
    }
  }
}

void entry_calls::finish(call_id id, wire::response response) {
  cancel(id);
  ctx_.reply(id, std::move(response));
}

bool entry_calls::cancel(call_id id) {
  const auto gone = calls_.extract(id);
  if (!gone) return false;
  auto& p = gone.mapped();
  end_scan(id, p);
  unstarted_.erase(id);
  if (const auto* wait = get_if<wire::wait_entry>(&p.what)) awaited_.erase({wait->id, id});
  if (commands_.erase(p.command) != 0) outbox_.abandon(p.command);
  return true;
}

}  // namespace coterie::engine
