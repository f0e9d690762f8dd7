#include "services/journals/long_appends.hpp"

#include <algorithm>
#include <utility>

#include "base/limit_kind.hpp"
#include "base/utf8.hpp"
#include "services/journals/journals.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_delayed_bytes = 256u << 20;
}  // namespace

// Waiting is pointless for a message that no journal can allow, and on a node that has not joined a cluster.
bool long_appends::is_too_long(const machine::journal_append& a) const {
  if (!k_.replica) return false;
  const auto& state = k_.replica->machine();
  return std::ranges::any_of(a.items, [&](const machine::journal_item& item) {
    const auto& max = state.max();
    if (item.message.size() <= max.journal_message_points || item.message.size() > max.journal_message_most)
      return false;
    const auto& all = journals_in(state).all();
    const auto journal = all.find(a.journal);
    const std::size_t raised = journal == all.end() ? 0 : journal->second.message_points;
    return points_of(item.message).value_or(0) > std::max(raised, max.journal_message_points);
  });
}

bool long_appends::has_quorum() const { return outbox::quorum_contact(&*k_.replica, k_.ctx.now.steady); }

// The grace period outlasts an ordinary election.
bool long_appends::may_catch_up() const {
  return has_quorum() || k_.ctx.now.steady < k_.ctx.had_quorum + 2 * k_.replica->core().read_patience();
}

void long_appends::pass(const admitted_call& c, machine::journal_append a) {
  const bool too_long = is_too_long(a);
  if (!too_long && !counts_.contains(a.journal)) return submit_(c, std::move(a));
  if (waiting_.size() >= k_.opt.max_calls || bytes_ >= max_delayed_bytes)
    return k_.ctx.reply(c.id, limit_failure(limit_kind::temporary,
                                            "too many appends are waiting for this node to learn their journals' "
                                            "message limits: try again later"));
  std::size_t bytes = 0;
  for (const auto& item : a.items) bytes += sizeof(item) + item.type.size() + item.message.size();
  bytes_ += bytes;
  ++counts_[a.journal];
  waiting_.push_back({c, std::move(a), k_.ctx.now.steady, too_long, bytes});
  // Only a confirmation that was requested at a later time than the call is certain to cover it.
  if (too_long) ask_at_ = std::min(ask_at_, k_.ctx.now.steady + 1ms);
}

void long_appends::tick() {
  ask_at_ = never;
  k_.reads.refresh();
}

long_appends::pending long_appends::take(queue::iterator it) {
  auto p = std::move(*it);
  waiting_.erase(it);
  bytes_ -= p.bytes;
  if (--counts_.at(p.command.journal) == 0) counts_.erase(p.command.journal);
  return p;
}

void long_appends::submit(pending p) {
  p.call.timeout = std::max<duration>(p.call.deadline - k_.ctx.now.steady, 1ms);
  k_.ctx.work_on({p.call.id}, [&] { submit_(p.call, std::move(p.command)); });
}

void long_appends::settle() {
  while (!waiting_.empty()) {
    const auto& first = waiting_.front();
    if (first.is_too_long && !k_.reads.is_younger_than(k_.ctx.now.steady - first.arrived) && may_catch_up()) return;
    submit(take(waiting_.begin()));
  }
}

// An append that is still too long at its deadline gets the refusal for its length. Any other would overtake.
void long_appends::retry() {
  if (waiting_.empty()) return;
  k_.reads.refresh();  // The earlier request to the leader may have been lost.
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    const auto current = it++;
    if (k_.ctx.now.steady < current->call.deadline) continue;
    auto late = take(current);
    if (is_too_long(late.command))
      submit(std::move(late));
    else
      k_.ctx.refuse(late.call.id, has_quorum() ? errc::timeout : errc::no_quorum,
                    "this node did not catch up with the cluster in time: nothing was done; try again");
  }
}

bool long_appends::cancel(call_id id) {
  const auto it = std::ranges::find_if(waiting_, [id](const pending& p) { return p.call.id == id; });
  if (it == waiting_.end()) return false;
  take(it);
  return true;
}

}  // namespace coterie::engine
