#include "services/journals/index_history.hpp"

#include <algorithm>
#include <utility>

#include "services/journals/id_ranges.hpp"

namespace coterie::engine {

namespace {
constexpr duration proposal_timeout = 5s;
}  // namespace

index_history::index_history(kernel& k)
    : k_(k),
      is_move_unsaved_(k.initial.former.has_value()),
      has_moved_(is_move_unsaved_ || k.initial.cursors.contains(move_record)) {}

// The kernel keeps its own record of the move only until the node has opened a session.
void index_history::on_log_settled() {
  if (std::exchange(is_move_unsaved_, false))
    k_.disk.write({disk::put(disk::space::local, cursor_key(move_record), cursor_value({}))}, true, nobody{});
}

bool index_history::lacks_range() const { return machine::history_start(k_.replica->machine().globals()) == 0; }

// After a restore, an earlier position may lack changes whose entries were lost. After a move, a position from the ids
// that all clusters share may belong to the abandoned cluster.
std::uint64_t index_history::first_valid_position() const {
  const auto& g = k_.replica->machine().globals();
  return has_moved_ || machine::begins_with_restore(g) ? machine::history_start(g) : 0;
}

// A node that has moved cannot judge any position without the range. Elsewhere, only a rebuild waits for it, and only
// while the cluster can commit, because a feed must also work without a quorum.
void index_history::admit(const admitted_call& c, const wire::read_journal& r, std::function<void()> read) {
  feeds_index_ = true;
  chore();
  const bool is_rebuild = r.after == wire::from_now;
  const auto patience = is_rebuild ? std::min(c.timeout / 2, proposal_timeout) : duration::zero();
  const auto is_ready = [this, is_rebuild, until = k_.ctx.now.steady + patience](bool&) -> result<void> {
    // A position from the empty replica of a new member would make the feed replay the journal after its rebuild.
    if (is_rebuild && k_.replica->machine().member(k_.ctx.self) == nullptr)
      return fail(errc::unavailable, "this node has not received the cluster's data yet: see coterie status");
    if (!lacks_range()) return {};
    const auto now = k_.ctx.now.steady;
    if (!has_moved_ && (now >= until || !outbox::quorum_contact(&*k_.replica, now))) return {};
    return fail(errc::unavailable,
                "this node has changed its cluster, and needs a quorum once to verify indexes: see coterie status");
  };
  k_.early.pass(c, is_ready, [read = std::move(read)](duration) { read(); });
}

void index_history::chore() {
  if (!feeds_index_ || is_proposing_ || !lacks_range()) return;
  const auto now = k_.ctx.now.steady;
  if (!outbox::quorum_contact(&*k_.replica, now)) return;
  const machine::journal_own_range command{machine::own_range_of(k_.ctx.cluster)};
  is_proposing_ = k_.outbox.submit(this, command, now + proposal_timeout).has_value();
}

}  // namespace coterie::engine
