// Requests that end because their token or their node's quorum has ended.
#include <fmt/format.h>

#include "catch.hpp"
#include "secure/tokens.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

std::string with_header(std::string_view line, std::string_view header, std::string_view body = {}) {
  return fmt::format("{} HTTP/1.1\r\n{}\r\nContent-Length: {}\r\n\r\n{}", line, header, body.size(), body);
}

std::string requiring_quorum(std::string_view line) { return with_header(line, "Coterie-Require-Quorum: true"); }

const failure quorum_lost{errc::no_quorum, "no contact"};

struct token_holder {
  stage s{{.has_port = true}};
  std::string secret = secure::new_token("web");
  machine::token_record token{"web", secure::hash_of_token(secret), machine::role::write, {"shop.", "bank."}};
  std::optional<player> client;

  void publish_token() { s.answer<wire::follow_tokens>(wire::token_list{{token}}); }
  void send(std::string_view line) {
    publish_token();
    client.emplace(s, with_header(line, "Authorization: Bearer " + secret), gateway::door{"far", {}});
    REQUIRE(client->got.empty());
  }
};

}  // namespace

TEST_CASE("api: a request that requires a quorum reaches the node only after the node has admitted it") {
  stage s;
  const player refused(s, requiring_quorum("PUT /v1/values/k"));
  s.answer<wire::follow_quorum>(quorum_lost, true);
  CHECK(refused.has("503"));
  CHECK(s.last<wire::set_kv>() == 0);

  const player admitted(s, requiring_quorum("PUT /v1/values/k"));
  s.answer<wire::follow_quorum>(wire::done{});
  s.answer<wire::follow_quorum>(quorum_lost, true);
  CHECK(admitted.got.empty());  // The write may still commit.
  s.answer<wire::set_kv>(failure{errc::indeterminate, "late"}, true);
  CHECK(admitted.has("indeterminate"));

  CHECK(player(s, with_header("GET /v1/status", "Coterie-Require-Quorum: yes")).has("bad_argument"));
}

TEST_CASE("api: streams, waits and invalidations that require a quorum end with it") {
  const std::string line =
      GENERATE("GET /v1/values/k?watch=true", "GET /v1/journals/j?watch=true", "GET /v1/elections/e?watch=true",
               "GET /v1/instances?watch=true", "GET /v1/entry/q?id=1&wait_ms=60000", "POST /v1/locks/l",
               "POST /v1/work/journals/j?consumer=c", "DELETE /v1/caches/c?wait=true");
  INFO(line);
  stage s;
  const player c(s, requiring_quorum(line));
  s.answer<wire::follow_quorum>(wire::done{});
  CHECK(s.calls.size() > 1);
  s.answer<wire::follow_quorum>(quorum_lost, true);
  CHECK(c.has("no_quorum"));
  CHECK(s.hub->exchanges.empty());
}

TEST_CASE("api: a waiting invalidation that is refused for lack of a quorum still reaches the node") {
  stage s;
  const player c(s, requiring_quorum("DELETE /v1/caches/c?key=k&wait=true"));
  CHECK(s.asked<wire::invalidate_cache>().key == "k");
  s.answer<wire::follow_quorum>(quorum_lost, true);
  CHECK(c.has("no_quorum"));
}

TEST_CASE_METHOD(token_holder, "api: a wait ends when its token is removed, expires or is narrowed") {
  token.ends = wall_time(1h);
  auto [line, code] = GENERATE(std::pair("GET /v1/entry/bank.q?id=1&wait_ms=9000000", "no_token"),
                               std::pair("POST /v1/questions/bank.c", "indeterminate"));
  send(line);
  token.names.emplace_back("wiki.");
  publish_token();
  s.pass(59min);
  CHECK(client->got.empty());

  SECTION("removed") { s.answer<wire::follow_tokens>(wire::token_list{}); }
  SECTION("expired") { s.pass(1min); }
  SECTION("narrowed") {
    token.names = {"shop.", "bank.other"};
    if (std::string_view(code) == "no_token") code = "unavailable";
    publish_token();
  }
  CHECK(client->has(code));
  CHECK(s.hub->exchanges.empty());
}

TEST_CASE("api: a list is a single message as plain JSON, and is refused with the media type of a batch") {
  const std::string list = R"({"entries":[{"message":"m"}]})";
  stage s;
  const player refused(s, with_header("POST /v1/queues/q", "Content-Type: application/vnd.coterie.batch+json", list));
  CHECK(refused.has("send the list to queue-batches"));
  CHECK(s.last<wire::add_entries>() == 0);
  const player plain(s, with_header("POST /v1/queues/q", "Content-Type: application/json", list));
  CHECK(s.asked<wire::add_entries>().items.at(0).message == list);
}
