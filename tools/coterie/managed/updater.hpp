// Decides when the running node is stopped in favour of this process's request, and reports what that waits for
// (docs/reference/managed-node.md). Every attached process has one, but only the latest that waits is active.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "connection/client.hpp"
#include "managed/claims.hpp"
#include "managed/launcher.hpp"
#include "managed/log_relay.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::command {

class updater {
 public:
  struct parts {
    const node_request& request;
    const request_id& own;
    const command::claims& claims;
    const command::launcher& launcher;
    const log_relay& relay;
    const std::filesystem::path& directory;
    log_relay::receiver log;
    /// Launches the next node while the old one stops, and blocks until it has started. Throws if it fails.
    std::function<void()> launch_next;
  };
  explicit updater(parts p) : all_(std::move(p)) {}

  /// It must be called frequently. It blocks while it exchanges the node.
  void update_when_due();
  /// Exchanges an outdated node that no other process uses, unless it has to wait. The caller holds the entrance.
  /// Throws command_error if the new node fails.
  void update_unused_node();
  /// Leaves the work to the other processes.
  void resign();

 private:
  using clock = std::chrono::steady_clock;
  std::optional<request_id> running() const;
  bool is_wanted(const request_id&) const;
  bool is_latest(claims::fact f) const { return !all_.claims.find(f, all_.own.order + 1); }
  /// These return what the update waits for, or an empty string.
  std::string obstacle_on_machine(const request_id&) const;
  std::string obstacle_in_request(const wire::status_info&) const;
  std::string try_to_update(client&, const wire::status_info&, const request_id&);
  void exchange(client&);
  void report(client&, const std::string& obstacle);
  client connect() const { return client(all_.request.settings.local_home / "control.sock"); }

  const parts all_;
  std::string failure_, reported_;
  bool is_finished_ = false;  // The node has neither a tag nor a reservation.
  clock::time_point wanted_at_ = clock::now(), next_attempt_{};
};

}  // namespace coterie::command
