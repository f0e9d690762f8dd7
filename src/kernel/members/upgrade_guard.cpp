#include "kernel/members/upgrade_guard.hpp"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/level.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

namespace {
// In this time, a node that was merely down during the rise hears from its leader.
constexpr duration exit_delay = 3s;
constexpr std::size_t max_old_members = 64;

/// Returns the major and the minor number of a version, which determine its feature level.
std::pair<unsigned, unsigned> series_of(std::string_view version) {
  std::pair<unsigned, unsigned> series;
  const char *begin = version.data(), *end = begin + version.size();
  const char* dot = std::from_chars(begin, end, series.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, series.second);
  return series;
}

/// Such a version keeps serving below `base_level`, and never forces the rise.
bool is_older_release(std::string_view version) { return series_of(version) <= series_of(previous_release); }

/// Says why a node states less than `base_level`.
std::string describe_obstacle(std::string_view name, std::string_view version) {
  return series_of(version) < series_of(previous_release) ? fmt::format("{} runs version {}", name, version)
                                                          : fmt::format("{} holds the feature level", name);
}
}  // namespace

std::string obstacle_in(const swim::hello& h) { return describe_obstacle(h.name, h.version); }

void upgrade_guard::on_old_member(const swim::hello& h) {
  if (old_members_.size() < max_old_members || old_members_.contains(h.id)) old_members_[h.id] = obstacle_in(h);
}

bool upgrade_guard::is_former_member(node_id id) const {
  const auto* m = all_.replica ? all_.replica->machine().member(id) : nullptr;
  return m != nullptr && m->removed && !all_.replica->core().conf().contains(id);
}

// Gossip may understate a member's level, but never overstates it.
bool upgrade_guard::has_greeted(node_id id) const {
  if (id == ctx_.self) return true;
  return all_.members.lives(id) && (all_.links.up(id) || all_.members.find(id)->info.protocol_max >= base_level);
}

bool upgrade_guard::runs_beside_older_member() const {
  return std::ranges::any_of(all_.replica->machine().members(), [this](const auto& m) {
    return !is_former_member(m.first) && all_.members.lives(m.first) &&
           is_older_release(all_.members.find(m.first)->info.version);
  });
}

// While an older release runs, this is a rolling upgrade, which overrides neither a hold nor a member that is down.
std::vector<std::string> upgrade_guard::obstacles() const {
  std::vector<std::string> found;
  found.reserve(old_members_.size());
  for (const auto& [id, description] : old_members_) found.push_back(description);
  if (!runs_beside_older_member()) return found;
  for (const auto& [id, m] : all_.replica->machine().members()) {
    if (m.removed || old_members_.contains(id)) continue;
    if (all_.members.lives(id)) {
      // The setting hold-level shows only in a member's gossip, and not in its hello.
      const auto& running = all_.members.find(id)->info;
      if (running.protocol_max < base_level) found.push_back(describe_obstacle(m.name, running.version));
    } else if (m.level < base_level) {
      found.push_back(fmt::format("{} is unreachable and not known to support that level", m.name));
    }
  }
  return found;
}

// An old member that has missed the rise also greets this node, so only a current state proves that there was none.
// The other obstacles follow from the state, which may be outdated for as long as no quorum confirms it.
bool upgrade_guard::may_be_behind() const {
  if (all_.confirm_state()) return false;
  if (old_members_.empty() || all_.replica->leader() || all_.replica->is_receiving_snapshot()) return true;
  return all_.replica->machine().member(ctx_.self) == nullptr && !all_.links.connected().empty();
}

bool upgrade_guard::has_old_majority() const {
  const auto& voters = all_.replica->core().conf().voters;
  const auto old = std::ranges::count_if(voters, [this](node_id id) { return old_members_.contains(id); });
  return 2 * old > std::ssize(voters);
}

// The old cluster's waiting invalidations wait for this node, so it must not linger where that cluster can serve.
void upgrade_guard::chore() {
  if (!all_.replica) return;
  if (all_.replica->machine().globals().level >= base_level) return old_members_.clear();
  // The removal may be applied only after the member's hello.
  std::erase_if(old_members_, [this](const auto& m) { return is_former_member(m.first); });
  const auto found = obstacles();
  const auto now = ctx_.now.steady;
  blocked_since_ = found.empty() || may_be_behind() ? never : std::min(blocked_since_, now);
  if (blocked_since_ == never) return;
  if (!has_old_majority() && now - std::max(blocked_since_, ctx_.resumed) < exit_delay) return;
  ctx_.halt(node_end::failed,
            fmt::format("this node was upgraded too early, because its cluster has not reached feature level {} ({}): "
                        "run version {} until it has, or stop all nodes and upgrade them together",
                        base_level, wire::some_names(found), previous_release));
}

}  // namespace coterie::engine
