#include "kernel/log/log_time.hpp"

#include <algorithm>

namespace coterie::engine {

namespace {
using std::chrono::milliseconds;
constexpr milliseconds tolerance(1'000);  // clocks may differ by so much
}  // namespace

wall_time log_time::anchor::at_moment(boot_instant now) const {
  return stamp + std::chrono::duration_cast<milliseconds>(std::max(now - at, duration::zero()));
}

// Zero when it is no more than clocks may differ by. The first stamp of all leaps from nowhere.
milliseconds log_time::anchor::leap_to(wall_time next, boot_instant now) const {
  const auto leap = next - at_moment(now);
  return stamp == wall_time() || leap <= tolerance ? milliseconds(0) : leap;
}

log_time::log_time(const machine::global_record& g, const times& now)
    : applied_{g.last_stamp, now.boot, g.level >= level_with::time_corrections}, level_(g.level), leapt_(g.leapt) {}

void log_time::on_applied(log_index index, const machine::global_record& g, const times& now) {
  const bool corrected = std::exchange(level_, g.level) >= level_with::time_corrections;
  const bool tells = level_ >= level_with::time_corrections;
  if (std::exchange(leapt_, g.leapt) != g.leapt || tells) untold_ = milliseconds(0);
  if (proposed_ && index < proposed_->upto) return;
  if (proposed_) {
    applied_ = proposed_->last;
    proposed_.reset();
  }
  if (g.last_stamp == applied_.stamp) return;
  if (!tells) untold_ += applied_.leap_to(g.last_stamp, now.boot);
  applied_ = {g.last_stamp, now.boot, corrected};
}

void log_time::on_proposed(log_index upto, wall_time stamp, const times& now, feature_level raised, milliseconds leap) {
  const bool tells = corrects();
  if (!tells) untold_ += last().leap_to(stamp, now.boot);
  proposed_ = {upto, stamp == last().stamp ? last() : anchor{stamp, now.boot, tells},
               tells || raised >= level_with::time_corrections, leapt_ + unapplied_leaps() + leap};
}

void log_time::on_lead(log_index end, const machine::global_record& g, const times& now) {
  const bool tells = g.level >= level_with::time_corrections;
  if (!tells) untold_ += applied_.leap_to(g.last_stamp, now.boot);
  proposed_ = {end, g.last_stamp == applied_.stamp ? applied_ : anchor{g.last_stamp, now.boot, tells}, tells, g.leapt};
}

milliseconds log_time::unapplied_leaps() const { return proposed_ ? proposed_->leapt - leapt_ : milliseconds(0); }

bool log_time::corrects() const { return level_ >= level_with::time_corrections || (proposed_ && proposed_->corrects); }

milliseconds log_time::untold() const { return proposed_ && proposed_->corrects ? milliseconds(0) : untold_; }

log_time::reading log_time::read(const std::optional<raft::clock_bounds>& voters, const times& now) const {
  const auto going_on = last().at_moment(now.boot);
  reading r;
  if (voters)
    r.now = std::clamp(last().trusted || !voters->all ? going_on : voters->low, voters->low, voters->high);
  else  // From that level on everybody tells the time: it is known in a moment.
    r.now = corrects() ? going_on : now.wall;
  r.stamp = std::max(r.now, last().stamp);
  r.untold = untold() + last().leap_to(r.now, now.boot);
  if (!corrects() || !voters) return r;
  const bool ahead = last().stamp > r.now + tolerance;
  if (!ahead && r.untold == milliseconds(0)) return r;
  r.stamp = r.now;
  r.correction = machine::set_time{r.now, r.now - going_on};
  // How it came to be ahead nobody told, so going back is no leap either.
  if (ahead && !last().trusted) r.correction->leap = std::max(r.correction->leap, milliseconds(0));
  return r;
}

}  // namespace coterie::engine
