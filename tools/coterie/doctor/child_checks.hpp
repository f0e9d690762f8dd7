// Runs checks in a child process. It must not know what they check.
#pragma once

#include <functional>

#include "doctor/doctor.hpp"

namespace coterie::command {

/// Starts `checks` in a child process, and returns a function that blocks until their findings are there. If no process
/// can be started, it returns `checks`. Call it before any thread is started.
///
/// No signal ends a write to a hung disk. A thread in such a write would keep this process from changing its user and
/// from exiting, whereas a child process can be left behind.
std::function<findings()> start_in_child(std::function<findings()> checks);

}  // namespace coterie::command
