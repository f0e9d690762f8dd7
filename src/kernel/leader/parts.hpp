// The components that decide who leads and who votes, and those that do the leader's other duties. The services see
// only kernel/leader_calls.hpp, so that a change here does not rebuild them.
#pragma once

#include "kernel/leader/joining.hpp"
#include "kernel/leader/leadership.hpp"
#include "kernel/leader/stop_check.hpp"
#include "kernel/leader/transfer_requests.hpp"

namespace coterie::engine {

struct leader_parts {
  kernel& base;
  health_monitor monitor{base};
  coterie::engine::executor executor{base, monitor};
  coterie::engine::leadership leadership{base, monitor, executor};
  coterie::engine::joining joining{base.ctx, base.links, base.disk, base.members, base.replica, leadership, monitor};
  transfer_requests transfers{base, executor};
  coterie::engine::stop_check stop_check{base, monitor};
};
COTERIE_COMPONENTS(leader_parts, base, monitor, executor, leadership, joining, transfers, stop_check)

}  // namespace coterie::engine
