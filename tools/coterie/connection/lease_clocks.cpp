#include "connection/lease_clocks.hpp"

#include <algorithm>
#include <ctime>

#include "wire/cluster_requests.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

namespace {
std::int64_t clock_ns(clockid_t id) {
  timespec t{};
  ::clock_gettime(id, &t);
  return std::int64_t{t.tv_sec} * 1'000'000'000 + t.tv_nsec;
}
}  // namespace

clock_pair clock_pair::now() { return {clock_ns(CLOCK_MONOTONIC_RAW), clock_ns(CLOCK_BOOTTIME)}; }

std::chrono::nanoseconds clock_pair::left() const {
  const auto t = now();
  return std::chrono::nanoseconds(std::min(raw - t.raw, boot - t.boot));
}

std::optional<clock_pair> clocks_ahead(clock_pair asked, const wire::response& answer) {
  const auto now = clock_pair::now();
  if (std::chrono::nanoseconds(now.raw - asked.raw) > 1s) return std::nullopt;
  const auto* s = get_if<wire::status_info>(&answer);
  if (s == nullptr) return clock_pair{};
  const auto& node = s->clocks;
  const bool same =
      asked.raw <= node.raw_ns && node.raw_ns <= now.raw && asked.boot <= node.boot_ns && node.boot_ns <= now.boot;
  // The answer was on its way for a while: so deadlines come early, never late.
  return same ? clock_pair{} : clock_pair{node.raw_ns - asked.raw, node.boot_ns - asked.boot};
}

std::chrono::nanoseconds grace_of(std::chrono::nanoseconds ttl) {
  return std::min<std::chrono::nanoseconds>(1s, ttl / 5);
}

}  // namespace coterie::command
