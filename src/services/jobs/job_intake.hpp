// New jobs, and orders to jobs, on their way to the log. Time zones get their names as the database spells them. What
// the first release did not know waits a moment where the cluster is so young that not everybody has said yet what it
// supports (docs/how-to/upgrade.md).
#pragma once

#include <limits>
#include <optional>

#include "calendar/schedule.hpp"
#include "kernel/context.hpp"
#include "kernel/members/levels.hpp"
#include "kernel/requests/early_calls.hpp"
#include "kernel/requests/submissions.hpp"

namespace coterie::engine {

class job_intake {
 public:
  job_intake(context& c, submissions& s, const levels& l, const std::optional<replica>& r)
      : ctx_(c), submissions_(s), levels_(l), replica_(r), waiting_(c, std::numeric_limits<std::size_t>::max()) {}

  void add(call_id, machine::command_body, write_plan, duration timeout);
  void retry() { waiting_.retry(); }
  bool cancel(call_id id) { return waiting_.cancel(id); }
  bool waits() const { return waiting_.waits(); }

 private:
  /// Whether it can go on, as early_calls want to know. May spell the zone anew.
  result<void> ready(machine::command_body&, bool& for_good) const;
  result<void> spell_zone(calendar::cron_schedule&, bool& for_good) const;

  context& ctx_;
  submissions& submissions_;
  const levels& levels_;
  const std::optional<replica>& replica_;
  early_calls waiting_;
};

}  // namespace coterie::engine
