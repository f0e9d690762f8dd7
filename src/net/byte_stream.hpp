// A connection that a server has accepted, Unix or TCP, plain or with TLS: bytes in, bytes out. While it waits it has
// no buffer. Knows nothing of what is said. For the thread of its io_context only.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include <asio/local/stream_protocol.hpp>
#include <asio/steady_timer.hpp>

#include "secure/server_tls.hpp"

namespace coterie::net {

class byte_stream : public std::enable_shared_from_this<byte_stream> {
 public:
  /// None of these is called from inside a call of the stream.
  class reader {
   public:
    virtual void on_bytes(std::string_view) = 0;
    /// The other side has closed in order. It may still read.
    virtual void on_last_byte() = 0;
    /// All that was written has gone to the kernel.
    virtual void on_drained() = 0;
    /// The socket is closed: after an error, or after close(). Nothing follows.
    virtual void on_over() = 0;

   protected:
    ~reader() = default;
  };
  /// Asio asks nothing of a connected socket's family, so this type serves for TCP, too.
  using socket = asio::local::stream_protocol::socket;

  /// The socket does not block. `certificate`: null = plain.
  byte_stream(socket, reader&, const secure::server_certificate* certificate);

  /// For TCP: a peer that reads slowly stays connected, and one that acknowledges nothing for 10 s is disconnected.
  void monitor_peer();
  void start() { wait_to_read(); }
  /// Goes out when the present handler is done, with all else that it writes.
  void write(std::string_view);
  /// Sends as much as the kernel accepts right now, ahead of the other handlers that are ready.
  void send_now();
  std::size_t unsent() const { return out_.size() - sent_; }
  /// Whether nothing more is read for now.
  void pause(bool);
  /// After what was written. What still comes is dropped for some seconds, lest a reset destroy the last answer.
  void close();
  /// Writes what the kernel takes at once, and closes. The reader hears nothing more.
  void abandon();

 private:
  void wait_to_read();
  void read();
  void take(std::string_view);
  void on_last_byte();
  void flush_soon();
  void flush();
  void check_peer_soon();
  void linger(int stalled_periods);
  void end();

  socket socket_;
  reader* reader_;  // null when it is over
  std::unique_ptr<secure::server_tls> tls_;
  std::string out_;
  std::size_t sent_ = 0;                         // of out_
  std::unique_ptr<asio::steady_timer> closing_;  // from close() on
  std::unique_ptr<asio::steady_timer> monitor_;  // from monitor_peer() on
  int unanswered_checks_ = 0;
  bool checks_peer_ = false;
  bool reading_ = false, writing_ = false, paused_ = false, all_read_ = false, broken_ = false;
};

}  // namespace coterie::net
