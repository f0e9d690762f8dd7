#include "kernel/log/disk_queue.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

void disk_queue::write(disk::batch what, bool sync, write_waiter who) {
  if (ctx_.opt->bug == planted_bug::lost_fsync) sync = false;
  const bool quiet = !sync && std::holds_alternative<nobody>(who);
  const auto sequence = enqueue(std::move(who), sync);
  if (sync) last_synced_ = sequence;
  ctx_.emit(coterie::engine::write{.sequence = sequence, .sync = sync, .what = std::move(what), .quiet = quiet});
}

void disk_queue::write_derived(disk::batch what) {
  ctx_.emit(
      coterie::engine::write{.sequence = enqueue(nobody{}), .what = std::move(what), .quiet = true, .derived = true});
}

void disk_queue::install_chunk(std::vector<disk::item> items, write_waiter who) {
  ctx_.emit(coterie::engine::install_chunk{enqueue(std::move(who)), std::move(items)});
}

void disk_queue::install_commit(disk::batch what) {
  ctx_.emit(coterie::engine::install_commit{enqueue(snapshot_installed{}), std::move(what)});
}

bool disk_queue::after_pending(std::vector<raft::message> messages) {
  for (auto it = waiting_.rbegin(); it != waiting_.rend(); ++it)
    if (auto* p = std::get_if<raft_persist>(&it->who)) {
      for (auto& m : messages) p->then_send.push_back(std::move(m));
      return true;
    }
  return false;
}

std::vector<write_waiter> disk_queue::on_written(std::uint64_t sequence) {
  std::vector<write_waiter> r;
  // One answer is one group of writes, with one sync at most.
  if (first_unsynced_ <= last_synced_ && last_synced_ > 0) ctx_.stats.add("disk.syncs");
  first_unsynced_ = std::max(first_unsynced_, sequence + 1);
  std::optional<instant> since;
  while (!waiting_.empty() && waiting_.front().sequence <= sequence) {
    if (waiting_.front().sync && !since) since = waiting_.front().since;
    r.push_back(std::move(waiting_.front().who));
    waiting_.pop_front();
  }
  if (since) syncs_.add(ctx_.now.steady, ctx_.now.steady - *since);
  return r;
}

duration disk_queue::sync_lag() const {
  for (const auto& w : waiting_)
    if (w.sync) return ctx_.now.steady - w.since;
  return {};
}

duration disk_queue::write_lag() const {
  for (const auto& w : waiting_)
    if (!std::holds_alternative<nobody>(w.who)) return ctx_.now.steady - w.since;
  return {};
}

std::uint64_t disk_queue::enqueue(write_waiter who, bool sync) {
  waiting_.push_back({++next_, std::move(who), sync, ctx_.now.steady});
  return next_;
}

}  // namespace coterie::engine
