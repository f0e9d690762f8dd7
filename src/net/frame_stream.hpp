// Frames on one connected stream socket, TCP or Unix, in TLS where there are keys: cuts what comes in into checked
// frames, and writes what goes out in as few calls as it can. Knows the frame's header and checksum (wire), not what a
// body means nor who is at the other end. Everything happens on the loop thread.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <asio/generic/stream_protocol.hpp>

#include "base/bytes.hpp"
#include "secure/tls.hpp"
#include "wire/frame.hpp"

namespace coterie::net {

class frame_stream;

/// What the streams of one loop share: the buffer they read into, and who has something to write at the end of the
/// turn.
class stream_group {
 public:
  /// Receives the exceptions that contain() has caught. It must not throw.
  using exception_handler = std::function<void(const std::exception_ptr&)>;
  explicit stream_group(exception_handler h = {}) : on_exception_(std::move(h)) {}

  /// Calls `f`, which works for a single connection. If it throws, this reports the exception and returns false, and
  /// the caller must end that connection. Without a handler, the exception propagates.
  template <class F>
  bool contain(F&& f) {
    try {
      f();
      return true;
    } catch (...) {
      if (!on_exception_) throw;
      on_exception_(std::current_exception());
      return false;
    }
  }

  /// One write call for each stream that was given frames since the last time. Those that were read from wait for more
  /// only then, so that what follows from their frames leaves first: to be called after each turn of the loop.
  /// The owner also calls it last, because a stream that was read and its group hold each other until then.
  void flush();

 private:
  friend frame_stream;
  const exception_handler on_exception_;
  static constexpr std::size_t buffer_size = 64u << 10;
  std::unique_ptr<std::byte[]> buffer_ = std::make_unique_for_overwrite<std::byte[]>(buffer_size);
  std::array<std::byte, secure::tls_end::most_at_once> plain_;  // decrypted bytes
  std::vector<std::weak_ptr<frame_stream>> dirty_;              // a stream holds its group
  std::vector<std::shared_ptr<frame_stream>> was_read_;         // until they wait again
};

/// Why a stream ended.
struct stream_end {
  enum class cause : std::uint8_t {
    closed,       ///< by the other side, in order
    reset,        ///< by the other side's system: no process is there (any more)
    bad_frame,    ///< garbage, a wrong checksum, a kind that has no business here, too long
    not_trusted,  ///< no key in common
    unencrypted,  ///< one side has a key, and the other one talks without
    overflow,     ///< the other side does not read: the limit of what waits to be sent was reached
    error,        ///< anything else: timed out, unreachable, ...
  } why = cause::error;
  std::string reason;  ///< for people
};

/// Lives as long as somebody holds it or an operation is under way. Handlers are never called after close() or abort(),
/// and `end` at most once, never from inside send() or flush().
class frame_stream : public std::enable_shared_from_this<frame_stream> {
 public:
  using socket = asio::generic::stream_protocol::socket;
  struct options {
    std::size_t max_queued = 64u << 20;   ///< bytes waiting to be sent; more ends the stream
    std::vector<wire::frame_kind> kinds;  ///< that the other side may send
    /// With it the stream is encrypted, and frames wait until both sides have shown their key.
    std::shared_ptr<const secure::tls_setup> tls{};
    secure::tls_end::role role = secure::tls_end::role::accepts;
    bool plain_too = false;  ///< one who dialled may do without
  };
  struct handlers {
    std::function<void(wire::frame_kind, bytes body)> frame;
    std::function<void(const stream_end&)> end;
    std::function<void()> trusted{};  ///< with keys only: before the first frame
  };

  frame_stream(socket, std::shared_ptr<stream_group>, options, handlers);

  /// Begins to read.
  void start();
  /// Queues a whole frame; it leaves at the group's next flush(). A bulk one lets others pass while the socket is full,
  /// and false says that it is dropped: half of max_queued waits in that way already.
  bool send(bytes frame, bool bulk = false);
  void flush();
  /// Sends what is queued, says so to the other side, and drops what it still says until it closes too (a socket that
  /// is closed with unread input would look like a crash to it). abort() when that takes too long.
  void close();
  /// Closes the socket at once.
  void abort();
  /// Calls `f`, and ends this stream with an error if it throws. The stream's own reads and writes run in this way, and
  /// so do the handlers `frame` and `trusted`.
  template <class F>
  void contain(F&& f) {
    if (!group_->contain(std::forward<F>(f))) fail(stream_end::cause::error, "an exception");
  }

  /// Returns the number of bytes that wait to be sent.
  std::size_t unsent() const { return queued_ + bulk_bytes_; }
  bool ended() const { return state_ == state::ended; }
  /// Whether its keys and certificates still count. Keys may have changed since the handshake began.
  bool trusted_by(const secure::tls_setup* present) const { return !present || !tls_ || tls_->trusted_by(*present); }
  bool encrypted() const { return tls_.has_value(); }
  /// What only the two ends know; empty without encryption.
  bytes channel() const { return tls_ ? tls_->channel() : bytes(); }
  /// Whom the other side's certificate names; empty without.
  std::vector<std::string> names() const { return tls_ ? tls_->names() : std::vector<std::string>(); }

 private:
  friend stream_group;
  enum class state : std::uint8_t { open, draining, ended };
  void wait_readable();
  void on_readable();
  // False when there is nothing more to read now, or ever.
  bool read_plain();
  bool read_tls();
  bool choose();
  bool take(byte_view);
  bool take_header(byte_view&);
  bool finish_frame(bytes body);
  void shut();
  bool fail(stream_end::cause, std::string reason);  // false, as from all that can't go on
  bool fail(const std::error_code&);
  bool admit(bytes frame, bool bulk);
  void enqueue(bytes frame);
  bool take_bulk();
  void consume(std::size_t);
  bool write_plain();
  bool write_tls();
  bool encrypt_more();
  bool wait_writable();

  socket socket_;
  std::shared_ptr<stream_group> group_;
  const options opt_;
  const handlers on_;
  state state_ = state::open;
  bool told_ = false;  // the owner knows that it is over
  bool dirty_ = false, waiting_writable_ = false;

  // Input: a header, perhaps in pieces, then its body when that came in pieces.
  std::array<std::byte, wire::header_size> header_bytes_{};
  std::size_t header_have_ = 0;
  std::optional<wire::frame_header> header_;
  bytes body_;  // grows with what has come, not with what was announced
  std::size_t body_have_ = 0;
  int frames_ = 0;  // frames in this turn

  std::deque<bytes> queue_;  // small frames share a chunk
  std::size_t queued_ = 0, front_done_ = 0;
  std::deque<bytes> bulk_;  // behind queue_, whatever comes; empty unless the socket is full
  std::size_t bulk_bytes_ = 0;
  std::vector<asio::const_buffer> gather_;

  std::optional<secure::tls_end> tls_;
  bool chosen_ = true;         // whether it is encrypted
  std::size_t tls_done_ = 0;   // bytes already sent of what tls_ has to send
  bool said_goodbye_ = false;  // in TLS
  bool heard_ = false;         // something, in TLS
};

}  // namespace coterie::net
