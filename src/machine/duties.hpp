// The commands that a leader proposes on its own, because the state and the time call for them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "calendar/zone.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

/// A fire this much after its time or less is on time.
inline constexpr milliseconds misfire_tolerance{1'000};

/// The lines of jobs (job_table::line_of) for which no runner has a free slot, each with the time since when.
using waiting_lines = std::map<std::string, wall_time, std::less<>>;

/// What a leader knows beside the state when it looks for what is due.
struct outlook {
  outlook(wall_time n) : now(n) {}  // NOLINT(google-explicit-constructor): the rest may be as it is
  wall_time now;
  /// When it last had claimed all that it could. What fell due since then is late by its own work only, so on time; an
  /// older time has waited for a leader, or for a node that can run it.
  wall_time settled = wall_time::max();
  /// Until when sessions count as heard. The others get no runs, for they may be over. Null: all are heard.
  const std::map<session_epoch, instant>* heard = nullptr;
  instant steady = instant::min();
  /// So much did the time leap that globals::leapt does not count: nothing got older by it.
  milliseconds leapt{0};
  /// Runs are claimed so long before their time.
  milliseconds ahead{0};
  /// The leader's rules; null = it knows only UTC.
  const calendar::zone_set* zones = nullptr;
  /// Tags of nodes; null: all have whatever a job asks for.
  const std::map<node_id, std::map<std::string, std::string>>* tags = nullptr;
  /// A time that became due while its line was waiting is not missed.
  const waiting_lines* waiting = nullptr;
  /// Nodes that get no runs.
  std::vector<node_id> avoided{};

  /// Returns `now` on the scale of turn::lived.
  wall_time lived(const global_record& g) const { return now - g.leapt - leapt; }
  /// Returns `now` on the scale of turn::key_time().
  wall_time key_time(const global_record& g) const { return lived(g) + g.downtime; }
  bool avoids(node_id n) const { return std::find(avoided.begin(), avoided.end(), n) != avoided.end(); }
  bool hears(session_epoch s) const {
    if (heard == nullptr) return true;
    const auto it = heard->find(s);
    return it != heard->end() && steady < it->second;
  }
};

/// Duties are proposed in this order, and within one stage in the order of the services.
enum class duty_stage : std::uint8_t { preparation, work, retention, expiry, correction };

class duty_plan {
 public:
  explicit duty_plan(std::size_t max) : max_(max) {}

  /// Returns how many more commands the stage `work` may have. The services bound the other stages themselves.
  std::size_t room() const { return max_ - std::min(max_, stages_[0].size() + stages_[1].size()); }
  void add(duty_stage stage, command_body c) { stages_[static_cast<std::size_t>(stage)].push_back(std::move(c)); }
  std::vector<command_body> take() {
    std::vector<command_body> all;
    for (auto& stage : stages_) std::ranges::move(stage, std::back_inserter(all));
    return all;
  }

  bool leaves_work = false;  ///< More is due than the plan contains.
  waiting_lines waiting{};

 private:
  std::size_t max_;
  std::array<std::vector<command_body>, 5> stages_;
};

struct due_work {
  std::vector<command_body> commands;
  bool all = true;  ///< If false, more is due than there was room for.
  waiting_lines waiting{};
};

/// After an outage of all nodes, time resumes from the last stamp in the log. A service that waits for a time therefore
/// proposes a command at least this often.
inline constexpr milliseconds longest_unstamped{10'000};

}  // namespace coterie::machine
