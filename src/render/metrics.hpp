// What a node says of itself and its cluster, in Prometheus' text format.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "services/jobs/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/latencies.hpp"
#include "wire/request.hpp"

namespace coterie::render {

inline constexpr const char* metrics_type = "text/plain; version=0.0.4; charset=utf-8";

std::string metrics(const wire::status_info&, const wire::member_list&, const std::vector<wire::queue_info>& = {},
                    const std::vector<wire::job_success>& = {}, std::uint64_t client_sessions = 0,
                    const wire::latencies* = nullptr);

}  // namespace coterie::render
