#include "node/only_copy.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/time_text.hpp"
#include "kernel/leader/health_monitor.hpp"

namespace coterie::engine {

namespace {
constexpr duration tolerated_absence = 20s;  // A graceful restart takes less.
}

bool only_copy::is_possible() const {
  if (!k_.replica) return false;
  const auto& conf = k_.replica->core().conf();
  return conf.voters.size() == 1 && !conf.joint() && k_.replica->machine().who().member_count() > 1;
}

// A member that is cut off from the log does not know that it lags, but it loses its session.
bool only_copy::stores_log(node_id id, const std::map<node_id, observation>& laggards) const {
  const auto seen = laggards.find(id);
  return k_.members.lives(id) && k_.replica->machine().has_session(id) &&
         (seen == laggards.end() || !seen->second.has(symptom::lags_for_long)) &&
         std::ranges::none_of(conditions_reported_by(*k_.members.find(id), k_.members), impairs);
}

void only_copy::watch(const std::map<node_id, observation>& laggards) {
  const auto now = k_.ctx.now;
  if (!k_.replica || !outbox::quorum_contact(&*k_.replica, now.steady)) return void(noticed_ = never);
  const auto has_second_copy = [&](const auto& m) {
    return !m.second.removed && !k_.replica->core().conf().is_voter(m.first) && stores_log(m.first, laggards);
  };
  if (!is_possible() || std::ranges::any_of(k_.replica->machine().members(), has_second_copy)) {
    noticed_ = never;
    since_ = {};
    if (std::exchange(is_stored_, false)) k_.disk.write({keep_only_copy_since({})}, false, nobody{});
    return;
  }
  noticed_ = std::min(noticed_, now.steady);
  if (since_ == wall_time()) since_ = std::chrono::floor<std::chrono::seconds>(now.wall);
  if (since() && !std::exchange(is_stored_, true)) k_.disk.write({keep_only_copy_since(since_)}, true, nobody{});
}

std::optional<wall_time> only_copy::since() const {
  if (noticed_ == never || !is_possible()) return std::nullopt;
  return is_stored_ || k_.ctx.now.steady - noticed_ >= tolerated_absence ? std::optional(since_) : std::nullopt;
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
