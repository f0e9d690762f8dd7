// Implements the membership functions of coterie::node.
#pragma once

#include <functional>
#include <memory>

#include "api/core/node_core.hpp"
#include "coterie/membership.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::detail {

member member_from(wire::member_info);
subscription watch_members(const std::shared_ptr<node_core>&, std::function<void(const member_event&)>, executor);

}  // namespace coterie::detail
