#include "kernel/log/downtime.hpp"

#include <algorithm>

namespace coterie::engine {

namespace {
constexpr std::chrono::seconds max_clock_difference(1);  // A shorter wait or lag causes no leap.
}  // namespace

void downtime_meter::on_leader(term_number term) {
  if (!first_term_) first_term_ = term;
}

// A leader records any downtime before its first command. Entries of earlier terms may precede the outage.
void downtime_meter::on_applied(term_number term) { has_resumed_ |= first_term_ && term >= *first_term_; }

void downtime_meter::on_lead(const machine::global_record& end_of_log, milliseconds waited) {
  log_ = {end_of_log.level, false, end_of_log.downtime, end_of_log.max_lag,
          waited > max_clock_difference ? waited : milliseconds(0)};
}

bool downtime_meter::is_measuring() const {
  return log_ && !log_->has_proposed && (!has_resumed_ || log_->waited > milliseconds(0));
}

std::chrono::milliseconds downtime_meter::downtime_in(const machine::set_time& correction) const {
  const auto leap = std::max(correction.leap, milliseconds(0));
  if (bug_ == planted_bug::expiring_jump) return leap;
  if (bug_ == planted_bug::paused_ttl || !is_measuring()) return milliseconds(0);
  return has_resumed_ ? std::min(leap, log_->waited) : std::max(leap - log_->max_lag, milliseconds(0));
}

std::chrono::milliseconds downtime_meter::max_lag(milliseconds uncertainty) const {
  if (!log_ || log_->level < level_with::counted_downtime || uncertainty <= max_clock_difference)
    return milliseconds(0);
  return is_measuring() || uncertainty + max_clock_difference < log_->max_lag ? uncertainty : log_->max_lag;
}

std::chrono::milliseconds downtime_meter::due(const std::optional<machine::set_time>& correction) const {
  if (!log_ || log_->level < level_with::counted_downtime) return milliseconds(0);
  return log_->postponed + (correction ? downtime_in(*correction) : milliseconds(0));
}

void downtime_meter::on_proposed(std::span<const machine::command> commands, bool sets_ttl) {
  if (!log_) return;
  // Both of these commands are proposed alone.
  const auto& first = commands.front().body;
  if (const auto* rise = get_if<machine::raise_level>(&first)) log_->level = std::max(log_->level, rise->level);
  if (const auto* correction = get_if<machine::set_time>(&first)) {
    log_->downtime += correction->downtime;
    log_->max_lag = correction->max_lag;
    const bool is_recorded = log_->level >= level_with::counted_downtime;
    log_->postponed = is_recorded ? milliseconds(0) : log_->postponed + downtime_in(*correction);
  }
  if (sets_ttl) log_->postponed = milliseconds(0);
  log_->has_proposed = true;
}

}  // namespace coterie::engine
