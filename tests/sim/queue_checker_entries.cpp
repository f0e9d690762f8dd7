// Checks listings and lookups against everything that producers, workers and operators knew when the read began.
#include <algorithm>

#include <fmt/format.h>

#include "sim/queue_checker.hpp"

namespace coterie::sim {

namespace {
bool is_within(const wire::entry_range& range, std::uint64_t id) { return range.after < id && id < range.before; }

bool is_selected(const std::string& queue, const wire::entry_filter& filter, const auto& item) {
  return item.queue == queue && (filter.group.empty() || filter.group == item.what.group);
}
}  // namespace

std::uint64_t queue_checker::draw_id(std::string_view queue, rng& r) const {
  std::vector<std::uint64_t> running;
  for (const auto& [number, w] : works_)
    if (w.queue == queue && w.until > world_.now()) running.push_back(w.id);
  if (!running.empty() && r.chance(0.7)) return running[r.below(running.size())];
  return last_id() - r.below(std::min<std::uint64_t>(last_id(), 10));
}

std::vector<std::uint64_t> queue_checker::covered(const std::string& queue, const wire::entry_filter& filter,
                                                  const wire::entry_range& rest, virtual_time began) const {
  std::vector<std::uint64_t> ids;
  if (filter.states != machine::all_entry_states) return ids;
  for (auto it = known_.upper_bound(filter.range.after); it != known_.end() && it->first < filter.range.before; ++it)
    if (it->second.added < began && !is_within(rest, it->first) &&
        is_selected(queue, filter, items_.at(acknowledged_.at(it->first))))
      ids.push_back(it->first);
  return ids;
}

bool queue_checker::selects(const wire::change_entries& request, std::uint64_t id) const {
  const auto message = acknowledged_.find(id);
  return is_within(request.filter.range, id) &&
         (message == acknowledged_.end() || is_selected(request.queue, request.filter, items_.at(message->second)));
}

void queue_checker::check_requested(const std::string& queue, std::uint64_t id, bool is_retry) const {
  for (const auto& [number, request] : unanswered_)
    if (request.queue == queue && (request.action == machine::entry_action::retry) == is_retry && selects(request, id))
      return;
  world_.watch.violation(fmt::format("{}: entry {} is changed although no request selects it", queue, id));
}

void queue_checker::retried(const std::string& queue, std::uint64_t id, bool rejoins, std::uint64_t last_id,
                            std::uint64_t last_fence) {
  check_requested(queue, id, true);
  retried_.insert(id);
  if (rejoins) ranks_[id][last_fence] = {last_id, ++retries_};
}

void queue_checker::discarded(const std::string& queue, std::uint64_t id) {
  check_requested(queue, id, false);
  discarded_.insert(id);
}

void queue_checker::missed_commands(std::uint64_t last_id) {
  missed_up_to_ = last_id;
  for (const auto& [number, request] : unanswered_)
    for (auto id = request.filter.range.after + 1; id <= last_id && id < request.filter.range.before; ++id) {
      if (!selects(request, id)) continue;
      (request.action == machine::entry_action::retry ? retried_ : discarded_).insert(id);
      if (request.action == machine::entry_action::retry) unordered_.insert(id);
    }
}

std::uint64_t queue_checker::changing(const wire::change_entries& request) {
  for (auto id = request.filter.range.after + 1; request.release_keys && id < request.filter.range.before; ++id)
    if (selects(request, id)) may_lose_key_.insert(id);
  unanswered_.emplace(++last_change_, request);
  return last_change_;
}

std::uint64_t queue_checker::ordering(const wire::order_entry& o) {
  const bool is_retry = o.what == machine::entry_order::retry;
  return changing(
      {o.queue, is_retry ? machine::entry_action::retry : machine::entry_action::purge, {wire::entry_range::of(o.id)}});
}

void queue_checker::ordered(std::uint64_t number, bool has_changed) {
  const auto request = unanswered_.extract(number).mapped();
  if (has_changed && request.action == machine::entry_action::purge) removed_.insert(request.filter.range.after + 1);
}

void queue_checker::changed(std::uint64_t number, virtual_time began, const wire::entries_changed& page) {
  const auto request = unanswered_.extract(number).mapped();
  if (request.action == machine::entry_action::retry) return;
  for (const auto id : covered(request.queue, request.filter, page.rest, began)) {
    auto& known = known_.at(id);
    const bool is_changed = std::ranges::find(page.ids, id) != page.ids.end();
    note(is_changed || request.action == machine::entry_action::purge ? known.stopped : known.swept);
    if (is_changed) note(known.cancelled);
  }
}

void queue_checker::awaited(const wire::wait_entry& request, virtual_time began) {
  for (const auto id : covered(request.queue, {wire::entry_range::of(request.id)}, {0, 0}, began))
    note(known_.at(id).awaited);
}

void queue_checker::listed(const wire::list_entries& request, virtual_time began, const wire::entry_page& page) {
  const auto fail = [&](std::uint64_t id, std::string_view what) {
    world_.watch.violation(fmt::format("{}: entry {} {}", request.queue, id, what));
  };
  auto missing = covered(request.queue, request.filter, page.rest, began);
  auto remaining = request.filter.range;
  for (const auto& status : page.entries) {
    const auto id = status.entry.id;
    std::erase(missing, id);
    if (!is_within(remaining, id) || is_within(page.rest, id)) fail(id, "is listed twice or out of order");
    (request.newest_first ? remaining.before : remaining.after) = id;
    const auto asked = items_.find(status.entry.item.message);
    if (asked == items_.end() || !is_selected(request.queue, request.filter, asked->second) ||
        (bit_of(status.state) & request.filter.states) == 0)
      fail(id, "is listed although it does not match the filter");
    if (const auto* why = contradiction(status, began))
      fail(id, fmt::format("is {} {}", machine::entry_state_names.at(static_cast<std::size_t>(status.state)), why));
  }
  for (const auto id : missing) {
    if (!may_be_gone(id)) fail(id, "exists, but a listing misses it");
    note(known_.at(id).missing);
  }
}

const char* queue_checker::contradiction(const wire::entry_status& status, virtual_time began) {
  using machine::entry_state;
  const auto id = status.entry.id;
  auto& known = known_[id];
  const bool is_finished = status.state > entry_state::dead;
  if (is_finished) note(known.stopped);
  if (const auto it = acknowledged_.find(id); it != acknowledged_.end() && it->second != status.entry.item.message)
    return "with the message of another entry";
  if (known.missing < began) return "after a listing has missed it";
  if (known.stopped < began && !is_finished && !status.stopping) return "after it was cancelled, purged or finished";
  const bool is_pending = !is_final(status.state) && !retried_.contains(id);
  if (known.swept < began && is_pending && !status.stopping) return "after a cancellation covered it";
  if (known.awaited < began && is_pending) return "after a wait for it returned";
  if (status.state == entry_state::cancelled && !discarded_.contains(id)) return "although nobody cancelled it";
  if (status.state != entry_state::completed) return nullptr;
  if (known.cancelled < began) return "after it was cancelled";
  return known.results.contains(status.result) ? nullptr : "with a result that no handler reported";
}

}  // namespace coterie::sim
