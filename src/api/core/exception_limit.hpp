// Decides which of the application's exceptions are logged, so that a callback that keeps failing neither floods the
// log nor hides the failures of others. It must not depend on a clock or a log.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coterie::detail {

/// Not thread-safe.
class exception_limit {
 public:
  using time = std::chrono::steady_clock::time_point;
  /// Within one period, each message is logged once, up to these limits.
  static constexpr std::chrono::minutes period{1};
  static constexpr std::size_t max_subjects = 20, max_messages_per_subject = 5;

  /// Returns the lines to log. `subject` names the owner of the code that threw, such as "cache 'prices'".
  std::vector<std::string> lines_for(const std::string& subject, const std::string& message, time now) {
    std::vector<std::string> lines;
    if (now >= period_end_) {
      period_end_ = now + period;
      logged_.clear();
      if (const auto count = std::exchange(omitted_, 0); count > 0)
        lines.push_back("the application threw exceptions repeatedly, so the log omitted " + std::to_string(count) +
                        " of them");
    }
    if (admit(subject, message))
      lines.push_back(subject + ": " + message);
    else
      ++omitted_;
    return lines;
  }

 private:
  bool admit(const std::string& subject, const std::string& message) {
    if (logged_.size() >= max_subjects && !logged_.contains(subject)) return false;
    auto& messages = logged_[subject];
    return messages.size() < max_messages_per_subject && messages.insert(message).second;
  }

  time period_end_ = time::min();
  std::map<std::string, std::set<std::string>> logged_;
  std::uint64_t omitted_ = 0;
};

}  // namespace coterie::detail
