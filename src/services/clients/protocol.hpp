// Requests and responses for client sessions (docs/reference/session-protocol.md). They are plain data, declared as
// wire/operation.hpp describes. request::client says which session makes a request.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "services/clients/types.hpp"
#include "services/jobs/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

struct client_opened {
  session_epoch session;
  milliseconds ttl{0}, valid{0};
  std::uint32_t window = 0;
  bool active = true;
  feature_level level = 0;
};

/// Identifies a delivery. A job run has no entry id.
struct delivery_id {
  std::uint64_t entry = 0, fence = 0;
  friend auto operator<=>(const delivery_id&, const delivery_id&) = default;
};

/// A lock request of a session. The fencing token is 0 unless it holds the lock.
struct client_lock {
  request_seq request;
  std::uint64_t fence = 0;
};

struct delivered_entry {
  std::string queue;
  queue_entry entry;
};

struct delivered_run {
  std::string runner;
  machine::job_run_record run;
  machine::job_params params;
};

struct client_state {
  log_index index;
  bool active = true;
  std::vector<client_lock> locks{};
  std::vector<delivery_id> stop{};
  milliseconds valid{0};  ///< Only a renewal sets this, and only a poll sets the following members.
  std::vector<delivery_id> deliveries{};
  std::vector<delivered_entry> entries{};
  std::vector<delivered_run> runs{};
  std::vector<delivery_id> timed_out{};  ///< The part of `stop` that handler timeouts have caused. Renewals set it too.
  feature_level level = 0;               ///< The cluster's level at `index`.

  std::size_t payload_size() const {
    std::size_t n = locks.size() * sizeof(client_lock);
    for (const auto& e : entries) n += item_overhead + e.entry.item.message.size();
    for (const auto& run : runs) n += response_size(run.params);
    return n;
  }
};

struct cursor_position {
  std::uint64_t position = 0, trimmed = 0;
  bool rewinding = false;  ///< The position is that of a rewind, which no move has completed yet.
};

struct instance_state {
  bool passive = false;
};

struct client_info {
  session_epoch session;
  machine::instance_id instance;
  std::string endpoint, node;
  std::map<std::string, std::string> tags;
  milliseconds ttl{0};
  wall_time opened;
  bool active = true, revoked = false;
  /// Each of these lists has at most the first 20 names.
  std::vector<std::string> locks{}, queues{}, runners{};
  std::uint64_t entries = 0, runs = 0;
};

struct client_list {
  std::vector<client_info> clients;
  bool has_more = false;

  std::size_t payload_size() const { return clients.size() * described_item; }
};

struct instances_pruned {
  std::uint64_t count = 0;
};

using client_responses =
    type_list<client_opened, client_lock, client_state, cursor_position, client_list, instance_state, instances_pruned>;
template <listed_in<client_responses> T>
struct response_list<T> : client_responses {};

// ---- requests of a session -----------------------------------------------------------------------------------------

inline constexpr operation session_write{access_mode::write, prerequisite::client_session, admitted::normally};
inline constexpr operation session_release{access_mode::write, prerequisite::client_session, admitted::under_overload};
inline constexpr operation session_read{access_mode::privileged_read, prerequisite::client_session,
                                        admitted::under_overload};

/// Fails with `not_found` on a gossip-only node. A job concurrency of 0 means the node's setting.
struct client_open {
  machine::open_client open;

  using response_type = client_opened;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
};

struct client_renew {
  using response_type = client_state;
  static constexpr operation traits() { return session_read; }
};

/// Waits until the session's state has changed since `after`, or it has a delivery that is not `known`.
struct client_poll {
  log_index after;
  std::vector<delivery_id> known{};
  milliseconds wait{0};
  std::uint32_t max_bytes = 0;  ///< If it is not 0, more work than this fails with limit_kind::response_too_large.

  using response_type = client_state;
  static constexpr operation traits() { return session_read; }
  static constexpr std::size_t response_limit() { return 2 * largest_item; }
};

struct client_close {
  machine::close_client close;

  using response_type = done;
  static constexpr operation traits() { return session_release; }
};

/// Ends the session of a local process that has exited. A stopping node makes one attempt, and does not await its
/// result.
struct client_exited {
  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::client_session, admitted::always}; }
};

struct client_update {
  machine::update_client update;

  using response_type = done;
  static constexpr operation traits() { return session_write; }
};

/// Responds as soon as the request holds the lock or has joined its wait queue.
struct client_acquire {
  std::string name, label;
  bool try_only = false, shared = false;
  std::uint32_t permits = 0;
  milliseconds delay{0};

  using response_type = client_lock;
  static constexpr operation traits() { return session_write; }
};

/// Releases a lock or cancels the wait for it. The response has the fencing token if the lock was held.
struct client_release {
  std::string name;
  request_seq request;

  using response_type = client_lock;
  static constexpr operation traits() { return session_release; }
};

struct client_work {
  machine::queue_work work;

  using response_type = done;
  static constexpr operation traits() { return session_write; }
};

struct client_results {
  machine::queue_end results;

  using response_type = done;
  static constexpr operation traits() { return session_release; }
};

struct client_runner {
  std::string runner;
  bool registers = true;
  machine::runner_slots slots{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::client_session, admitted::normally}; }
};

/// A run without a start time is timed from its claim.
struct client_finish {
  machine::finish_run run;

  using response_type = done;
  static constexpr operation traits() { return session_release; }
};

struct client_use_cursor {
  machine::use_cursor use;
  bool rewind = false;    ///< The cursor belongs to this node's data directory. See cursor_rewinds.hpp.
  std::uint32_t pid = 0;  ///< The client's process if it runs on this machine, and otherwise 0.

  using response_type = cursor_position;
  static constexpr operation traits() { return session_write; }
};

/// Reads the node's own state, so wait_visible must precede it.
struct client_get_cursor {
  std::string journal, consumer;
  bool rewind = false;

  using response_type = cursor_position;
  static constexpr operation traits() { return session_read; }
};

// ---- requests about sessions ---------------------------------------------------------------------------------------

/// Reads an instance's cursor from the node's own state, without a session or a quorum.
struct get_instance_cursor {
  machine::instance_id instance;
  std::string journal, consumer;
  bool rewind = false;

  using response_type = cursor_position;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
};

/// Reads an instance's last known state from the node's own replica, without a session or a quorum. Fails with
/// `unavailable` if that replica has never been current.
struct get_instance_state {
  machine::instance_id instance;

  using response_type = instance_state;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
};

/// Lists the sessions of an application, or of all if it is empty, in the order of their ids.
struct list_clients {
  std::string application{};
  session_epoch after{};
  std::uint32_t max = 1'000;

  using response_type = client_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(max, described_item); }
};

/// Streams `done` at once, and soon after sessions of the application open, end or change their state.
struct watch_clients {
  std::string application{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
};

struct set_instance_state {
  machine::passivate_instance change;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

struct revoke_session {
  session_epoch session;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

struct prune_instances {
  machine::prune_instances selection;

  using response_type = instances_pruned;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::normally, "it is an operator's remedy for a full table"};
  }
};

struct edit_instance_cursor {
  machine::edit_cursor edit;

  using response_type = done;
  static constexpr operation traits() {
    return operation(access_mode::write, prerequisite::log, admitted::normally, "it is an operator's remedy for a lag");
  }
};

using client_requests =
    type_list<client_open, client_renew, client_poll, client_close, client_update, client_acquire, client_release,
              client_work, client_results, client_runner, client_finish, client_use_cursor, client_get_cursor,
              list_clients, watch_clients, set_instance_state, revoke_session, get_instance_cursor, client_exited,
              get_instance_state, prune_instances, edit_instance_cursor>;
template <listed_in<client_requests> T>
struct request_list<T> : client_requests {};

}  // namespace coterie::wire
