#include "runtime/throttle_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::runtime {

void throttle_watch::add_sample(std::vector<cgroup::cpu_quota> now) {
  const auto culprit = std::ranges::find_if(now, [this](const cgroup::cpu_quota& q) {
    const auto before = std::ranges::find(previous_, q.file, &cgroup::cpu_quota::file);
    return before != previous_.end() && q.throttled >= before->throttled &&
           cgroup::is_heavy(q.throttled - before->throttled, q.periods - before->periods);
  });
  const bool is_heavy = culprit != now.end();
  heavy_ = is_heavy ? std::min(heavy_ + 1, intervals_to_warn) : 0;
  light_ = is_heavy ? 0 : std::min(light_ + 1, intervals_to_clear);
  if (now.empty() || light_ == intervals_to_clear) warning_.clear();
  if (heavy_ == intervals_to_warn && warning_.empty())
    warning_.push_back(wire::make_condition(
        "cpu_throttled",
        fmt::format("the process is throttled by the CPU quota in {}, which delays heartbeats and requests",
                    culprit->file.string()),
        cgroup::cpu_remedy));
  previous_ = std::move(now);
}

}  // namespace coterie::runtime
