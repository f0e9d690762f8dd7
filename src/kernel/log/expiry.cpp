// No read sees a value after its end (docs/internals/consensus.md 1.8). Readers go by the time of the last command that
// they have applied. So where an end lies between that and now, the leader appends a command before it confirms a read.
#include <algorithm>
#include <utility>

#include "kernel/log/replica.hpp"

namespace coterie::engine {

wall_time replica::key_time() const {
  const auto due = downtime_.due(time_.read(core_.voters_time(), ctx_.now).correction);
  return lived() + downtime_.logged().value_or(machine_.globals().downtime) + due;
}

bool replica::may_lack_downtime() const {
  const auto& applied = machine_.globals();
  return applied.level >= level_with::counted_downtime &&
         (downtime_.is_unknown() || downtime_.is_measuring() || downtime_.logged() > applied.downtime);
}

wall_time replica::key_time_after_downtime() const {
  const auto last = machine_.globals().last_stamp;
  if (!downtime_.is_unknown() || !may_lack_downtime()) return machine_.key_time();
  return machine_.key_time() + (std::max(ctx_.now.wall, last) - last);
}

void replica::read_index(std::uint64_t id) { take_read(id); }

void replica::take_read(held_reads::read r) {
  const auto has_come = [&](wall_time logged) {
    auto end = machine_.expiry_after(logged);
    if (!coming_ends_.empty()) {
      const auto coming = std::max(coming_ends_.front().key_time, logged + std::chrono::milliseconds(1));
      end = std::min(end.value_or(coming), coming);
    }
    return end && *end <= key_time();
  };
  const auto needs_command = [&] {
    // Until this leader is ready, the entries that it has inherited may set a TTL that the state does not have yet.
    return has_come(machine_.key_time()) ||
           (may_lack_downtime() && (!leading() || machine_.expiry_after(machine_.key_time())));
  };
  if (!leads_ || ctx_.opt->bug == planted_bug::late_end || !needs_command()) return pass_read(r);
  const auto is_under_way = [&] { return ending_.index > core_.applied() && !has_come(ending_.key_time); };
  if (!is_under_way() && leading()) {
    std::vector<machine::command> commands;
    for (auto& body : machine_.expiry_commands()) commands.emplace_back().body = std::move(body);
    const auto now = key_time();
    if (const auto index = propose(commands)) ending_ = {*index, now};
  }
  held_.hold({std::move(r), is_under_way() ? std::optional(ending_.index) : std::nullopt},
             ctx_.opt->raft.max_pending_reads);
}

// While this node's disk is slow, others apply what it has appended, and it does not. Returns true if any of the
// commands sets a TTL.
bool replica::note_ends(std::span<const machine::command> commands, wall_time stamp) {
  const auto downtime = downtime_.logged().value_or(machine_.globals().downtime);
  bool sets_ttl = false;
  for (const auto& c : commands) {
    const auto* owner = machine_.owner_of(c.body);
    const auto ttl = owner != nullptr ? owner->shortest_ttl(c.body) : std::nullopt;
    if (!ttl) continue;
    sets_ttl = true;
    const auto end = stamp - machine_.globals().leapt - time_.unapplied_leaps() + downtime + *ttl;
    while (!coming_ends_.empty() && coming_ends_.back().key_time >= end) coming_ends_.pop_back();
    coming_ends_.push_back({core_.last_index(), end});
  }
  return sets_ttl;
}

void replica::pass_read(const held_reads::read& r) {
  if (const auto* m = get_if<raft::message>(&r))
    core_.step(*m, ctx_.now.steady);
  else
    core_.read_index(std::get<std::uint64_t>(r), ctx_.now.steady);
}

void replica::release_reads() {
  if (held_.empty() || installing()) return;
  for (auto& h : leads_ ? held_.take(core_.commit()) : held_.take_all())
    h.until ? pass_read(h.what) : take_read(std::move(h.what));
}

}  // namespace coterie::engine
