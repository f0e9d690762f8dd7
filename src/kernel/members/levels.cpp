#include "kernel/members/levels.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace coterie::engine {

namespace {
constexpr std::size_t max_at_once = 64;  // of changed members in a turn
}  // namespace

std::vector<machine::command_body> next_level(feature_level now, const std::vector<level_sighting>& all) {
  std::vector<machine::command_body> changed;
  std::optional<feature_level> lowest;
  for (const auto& [m, says, key] : all) {
    const auto level = says.value_or(m->level);
    const bool binds = is_set(key) && !is_set(m->key);
    if ((level != m->level || binds) && changed.size() < max_at_once)
      changed.emplace_back(machine::add_member{m->id, m->name, m->at, level, binds ? key : public_key{}});
    lowest = std::min(lowest.value_or(level), level);
  }
  if (now < base_level) return {machine::raise_level{std::max(lowest.value_or(base_level), base_level)}};
  if (changed.empty() && lowest && *lowest > now) changed.emplace_back(machine::raise_level{*lowest});
  return changed;
}

feature_level levels::supported() const {
  return held_ && replica_ ? std::max(replica_->machine().globals().level, base_level) : ctx_.opt->level;
}

// The setting does not lower supported(), because a cluster refuses a node whose hello states less than its own level,
// and a node that is joining or catching up does not know that level.
feature_level levels::offered() const {
  if (!is_held_by_setting_ || is_founding_) return supported();
  return std::max(replica_->machine().globals().level, base_level);
}

void levels::add_condition(wire::conditions& all) const {
  if (!replica_ || (!held_ && (!is_held_by_setting_ || is_founding_))) return;
  all.push_back(wire::make_condition(
      "level_held", "the feature level is held, so an upgrade enables no new features and can be rolled back",
      is_held_by_setting_ ? "when you no longer need a rollback, remove the setting hold-level, and run coterie "
                            "cluster level release there"
                          : "when you no longer need a rollback, run coterie cluster level release there"));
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
      all.back().says = offered();
    } else if (seen != nullptr && is_living(seen->state)) {
      all.back().says = seen->info.protocol_max;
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
  is_hold_inherited_ = false;
  is_held_by_setting_ = is_held_by_setting_ && hold;
  ctx_.log(log_level::info, hold ? "the feature level is held: an upgrade enables no new features until it is released"
                                 : "this node no longer holds the feature level");
  disk_.write({mark_level_held(hold)}, true, nobody{});
  announce();
  ctx_.reply(id, wire::done{});
}

// A leader of the previous release raises the level by what gossip says, and must not override an old hold during a
// rolling upgrade. That release may also have run with the setting.
void levels::announce() {
  const bool is_old_hold = is_hold_inherited_ || (is_held_by_setting_ && !is_founding_);
  const auto level = is_old_hold ? replica_->machine().globals().level : offered();
  if (level != members_.self().protocol_max) members_.set_protocol(level, ctx_.now);
}

void levels::on_level() {
  // Only a founder is a member before any entry has been applied.
  if (replica_->core().last_index() == log_index(1) && replica_->machine().member(ctx_.self) != nullptr)
    is_founding_ = true;
  announce();
  for (const auto& [id, m] : replica_->machine().members())
    if (is_set(m.key)) members_.bind(id, m.key);
  if (replica_->machine().globals().level >= level_with::signatures) members_.demand_proofs(ctx_.now);
}

}  // namespace coterie::engine
