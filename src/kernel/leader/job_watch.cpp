#include "kernel/leader/job_watch.hpp"

namespace coterie::engine {

void job_watch::on_lead() {
  heard_.clear();
  looked_ = wall_time::min();
  waiting_.clear();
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
  return o;
}

void job_watch::proposed(const machine::outlook& o, const machine::due_work& due) {
  waiting_ = due.waiting;
  if (due.all) settled_ = o.now;
}

}  // namespace coterie::engine
