#include "services/jobs/schedule_times.hpp"

#include <fmt/format.h>

namespace coterie::engine {

result<wire::schedule_times> next_schedule_times(const context& ctx, const wire::get_schedule_times& request) {
  constexpr std::uint32_t max_times = 100;
  if (request.max == 0 || request.max > max_times)
    return fail(errc::bad_argument, fmt::format("the number of times must be from 1 to {}", max_times));
  if (const auto ok = calendar::validate(request.when); !ok) return tl::unexpected(ok.error());
  const auto& name = calendar::zone_of(request.when);
  if (!ctx.zones && name != "UTC")
    return fail(errc::unavailable, "this node has not loaded the time zone database yet: try again");
  const calendar::zone_set only_utc;
  const auto& zones = ctx.zones ? *ctx.zones : only_utc;
  const auto* rules = zones.find(zones.spelled(name).value_or(name));
  if (rules == nullptr) return tl::unexpected(calendar::unknown_zone(zones, name));
  wire::schedule_times out;
  while (out.times.size() < request.max) {
    const auto after = out.times.empty() ? request.from : out.times.back();
    const auto next = calendar::next_after(request.when, after, request.from, *rules);
    if (!next) break;
    out.times.push_back(*next);
  }
  return out;
}

}  // namespace coterie::engine
