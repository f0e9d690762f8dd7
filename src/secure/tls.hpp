// Streams between nodes that share a key, or whose certificates one authority vouches for: TLS 1.3 by OpenSSL. What the
// keyring gives is an external pre-shared key (RFC 8446, 4.2.11). Both ends prove what they have. Bytes in, bytes out;
// the socket is somebody else's.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "secure/certificates.hpp"
#include "secure/keyring.hpp"

namespace coterie::secure {

/// How a node goes by certificates. Both ends then show a certificate and a key; without certificates keys alone.
struct certified {
  std::shared_ptr<const certificates> own{};
  bool keys_too = false;  ///< for nodes that have none yet
};

/// What all streams of one keyring share.
class tls_setup {
 public:
  enum class purpose : std::uint8_t { peers, control };  ///< one does not get in by the other's door
  explicit tls_setup(std::shared_ptr<const keyring>, purpose = purpose::peers, certified = {});
  const keyring& keys() const { return *keys_; }

 private:
  friend class tls_end;
  struct context;
  std::shared_ptr<const keyring> keys_;
  purpose purpose_;
  certified certified_;
  std::shared_ptr<context> context_;
};

/// One end of a stream.
class tls_end {
 public:
  enum class role : std::uint8_t { dials, accepts };
  enum class state : std::uint8_t {
    shaking_hands,  ///< nothing can be written or read yet
    open,
    closed,  ///< by the other side, in order
    failed,
  };
  static constexpr std::size_t most_at_once = 16u << 10;  ///< that read() gives

  tls_end(const tls_setup&, role);
  ~tls_end();
  tls_end(const tls_end&) = delete;
  tls_end& operator=(const tls_end&) = delete;

  /// What has come; to be read to the end, until read() gives 0, before more is taken. With nothing the one who dials
  /// begins.
  state take(byte_view);
  /// Up to most_at_once bytes; 0 = no more of what has come.
  std::size_t read(std::span<std::byte>);
  /// Only while it is open.
  void write(byte_view);
  /// Sets how many bytes one traffic key may encrypt, in place of the default in secure/traffic_keys.hpp.
  void update_keys_after(std::uint64_t size);
  /// Says that nothing follows.
  void close();
  /// To be sent, and then emptied.
  bytes& outgoing() { return out_; }

  state now() const { return state_; }
  /// Whether one that is open would get in by these keys and authorities, too.
  bool trusted_by(const tls_setup&) const;
  /// What only the two ends of an open stream know.
  bytes channel() const;
  /// Whom the other side's certificate names; empty when it came by a key.
  std::vector<std::string> names() const;
  /// Why it failed, and what to do, for people; says "it" of the other side.
  const std::string& reason() const { return reason_; }

 private:
  struct connection;
  friend tls_setup;
  void step(int outcome);
  void fail(std::string reason);
  void show_key();
  void hear_key();
  void forget_key();
  std::string explain() const;
  std::string explain_certificate() const;

  const role role_;
  std::unique_ptr<connection> ssl_;
  bool shaken_ = false;                    // hands; with certificates it is open when both have shown a key, too
  std::array<std::byte, 35> key_shown_{};  // by the other side: the key's name, and the proof
  std::size_t key_heard_ = 0;              // bytes of key_shown_ that have come
  byte_view in_;
  bytes out_;
  state state_ = state::shaking_hands;
  std::optional<key_id> key_;  // the stream's key once it is open; or the key this node lacks, if it failed for that
  std::string reason_;
};

}  // namespace coterie::secure
