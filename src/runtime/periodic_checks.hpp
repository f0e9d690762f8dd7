// Checks a node's surroundings every few seconds: its socket files, certificates, CPU quota, memory and address. Files
// are read on a separate thread, so that a slow file system does not block the loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include <asio/io_context.hpp>

#include "net/resolver.hpp"
#include "net/transport.hpp"
#include "runtime/credential_reloader.hpp"
#include "runtime/memory_watch.hpp"
#include "runtime/periodic.hpp"
#include "runtime/throttle_watch.hpp"
#include "runtime/warning_list.hpp"

namespace coterie::runtime {

/// It must be created before the loop starts, and destroyed after the loop has ended.
class periodic_checks {
 public:
  struct parts {
    asio::io_context& io;
    const driver_options& options;
    const net::transport& network;
    credential_reloader& credentials;
    warning_list& warnings;
    std::function<void(log_line)> log;
    /// These two are called on the separate thread.
    std::function<void()> restore_sockets;
    std::function<wire::conditions()> check_api_certificate;
  };

  explicit periodic_checks(parts);
  periodic_checks(const periodic_checks&) = delete;
  ~periodic_checks();

  /// The loop calls this for each connection that a peer has opened.
  void on_accepted(const address& from) { is_reached_ = is_reached_ || !from.is_loopback(); }

 private:
  void read_files();  // Only this one runs on the separate thread.
  void check_address();
  void check_refused_peers();

  const parts all_;
  const address bound_;
  const instant started_;
  const std::shared_ptr<net::resolver> resolver_;
  bool is_reached_ = false;  // from another machine
  bool has_refused_peers_ = false;
  throttle_watch throttling_;
  memory_watch memory_;
  std::optional<periodic> thread_;
};

}  // namespace coterie::runtime
