// The headers of client sessions, and the detection of a client's exit (docs/reference/session-protocol.md).
#include <fmt/format.h>

#include "catch.hpp"
#include "services/clients/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

constexpr std::string_view session_key = "0123456789abcdef0123456789abcdef";
constexpr int client_pid = 41, proxy_pid = 42;

std::string handle_header() { return fmt::format("Coterie-Session: 7.{}\r\n", session_key); }

std::string request_with(std::string_view line, std::string_view headers, std::string_view body = {}) {
  return fmt::format("{} HTTP/1.1\r\n{}Content-Length: {}\r\n\r\n{}", line, headers, body.size(), body);
}

std::string put_numbered(std::string_view sequence) {
  return request_with("PUT /v1/values/k", fmt::format("{}Coterie-Sequence: {}\r\n", handle_header(), sequence), "v");
}

/// Opens a session for the client's process on a connection from `peer`, and closes that connection.
void open_from(stage& s, int peer) {
  s.processes = {{client_pid, "client"}, {proxy_pid, "proxy"}};
  player c(s, request_with("POST /v1/sessions", "", fmt::format(R"({{"key":"{}","process":"client"}})", session_key)),
           {"uid 0", machine::role::operate, false, peer});
  s.answer<wire::client_open>(wire::client_opened{session_epoch(7), 15s, 14s, 512}, true);
  REQUIRE(c.has(fmt::format("7.{}", session_key)));
}

}  // namespace

TEST_CASE("api: a session's headers reach the node, and only a committed outcome has Coterie-Index") {
  stage s;
  open_from(s, 0);
  player c(s, put_numbered("5 3 2"));
  const auto header = s.calls.at(s.last<wire::set_kv>()).client;
  CHECK(header.session.value == 7);
  CHECK(header.credential.key == s.asked<wire::client_open>().open.credential.key);
  CHECK(header.seq.value == 5);
  CHECK(header.ack.value == 3);
  CHECK(header.abandoned.value == 2);
  SECTION("a success or an error is committed") {
    const bool is_success = GENERATE(false, true);
    s.answer<wire::set_kv>(wire::client_committed{log_index(99)});
    CHECK(c.got.empty());
    s.answer<wire::set_kv>(is_success ? wire::response(wire::kv_set{1, true}) : failure{errc::lock_lost, "lost"}, true);
    CHECK(c.has("HTTP/1.1 200") == is_success);
    CHECK(c.has("Coterie-Index: 99\r\n"));
  }
  SECTION("the attempt fails") {
    s.answer<wire::set_kv>(failure{errc::no_quorum, "alone"}, true);
    CHECK(c.has("no_quorum"));
    CHECK_FALSE(c.has("Coterie-Index"));
  }
  SECTION("the session has ended") {
    s.answer<wire::set_kv>(wire::client_gone{}, true);
    CHECK(c.has("HTTP/1.1 410"));
    CHECK(c.has("session_ended"));
    CHECK_FALSE(c.has("Coterie-Index"));
  }
}

TEST_CASE("api: malformed or misplaced session headers never reach the node") {
  std::vector requests{request_with("PUT /v1/values/k", handle_header()),
                       request_with("PUT /v1/values/k", "Coterie-Sequence: 1 0 0\r\n"),
                       request_with("PUT /v1/values/k?ephemeral=true", ""),
                       request_with("GET /v1/values/k", handle_header()),
                       request_with("POST /v1/session/renew", ""),
                       request_with("POST /v1/session/renew", handle_header() + handle_header())};
  for (const auto* handle : {"", ".", "7", "7.abc"})
    requests.push_back(request_with("POST /v1/session/renew", fmt::format("Coterie-Session: {}\r\n", handle)));
  for (const auto* sequence : {"", "1 0", "0 0 0", "1 1 0", "-1 0 0", "1 0 0 manual", "18446744073709551616 0 0"})
    requests.push_back(put_numbered(sequence));
  for (const auto& request : requests) {
    INFO(request);
    stage s;
    const auto before = s.calls.size();
    const player c(s, request);
    CHECK(c.has("HTTP/1.1 400"));
    CHECK(s.calls.size() == before);
  }
}

TEST_CASE("api: a session ends early only on proof that its process has exited") {
  stage s;
  open_from(s, client_pid);
  s.pass(3s);
  s.processes.erase(client_pid);
  s.pass(3s);
  CHECK(s.last<wire::client_exited>() == 0);
  SECTION("the process is gone") { s.processes[client_pid] = ""; }
  SECTION("its PID was reused") { s.processes[client_pid] = "successor"; }
  s.pass(3s);
  REQUIRE(s.last<wire::client_exited>() != 0);
  const auto header = s.calls.at(s.last<wire::client_exited>()).client;
  CHECK(header.session.value == 7);
  CHECK(header.credential.key == s.asked<wire::client_open>().open.credential.key);
}

TEST_CASE("api: the exit of a proxy does not end its client's session") {
  stage s;
  open_from(s, proxy_pid);
  s.processes[proxy_pid] = "";
  s.pass(1min);
  CHECK(s.last<wire::client_exited>() == 0);
}
