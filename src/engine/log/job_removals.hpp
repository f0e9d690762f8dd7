// Jobs whose removal stands in a leader's log, and is not applied yet. A job that is made anew begins with version 1
// again, so what the leader works out for the old one meanwhile could be taken for the new one's: its next time above
// all.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/overloaded.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

class job_removals {
 public:
  /// These commands stand in the log, at `last` or before.
  void note(std::span<const machine::command> all, log_index last) {
    for (const auto& c : all)
      if (const auto* removal = std::get_if<machine::unschedule_job>(&c.body)) until_[removal->id] = last;
  }

  /// Takes out of a leader's duties what concerns such jobs. True: there was some, which may be due again later.
  bool hold_back(std::vector<machine::command_body>& duties, log_index applied) {
    std::erase_if(until_, [&](const auto& r) { return r.second <= applied; });
    if (until_.empty()) return false;
    const auto goes = [&](const auto& of_job) { return until_.contains(of_job.id); };
    const auto is_void = overloaded{
        [&](machine::fire_job& f) { return goes(f); },
        [&](machine::assign_job& a) { return goes(a); },
        [&](machine::retime_jobs& r) { return std::ranges::any_of(r.jobs, goes); },
        [&](machine::correct_jobs& c) { return std::ranges::any_of(c.jobs, goes); },
        [](auto&) { return false; },
    };
    return std::erase_if(duties, [&](auto& duty) { return std::visit(is_void, duty); }) != 0;
  }

 private:
  std::map<std::string, log_index> until_;
};

}  // namespace coterie::engine
