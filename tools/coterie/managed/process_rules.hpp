// The decisions of one attached process, as a pure function (decision 0037). `attach.cpp` reads the facts and performs
// the actions, and tests/model/managed.cpp enumerates the function. It must not use files, clocks or requests.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>

#include "managed/request_id.hpp"

namespace coterie::command::process_rules {

using time_point = std::chrono::steady_clock::time_point;

/// A process must stop the node within this time of asking for its turn. The reservation lasts twice as long.
inline constexpr std::chrono::milliseconds reservation_validity{60'000};
/// A process leaves the launch of a node to a better choice for this long.
inline constexpr std::chrono::milliseconds launch_head_start{1'000};

enum class phase : std::uint8_t {
  entering,           ///< It waits for the entrance lock.
  joining,            ///< It waits for the users lock, which a stopping node holds.
  inspecting_unused,  ///< It is the only user, and asks an outdated node whether it can be replaced at once.
  starting,           ///< It waits for a node that can serve the application, and launches one if there is none.
  attached,           ///< It restarts a node that has gone, and begins each attempt to update an outdated one.

  inspecting,      ///< It asks for the node's status.
  checking,        ///< It checks its settings again, because files and ports may have changed since it attached.
  reserving,       ///< It asks the cluster for the node's turn to restart.
  confirming,      ///< It takes the entrance lock, and makes sure that no process wants the node.
  stopping_node,   ///< It tells the node to stop.
  replacing,       ///< It launches its own node as soon as the previous one has released the node lock.
  awaiting_start,  ///< It waits for its node to start or to fail.
  reporting,       ///< It sets or removes the tag that says what the update waits for.
  releasing,       ///< It removes the node's reservation.

  leaving,                ///< It withdraws its claims.
  handing_over,           ///< It asks the node to give up its leadership, because all other processes are exiting.
  awaiting_announcement,  ///< It waits until the node is ready to be killed.
  awaiting_stop,          ///< It stops the node, and waits for its exit.
  gone,
};

/// A process takes the entrance lock with an action, and releases it when it enters any other phase.
bool may_hold_entrance(phase);
/// The same applies to the update lock and the connection to the node.
bool is_updating(phase);

enum class action : std::uint8_t {
  none,
  wait,          ///< Relays the log and watches the node, the signals and the application for a moment.
  sleep,         ///< Only relays the log for a moment.
  enter,         ///< Tries to take the entrance lock.
  check_node,    ///< Refuses a version or settings that could not replace those of the running node.
  join,          ///< Tries to take the users lock, and then publishes the request.
  launch,        ///< Tries to take the node lock, and then launches a node with `decision::request`.
  admit,         ///< Tells the application that the node is ready, if it is.
  ask_status,    ///< Connects to the node, and asks for its status.
  begin_update,  ///< Tries to take the update lock, and then does the same.
  check_again,   ///< Tries to take the entrance lock, and then checks the settings.
  reserve,
  stop_node,
  report,  ///< Sets the tag to `decision::waits_for`.
  release_reservation,
  give_up_update,  ///< Records that the new node could not start.
  log_failure,     ///< Logs why the node has exited, or could not be launched.
  leave,           ///< Withdraws all claims, and releases the users lock.
  hand_over,
  request_stop,  ///< Cancels the node's linger time, and then sleeps.
  fail_with_node,
  fail_with_timeout,
  fail_with_signal,
  fail_with_deletion,
};

enum class outcome : std::uint8_t {
  none,  ///< The action has no result.
  done,
  busy,  ///< A lock is taken, or the launcher is in its backoff.
  failed,
};

/// What an update waits for.
enum class obstacle : std::uint8_t {
  none,
  last_copy,            ///< The node's files were deleted, so a restart would lose its data.
  feature_level,        ///< This version does not support the cluster's feature level.
  uninstalled,          ///< This process's program has been replaced or deleted.
  failed_start,         ///< A node with this process's request has failed to start.
  wanted,               ///< A process wants the running request, or a later process will decide.
  older_processes,      ///< All processes attached before the one whose request is running.
  attaching_processes,  ///< Another process holds the entrance lock.
  refused_settings,
  turn,  ///< The cluster has not given the node its turn.
};

/// The node's response to the last request for its status.
struct status_facts {
  bool is_stopping = false;
  bool has_unknown_level = false;
  bool has_deleted_data = false;
  bool needs_reservation = false;
  bool may_have_reservation = false;
  bool is_back = false;  ///< It has recovered, so another voter may restart.
};

/// How the node that this process launched has exited. Only the decision after a `wait` sees it.
struct exit_facts {
  bool had_started = false;
  bool has_failed = false;
};

struct facts {
  time_point now{};
  outcome last = outcome::none;  ///< The result of the previous action.
  std::optional<exit_facts> exit{};
  status_facts status{};

  // This process
  request_id own{};  ///< The order is 0 until the process has joined.
  std::optional<bool> waits_for_stop{};
  bool is_first_user = false;  ///< No process held the users lock when this one took it.
  bool is_ready = false;       ///< It has told the application that the node is ready.
  bool is_signalled = false;
  bool is_exiting = false;
  bool is_application_gone = false;
  bool has_failed = false;    ///< It has an error to report to the application.
  bool has_launched = false;  ///< A node that it has launched has not exited yet.
  bool has_failed_update = false;
  bool is_program_installed = true;

  // The node
  std::optional<request_id> node{};  ///< An external node publishes no request.
  bool is_external = false;
  bool is_node_lock_held = false;
  bool is_started = false;
  bool is_serving = false;   ///< It has not begun to announce its stop.
  bool is_killable = false;  ///< It has announced its stop, or publishes nothing.
  bool is_users_lock_deleted = false;

  // The other processes
  bool is_entrance_held = false;
  bool is_request_shared = false;  ///< One of them has the fingerprint of current_request().
  bool has_other_process = false;
  bool has_staying_process = false;  ///< One is neither signalled nor exiting.
  bool has_later_process = false;    ///< Such a process has attached after this one.
  bool has_exiting_process = false;
  bool has_waiting_process = false;  ///< One waits for an update.
  bool has_later_waiting_process = false;
};

struct deadlines {
  time_point start{};         ///< The node must be ready by then.
  time_point phase_end{};     ///< The reservation, the wait for the node lock, or the wait for a stop ends then.
  time_point vacant{};        ///< No node has run since then. The head starts count from this time.
  time_point next_attempt{};  ///< Of an update.

  auto operator<=>(const deadlines&) const = default;
};

struct state {
  phase in = phase::entering;
  request_id last_node{};    ///< The request that a node has published last. A restart needs it.
  request_id outdated{};     ///< The request that the current attempt would replace.
  bool waits = false;        ///< It waits for an update. The process publishes this.
  bool is_finished = false;  ///< The node has neither a tag nor a reservation.
  bool may_restart = true;   ///< A member that the cluster has forgotten exits once, and then joins as a new node.
  bool stops_node = false;   ///< It has left, and stops the node if no other process uses it.
  deadlines until{};

  auto operator<=>(const state&) const = default;
};

struct decision {
  state next;
  action what = action::none;
  request_id request{};
  obstacle waits_for = obstacle::none;
};

/// Returns the state of a process whose node must be ready within `timeout`.
state initial_state(time_point now, std::chrono::milliseconds timeout);

/// Returns the request that the next decision keeps or replaces. It uses only `facts::node` and `facts::is_started`.
request_id current_request(const state&, const facts&);

/// Returns true if a process that is exiting or has left must ask the node to hand over its leadership.
bool must_hand_over(const facts&);

/// Returns the next state and action. The process ends in phase::gone.
decision decide(const state&, const facts&);

}  // namespace coterie::command::process_rules
