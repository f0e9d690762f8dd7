#include "sim/client_checker.hpp"

#include <utility>

#include <fmt/format.h>

#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/kv/kv.hpp"
#include "services/queues/types.hpp"

namespace coterie::sim {

namespace {
constexpr std::string_view client_counter_prefix = "increment/";
}  // namespace

client_checker::client_checker(world& w, committed_log& log) : world_(w) {
  log.told.emplace_back([this](const committed_log::item& command) { after_command(command); });
}

std::string client_checker::new_key() {
  return keyed_ids_.emplace(fmt::format("once{}", keyed_ids_.size()), 0).first->first;
}

void client_checker::after_command(const committed_log::item& command) {
  const auto* add = get_if<machine::queue_add>(&command.body);
  const auto* append = get_if<machine::journal_append>(&command.body);
  const auto& result = command.came.result;
  if (!result.ok() || (add == nullptr && append == nullptr)) return;
  const auto known = keyed_ids_.find(add != nullptr ? add->items.front().key : append->key);
  if (known == keyed_ids_.end()) return;
  const auto id = result.ids.empty() ? result.value : result.ids.front();
  if (const auto first = std::exchange(known->second, id); first != 0 && first != id)
    world_.watch.violation(
        fmt::format("the write with the key {} was applied twice, as {} and {}", known->first, first, id));
}

std::string client_checker::new_counter() { return fmt::format("{}{}", client_counter_prefix, ++last_counter_); }

void client_checker::incremented(const std::string& counter, std::int64_t sum) {
  marks.add("world.client_increments");
  incremented_.insert(counter);
  if (sum != 1) world_.watch.violation(fmt::format("a single increment of {} returned {}", counter, sum));
}

void client_checker::broken(std::uint64_t fence) {
  marks.add("world.client_breaks");
  broken_.try_emplace(fence, world_.now());
}

void client_checker::extended(std::uint64_t fence, virtual_time sent) {
  if (const auto it = broken_.find(fence); it != broken_.end() && it->second < sent)
    world_.watch.violation(fmt::format("a client extended its hold with fence {} after the lock was broken", fence));
}

// Any entry that a renewal misses could have been a break.
void client_checker::renewed(log_index state, log_index committed_when_sent) {
  marks.add("world.client_renewals");
  if (state < committed_when_sent)
    world_.watch.violation(fmt::format("a renewal has the state at {}, but {} was committed before it was sent",
                                       state.value, committed_when_sent.value));
}

std::string client_checker::unsettled(const machine::machine& state) const {
  if (!state.client_sessions().empty() || !clients_in(state).all().empty())
    return "a silent client still has a session";
  for (const auto& [id, job] : jobs_in(state).all())
    for (const auto& run : job.running)
      if (state.session(run.session) == nullptr) return fmt::format("an ended session still runs {}", id);
  for (const auto& [key, stored] : kv_in(state).all())
    if (key.starts_with(client_counter_prefix) && stored.value != "1")
      return fmt::format("a single increment set {} to {}", key, stored.value);
  for (const auto& counter : incremented_)
    if (!kv_in(state).all().contains(counter)) return fmt::format("the acknowledged increment of {} is lost", counter);
  return {};
}

}  // namespace coterie::sim
