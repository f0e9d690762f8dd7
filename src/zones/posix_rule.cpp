#include "zones/posix_rule.hpp"

#include <algorithm>

#include "base/sort.hpp"

namespace coterie::zones {
namespace {

using std::chrono::days;
using std::chrono::seconds;

/// Takes the text apart from its beginning; what does not fit makes `good` false, and all that follows harmless.
class reader {
 public:
  explicit reader(std::string_view text) : rest_(text) {}

  bool good() const { return good_; }
  bool at_end() const { return rest_.empty(); }
  bool next_is(char c) const { return !rest_.empty() && rest_.front() == c; }
  bool take(char c) {
    const bool is = next_is(c);
    if (is) rest_.remove_prefix(1);
    return is;
  }
  void need(bool holds) { good_ = good_ && holds; }

  int number(int min, int max) {
    int n = 0, digits = 0;
    for (; !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9' && digits < 4; ++digits) {
      n = n * 10 + (rest_.front() - '0');
      rest_.remove_prefix(1);
    }
    need(digits > 0 && n >= min && n <= max);
    return good_ ? n : min;
  }
  /// The letters of a time, of which nothing follows: three or more, or any between < and >.
  void designation() {
    const bool quoted = take('<');
    const auto belongs = [&](char c) {
      const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
      return letter || (quoted && ((c >= '0' && c <= '9') || c == '+' || c == '-'));
    };
    const auto end = std::ranges::find_if_not(rest_, belongs);
    need(end - rest_.begin() >= 3);
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.begin()));
    if (quoted) need(take('>'));
  }
  /// [+-]h[:m[:s]]
  seconds time(int max_hours) {
    const bool negative = take('-');
    if (!negative) take('+');
    auto t = seconds(3600 * number(0, max_hours));
    if (take(':')) t += seconds(60 * number(0, 59));
    if (take(':')) t += seconds(number(0, 59));
    return negative ? -t : t;
  }
  yearly date() {
    yearly d;
    if (take('M')) {
      d.what = yearly::kind::weekday;
      d.month = number(1, 12);
      need(take('.'));
      d.week = number(1, 5);
      need(take('.'));
      d.day = number(0, 6);
    } else if (take('J')) {
      d.what = yearly::kind::day_without_leap;
      d.day = number(1, 365);
    } else {
      d.day = number(0, 365);
    }
    d.time = take('/') ? time(167) : std::chrono::hours(2);
    return d;
  }

 private:
  std::string_view rest_;
  bool good_ = true;
};

}  // namespace

std::chrono::local_seconds yearly::in(std::chrono::year y) const {
  using namespace std::chrono;
  local_days at{};
  switch (what) {
    case kind::weekday: {
      const year_month m = y / month;
      const std::chrono::weekday w(static_cast<unsigned>(day));
      at = week == 5 ? local_days(m / w[std::chrono::last]) : local_days(m / w[static_cast<unsigned>(week)]);
      break;
    }
    case kind::day_without_leap:
      at = local_days(y / 1 / 1) + days(day - 1 + (y.is_leap() && day >= 60 ? 1 : 0));
      break;
    case kind::day:
      at = local_days(y / 1 / 1) + days(day);
      break;
  }
  return at + time;
}

std::optional<posix_rule> posix_rule::parse(std::string_view text) {
  reader r(text);
  posix_rule rule;
  r.designation();
  rule.standard = -r.time(24);  // it says what to add to local time
  if (r.good() && !r.at_end()) {
    auto& s = rule.daylight.emplace();
    r.designation();
    s.offset = r.next_is(',') ? rule.standard + std::chrono::hours(1) : -r.time(24);
    r.need(r.take(','));
    s.begins = r.date();
    r.need(r.take(','));
    s.ends = r.date();
  }
  return r.good() && r.at_end() ? std::optional(rule) : std::nullopt;
}

std::vector<calendar::transition> posix_rule::changes(std::chrono::year first, std::chrono::year last) const {
  std::vector<calendar::transition> all;
  if (!daylight) return all;
  const auto instant = [](std::chrono::local_seconds local, seconds offset) {
    return std::chrono::sys_seconds(local.time_since_epoch() - offset);
  };
  for (auto y = first; y <= last; ++y) {
    // When both fall on one moment the beginning counts: daylight saving that ends when it begins again never ends.
    all.push_back({instant(daylight->ends.in(y), daylight->offset), standard});
    all.push_back({instant(daylight->begins.in(y), standard), daylight->offset});
  }
  sort_by(all, [&](const auto& t) { return std::pair(t.at, t.offset != standard); });
  return all;
}

}  // namespace coterie::zones
