// Gossip between strangers and friends: seals each datagram for one receiver, and opens what that receiver may believe.
// Bytes in, bytes out: no sockets and no clock; the simulator runs it as a node does.
//
// A datagram is fresh when it names the receiver's own salt, drawn at the receiver's start: nobody can have recorded it
// before that, and what was recorded since is found by its number. Who does not know the salt yet is told it, and sends
// again what it had sent. docs/how-to/tls-and-authentication.md has the bytes.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "secure/keyring.hpp"

namespace coterie::secure {

/// AES-256-GCM under one key, whose nonces are numbers.
class numbered_cipher {
 public:
  static constexpr std::size_t tag_size = 16;
  numbered_cipher(byte_view key, bool seals);
  /// Appends the sealed text and its tag.
  void seal(std::uint64_t number, byte_view header, byte_view plain, bytes& out);
  /// False, and nothing of use in `out`, when anything was changed. `out` has room for the text without its tag.
  bool open(std::uint64_t number, byte_view header, byte_view sealed, std::byte* out);

 private:
  struct context;
  struct deleter {
    void operator()(context*) const;
  };
  std::unique_ptr<context, deleter> context_;
};

class datagram_guard {
 public:
  static constexpr std::size_t overhead = 50;  ///< what sealing adds to a datagram
  static constexpr std::size_t max_senders = 8'192, max_peers = 16'384, kept = 64;
  using random_source = std::function<void(std::span<std::byte>)>;

  /// What became of a datagram. All but `accepted` and `greeting` are worth a count.
  enum class verdict : std::uint8_t {
    accepted,
    accepted_plain,  ///< not encrypted, as is allowed for a while
    greeting,        ///< authentic, and it was only about salts
    stale,           ///< authentic, but of unknown age: its sender was asked to send it again
    replayed,        ///< came before
    changed,         ///< damaged, forged, or of another cluster with the same key
    unknown_key,     ///< sealed with a key that is not in the ring
    plain,           ///< not encrypted, and that is refused
  };
  /// Views are valid until the next call.
  struct opened {
    verdict what = verdict::changed;
    byte_view data{};                    ///< an accepted datagram's content
    std::optional<key_id> key{};         ///< an unknown key's id
    std::optional<address> answer_to{};  ///< where to send `answer`, which is sealed
    byte_view answer{};
  };

  /// `plain_too`: beside sealed datagrams plain ones are accepted, and sent to whom it has not heard sealed ones from.
  datagram_guard(std::shared_ptr<const keyring>, bool plain_too, random_source);

  /// Other keys from now on. Datagrams under way are understood as long as their key is in the ring.
  void use(std::shared_ptr<const keyring>);

  /// What to send, one or two datagrams.
  std::span<const byte_view> seal(const address& to, byte_view plain);
  opened open(const address& from, byte_view);

 private:
  using salt = std::array<std::byte, 16>;
  using greeting = std::array<std::byte, 8>;  // the first half of a salt
  enum class kind : std::uint8_t { data = 0xd1, greets = 0xd2, told = 0xd3 };

  struct header {
    kind what{};
    key_id key;
    salt from{};
    std::uint64_t number = 0;
    greeting to{};
  };
  static constexpr std::size_t header_size = 34;
  struct sender {
    numbered_cipher cipher;
    std::uint64_t newest = 0;
    std::bitset<256> seen{};  // one bit for each number up to `newest`, that one first
    bool first_time(std::uint64_t number);
  };
  struct sent {
    std::uint64_t number = 0;
    address to;
    bytes plain;
  };

  static greeting half(const salt&);
  static std::optional<header> parse(byte_view);
  numbered_cipher cipher_of(std::size_t key, const salt&, bool seals) const;
  void begin();
  std::uint64_t write(kind, const greeting& to, byte_view plain, bytes& out);
  void keep(std::uint64_t number, const address& to, byte_view plain);
  opened accept(const address& from, const header&, byte_view data);
  opened told(const address& from, const header&, byte_view data);
  void learn(const address&, const salt&);

  std::shared_ptr<const keyring> keys_;
  const bool plain_too_;
  const random_source random_;
  salt self_{};
  std::uint64_t number_ = 0;
  std::optional<numbered_cipher> cipher_;  // the first key's cipher
  std::map<std::pair<key_id, salt>, sender> senders_;
  std::map<address, greeting> peers_;
  std::array<sent, kept> sent_;
  bytes out_, plain_;
  std::array<byte_view, 2> views_;
};

}  // namespace coterie::secure
