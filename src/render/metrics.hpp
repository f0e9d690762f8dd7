// What a node says of itself and its cluster, in Prometheus' text format.
#pragma once

#include <string>
#include <vector>

#include "node/protocol.hpp"

namespace coterie::render {

inline constexpr const char* metrics_type = "text/plain; version=0.0.4; charset=utf-8";

std::string metrics(const wire::status_info&, const wire::member_list&, const wire::services_info& = {},
                    const std::vector<wire::job_success>& = {});

}  // namespace coterie::render
