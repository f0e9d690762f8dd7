// Admits a read whose response has no declared size limit, such as the cluster overview (docs/services/overload.md).
// A caller may always run one such read for each route, so these routes keep working under overload. Each further one
// reserves memory, or waits until an earlier one has ended. For the hub's thread only.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "base/memory_budget.hpp"
#include "gateway/hub.hpp"
#include "gateway/quotas.hpp"

namespace coterie::gateway {

class read_turn {
 public:
  explicit read_turn(hub& h) : retry_(h, [this] { retry(); }) {}
  ~read_turn() { end(); }
  read_turn(const read_turn&) = delete;
  read_turn& operator=(const read_turn&) = delete;

  /// Returns true if the turn is held now. Otherwise, it joins the queue, and wait() must follow.
  bool take(const std::shared_ptr<account>&, const route&);
  void wait(std::function<void()> on_granted) { on_granted_ = std::move(on_granted); }
  /// Ends the turn, or leaves the queue.
  void end();

 private:
  bool try_begin();
  void retry();
  void wake_next();

  std::shared_ptr<account> account_;
  account::route_reads* reads_ = nullptr;                 // It is set while the turn is held or awaited.
  std::optional<std::list<read_turn*>::iterator> place_;  // It is set while the turn is awaited.
  std::optional<reservation> memory_;
  std::function<void()> on_granted_;
  alarm retry_;
};

}  // namespace coterie::gateway
