// Calls that can't go on yet, mostly in a cluster that is just formed: not everybody has said yet what it supports
// (docs/how-to/upgrade.md). They wait for it, as long as they were given.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "base/level.hpp"
#include "kernel/context.hpp"
#include "kernel/service.hpp"

namespace coterie::engine {

class early_calls {
 public:
  /// Whether a call can go on; if not, the failure is what to say when it has waited long enough, or at once
  /// `for_good`.
  using readiness = std::function<result<void>(bool& for_good)>;

  /// No more than `max` wait at a time, and their total size is limited too.
  early_calls(context& c, std::size_t max) : ctx_(c), max_(max) {}

  /// Calls `go` with the time that is left, now or later; or the call fails.
  template <class Ready, class Go>
  void pass(const admitted_call& c, Ready&& ready, Go&& go) {
    if (settle(c.id, c.timeout, ready, go)) return;
    keep({c.id, ctx_.now.steady + c.timeout, c.payload_size, std::forward<Ready>(ready), std::forward<Go>(go)});
  }
  void retry();
  /// Retries at once if the feature level has changed, so that no later call overtakes those that waited for it.
  void on_level(feature_level now) {
    if (std::exchange(level_, now) != now) retry();
  }
  bool cancel(call_id);
  bool waits() const { return !waiting_.empty(); }

 private:
  struct pending {
    call_id call;
    instant deadline;
    std::size_t bytes;
    readiness ready;
    std::function<void(duration)> go;
  };
  template <class Ready, class Go>
  bool settle(call_id id, duration left, const Ready& ready, Go& go) {
    bool for_good = false;
    const result<void> ok = ready(for_good);
    if (ok)
      ctx_.work_on({id}, [&] { go(std::max<duration>(left, 1ms)); });
    else if (for_good || left <= 0ns)
      ctx_.reply(id, ok.error());
    else
      return false;
    return true;
  }
  void keep(pending);

  context& ctx_;
  const std::size_t max_;
  std::vector<pending> waiting_;
  std::size_t bytes_ = 0;
  feature_level level_ = first_level;
};

}  // namespace coterie::engine
