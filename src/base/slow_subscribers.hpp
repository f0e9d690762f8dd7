// Decides when and how a node logs that a pub/sub subscriber loses messages because it is too slow. It must not depend
// on a clock, a log or the subscribers' buffers.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/time.hpp"

namespace coterie {

/// Each interface that buffers messages has one of these. It is not thread-safe.
class slow_subscribers {
 public:
  /// Within one period, each channel is logged once, up to this number of channels.
  static constexpr std::chrono::minutes period{1};
  static constexpr std::size_t max_channels = 20;

  /// `subscriber` is the subject of the warning, such as "an HTTP subscriber". It must outlive this object.
  explicit slow_subscribers(std::string_view subscriber) : subscriber_(subscriber) {}

  /// Records that a subscriber has lost a message, and returns the warning to log, if one is due.
  std::optional<std::string> on_loss(std::string_view channel, instant now) {
    if (now >= period_end_) {
      period_end_ = now + period;
      logged_.clear();
    }
    if (logged_.size() >= max_channels || logged_.contains(channel)) return std::nullopt;
    logged_.emplace(channel);
    return fmt::format("{} of the channel {:?} is too slow and has lost messages: make it faster, or use a journal",
                       subscriber_, channel);
  }

 private:
  std::string_view subscriber_;
  instant period_end_ = instant::min();
  std::set<std::string, std::less<>> logged_;
};

}  // namespace coterie
