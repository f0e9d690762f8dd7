#include "node/only_copy.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/time_text.hpp"

namespace coterie::engine {

namespace {
constexpr duration tolerated_absence = 20s;  // A graceful restart takes less.
}

bool only_copy::is_possible() const {
  return k_.replica && k_.replica->core().conf().voters.size() == 1 && k_.replica->machine().who().member_count() > 1 &&
         outbox::quorum_contact(&*k_.replica, k_.ctx.now.steady);
}

/// Returns nothing while the member stores the log.
std::optional<wall_time> only_copy::stopped_storing(const machine::member_record& m,
                                                    const std::map<node_id, observation>& laggards) const {
  const auto now = k_.ctx.now.wall;
  // The registry still knows when the member left after this node has restarted.
  if (!k_.members.lives(m.id)) return m.away == wall_time() ? now : now - (k_.replica->lived() - m.away);
  const auto is_storage_fault = [](const wire::condition& c) {
    return c.is("data_deleted") || c.is("data_damaged") || c.is("disk_failing");
  };
  const auto seen = laggards.find(m.id);
  const bool lags = seen != laggards.end() && seen->second.has(symptom::lags_for_long);
  if (lags || std::ranges::any_of(conditions_reported_by(*k_.members.find(m.id), k_.members), is_storage_fault))
    return now;
  return std::nullopt;
}

void only_copy::watch(const std::map<node_id, observation>& laggards) {
  if (!is_possible()) return void(noticed_ = never);
  wall_time latest;
  for (const auto& [id, m] : k_.replica->machine().members()) {
    if (m.removed || k_.replica->core().conf().is_voter(id)) continue;
    const auto stopped = stopped_storing(m, laggards);
    if (!stopped) return void(noticed_ = never);
    latest = std::max(latest, *stopped);
  }
  // While the vote is moving, every member may be a voter.
  if (latest == wall_time()) return void(noticed_ = never);
  if (noticed_ != never) return;
  noticed_ = k_.ctx.now.steady;
  since_ = std::chrono::floor<std::chrono::seconds>(latest);
}

std::optional<wall_time> only_copy::since() const {
  if (noticed_ == never || k_.ctx.now.steady - noticed_ < tolerated_absence || !is_possible()) return std::nullopt;
  return since_;
}

void only_copy::add_condition(wire::conditions& all) const {
  const auto time = since();
  if (!time) return;
  const auto voter = k_.names.of(k_.replica->core().conf().voters.front());
  all.push_back(wire::make_condition(
      "only_copy",
      fmt::format("since {}, the disk of {} has had the only copy of new writes, because no other member stores them",
                  rfc3339(*time), voter),
      "start, reconnect or repair another member, and take a snapshot if that takes long", {voter}));
}

}  // namespace coterie::engine
