// A job's configuration from JSON, and its due runs as JSON.
#pragma once

#include "gateway/arguments.hpp"
#include "machine/types.hpp"
#include "services/jobs/types.hpp"

namespace coterie::gateway {

/// Reads the fields that the shapes job_order and schedule_query share.
calendar::schedule schedule_from(const arguments&);
/// Of the shape job_order.
machine::job_config job_config_of(const arguments&);
/// Returns the shape due_run.
json json_of_due(const machine::job_run_record&, const machine::job_params&);

}  // namespace coterie::gateway
