#include "kernel/log/state_sender.hpp"

#include <utility>

#include "base/assert.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_noted_keys = 1'000'000, max_passes = 16;
constexpr std::size_t max_chunk_rows = 10'000, max_changed_rows = 1'000;  // each of the latter is a read of its own
}  // namespace

read_id read_state(context& ctx, disk_reader& owner, bytes from, std::uint64_t view) {
  const auto id = ctx.fresh_read(owner);
  ctx.emit(read{.id = id,
                .in = disk::space::state,
                .from = std::move(from),
                .to = {},
                .max_items = max_chunk_rows,
                .max_bytes = ctx.opt->snapshot_chunk_bytes,
                .reverse = false,
                .view = view});
  return id;
}

state_sender::state_sender(std::uint64_t view) : view_(view) { noted_.emplace(); }

std::optional<state_sender::chunk> state_sender::read_chunk(context& ctx, disk_reader& owner) {
  reads_.clear();
  chunk_ = {};
  if (passes_ == 1)
    reads_.emplace(read_state(ctx, owner, at_.row, view_), 0);
  else
    plan_changes(ctx, owner);
  return reads_.empty() ? std::optional(take_chunk()) : std::nullopt;
}

// No row of a pass is in one of its erased ranges, so they may go in any order.
void state_sender::plan_changes(context& ctx, disk_reader& owner) {
  std::size_t size = 0;
  const auto has_room = [&] {
    return size < ctx.opt->snapshot_chunk_bytes && chunk_.erased.size() + chunk_.items.size() < max_changed_rows;
  };
  const auto& ranges = sent_.erased.all();
  auto range = ranges.lower_bound(at_.erased);
  for (; range != ranges.end() && has_room(); ++range) {
    chunk_.erased.emplace_back(*range);
    size += range->first.size() + range->second.size();
    behind_.erased = range->second;
  }
  auto row = sent_.written.lower_bound(at_.row);
  for (; row != sent_.written.end() && has_room(); ++row) {
    const auto id = ctx.fresh_read(owner);
    behind_.row = disk::key_behind(row->first);
    ctx.emit(read{.id = id, .in = disk::space::state, .from = row->first, .to = behind_.row, .view = view_});
    reads_.emplace(id, chunk_.items.size());
    chunk_.items.emplace_back();
    size += row->first.size() + row->second;
  }
  chunk_.ends_pass = range == ranges.end() && row == sent_.written.end();
}

std::optional<state_sender::chunk> state_sender::on_read(const read_done& r) {
  const auto place = reads_.extract(r.id).mapped();
  if (passes_ == 1) {
    chunk_ = {r.items, {}, !r.more};
    if (!r.items.empty()) behind_.row = disk::key_behind(r.items.back().first);
  } else {
    COTERIE_ASSERT(r.items.size() == 1);  // it was written, and not erased since
    chunk_.items[place] = r.items.front();
  }
  return reads_.empty() ? std::optional(take_chunk()) : std::nullopt;
}

state_sender::chunk state_sender::take_chunk() { return std::exchange(chunk_, {}); }

void state_sender::note(const disk::batch& b) {
  if (!noted_) return;
  auto& [erased, written] = *noted_;
  for (const auto& op : b) {
    if (op.in != disk::space::state) continue;
    if (op.what == disk::op::kind::put) {
      erased.remove(op.key);
      written.insert_or_assign(op.key, op.value.size());
    } else if (auto end = op.what == disk::op::kind::erase ? disk::key_behind(op.key) : op.end; op.key < end) {
      written.erase(written.lower_bound(op.key), written.lower_bound(end));
      erased.add(op.key, std::move(end));
    }
  }
  if (erased.all().size() + written.size() > max_noted_keys) noted_.reset();
}

bool state_sender::can_pass_again() const { return noted_ && passes_ < max_passes; }

void state_sender::pass_again(std::uint64_t view) {
  sent_ = std::exchange(*noted_, {});
  view_ = view;
  at_ = behind_ = {};
  ++passes_;
}

}  // namespace coterie::engine
