// Jobs as the log has them, with those of this node alone, and what their runs came to.
#pragma once

#include <map>
#include <optional>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/local_jobs.hpp"

namespace coterie::engine {

class job_lists final : public disk_reader {
 public:
  job_lists(context& c, const names& n, const local_jobs& l) : ctx_(c), names_(n), local_(l) {}

  void list(call_id, const wire::list_jobs&, const std::optional<wire::as_of>&, const machine::machine&);
  void begin_history(call_id, const wire::job_history&, const std::optional<wire::as_of>&, replica&);
  void begin_output(call_id, const wire::job_output&, replica&);
  /// Of the cluster's jobs as this node has them, and of its own.
  void successes(call_id, const std::optional<replica>&);
  void on_read(const read_done&) override;

 private:
  struct history {
    call_id call;
    std::optional<wire::as_of> as_of;
    bool output = false;  ///< the caller asks for one run's output
  };
  /// Returns true if there may be more jobs after this page.
  bool fill_page(std::vector<wire::job_info>&, const wire::list_jobs&, const machine::machine&);
  void begin(history, bytes from, bytes to, std::size_t max, replica&);
  context& ctx_;
  const names& names_;
  const local_jobs& local_;
  bool has_split_locals_ = false;  // Local jobs have exceeded a first page, so later pages must consider them.
  std::map<read_id, history> reads_;
};

inline wire::job_info described(const machine::job_record& j, const names& n, const machine::machine& m,
                                wall_time now) {
  const auto session = runs_at(m, j);
  return {j, session ? n.of(session) : "", m.runnable(j.config.runner), false, waits_for_slot(m, j, now)};
}

}  // namespace coterie::engine
