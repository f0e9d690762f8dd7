#include "kernel/members/levels.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/big_endian.hpp"
#include "kernel/members/non_voters.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_at_once = 64;  // of changed members in a turn

/// The gossip value with which a member that announces a lower level states the one that it supports.
constexpr std::string_view level_key = "level";
/// Peers choose their protocols by the announced level, and this is the last one that changed any.
constexpr feature_level lowest_announced = level_with::shared_cache_stream;

/// Only the member's statement decides this, because its values arrive separately.
bool raises_level_while_leaving(const swim::member& m) {
  const auto has_version = [&](std::string_view prefix) { return m.info.version.starts_with(prefix); };
  return m.state != swim::member_state::left &&
         std::ranges::any_of(std::array{"0.", "1.0.", "1.1.", "1.2."}, has_version);
}

feature_level supported_by(const swim::member& m, const swim::membership& members) {
  const auto* datum = members.datum(m.info.id, level_key);
  const auto stated = datum != nullptr && datum->epoch == m.inc.epoch ? from_big_endian(datum->value.view()) : 0;
  return static_cast<feature_level>(std::max<std::uint64_t>(m.info.protocol_max, stated.value_or(0)));
}
}  // namespace

std::vector<machine::command_body> next_level(feature_level now, const std::vector<level_sighting>& all) {
  std::vector<machine::command_body> changed;
  std::optional<feature_level> lowest;
  for (const auto& [m, says, key] : all) {
    const auto level = says.value_or(m->level);
    const bool binds = now >= level_with::signatures && is_set(key) && !is_set(m->key);
    if ((level != m->level || binds) && changed.size() < max_at_once)
      changed.emplace_back(machine::add_member{m->id, m->name, m->at, level, binds ? key : public_key{}});
    lowest = std::min(lowest.value_or(level), level);
  }
  if (changed.empty() && lowest && *lowest > now) changed.emplace_back(machine::raise_level{*lowest});
  return changed;
}

feature_level levels::supported() const {
  return held_ && replica_ ? replica_->machine().globals().level : ctx_.opt->level;
}

std::vector<level_sighting> levels::sightings() const {
  std::vector<level_sighting> all;
  for (const auto& [id, m] : replica_->machine().members()) {
    if (m.removed) {
      // A member that leaves still applies the log, and may still vote. An entry of a higher level would stop it.
      if (members_.lives(id) || replica_->core().conf().contains(id)) all.push_back({&m, std::nullopt, {}});
      continue;
    }
    const auto* seen = members_.find(id);
    const auto* key = members_.demands_proofs() ? members_.key_of(id) : nullptr;
    all.push_back({&m, std::nullopt, key != nullptr ? *key : public_key{}});
    if (id == ctx_.self) {
      all.back().says = supported();
    } else if (seen != nullptr) {
      // If a member that is down announced a lower level, an older leader has recorded that one.
      const auto level = supported_by(*seen, members_);
      if (is_living(seen->state) || level > seen->info.protocol_max) all.back().says = level;
    }
  }
  return all;
}

wire::level_info levels::report() const {
  wire::level_info l{.now = 0, .supported = ctx_.opt->level, .waits_for = {}};
  if (!replica_) return l;
  l.now = replica_->machine().globals().level;
  for (const auto& [m, says, key] : sightings())
    if (l.now < l.supported && says.value_or(m->level) <= l.now) l.waits_for.push_back(m->name);
  return l;
}

result<void> levels::has(feature_level needed, bool& for_good) const {
  if (needed == first_level || (replica_ && replica_->machine().globals().level >= needed)) return {};
  for_good = ctx_.opt->level < needed;
  if (for_good)
    return fail(errc::bad_argument, "this node's version of coterie does not support the operation: upgrade the node");
  if (!replica_) return fail(errc::unavailable, "the cluster is not formed yet: wait, or see coterie status");
  const auto names = fmt::format("{}", fmt::join(report().waits_for, ", "));
  return fail(errc::unavailable, fmt::format("this operation is unavailable until all nodes run a version that "
                                             "supports it: upgrade {}, or see coterie cluster level",
                                             names.empty() ? "the other nodes" : names));
}

void levels::hold(call_id id, bool hold) {
  held_ = hold;
  ctx_.log(log_level::info, hold ? "the feature level is held: an upgrade enables no new features until it is released"
                                 : "this node no longer holds the feature level");
  disk_.write({mark_level_held(hold)}, true, nobody{});
  chore();
  ctx_.reply(id, wire::done{});
}

// An older leader that leaves no longer counts itself. It would raise the level, and stop before its vote has moved.
// It leaves only if a member that may vote stays, so non-voters need not prevent that.
feature_level levels::safe_level() const {
  const auto now = replica_ ? replica_->machine().globals().level : first_level;
  auto level = supported();
  if (now >= level_with::awaited_leaves || ctx_.opt->gossip_only || is_non_voter(ctx_.self, members_)) return level;
  for (const auto& m : members_.everybody())
    if (m.info.id != ctx_.self && raises_level_while_leaving(m))
      level = std::min(level, std::max({m.info.protocol_max, lowest_announced, now}));
  return level;
}

void levels::on_member(const swim::event& e) {
  if (raises_level_while_leaving(e.who) && members_.self().protocol_max == supported()) chore();
}

void levels::chore() {
  const auto announced = safe_level();
  if (announced != members_.self().protocol_max) members_.set_protocol(announced, ctx_.now);
  members_.update_user(level_key, announced < supported() ? to_text(big_endian(supported())) : "", ctx_.now);
}

void levels::on_level() {
  chore();
  for (const auto& [id, m] : replica_->machine().members())
    if (is_set(m.key)) members_.bind(id, m.key);
  if (replica_->machine().globals().level >= level_with::signatures) members_.demand_proofs(ctx_.now);
}

}  // namespace coterie::engine
