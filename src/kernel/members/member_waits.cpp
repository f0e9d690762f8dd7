#include "kernel/members/member_waits.hpp"

#include <fmt/format.h>

namespace coterie::engine {

// Gossip meets whoever was removed for as long as it does not know that yet.
std::size_t member_waits::alive() const {
  auto n = members_.alive_count();
  if (!replica_) return n;
  for (const auto& [id, x] : replica_->machine().members())
    if (x.removed && members_.lives(id)) --n;
  return n;
}

std::vector<call_id> member_waits::take_done() {
  std::vector<call_id> done;
  if (waits_.empty()) return done;
  const auto* m = replica_ ? replica_->machine().member(ctx_.self) : nullptr;
  const bool formed =
      ctx_.opt->gossip_only || (m && !m->removed && replica_->leader() && replica_->machine().globals().view > 0);
  const auto there = alive();
  const auto wrong = [&](const wait& w) -> std::string {
    if (!formed) return ", and the cluster is not formed";
    return there >= w.count ? ", but not yet in every member's view" : "";
  };
  std::erase_if(waits_, [&](const auto& x) {
    const auto& [id, w] = x;
    const bool fits = formed && there >= w.count && members_.views_agree();
    if (fits)
      done.push_back(id);
    else if (ctx_.now.steady >= w.deadline)
      ctx_.refuse(id, errc::timeout,
                  fmt::format("the wait for members timed out; {} of {} members are alive{}: see coterie status", there,
                              w.count, wrong(w)));
    return fits || ctx_.now.steady >= w.deadline;
  });
  return done;
}

void member_waits::begin_stop() {
  for (const auto& [w, x] : waits_) ctx_.refuse(w, errc::closed, "the node is stopping");
  waits_.clear();
}

}  // namespace coterie::engine
