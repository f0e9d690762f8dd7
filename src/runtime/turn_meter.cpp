#include "runtime/turn_meter.hpp"

#include <algorithm>
#include <ctime>
#include <map>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

namespace coterie::runtime {

namespace {

constexpr duration reading_period = 5ms;  // of turns: the processor's clock is read no more often, and as often
constexpr std::size_t max_kinds = 3;

/// Names the most frequent requests, as in " (requests: 3 publish, 1 list_jobs)", if there are any.
std::string requests_among(std::span<const engine::event> events) {
  std::map<std::string_view, std::size_t> counts;
  for (const auto& e : events)
    if (const auto* c = std::get_if<engine::call>(&e)) ++counts[c->what.type().name];
  std::vector<std::pair<std::size_t, std::string_view>> order;
  for (const auto& [kind, n] : counts) order.emplace_back(n, kind);
  std::sort(order.begin(), order.end(), std::greater<>());
  if (order.size() > max_kinds) order.resize(max_kinds);
  std::string r;
  for (const auto& [n, kind] : order) r += fmt::format("{}{} {}", r.empty() ? "" : ", ", n, kind);
  return r.empty() ? r : fmt::format(" (requests: {})", r);
}

}  // namespace

duration turn_meter::read_processor() {
  timespec t{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return std::chrono::seconds(t.tv_sec) + std::chrono::nanoseconds(t.tv_nsec);
}

std::optional<std::string> turn_meter::ended(duration wall, std::span<const engine::event> handled, bool more) {
  const auto took = processor_time_of(wall);
  if (took > opt_.aim)
    work_ =
        std::max(opt_.least, work_ * static_cast<std::size_t>(opt_.aim / 1us) / static_cast<std::size_t>(took / 1us));
  else if (more && took < opt_.aim / 2)
    work_ = std::min(opt_.most, work_ * 2);
  if (took < opt_.slow) return std::nullopt;
  ++slow_.turns;
  slow_.longest = std::max(slow_.longest, took);
  if (took < 2 * told_) return std::nullopt;
  told_ = took;
  return fmt::format("the event loop was busy for {} ms, which delayed other work{}", took / 1ms,
                     requests_among(handled));
}

/// Never more than it was. A turn that was short on the wall needs no other clock; those since the last reading are
/// taken for as long as they were there.
duration turn_meter::processor_time_of(duration wall) {
  if (wall <= opt_.aim) {
    since_ += wall;
    if (since_ < reading_period) return wall;
    read_ = processor_();
    since_ = {};
    return wall;
  }
  const auto now = processor_();
  const auto took = std::clamp(now - read_ - std::exchange(since_, {}), duration::zero(), wall);
  read_ = now;
  return took;
}

}  // namespace coterie::runtime
