// Decides when a TLS 1.3 connection replaces its traffic keys (RFC 8446, section 4.6.3). It is private to this layer,
// and must not depend on sockets.
#pragma once

#include <cstddef>
#include <cstdint>

#include <openssl/ssl.h>

namespace coterie::secure {

/// Counts the plaintext of one connection.
class traffic_keys {
 public:
  /// Section 5.5 advises against encrypting more than about 360 GiB with one AES-GCM key.
  std::uint64_t max_bytes = std::uint64_t{100} << 30;

  void on_read(std::size_t size) { received_ += size; }

  /// Schedules an update of a key that has reached max_bytes, which OpenSSL sends with the following write. The peer is
  /// asked to update its own key too, because it may not count.
  void before_write(SSL* ssl, std::size_t size) {
    const bool peer_is_due = received_ >= max_bytes;
    if ((peer_is_due || sent_ >= max_bytes) && SSL_version(ssl) == TLS1_3_VERSION &&
        SSL_key_update(ssl, peer_is_due ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED) == 1) {
      sent_ = 0;
      if (peer_is_due) received_ = 0;
    }
    sent_ += size;
  }

 private:
  std::uint64_t sent_ = 0, received_ = 0;
};

}  // namespace coterie::secure
