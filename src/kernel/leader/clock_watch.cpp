#include "kernel/leader/clock_watch.hpp"

#include <utility>

#include <fmt/format.h>

#include "base/sort.hpp"

namespace coterie::engine {

namespace {
using std::chrono::milliseconds;
constexpr milliseconds clock_tolerance(500);
constexpr std::size_t max_clock_summary = 200;  // It must fit into a gossip datum, with its remedy and subjects.

std::string how_far(milliseconds d) {
  const auto s = std::chrono::abs(d);
  return s < 10s ? fmt::format("{:.1f} s", std::chrono::duration<double>(s).count())
                 : fmt::format("{} s", std::chrono::round<std::chrono::seconds>(s).count());
}
}  // namespace

clock_report look_at_clocks(const raft::core& c, const times& now, double rate_error) {
  clock_report r;
  const auto right = c.voters_time();
  if (!right) return r;
  if (right->high - right->low > 2 * clock_tolerance) r.undecided = right->high - right->low;
  const auto look = [&](node_id id, wall_time earliest, wall_time latest) {
    if (earliest > right->high + clock_tolerance) r.wrong.push_back({id, earliest - right->high});
    if (latest < right->low - clock_tolerance) r.wrong.push_back({id, latest - right->low});
  };
  look(c.self(), now.wall, now.wall);
  for (const auto& p : c.progress()) {
    if (!p.clock || !p.recently_active) continue;
    const auto at = [&](duration offset) {
      return wall_time(std::chrono::floor<milliseconds>(now.boot.time_since_epoch() + offset));
    };
    const auto error = p.clock->error_at(now.boot, rate_error);
    look(p.id, at(p.clock->offset - error), at(p.clock->offset + error));
  }
  sort_by(r.wrong, &wrong_clock::id);
  return r;
}

std::optional<wire::condition> clock_report::condition(const std::function<std::string(node_id)>& name_of) const {
  if (undecided > milliseconds(0))
    return wire::make_condition(
        "clock_skew", fmt::format("the voters' clocks are {} apart and no majority agrees", how_far(undecided)),
        "synchronize them, or jobs may run late or early");
  if (wrong.empty()) return std::nullopt;
  std::string summary;
  std::vector<std::string> subjects;
  for (const auto& w : wrong) {
    subjects.push_back(name_of(w.id));
    summary += fmt::format("{}the clock of {} is {} {}", summary.empty() ? "" : ", ", subjects.back(), how_far(w.ahead),
                           w.ahead > milliseconds(0) ? "ahead" : "behind");
  }
  if (summary.size() > max_clock_summary) summary = fmt::format("the clocks of {} nodes are wrong", wrong.size());
  return wire::make_condition("clock_skew", std::move(summary),
                              "correct the time; no jobs run on a node whose clock is wrong", std::move(subjects));
}

}  // namespace coterie::engine
