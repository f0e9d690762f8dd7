// Performs the steps with which a process updates its node: the requests, the update lock and the texts that say what
// the update waits for. process_rules.hpp decides when each is due.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "connection/client.hpp"
#include "managed/lock_files.hpp"
#include "managed/log_relay.hpp"
#include "managed/process_rules.hpp"
#include "managed/request.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::command {

/// Each function that returns an outcome performs the process_rules::action of its name, and throws nothing.
class updater {
 public:
  using outcome = process_rules::outcome;

  /// `directory` holds the lock files. The request must outlive the updater.
  updater(const node_request&, std::filesystem::path directory, log_relay::receiver log);

  outcome begin_update();
  /// The other requests use this connection, so they never reach a node that has started since.
  outcome ask_status();
  /// The caller holds the entrance lock.
  outcome check_again();
  outcome reserve();
  outcome stop_node();
  outcome report(process_rules::obstacle);
  outcome release_reservation();
  outcome give_up_update(const std::string& why);
  /// Releases the update lock, and closes the connection.
  void end_update();
  /// Removes the tag if this process has set it.
  void withdraw_report();

  process_rules::status_facts status() const;
  bool has_failed() const { return !failure_.empty(); }

 private:
  client connect() const { return client(request_.settings.local_home / "control.sock"); }
  std::string describe(process_rules::obstacle) const;
  void set_tag(client&, const std::string& obstacle);

  const node_request& request_;
  const std::filesystem::path directory_;
  const log_relay::receiver log_;
  std::optional<lock_file> lock_;
  std::optional<client> connection_;
  wire::status_info status_;
  std::string refusal_;  // Why check_again() or reserve() has failed.
  std::string failure_, reported_;
};

}  // namespace coterie::command
