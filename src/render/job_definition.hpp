// A job's definition and its parameters as JSON, in the form that the HTTP API accepts.
#pragma once

#include "base/result.hpp"
#include "render/documents.hpp"
#include "services/jobs/types.hpp"

namespace coterie::render {

/// Returns the shape job_order. Scheduling it changes nothing.
json definition_of(const machine::job_config&);

json json_of_params(const machine::job_params&);
/// Fails with errc::bad_argument unless the value is an object of scalars and of arrays of scalars.
result<machine::job_params> parse_params(const json&);

}  // namespace coterie::render
