// Identifies a process in a way that a reused PID, another PID namespace or another machine cannot match.
#pragma once

#include <optional>
#include <string>

namespace coterie::runtime {

/// Returns "BOOT_ID PID_NAMESPACE PID START_TIME", an empty text if the process has exited, or nothing if that cannot
/// be determined. The namespace is the caller's, in which `pid` is valid.
std::optional<std::string> process_identity(int pid);

}  // namespace coterie::runtime
