#include "sim/committed_log.hpp"

#include "services/jobs/types.hpp"
#include "wire/codec.hpp"

#include <algorithm>

namespace coterie::sim {

void committed_log::after_step(std::size_t i) {
  const auto v = world_.node(i).look();
  if (!v.raft || v.raft->commit() <= last_ || (!last_ && !begin(i))) return;
  if (last_.next() < v.raft->first_index()) skip(i);
  for (auto k = last_.next(); k <= v.raft->commit(); ++k) {
    const auto* e = v.raft->entry_at(k);
    if (e == nullptr) return;  // a received state is not on the disk yet: somebody else has it, or this one later
    execute(*e);
  }
}

std::function<wall_time()> committed_log::lowest_time_from_now() const {
  return [this, now = machine_.key_time(), first = set_back_to_.size()] {
    auto lowest = now;
    for (auto i = first; i < set_back_to_.size(); ++i) lowest = std::min(lowest, set_back_to_[i]);
    return lowest;
  };
}

// Every founder starts from the same record, as entry 1.
bool committed_log::begin(std::size_t i) {
  const auto& founded = world_.node(i).look().genesis->state().committed;
  if (!founded) return false;
  machine_.bootstrap(engine::founder_members(*founded));
  last_ = log_index(1);
  return true;
}

// Committed, applied and compacted in one step, or received: the node's disk has the state.
void committed_log::skip(std::size_t i) {
  const auto image = world_.disk(i).load(engine::state_memory_begin(), engine::state_memory_end());
  const auto held = engine::recover(image, 1, 1, false);
  if (!held || held->state.damaged) return;
  const auto& log = held->state.log;
  if (log.applied > last_) {
    engine::restore(machine_, held->state);
    last_ = log.applied;
    for (const auto& notify : jumped) notify();
  }
  for (const auto& e : log.entries)
    if (e.index == last_.next() && e.index <= world_.node(i).look().raft->commit()) execute(e);
}

void committed_log::execute(const raft::entry& e) {
  last_ = e.index;
  if (!raft::is_command(e.kind)) return;
  auto commands = wire::decode_commands(e.payload.view());
  if (!commands) return;
  for (const auto& c : *commands) {
    const auto* order = get_if<machine::order_job>(&c.body);
    const bool cancels =
        order != nullptr && (order->what == machine::job_order::cancel || order->what == machine::job_order::abandon);
    const auto cancelled = cancels ? order->id : std::string();
    const auto before = machine_.key_time();
    const auto came = machine_.apply(e.index, e.term, c);
    if (machine_.key_time() < before) set_back_to_.push_back(machine_.key_time());
    const auto writes = machine_.take_writes();
    for (const auto& notify : told)
      notify({e.index, e.term, came, c.body, writes, came.result.ok() && !came.duplicate ? cancelled : ""});
  }
}

}  // namespace coterie::sim
