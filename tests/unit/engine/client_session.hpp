// A client session whose requests a test sends to any node.
#pragma once

#include "services/clients/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace coterie::test {

struct client_session {
  static constexpr wire::milliseconds ttl = 15s;
  static wire::client_open opening() { return {{.credential = {1, 0}, .instance = {"shop", "web"}, .ttl = ttl}}; }

  machine::client_header header;

  explicit client_session(nodes& w)
      : header{expect<wire::client_opened>(w.ask(0, opening())).session, opening().open.credential} {
    w.run(500ms);
  }

  wire::request own(wire::request r) const {
    r.client = header;
    return r;
  }
  /// Sends the next write, and returns its outcome, which must be announced as committed.
  wire::response write(nodes& w, std::size_t node, wire::request r) {
    header.ack = header.seq;
    ++header.seq;
    const auto& responses = w.answers(w.call(node, own(std::move(r))));
    REQUIRE(w.run_until([&] { return responses.over; }));
    expect<wire::client_committed>(responses.list.front());
    return responses.list.back();
  }
  wire::client_state renew(nodes& w, std::size_t node) const {
    return expect<wire::client_state>(w.ask(node, own(wire::client_renew{})));
  }
};

}  // namespace coterie::test
