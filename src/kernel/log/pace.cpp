#include "kernel/log/pace.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "kernel/log/replica.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t kept = 128, ignored = 2;  // a single stall holds up one write, and what came meanwhile
constexpr duration kept_for = std::chrono::minutes(1);
constexpr std::size_t fewest_for_median = 16;
}  // namespace

void sync_times::add(instant done, duration took) {
  samples_.push_back({done, took});
  if (samples_.size() > kept) samples_.pop_front();
}

std::vector<duration> sync_times::recent(instant now) const {
  std::vector<duration> all;
  for (const auto& s : samples_)
    if (now - s.done <= kept_for) all.push_back(s.took);
  return all;
}

duration sync_times::slow(instant now) const {
  auto all = recent(now);
  if (all.size() <= ignored) return {};
  const auto nth = all.end() - 1 - static_cast<std::ptrdiff_t>(ignored);
  std::ranges::nth_element(all, nth);
  return *nth;
}

duration sync_times::median(instant now) const {
  auto all = recent(now);
  if (all.size() < fewest_for_median) return {};
  const auto nth = all.begin() + static_cast<std::ptrdiff_t>(all.size() / 2);
  std::ranges::nth_element(all, nth);
  return *nth;
}

duration quorum_round_trip(const raft::configuration& conf, const swim::membership& members) {
  constexpr auto unseen = duration::max();
  const auto& self = members.self().id;
  duration farthest{};
  const auto way = [&](node_id id) {
    if (id == self) return duration{};
    const auto* m = members.find(id);
    if (!m || !swim::is_living(m->state)) return -unseen;
    auto took = m->rtt;
    if (const auto* own = members.find(self); !took && own) took = estimate(own->place, m->place);
    farthest = std::max(farthest, took.value_or(duration{}));
    return -took.value_or(duration{});
  };
  if (conf.voters.empty()) return {};
  const auto nearest = -raft::quorum_value(conf, way);
  return std::min(nearest, farthest);
}

namespace {
/// Whether it is worth a line in the log: twice or half of what was told, or the usual again.
bool tells_apart(duration now, duration told, duration usual) {
  return now >= 2 * told || 2 * now <= told || (now == usual && told != usual);
}
}  // namespace

void election_pace::look(replica& r, const swim::membership& members, duration sync) {
  auto& core = r.core();
  const auto round_trip = quorum_round_trip(core.conf(), members);
  core.set_pace(round_trip + sync);
  const auto longest = core.longest_election_timeout();
  if (!core.conf().is_voter(ctx_.self) || !tells_apart(longest, told_, ctx_.opt->raft.election_timeout_max)) return;
  const auto ms = [](duration d) { return std::chrono::duration<double, std::milli>(d).count(); };
  // The timeout of a busy machine often doubles for a moment, which hardly delays a failover.
  const bool is_long = std::max(longest, told_) >= 4 * ctx_.opt->raft.election_timeout_max;
  ctx_.log(is_long ? log_level::info : log_level::debug,
           fmt::format("the election timeout is now up to {:.0f} ms: a quorum of the voters responds "
                       "in {:.1f} ms, and synced writes take up to {:.1f} ms on this node",
                       ms(longest), ms(round_trip), ms(sync)));
  told_ = longest;
}

// The leader's way to its quorum is not known here: at most it is the way to this node and on to this node's quorum.
void election_pace::look_at_leader(replica& r, const swim::membership& members, const distances& ways) {
  const auto to_leader = ways.to(r.leader()), to_quorum = quorum_round_trip(r.core().conf(), members);
  r.core().set_way_to_leader(to_leader);
  ctx_.way_to_log = 2 * to_leader + to_quorum;
}

}  // namespace coterie::engine
