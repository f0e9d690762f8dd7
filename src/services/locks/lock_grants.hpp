// The grants that this node has, one of a name, and how long it keeps each: for the next caller, here or in the client
// that used it last, until somebody else waits for it. Unused, the one that was not used for longest makes room.
// The node does not see the uses of a grant that a client caches, so such a grant makes room only for a frequent lock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/locks/lock_callers.hpp"
#include "services/locks/lock_lines.hpp"
#include "services/locks/lock_places.hpp"

namespace coterie::engine {

class lock_grants {
 public:
  lock_grants(context& c, outbox& o, const std::optional<replica>& r, lock_lines& l, lock_callers& m,
              const lock_places& p)
      : ctx_(c), outbox_(o), replica_(r), lines_(l), callers_(m), places_(p) {}

  /// The node was granted the lock, which it had asked for by this place.
  void take(lock_lines::iterator, grant_id, const lock_places::place&);
  /// True when somebody of another node waits for it, and nobody did before.
  bool look_behind(lock_lines::iterator, const machine::lock_record&);
  /// Its owner is the last one.
  void end_with_owner(lock_lines::iterator);

  // ---- its users, one after the other ----
  /// No caller of this node gets it next.
  bool must_give_back(const lock_lines::line&) const;
  /// It may be kept when its owner is done.
  bool may_keep(const lock_lines::line&) const;
  /// This caller is its next owner: his fence. `keep`: his client may keep it.
  std::uint64_t use(lock_lines::iterator, call_id, bool keep);
  /// He is done. Where his last fence is not known nobody comes after him.
  void on_done(lock_lines::iterator, std::optional<std::uint64_t> fence);
  /// Nobody uses it, or waits for it.
  void keep(lock_lines::iterator);

  // ---- its end ----
  void give_back(lock_lines::iterator);
  /// One that nobody waits for any more.
  void give_back(const std::string& name, grant_id);
  /// The one that nobody used for longest; false = all are used.
  bool give_back_longest();
  /// Forgets the grant. If a caller still holds the lock, its call fails with errc::lock_lost.
  void drop(lock_lines::iterator);
  bool all_used() const { return idle_.empty(); }

 private:
  bool must_pass_on(const lock_lines::line&) const;
  bool is_worth_keeping(const lock_lines::line&) const;
  bool is_full() const;
  void make_room();
  void on_miss(lock_lines::iterator);

  context& ctx_;
  outbox& outbox_;
  const std::optional<replica>& replica_;
  lock_lines& lines_;
  lock_callers& callers_;
  const lock_places& places_;
  std::map<std::uint64_t, std::string> idle_;  // kept and unused, the longest first
  std::uint64_t last_idle_ = 0;
  std::map<std::string, unsigned> misses_;  // how often each lock found the cache full; at most max_kept_locks names
};

}  // namespace coterie::engine
