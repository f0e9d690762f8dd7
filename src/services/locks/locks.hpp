// Lock records and their queues (docs/internals/consensus.md 2). Who uses a grant, one after the other, is its node's
// matter. FIFO, where those who share a lock get it together; a grant's id is the index of the entry that granted it,
// so fences of one name strictly rise. Knows nothing of leases or of waiting.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "machine/machine.hpp"
#include "services/locks/types.hpp"

namespace coterie::machine {

struct lock_request {
  std::string_view name;
  request_seq seq;
  std::uint64_t fence = 0;  ///< It is 0 while the request waits.
};

class lock_table final : public service_state {
 public:
  using commands = lock_commands;
  using records = lock_records;
  using happenings = lock_happenings;

  using map = std::map<std::string, lock_record, std::less<>>;
  const map& all() const { return locks_; }

  answer acquire(turn&, const lock_acquire&, const registry&);
  answer release(turn&, const lock_release&, const registry&);
  /// value = the fence when the request held the lock; nullopt when it neither holds nor waits.
  std::optional<answer> cancel(turn&, const lock_cancel&, const registry&);
  /// By its fence, whoever holds it.
  answer end(turn&, const lock_end&, const registry&);
  /// Why an effect guarded like that must not be; nullopt = it may.
  std::optional<answer> why_not(const lock_guard&, const registry&) const;
  /// Returns the refusal for a fenced write whose fencing token is not current. Otherwise, records the token.
  std::optional<answer> forbids(const turn&, const std::optional<lock_guard>&);
  /// It will be: no older fence's may from now on.
  void note(const lock_guard&);
  /// Frees what the session holds, at once or after its delays, and drops its waiters, of at most so many locks; to be
  /// called when it is no longer in the registry, until it owns nothing.
  void end_session(turn&, session_epoch, const registry&, std::size_t most, bool expired);
  bool owns(session_epoch) const override;  ///< it holds a lock, or waits for one
  std::vector<session_epoch> owners() const;
  std::vector<lock_request> requests_of(session_epoch) const;
  std::size_t count_of(session_epoch) const;
  /// Returns 0 unless that request holds the lock.
  std::uint64_t fence_held(std::string_view name, session_epoch, request_seq) const;
  /// Drops its waiters only (it became passive).
  void drop_waiters(turn&, session_epoch, const registry&);

  /// Returns the ends of at most `max` delays that are over at `lived`, the longest overdue first.
  std::vector<lock_end> ends_due(wall_time lived, std::size_t max) const;
  /// The earliest time after `lived` at which one is over.
  std::optional<wall_time> next_end(wall_time lived) const;

  void restore(const lock_record&);

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override;
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool expired) override;
  void recall_work(turn&, const session_end&) override {}
  void on_activity(turn&, session_epoch, bool takes_work) override;
  void add_duties(const machine&, const outlook&, duty_plan&) const override;
  std::optional<wall_time> next_duty(const machine&, wall_time now) const override;

 private:
  answer cancel_request(turn&, const lock_cancel&);
  void grant(turn&, lock_record&, const lock_waiter&, grant_id before = {});
  template <class Over>
  void free(turn&, map::iterator, const registry&, bool expired, const Over&);
  void pass_on(turn&, map::iterator, const registry&, grant_id before = {});
  /// At most so many.
  std::vector<std::string> names_of(session_epoch, std::size_t most) const;
  void drop_waiters(lock_record&, session_epoch);

  map locks_;  // each has an owner: a free lock without waiters vanishes
  // Derived; the names are the keys of locks_. Each owner and each waiter whose session lives, by (session, name,
  // request), and the others' ends by (time, name, fence).
  std::set<std::tuple<session_epoch, std::string_view, request_seq>> owners_;
  std::set<std::tuple<wall_time, std::string_view, std::uint64_t>> delayed_;
  dirty_keys<std::string> changed_;
};

inline const lock_table& locks_in(const machine& m) { return m.state<lock_table>(); }
inline std::optional<answer> why_not(const machine& m, const lock_guard& g) { return locks_in(m).why_not(g, m.who()); }
/// Returns the node whose own session has the lock exclusively, or zero. Only that node knows whether it is in use.
node_id caching_node(const machine&, std::string_view lock);

void add_fields(digest_builder&, const lock_record&);

}  // namespace coterie::machine
