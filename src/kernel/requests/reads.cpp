#include "kernel/requests/reads.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"

namespace coterie::engine {

namespace {
constexpr duration second_way = 400ms;  // for the leader itself, when a parent has not answered
}  // namespace

// ---- linearizable --------------------------------------------------------------------------------------------------

void reads::wait(call_id id, instant deadline, read_handler serve) {
  if (barriers_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many reads are pending on this node: try again later");
  barriers_.add({id, std::move(serve), deadline});
}

std::vector<barriers::wait> reads::take() {
  return barriers_.empty() ? std::vector<barriers::wait>() : barriers_.take_applied(replica_->core().applied());
}

bool reads::ask() {
  const auto now = ctx_.now.steady;
  if (!(wants_refresh_ || barriers_.anybody_to_ask()) || !outbox::quorum_contact(&*replica_, now)) return false;
  wants_refresh_ = false;
  const auto id = ctx_.fresh_round();
  barriers_.ask(id, {ctx_.now, now + replica_->core().read_patience() + second_way, {}});
  if (relay_.parent())
    up_.read(ctx_.self, id);
  else
    replica_->read_index(id);
  return true;
}

bool reads::on_answer(const raft::read_state& r, instant& again) {
  const auto* question = barriers_.find(r.id);
  if (question == nullptr) return false;
  if (r.ok) {
    age_.confirmed(r.index, question->asked);
    barriers_.confirm(r.id, r.index);
  } else {
    const auto soon = ctx_.now.steady + 50ms;
    barriers_.refuse(r.id, soon);
    again = std::min(again, soon);
  }
  return true;
}

void reads::retry() {
  for (const auto& late : barriers_.tick(ctx_.now.steady)) {
    if (outbox::quorum_contact(replica_ ? &*replica_ : nullptr, ctx_.now.steady))
      ctx_.refuse(late.call, errc::timeout, "a quorum is reachable, but the read was not confirmed in time: try again");
    else
      ctx_.refuse(late.call, errc::no_quorum, "no contact with a majority of the voters: see coterie status");
  }
}

// ---- of the own state ----------------------------------------------------------------------------------------------

std::optional<wire::as_of> reads::own_state(call_id id, const wire::staleness& wanted) {
  const auto applied = replica_->core().applied();
  wire::as_of now{applied, {}};
  if (const auto old = age()) now.age = std::chrono::ceil<std::chrono::milliseconds>(*old);
  const bool fit = !wanted.max_age || (now.age && *now.age <= *wanted.max_age);
  ctx_.stats.add(fit ? "stale.reads" : "stale.refused");
  if (fit) return now;
  const auto how_old = now.age ? fmt::format("may be {} ms old", now.age->count())
                               : std::string(
                                     "may be arbitrarily stale, because the node has not reached a quorum since it "
                                     "started or cannot determine the age");
  ctx_.refuse(id, errc::unavailable,
              fmt::format("this node's replica (as of entry {} of the log) {}; the requested maximum age is {} ms: use "
                          "another node or a linearizable read",
                          applied, how_old, wanted.max_age->count()));
  return std::nullopt;
}

}  // namespace coterie::engine
