// The public types of jobs, and the machine's that stand for them.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "coterie/jobs.hpp"
#include "machine/types.hpp"
#include "services/jobs/protocol.hpp"
#include "wire/request.hpp"

namespace coterie::detail {

calendar::schedule to_machine(const schedule&);
machine::job_config to_machine(const job_config&);
/// What a run reports that has ended by itself.
machine::outcome to_machine(outcome);

job_details details_of(const wire::job_info&);
run_details details_of(wire::run_out&&);

}  // namespace coterie::detail
