// Tests whether this node can store data, also while nobody writes. It must not know how a probe is performed, or what
// other nodes make of the result.
#pragma once

#include <optional>
#include <string>

#include "base/time.hpp"
#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/seam.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Requests one probe at a time, every few seconds. Ordinary writes cannot replace it, because they go to a file that
/// already exists.
class disk_watch {
 public:
  disk_watch(context& c, const disk_queue& d) : ctx_(c), disk_(d) {}

  void chore();
  void on_probed(const disk_probed&);

  /// Returns true while a probe or a synced write has been pending for too long.
  bool is_hung() const { return is_hung_; }
  /// Returns `disk_failing` while the disk is hung or the last probe has failed.
  const std::optional<wire::condition>& condition() const { return condition_; }

 private:
  std::optional<wire::condition> evaluate() const;

  context& ctx_;
  const disk_queue& disk_;
  instant last_chore_ = ctx_.now.steady;
  instant running_since_ = last_chore_;  // The end of this process's last pause.
  instant probed_ = last_chore_;         // When the last probe was requested.
  bool is_probing_ = false, is_hung_ = false;
  std::string error_;  // The result of the last probe.
  std::optional<wire::condition> condition_;
};

}  // namespace coterie::engine
