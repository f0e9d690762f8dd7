// A node's peers on the network: datagrams and streams of frames on one port, UDP and TCP. It knows addresses, names,
// connections and frames; it must not know what a frame or a datagram says, nor which node is at the other end.
//
// Used on the thread that runs the io_context, except open(). Handlers are called from there, too, never from inside a
// call of a method, and must not throw. What goes wrong is told by `down` or counted; nothing is thrown.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/counters.hpp"
#include "base/result.hpp"
#include "net/resolver.hpp"
#include "secure/keyring.hpp"
#include "secure/tls.hpp"

namespace coterie::net {

struct transport_options {
  address bind{};                      ///< numeric or a name; port 0 = any that is free for UDP and TCP
  std::size_t max_queued = 64u << 20;  ///< bytes waiting on one stream; more ends it
  std::size_t max_streams = 4'096;     ///< accepted and dialled; beyond it accepted ones are closed, dials fail
  std::size_t max_silent = 1'024;      ///< accepted streams without a first frame; beyond it closed
  std::chrono::milliseconds silent_timeout{10'000};  ///< until then the first frame of an accepted stream has to come
  std::chrono::milliseconds dial_timeout{2'000};     ///< for the lookup, and for each route with its handshake
  std::chrono::milliseconds stall_timeout{5'000};    ///< what is sent and not acknowledged by then ends the stream
  resolver::options names{};                         ///< for resolving the hosts that are dialled and sent to
  std::shared_ptr<const secure::keyring> keys{};     ///< with them all is encrypted, and others are refused
  secure::certified certificates{};                  ///< beside keys: streams go by them
  bool plain_too = false;                            ///< others are not refused, and are talked to as they talk
  /// Only this process's user may communicate without encryption. With keys, this applies only on loopback.
  bool own_user_only = false;
  std::vector<address> seeds{};  ///< Their host names are resolved again whenever the resolver's answer expires.
};

class transport {
 public:
  /// Who is at the other end of a stream.
  struct arrival {
    bool dialled = false;
    address remote;  ///< dialled, or where it came from
    bool encrypted = false;
    std::vector<std::string> names;        ///< that its certificate gives it; empty when it came by a key, or without
    bytes channel;                         ///< what only the two ends of an encrypted stream know
    std::vector<std::string> ambiguous{};  ///< The ambiguous_addresses() of a dialled host name.
  };
  struct handlers {
    std::function<void(const address& from, byte_view)> datagram;
    /// Dialled: the number that dial() was given. Accepted: 1, 2, ... with the high bit clear.
    std::function<void(std::uint64_t id, const arrival&)> up;
    /// A stream ended, or a dial failed. `refused`: the other side's system refused or reset it, no process is there.
    std::function<void(std::uint64_t id, bool refused, const std::string& reason)> down;
    std::function<void(std::uint64_t id, bytes body)> frame;
    /// No process listens for datagrams there (ICMP from that very address), as it was given to send_datagram().
    std::function<void(const address& to)> unreachable;
    /// The system threw so many datagrams away since it was told last: the buffer was full.
    std::function<void(std::uint32_t count)> dropped;
    /// Describes a peer that was refused for its key or its user, at most once a minute for each host and reason.
    std::function<void(const std::string&)> stranger{};
    /// A seed's name has resolved for the first time, or its expand_seed() has changed.
    std::function<void(const address& seed, const std::vector<address>& several)> seed_resolved{};
    /// Describes a bad frame that ended a connection with a peer, at most once a minute for each host and reason.
    std::function<void(const std::string&)> frame_refused{};
    /// An exception has ended one connection or dropped one datagram. Without this handler, it propagates.
    std::function<void(const std::exception_ptr&)> exception{};
  };

  /// Binds. Failures say what to do: port in use, address not of this machine, name not known.
  static result<std::unique_ptr<transport>> open(asio::io_context&, const transport_options&, handlers);
  ~transport();

  /// Begins to listen and read.
  void start();
  /// The bound address with the real port, numeric.
  address bound() const;

  /// Sends the datagram now, or drops it, as it does while a name is being resolved for the first time. Several
  /// addresses of a name may get a copy (see named_destinations).
  void send_datagram(const address& to, byte_view);
  /// Answered by up or down, unless close() comes first. `id`: with the high bit set, never used before.
  void dial(std::uint64_t id, const address& to);
  /// A whole frame for an open stream; dropped and counted when there is none. `bulk`: other frames pass it, and it is
  /// dropped and counted when half of max_queued waits already.
  void send(std::uint64_t id, bytes frame, bool bulk = false);
  /// Ends a stream, or a dial; what is queued is still sent. No `down` follows.
  void close(std::uint64_t id);
  /// Other keys and certificates from now on, where there were keys. Streams that came by what is gone end.
  void use(std::shared_ptr<const secure::keyring>, secure::certified = {});
  /// Writes what send() queued since the last time, one call a stream.
  void flush();
  /// Closes everything, at once or (`politely`) after what is queued; no handler is called any more.
  void stop(bool politely = false);

  std::size_t streams() const;
  /// Returns a sentence for each peer that was refused for its key or its user within the last minute.
  std::vector<std::string> strangers() const;
  /// net.*: what was refused, dropped, malformed. Of the datagram socket: udp.*; of keys: secure.*.
  counters stats() const;

 private:
  struct impl;
  explicit transport(std::shared_ptr<impl>);
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie::net
