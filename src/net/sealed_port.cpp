#include "net/sealed_port.hpp"

#include <utility>

#include <fmt/format.h>

#include "net/endpoint.hpp"
#include "net/strangers.hpp"

namespace coterie::net {

using verdict = secure::datagram_guard::verdict;

sealed_port::sealed_port(std::shared_ptr<const secure::keyring> keys, bool plain_too, handlers h) : on_(std::move(h)) {
  if (keys) guard_.emplace(std::move(keys), plain_too, &secure::fill_random);
}

void sealed_port::attach(std::shared_ptr<datagram_port> p, std::shared_ptr<socket_owners> owners) {
  port_ = std::move(p);
  owners_ = std::move(owners);
  local_ = port_->local();
}

void sealed_port::use(std::shared_ptr<const secure::keyring> keys) {
  if (guard_) guard_->use(std::move(keys));
}

void sealed_port::send(const asio::ip::udp::endpoint& to, byte_view data) {
  if (!guard_) return send_plain(to, data);
  for (const auto out : guard_->seal(to_address(to), data))
    out.data() == data.data() ? send_plain(to, out) : port_->send(to, out);
}

// A closed port still gets the datagram, because the kernel's response shows that the peer is gone.
void sealed_port::send_plain(const asio::ip::udp::endpoint& to, byte_view data) {
  if (owners_ && owners_->check_port(local_, to).is_refused()) return stats_.add("secure.other_user");
  port_->send(to, data);
}

bool sealed_port::admits_plain(const asio::ip::udp::endpoint& from) {
  const auto owner = owners_ ? owners_->check_port(local_, from) : owner_check();
  if (owner.is_admitted()) return true;
  stats_.add("secure.other_user");
  if (owner.is_refused()) on_.stranger(to_address(from).host, "is refused: " + owner.text());
  return false;
}

void sealed_port::came(const asio::ip::udp::endpoint& from, byte_view data) {
  const auto who = to_address(from);
  if (!guard_) {
    if (admits_plain(from)) on_.datagram(who, data);
    return;
  }
  const auto found = guard_->open(who, data);
  if (found.answer_to)
    if (const auto host = numeric(found.answer_to->host)) port_->send({*host, found.answer_to->port}, found.answer);
  switch (found.what) {
    case verdict::accepted:
      return on_.datagram(who, found.data);
    case verdict::accepted_plain:
      stats_.add("secure.plain");
      if (!admits_plain(from)) return;
      on_.stranger(who.host, "communicates without encryption: give it the cluster's key");
      return on_.datagram(who, found.data);
    case verdict::greeting:
      return;
    case verdict::stale:
      return stats_.add("secure.stale");
    case verdict::replayed:
      return stats_.add("secure.replayed");
    case verdict::changed:
      stats_.add("secure.changed");
      return on_.stranger(who.host,
                          "is refused: its datagrams were modified in transit, or it uses a different cluster name");
    case verdict::unknown_key:
      stats_.add("secure.unknown_key");
      return on_.stranger(
          who.host, fmt::format("is refused: it uses the key {}, which is not in our key file", found.key->str()));
    case verdict::plain:
      stats_.add("secure.plain");
      return on_.stranger(who.host, fmt::format("is refused: {}", no_key));
  }
}

}  // namespace coterie::net
