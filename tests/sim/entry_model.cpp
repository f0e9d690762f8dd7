#include "sim/entry_model.hpp"

#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "services/queues/queue_rows.hpp"

namespace coterie::sim {

namespace {
using machine::entry_action;
using machine::entry_state;

/// The key of a card's row ends with the entry's id.
std::uint64_t id_in_key(const bytes& key) {
  std::uint64_t id = 0;
  for (auto it = key.end() - sizeof id; it != key.end(); ++it) id = id << 8 | static_cast<std::uint8_t>(*it);
  return id;
}

/// Returns true if the action can turn an entry that was in the state `was` into this card, which is null if it is
/// gone.
bool is_outcome_of(entry_action action, entry_state was, const machine::entry_card* now) {
  if (action == entry_action::retry)
    return now == nullptr ? was == entry_state::delayed  // it had expired
                          : state_of(*now) != entry_state::dead && state_of(*now) != entry_state::delayed;
  if (was == entry_state::active)
    return now != nullptr && state_of(*now) == was && now->details.fate == machine::entry_fate::cancelled;
  return now == nullptr || (action == entry_action::cancel && state_of(*now) == entry_state::cancelled);
}
}  // namespace

entry_model::entry_model(world& w, committed_log& log, queue_checker& checker, counters& marks)
    : world_(w), log_(log), checker_(checker), marks_(marks) {
  if (!w.has_queues()) return;
  log.told.emplace_back([this](const committed_log::item& command) { after_command(command); });
  log.jumped.emplace_back([this] {
    in_memory_.clear();
    on_disk_.clear();
    known_after_ = log_.state().globals().last_entry_id;
    checker_.missed_commands(known_after_);
  });
}

const machine::entry_card* entry_model::find(std::uint64_t id) const {
  for (const auto* rows : {&in_memory_, &on_disk_})
    if (const auto it = rows->find(id); it != rows->end()) return &it->second;
  return nullptr;
}

void entry_model::after_command(const committed_log::item& command) {
  const auto& globals = log_.state().globals();
  const auto& result = command.came.result;
  const bool has_effect = result.ok() && !command.came.duplicate;
  const auto* change = has_effect ? get_if<machine::queue_change>(&command.body) : nullptr;
  const auto* order = has_effect && result.value == static_cast<std::uint64_t>(machine::order_outcome::done)
                          ? get_if<machine::queue_order>(&command.body)
                          : nullptr;
  cards before;
  for (const auto id :
       change != nullptr ? result.ids : std::vector(order != nullptr ? 1 : 0, order != nullptr ? order->id : 0))
    if (const auto* card = find(id)) before.emplace(id, *card);
  follow_writes(command.writes);

  if (change != nullptr)
    for (const auto id : result.ids) {
      const auto& card = std::ranges::find(change->targets, id, &machine::entry_target::id)->card;
      check_change(change->queue, id, change->action, change->states, before, card ? &*card : nullptr);
    }
  if (order != nullptr) {
    const bool retries = order->what == machine::entry_order::retry;
    check_change(order->queue, order->id, retries ? entry_action::retry : entry_action::purge,
                 static_cast<machine::entry_states>(retries ? bit_of(entry_state::dead) : ~bit_of(entry_state::active)),
                 before, order->card ? &*order->card : nullptr);
  }
  if (const auto* add = get_if<machine::queue_add>(&command.body); add != nullptr && has_effect && result.ids.empty())
    for (std::size_t i = 0; i < add->items.size(); ++i)
      if (add->items[i].not_before != wall_time()) scheduled_.insert(result.value + i);

  if (const auto was = std::exchange(leapt_, globals.leapt); was != leapt_) check_times(was);
  checker_.log_reached(globals.last_stamp);
}

void entry_model::follow_writes(const std::vector<machine::write>& writes) {
  for (const auto& write : writes) {
    const auto letter = class_of(write);
    if (letter != 't' && letter != 'P') continue;
    auto& rows = letter == 't' ? in_memory_ : on_disk_;
    if (const auto* erase = std::get_if<machine::erase>(&write)) rows.erase(id_in_key(erase->key));
    if (const auto* put = std::get_if<machine::put>(&write)) {
      const auto& [queue, how, card] = get<machine::filed_card>(put->value);
      if (deleted_.contains(card.id))
        world_.watch.violation(fmt::format("{}: entry {} is back after it was deleted", queue, card.id));
      rows.insert_or_assign(card.id, card);
    }
  }
}

void entry_model::check_change(const std::string& queue, std::uint64_t id, entry_action action,
                               machine::entry_states states, const cards& before, const machine::entry_card* sent) {
  const auto fail = [&](const char* what) { world_.watch.violation(fmt::format("{}: entry {} {}", queue, id, what)); };
  const auto* now = find(id);
  if (id > known_after_) {
    marks_.add("world.entry_changes_modelled");
    if (!before.contains(id)) return fail("is changed although it does not exist");
    const auto was = state_of(before.at(id));
    if ((bit_of(was) & states & states_for(action)) == 0) return fail("is changed although its state is not selected");
    if (!is_outcome_of(action, was, now)) return fail("is in the wrong state after a change");
    if (now == nullptr) deleted_.insert(id);
  }
  if (action != entry_action::retry) return checker_.discarded(queue, id);
  scheduled_.erase(id);
  // An entry that waits for its backoff is still the head of its group. Any other one joins the end.
  const bool rejoins =
      sent->place == machine::entry_place::aside || (sent->attempt == 1 && sent->details.postponements == 0);
  checker_.retried(queue, id, rejoins, log_.state().globals().last_entry_id, sent->fence);
}

void entry_model::check_times(machine::milliseconds leapt_before) {
  for (const auto* rows : {&in_memory_, &on_disk_})
    for (auto it = rows->upper_bound(known_after_); it != rows->end(); ++it) {
      const auto& [id, card] = *it;
      const auto was = engine::status_of(card, {}, leapt_before), is = engine::status_of(card, {}, leapt_);
      const bool may_be_postponed = is.state == entry_state::delayed &&
                                    !(scheduled_.contains(id) && card.attempt == 1 && card.details.postponements == 0);
      marks_.add("world.entry_times_outlast_leaps");
      if (std::tie(was.started, was.finished) != std::tie(is.started, is.finished) ||
          (was.due != is.due && !may_be_postponed))
        world_.watch.violation(fmt::format("a leap of the log's time moves the times of entry {}", id));
    }
}

}  // namespace coterie::sim
