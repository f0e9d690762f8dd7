// This node's places in the replicated queue of each lock (docs/internals/consensus.md 2). One place is for all callers
// that came before somebody of another node queued behind it; who comes later gets a further one, also while the node
// still holds the lock. So callers are served in the order in which they asked, and a lock that one node uses alone
// costs nothing. Knows nothing of how callers are answered.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/locks/lock_callers.hpp"
#include "services/locks/lock_lines.hpp"
#include "services/locks/types.hpp"

namespace coterie::engine {

class lock_places {
 public:
  using place = lock_lines::place;
  using queue = std::vector<place>;

  lock_places(context& c, proposer& p, outbox& o, session& s, const std::optional<replica>& r, lock_lines& l,
              const lock_callers& m)
      : ctx_(c), owner_(p), outbox_(o), session_(s), replica_(r), lines_(l), callers_(m) {}

  // ---- what the log says ----
  const machine::lock_record* record(const std::string& name) const;  ///< null = nobody has it, as far as is known here
  node_id holder_of(const machine::lock_record&) const;               ///< none: its session has ended
  bool is_held_by_client(const machine::lock_record&) const;
  bool others_wait(const machine::lock_record&) const;
  /// Who comes from now on has to queue behind those of other nodes.
  void look_behind(lock_lines::iterator, const machine::lock_record&);

  // ---- asking for one ----
  /// The first caller that one has to be asked for now. Where that is too early the line is looked at again.
  std::optional<std::uint64_t> first_without(lock_lines::iterator);
  /// One for this caller and those behind him.
  result<void> request(lock_lines::iterator, std::uint64_t first);
  /// The place of this caller is asked for: the answer will tell.
  bool is_asking(const lock_lines::line&, std::uint64_t order) const;
  /// Which place an answer is for; nullopt = none.
  std::optional<std::pair<lock_lines::iterator, queue::iterator>> take_asked(ticket);

  // ---- the end of one ----
  /// The one that has got the lock, or was refused.
  place take(lock_lines::iterator, queue::iterator);
  /// The same of the one that waited by this number; nullopt = it was given up.
  std::optional<place> take(lock_lines::iterator, request_seq);
  /// The last of the callers that came before those whom a place is for.
  std::uint64_t before(const lock_lines::line&, queue::const_iterator) const;
  /// This caller is gone. Where nobody else is there for whom his place was, nothing is asked for any more, wherever
  /// that stands.
  void leave(lock_lines::iterator, std::uint64_t order);
  /// The queue knows this node no more; what is still asked for goes on under the next session.
  void on_lapsed(lock_lines::iterator it) {
    std::erase_if(it->second.queue, [](const place& p) { return !p.request; });
  }

 private:
  bool is_other(const machine::lock_waiter&) const;

  context& ctx_;
  proposer& owner_;
  outbox& outbox_;
  session& session_;
  const std::optional<replica>& replica_;
  lock_lines& lines_;
  const lock_callers& callers_;
  std::map<ticket, std::string> requests_;  // names by what the places that are asked for have as `request`
};

}  // namespace coterie::engine
