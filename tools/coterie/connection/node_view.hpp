// What a node reports about its cluster, as JSON documents, from either its control socket or the HTTP API. It must
// not depend on how the documents are displayed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "commands.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// All functions block, and throw command_error. After a failure, the next call connects again.
class node_view {
 public:
  virtual ~node_view() = default;

  virtual json status(ms timeout) = 0;
  /// Returns an array.
  virtual json members(ms timeout) = 0;
  virtual json replaceable(ms timeout) = 0;
  /// Passes the events after index `since` to `show`, across restarts of the node. Returns an exit status.
  virtual int follow_events(std::uint64_t since, const std::function<void(const json&)>& show) = 0;

  /// Waits until every member sees `count` live members. Returns what is still missing after `timeout`, or an empty
  /// string. The HTTP API does not report other members' views, so it returns an empty string at once.
  virtual std::string await_agreement(std::uint32_t /*count*/, ms /*timeout*/) { return {}; }
  /// Moves to a node that has a quorum if there are several addresses, because a partitioned node blames the others.
  virtual void prefer_quorum(ms /*timeout*/) {}
  /// Returns the short name of the cluster key that the node encrypts with. The HTTP API does not report it.
  virtual std::string key_in_use(ms /*timeout*/) { return {}; }
};

/// Whether COTERIE_API may select another machine's node if the user named none and no local node is running.
/// Checks and waits refuse it, so that they cannot pass while the local node is down or still starting.
enum class api_fallback : std::uint8_t { allowed, refused };

/// Chooses the node, as docs/how-to/inspect-a-cluster.md describes. `options` must outlive the result.
std::unique_ptr<node_view> open_view(const common& options, api_fallback = api_fallback::allowed);

/// Returns whether an error means only that the node is down, stopping or not responding.
bool is_outage(const command_error&);

/// Returns the warnings of a status document as a sentence to append to a message, or an empty string.
std::string warnings_suffix(const json& status_document);

/// Reports on standard error when a long-running command loses its node, once for each reason, and when it returns.
class outage_notices {
 public:
  void lost(const command_error&);
  /// `missed` says what the user may have missed. Does nothing unless the node was lost.
  void recovered(std::string_view missed = {});

 private:
  std::string reason_;
};

}  // namespace coterie::command
