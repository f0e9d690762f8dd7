#include "kernel/leader/job_watch.hpp"

#include <bit>

namespace coterie::engine {

void job_watch::on_lead() {
  heard_.clear();
  led_ = opened_ = ctx_.now.steady;
  looked_ = wall_time::min();
  waiting_.clear();
  withdrawn_.clear();
}

void job_watch::on_withdrawn(const std::string& runner) {
  constexpr std::size_t max_withdrawn = 1'000;
  // A session can withdraw thousands of runners at once, so the search for expired ones is made only at some sizes.
  if (std::has_single_bit(withdrawn_.size()))
    std::erase_if(withdrawn_, [&](const auto& w) { return w.second <= ctx_.now.steady; });
  if (withdrawn_.size() >= max_withdrawn) {
    // One grace period for all runners covers those that are forgotten here.
    withdrawn_.clear();
    on_opened();
  }
  withdrawn_[runner] = ctx_.now.steady + ctx_.opt->runner_patience;
}

// A node renews each third of its TTL. What is claimed for one that died is lost, so half of it is waited at most.
void job_watch::on_renewed(const machine::session_record& s) { heard_[s.epoch] = ctx_.now.steady + s.ttl / 2; }

machine::outlook job_watch::look(wall_time now) {
  // The time of the log is an estimate, which goes back by a millisecond now and then.
  const auto tolerance = machine::misfire_tolerance;
  if (looked_ < now - tolerance || looked_ > now + tolerance) settled_ = now;
  looked_ = now;
  machine::outlook o(now);
  o.settled = settled_;
  o.heard = &heard_;
  o.steady = ctx_.now.steady;
  o.zones = ctx_.zones.get();
  o.tags = &tags_;
  o.waiting = &waiting_;
  const auto patience = ctx_.opt->runner_patience;
  o.withdrawn = &withdrawn_;
  o.grace = std::chrono::floor<std::chrono::milliseconds>(patience);
  if (o.steady < led_ + patience)
    o.given_up = wall_time::min();
  else if (o.steady < opened_ + patience)
    o.given_up = now - o.grace;
  return o;
}

void job_watch::proposed(const machine::outlook& o, const machine::due_work& due) {
  waiting_ = due.waiting;
  if (due.all) settled_ = o.now;
}

}  // namespace coterie::engine
