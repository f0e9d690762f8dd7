// The HTTP API on real sockets, in a thread of its own: no client's pace, and no JSON, costs the loop time. Knows doors
// and connections; what is said is src/gateway's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/log.hpp"
#include "base/memory_budget.hpp"
#include "base/result.hpp"
#include "gateway/monitoring.hpp"
#include "kernel/seam.hpp"
#include "runtime/api_options.hpp"
#include "runtime/lease_page.hpp"
#include "wire/latencies.hpp"

namespace coterie::runtime {

class api_server {
 public:
  /// As the driver has them; called on the server's thread, until it ends.
  struct node {
    std::function<engine::call_id(wire::request, std::function<void(wire::response&&, bool last)>,
                                  std::optional<std::chrono::milliseconds> timeout)>
        submit;
    std::function<void(engine::call_id)> cancel, end_runner;
    std::function<void(log_level, std::string)> log;
    std::shared_ptr<const lease_page> lease;
    duration session_ttl;
    std::shared_ptr<memory_budget> budget;
    /// If set, `submit` need not wake the node: the server calls this after each event that it has handled.
    std::function<void()> flush{};
    bool no_busy_wait = true;
  };

  /// `own`: the socket of the node's user, which listens; owned from now on; -1 = none yet. Refuses a port or path that
  /// can't be listened on, and a certificate that is of no use.
  static result<std::unique_ptr<api_server>> start(node, int own, const api_options&);
  /// Starts a server for the pages of `--http` at HOST:PORT. It has its own thread and connection limit, so that load
  /// on the API does not delay a health check. Fails with `unavailable` if it cannot listen.
  static result<std::unique_ptr<api_server>> start_monitoring(node, const std::string& at, gateway::health_source);
  /// What the node has answered by now is still written, as far as that goes at once.
  ~api_server();
  api_server(const api_server&) = delete;

  /// All these are for any thread. The first takes another socket in place of `own`.
  void listen(int own);
  /// Reloads the certificate if its files have changed, and returns the warnings about it. Only one thread at a time
  /// may call this.
  wire::conditions check_certificate();
  /// Before the calls under way are failed.
  void on_halted();
  void on_passive(bool is);
  /// With the real port; empty when there is none.
  const address& port() const;
  std::vector<wire::route_latency> latencies() const;

 private:
  class impl;
  explicit api_server(std::unique_ptr<impl>);
  std::unique_ptr<impl> impl_;
};

}  // namespace coterie::runtime
