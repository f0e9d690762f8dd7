// Opens one TCP connection by the first of several routes that answers, as Happy Eyeballs does (RFC 8305, section 5).
// It knows neither names nor what is sent on the connection. Use it only on the thread of its io_context.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <system_error>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "net/routes.hpp"

namespace coterie::net {

/// Each attempt starts when the previous one has failed or has been silent for a moment, and has the whole timeout. The
/// first one that connects ends the others, so a peer normally accepts only one connection.
class connection_race : public std::enable_shared_from_this<connection_race> {
 public:
  using clock = std::chrono::steady_clock;

  struct winner {
    asio::ip::tcp::socket socket;
    route taken;
    clock::time_point deadline;  ///< The end of this attempt's timeout.
    std::vector<route> others;   ///< The routes that have not failed, in case this connection proves useless.
  };
  /// Either `won` or `lost` is called once, possibly from inside start().
  struct handlers {
    std::function<void(winner)> won;
    /// `error` is connection_refused if any attempt was refused, and otherwise the last error. `refused` means that no
    /// process listens: every address has refused an attempt, and no attempt has timed out.
    std::function<void(std::error_code error, bool refused)> lost;
    /// Runs each step that the event loop resumes, so that the owner can catch its exceptions and call cancel().
    std::function<void(const std::function<void()>&)> run = [](const auto& step) { step(); };
  };

  connection_race(asio::io_context&, std::vector<route>, clock::duration timeout, handlers);
  void start() { start_next(); }
  /// Closes all sockets. No handler is called afterwards.
  void cancel();

 private:
  struct attempt {
    route by;
    asio::ip::tcp::socket socket;  ///< It is open while the attempt runs.
    asio::steady_timer timer;
    std::error_code error{};  ///< It is set when the attempt has failed.
  };
  template <class Step>
  auto resume(Step);
  void start_next();
  void connect(attempt&);
  void on_connect(attempt&, std::error_code);
  void fail(attempt&, std::error_code);
  void lose();

  const clock::duration timeout_;
  const handlers on_;
  std::vector<attempt> attempts_;  // Handlers refer to its elements, so it never changes its size.
  asio::steady_timer stagger_;
  std::size_t next_ = 0;
  std::error_code error_ = asio::error::host_unreachable;
  bool is_over_ = false;
};

}  // namespace coterie::net
