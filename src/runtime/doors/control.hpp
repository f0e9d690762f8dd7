// The node's side of the control socket: requests of local clients become calls, answers go back under the client's own
// numbers. Knows frames and calls, not what they ask. On the loop thread only.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/counters.hpp"
#include "base/memory_budget.hpp"
#include "kernel/seam.hpp"
#include "secure/keyring.hpp"
#include "wire/request.hpp"

namespace asio {
class io_context;
}

namespace coterie::runtime {

struct control_options {
  std::size_t max_clients = 1'024;     ///< connections; more are answered errc::limit
  std::size_t max_calls = 4'096;       ///< one connection's calls without their last answer; more get errc::limit
  std::size_t max_queued = 64u << 20;  ///< bytes that a client leaves unread; more ends its connection
  bool read_only = false;              ///< what changes something is refused
  std::shared_ptr<const secure::keyring> keys{};    ///< with them it is encrypted, and clients prove that they have one
  std::chrono::milliseconds proof_timeout{10'000};  ///< by then
  std::shared_ptr<memory_budget> budget = std::make_shared<memory_budget>();
};

class control_server {
 public:
  struct handlers {
    /// As driver::submit: answers may come at once.
    std::function<engine::call_id(wire::request&&, std::function<void(wire::response&&, bool last)>,
                                  std::optional<std::chrono::milliseconds> timeout)>
        submit;
    std::function<void(engine::call_id)> cancel;
    /// An exception has ended one connection. Without this handler, it propagates.
    std::function<void(const std::exception_ptr&)> exception{};
    std::function<void(const std::string&)> warn{};  ///< Logs a warning. It may be empty.
  };
  /// `listening`: a stream socket that listens, Unix or TCP; owned from now on; -1 = none yet.
  control_server(asio::io_context&, int listening, handlers, control_options = {});
  /// Closes all connections. No handler is called from then on.
  ~control_server();

  void start();
  /// On this socket in place of the former one, owned from now on. Clients stay.
  void listen(int);
  /// Other keys from now on. Who got in by one that is gone is hung up on.
  void use(std::shared_ptr<const secure::keyring>);
  /// Writes what was answered since the last time, and admits the reads for which there is memory now.
  void flush();
  std::size_t clients() const;
  /// control.*: what was refused.
  const counters& stats() const;

 private:
  struct impl;
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie::runtime
