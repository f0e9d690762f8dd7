// The overview of all services: its request, its response, and what nodes exchange for it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "services/clients/protocol.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/latencies.hpp"
#include "wire/peer_message.hpp"

namespace coterie::wire {

/// How far a node has processed a journal, and how many entries follow.
struct node_cursor {
  std::string node;
  std::uint64_t id = 0, behind = 0;
};

struct journal_info {
  std::string name;
  std::uint64_t retained = 0, last = 0;
  std::vector<node_cursor> cursors;
};

struct node_cache {
  std::string node;
  cache_info cache;
};

/// The numbers say how many there are; the lists are parts of them, and show no parameters and no messages.
struct services_info {
  wall_time now;
  std::uint64_t jobs = 0, locks = 0, journals = 0, caches = 0;
  std::vector<job_info> next_jobs;   ///< those that run, then those that are due soonest
  std::vector<run_out> last_runs;    ///< that this node saw end, the newest first
  std::vector<lock_info> top_locks;  ///< those with most waiters first
  std::vector<journal_info> first_journals;
  std::vector<node_cache> first_caches;        ///< in the order of their names
  std::map<std::string, std::uint64_t> heard;  ///< ms since a node said what its cursors and caches are
  std::vector<event_out> events;               ///< the last ones, oldest first
  std::vector<queue_info> queues{};            ///< all of them, without what runs here
  std::uint64_t clients = 0;
  std::vector<client_info> oldest_clients{};
  /// The engine and then its driver fill this in for /metrics. It is never encoded, so it is null in other processes.
  std::shared_ptr<latencies> measured{};

  static constexpr std::size_t payload_size() { return 0; }
};

using overview_responses = type_list<services_info>;
template <listed_in<overview_responses> T>
struct response_list<T> : overview_responses {};

/// Returns an overview of all services in the cluster. It needs no quorum.
struct get_services {
  using response_type = services_info;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::none, first_level, admitted::while_stopping};
  }
};

using overview_requests = type_list<get_services>;
template <listed_in<overview_requests> T>
struct request_list<T> : overview_requests {};

/// Asked while somebody looks at the whole cluster (from level 2 on).
struct services_question {};

struct services_report {
  std::vector<journal_cursor> cursors;
  std::vector<cache_info> caches;
};

using overview_messages = type_list<services_question, services_report>;
template <listed_in<overview_messages> T>
struct peer_list<T> : overview_messages {};

}  // namespace coterie::wire
