#include "sim/share_checker.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace coterie::sim {

void share_checker::granted(std::uint64_t id, hold h) {
  ++grants_;
  std::size_t owners = 1, most = h.most;
  for (const auto& [other, x] : holds_) {
    if (x.name != h.name) continue;
    if (x.fence == h.fence) world_.watch.violation(fmt::format("{}: fence {} twice", h.name, h.fence));
    if (x.until <= world_.now()) continue;
    ++owners;
    most = std::min(most, x.most);
  }
  if (exclusion_ && owners > most)
    world_.watch.violation(fmt::format("{} is granted to {} (fence {}), and has {} owners where {} may be", h.name,
                                       world_.name(h.node), h.fence, owners, most));
  else if (exclusion_)
    check_delays(h);
  if (auto& newest = newest_[h.name]; h.most == 1) newest = std::max(newest, h.fence);
  holds_[id] = std::move(h);
}

void share_checker::check_delays(const hold& next) {
  std::size_t taken = 0, most = next.most;
  for (const auto& [id, x] : holds_) {
    const auto delay = std::max(world_.shortest(x.delay) - unnoticed_leap, duration::zero());
    if (x.name != next.name || x.until <= world_.now() - delay) continue;
    ++taken;
    most = std::min(most, x.most);
  }
  // A client may receive a grant that has already expired. Such a grant admits nobody.
  if (taken >= most && next.until > world_.now())
    world_.watch.violation(fmt::format("{} is granted to {} (fence {}) during the lock delay of a former holder",
                                       next.name, world_.name(next.node), next.fence));
}

void share_checker::lost(std::uint64_t id) {
  if (const auto it = holds_.find(id); it != holds_.end()) it->second.until = std::min(it->second.until, world_.now());
}

void share_checker::extended(std::uint64_t id, virtual_time until) {
  const auto it = holds_.find(id);
  if (it == holds_.end()) return;
  if (exclusion_ && it->second.until <= world_.now() && until > world_.now())
    world_.watch.violation(fmt::format("{}: a hold of {} that had ended {} us ago was extended", it->second.name,
                                       world_.name(it->second.node),
                                       (world_.now() - it->second.until).count() / 1'000));
  it->second.until = std::max(it->second.until, until);
}

std::uint64_t share_checker::newest(const std::string& name) const {
  const auto it = newest_.find(name);
  return it == newest_.end() ? 0 : it->second;
}

void share_checker::effect(const std::string& name, std::uint64_t entry, std::uint64_t fence, bool alone,
                           std::uint64_t newest) {
  if (fence < newest)
    world_.watch.violation(
        fmt::format("{}: entry {} is by fence {}, asked for when {} had it", name, entry, fence, newest));
  const auto fail = [&](std::uint64_t newer, std::uint64_t at, std::uint64_t older, std::uint64_t then) {
    world_.watch.violation(
        fmt::format("{}: entry {} by fence {} is behind entry {} by fence {}", name, then, older, at, newer));
  };
  for (const auto& [at, e] : effects_) {
    if (e.name != name) continue;
    if (at < entry && e.alone && e.fence > fence) return fail(e.fence, at, fence, entry);
    if (at > entry && alone && e.fence < fence) return fail(fence, entry, e.fence, at);
  }
  effects_[entry] = {name, fence, alone};
}

}  // namespace coterie::sim
