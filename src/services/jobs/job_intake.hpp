// New jobs on their way to the log. A job waits until this node has loaded the time zone database, and its zone then
// gets the name that the database spells.
#pragma once

#include <limits>

#include "calendar/schedule.hpp"
#include "kernel/kernel.hpp"
#include "services/jobs/types.hpp"

namespace coterie::engine {

class job_intake {
 public:
  explicit job_intake(kernel& k) : k_(k), waiting_(k.ctx, std::numeric_limits<std::size_t>::max()) {}

  void add(const admitted_call&, machine::schedule_job, write_plan);
  void retry() { waiting_.retry(); }
  bool cancel(call_id id) { return waiting_.cancel(id); }
  bool waits() const { return waiting_.waits(); }

 private:
  result<void> spell_zone(calendar::schedule&, bool& for_good) const;

  kernel& k_;
  early_calls waiting_;
};

}  // namespace coterie::engine
