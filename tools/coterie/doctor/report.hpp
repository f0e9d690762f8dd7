// The findings of `coterie doctor` as text for people. It must not depend on how a check is made.
#pragma once

#include <string>

#include "doctor/doctor.hpp"

namespace coterie::command {

/// Lists the failed checks, the warnings and the other checks, in this order, and ends with a summary.
std::string report_of(findings);

}  // namespace coterie::command
