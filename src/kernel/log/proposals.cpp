// Turns the commands that the leader proposes into log entries.
#include <utility>

#include "kernel/log/replica.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_shared_bytes = 64 << 10;  // of commands in one entry
constexpr std::size_t entry_bytes_per_work = 64;    // approximately what an item takes beside its strings
}  // namespace

result<log_index> replica::propose(std::span<machine::command> commands) {
  const auto time = correct_time();
  if (!time) return tl::unexpected(time.error());
  if (auto* x = get_if<machine::raise_level>(&commands.front().body)) x->leap = time->untold;
  return append(commands, time->stamp);
}

/// For what is appended next, behind a correction if one is due.
result<log_time::reading> replica::correct_time() {
  auto r = time_.read(core_.voters_time(), ctx_.now);
  if (!r.correction) return r;
  std::vector<machine::command> one(1);
  one[0].body = *r.correction;
  if (const auto ok = append(one, r.stamp); !ok) return tl::unexpected(ok.error());
  ctx_.stats.add("time.corrected");
  r.untold = std::chrono::milliseconds(0);
  return r;
}

result<log_index> replica::append(std::span<machine::command> all, wall_time stamp) {
  std::vector<shared_bytes> payloads;
  std::size_t first = 0, size = 0;
  const auto end_entry = [&](std::size_t end) {
    if (first < end) payloads.push_back(wire::encode(all.subspan(first, end - first)));
    first = end;
    size = 0;
  };
  for (std::size_t i = 0; i < all.size(); ++i) {
    look_.now = stamp;
    look_.zones = ctx_.zones.get();  // since it was told it may have others
    machine_.prepare(all[i], look_);
    const auto cost = traits_of(all[i].body).cost;
    if (!cost.shares_entry || size > max_shared_bytes) end_entry(i);
    size += cost.bytes + entry_bytes_per_work * cost.work;
    if (!cost.shares_entry) end_entry(i + 1);
  }
  end_entry(all.size());
  // It comes alone: see machine::raise_level.
  const auto* raises = get_if<machine::raise_level>(&all[0].body);
  const auto kind = raises != nullptr ? raft::entry_kind::upgrade : raft::entry_kind::command;
  if (auto r = core_.propose(std::move(payloads), ctx_.now.steady, kind); !r) return r;
  note_ends(all, stamp);
  removals_.note(all, core_.last_index(), machine_);
  time_.on_proposed(core_.last_index(), stamp, ctx_.now, raises != nullptr ? raises->level : first_level);
  return core_.last_index();
}

}  // namespace coterie::engine
