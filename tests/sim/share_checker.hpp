// Locks that several may have, and effects that a lock guards (docs/services/locks.md), as their clients see them.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/world.hpp"

namespace coterie::sim {

/// Readers and writers are apart in real time, a semaphore never has more owners than permits, and no effect by an
/// older fence comes behind one of who had the lock alone by a newer one. A hold that its client did not release
/// keeps others out for its lock delay.
class share_checker {
 public:
  explicit share_checker(world& w) : world_(w) {}
  /// Some clock left the assumed bound: holds may overlap then, effects are guarded still.
  void clocks_lie() { exclusion_ = false; }

  struct hold {
    std::size_t node;
    std::string name;
    std::uint64_t fence;
    std::size_t most;    ///< how many may have it at once; 1 = alone
    virtual_time until;  ///< the client believes so long, unless told otherwise
    duration delay{};
  };
  void granted(std::uint64_t id, hold);
  void extended(std::uint64_t id, virtual_time until);
  void released(std::uint64_t id) { holds_.erase(id); }
  /// The client was notified that its hold is over. Does nothing if it has released the hold.
  void lost(std::uint64_t id);
  /// The newest fence of who got it alone.
  std::uint64_t newest(const std::string& name) const;
  /// An entry of the one journal that only owners append to; `newest` as of when it was asked for.
  void effect(const std::string& name, std::uint64_t entry, std::uint64_t fence, bool alone, std::uint64_t newest);
  std::uint64_t grants() const { return grants_; }
  std::uint64_t effects() const { return effects_.size(); }

 private:
  struct guarded {
    std::string name;
    std::uint64_t fence;
    bool alone;
  };
  void check_delays(const hold& next);

  world& world_;
  std::map<std::uint64_t, hold> holds_;
  std::map<std::uint64_t, guarded> effects_;  // by entry
  std::map<std::string, std::uint64_t> newest_;
  std::uint64_t grants_ = 0;
  bool exclusion_ = true;
};

}  // namespace coterie::sim
