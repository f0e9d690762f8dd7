// The requests, responses and messages that span all services: the overview, and the comparison of replicas.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "services/clients/protocol.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/latencies.hpp"
#include "wire/peer_message.hpp"

namespace coterie::wire {

/// How far a cursor is behind its journal.
struct node_cursor {
  std::string node;  ///< It is empty for the cursor of an instance.
  std::uint64_t id = 0;
  std::uint64_t behind = 0;  ///< The number of unprocessed entries, including those that have expired.
  std::string instance{};    ///< It has the form APPLICATION/INSTANCE.
  std::string consumer{};
  milliseconds waited{0};  ///< The age of the oldest unprocessed entry. After a gap, it is the retention.
  bool has_gap = false;
  bool is_estimate = false;  ///< This concerns `behind`.
};

struct journal_info {
  std::string name;
  std::uint64_t retained = 0, last = 0;
  std::vector<node_cursor> cursors;      ///< The default cursors of nodes.
  std::vector<node_cursor> consumers{};  ///< The named consumers of nodes, and the cursors of instances.
};

struct node_cache {
  std::string node;
  cache_info cache;
};

/// The numbers say how many there are; the lists are parts of them, and show no parameters and no messages.
struct services_info {
  wall_time now;
  std::uint64_t jobs = 0, locks = 0, journals = 0, caches = 0;
  std::vector<job_info> next_jobs;             ///< those that run, then those that are due soonest
  std::vector<run_out> last_runs;              ///< that this node saw end, the newest first
  std::vector<lock_info> top_locks;            ///< those with most waiters first
  std::vector<journal_info> first_journals;    ///< By name. If some are omitted, those with the worst lag are not.
  std::vector<node_cache> first_caches;        ///< in the order of their names
  std::map<std::string, std::uint64_t> heard;  ///< ms since a node said what its cursors and caches are
  std::vector<event_out> events;               ///< the last ones, oldest first
  std::vector<queue_info> queues{};            ///< all of them, without what runs here
  std::uint64_t clients = 0;
  std::vector<client_info> oldest_clients{};
  std::vector<token_expiry> tokens{};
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
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

/// Returns an overview that has only one journal, but all its cursors on this node and of instances.
struct get_cursors {
  std::string journal;

  using response_type = services_info;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::formed_cluster, admitted::normally,
            "the overview has the cursors that are furthest behind"};
  }
};

using overview_requests = type_list<get_services, get_cursors>;
template <listed_in<overview_requests> T>
struct request_list<T> : overview_requests {};

/// Asked while somebody looks at the whole cluster.
struct services_question {};

struct services_report {
  std::vector<journal_cursor> cursors;
  std::vector<cache_info> caches;
  std::vector<journal_cursor> consumers{};
};

using overview_messages = type_list<services_question, services_report>;
template <listed_in<overview_messages> T>
struct peer_list<T> : overview_messages {};

enum class replica_verdict : std::uint8_t { not_compared, pending, equal, different };

constexpr std::string_view to_string(replica_verdict v) {
  return std::array{"not compared", "pending", "equal", "different"}[static_cast<std::size_t>(v)];
}

struct compared_member {
  node_id id;
  std::string name;
  replica_verdict verdict = replica_verdict::not_compared;
  std::string reason{};                   ///< Why it has no hash, or why its hash was not compared.
  std::vector<std::string> differs_in{};  ///< The parts of the state, such as "queues".
  std::string hash{};                     ///< It is empty unless the member's scan is complete.
  std::string snapshot_source{};          ///< The member that sent it its last snapshot since its start, if any.
  std::uint64_t records = 0;              ///< The progress of its scan. Equal replicas need not have the same number.
};

struct comparison_info {
  log_index index;          ///< It is 0, and there are no members, if the node knows of no comparison.
  bool is_running = false;  ///< Some members are pending, and the verdicts of the others are not final.
  std::vector<compared_member> members{};

  static constexpr std::size_t payload_size() { return 0; }
};

using comparison_responses = type_list<comparison_info>;
template <listed_in<comparison_responses> T>
struct response_list<T> : comparison_responses {};

/// Makes all members compare their replicas, unless they are doing so already. It responds when that has begun.
struct start_comparison {
  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::formed_cluster, admitted::normally,
            "it is an operator's task, and makes every member read all its data"};
  }
};

/// Returns the progress or the result of the newest comparison.
struct get_comparison {
  using response_type = comparison_info;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::formed_cluster, admitted::normally,
            "the status has the result as a condition"};
  }
};

using comparison_requests = type_list<start_comparison, get_comparison>;
template <listed_in<comparison_requests> T>
struct request_list<T> : comparison_requests {};

}  // namespace coterie::wire
