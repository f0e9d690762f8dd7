// Jobs as the log has them, with those of this node alone, and what their runs came to.
#pragma once

#include <map>
#include <optional>

#include "engine/context.hpp"
#include "engine/log/replica.hpp"
#include "engine/members/names.hpp"
#include "engine/services/jobs/local_jobs.hpp"

namespace coterie::engine {

class job_lists {
 public:
  job_lists(context& c, const names& n, const local_jobs& l) : ctx_(c), names_(n), local_(l) {}

  void list(call_id, const wire::list_jobs&, const std::optional<wire::as_of>&, const machine::machine&);
  void begin_history(call_id, const wire::job_history&, const std::optional<wire::as_of>&, replica&);
  void begin_output(call_id, const wire::job_output&, replica&);
  /// Of the cluster's jobs as this node has them, and of its own.
  void successes(call_id, const std::optional<replica>&);
  void on_read(const read_done&);

 private:
  struct history {
    call_id call;
    std::optional<wire::as_of> as_of;
    bool output = false;  ///< the caller asks for one run's output
  };
  void begin(history, bytes from, bytes to, std::size_t max, replica&);
  context& ctx_;
  const names& names_;
  const local_jobs& local_;
  std::map<read_id, history> reads_;
};

}  // namespace coterie::engine
