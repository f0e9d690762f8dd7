#include "kernel/log/disk_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr duration disk_probe_period = 5s;
constexpr auto hung_disk_time = 10s;
constexpr duration process_pause = 5s;  // Chores run four times a second, unless the process is paused.
}  // namespace

void disk_watch::chore() {
  const auto now = ctx_.now.steady;
  // The time in which this process did not run says nothing about its disk.
  if (now - std::exchange(last_chore_, now) >= process_pause) running_since_ = now;
  // A node whose data was deleted has a more exact condition.
  if (ctx_.opt->gossip_only || ctx_.is_data_deleted) {
    is_hung_ = false;
    return condition_.reset();
  }
  if (!is_probing_ && now - probed_ >= disk_probe_period) {
    is_probing_ = true;
    probed_ = now;
    ctx_.emit(probe_disk{});
  }
  const auto waited = std::max(disk_.sync_lag(), is_probing_ ? now - probed_ : duration());
  is_hung_ = waited >= hung_disk_time && (is_hung_ || now - running_since_ >= hung_disk_time);
  condition_ = evaluate();
}

void disk_watch::on_probed(const disk_probed& result) {
  is_probing_ = false;
  error_ = result.error;
}

std::optional<wire::condition> disk_watch::evaluate() const {
  if (is_hung_)
    return wire::make_condition("disk_failing",
                                fmt::format("the disk has not completed a write for {} s", hung_disk_time.count()),
                                "check the volume and the kernel's log, or replace the node");
  if (error_.empty()) return std::nullopt;
  return wire::make_condition("disk_failing", fmt::format("the disk cannot store a new file ({})", error_),
                              "check its free space, inodes, permissions and mount with coterie doctor there");
}

}  // namespace coterie::engine
