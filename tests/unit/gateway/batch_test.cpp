// Batches of requests (docs/how-to/use-the-http-api.md).
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "catch.hpp"
#include "secure/tokens.hpp"
#include "services/kv/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

std::string batch_of(std::string_view items, std::string_view header = "Host: localhost") {
  return fmt::format("POST /v1/batch HTTP/1.1\r\n{}\r\nContent-Length: {}\r\n\r\n{}", header, items.size(), items);
}

std::string repeated(std::string_view item, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) all += item;
  return all;
}

wire::kv_list stored_value(std::string value) { return {{{"a", std::move(value), 0, 12, ""}}}; }

}  // namespace

TEST_CASE("batch: responses that complete together are sent with a length") {
  stage s;
  const player c(s, batch_of("PUT /v1/values/b 3\tIf-Match: \"4\"\nx\nyGET /v1/values/a 0\n"));
  CHECK(s.asked<wire::set_kv>().change.value == "x\ny");
  CHECK(s.asked<wire::set_kv>().change.expected == 4);
  s.answer<wire::get_kv>(stored_value("hello"), true);
  s.answer<wire::set_kv>(wire::kv_set{13, true}, true);
  s.pass(0s);
  CHECK(
      c.has("Content-Length: 70\r\n\r\n1 200 5\tETag: \"12\"\nhello0 200 26\tETag: "
            "\"13\"\n{\"key\":\"b\",\"revision\":13}\n"));
  CHECK(s.hub->exchanges.empty());
  CHECK(s.hub->options.budget->used == 0);
}

TEST_CASE("batch: a slow item delays no other, and the connection is reused") {
  stage s;
  player c(s, batch_of("PUT /v1/values/b 0\nGET /v1/values/a 0\n"));
  s.answer<wire::get_kv>(stored_value("hello"), true);
  s.pass(1min);
  CHECK(c.got.ends_with("chunked\r\n\r\n18\r\n1 200 5\tETag: \"12\"\nhello\r\n"));
  s.answer<wire::set_kv>(failure{errc::no_quorum, "no"}, true);
  s.pass(0s);
  CHECK((c.has("\r\n0 503 ") && c.got.ends_with("}\n\r\n0\r\n\r\n") && !c.has(R"("type":"end")")));
  c.talk->on_bytes(batch_of(""));
  s.pass(0s);
  CHECK(c.got.ends_with("Content-Length: 0\r\n\r\n"));
}

TEST_CASE("batch: each item is authorized, and reports its own outcome when the token ends") {
  stage s({.has_port = true});
  const auto token = secure::new_token("web");
  const auto role = GENERATE(machine::role::read, machine::role::write);
  s.answer<wire::follow_tokens>(wire::token_list{{{"web", secure::hash_of_token(token), role, {"shop."}}}});
  const player c(s,
                 batch_of("GET /v1/values/other 0\nGET /v1/values/shop.a 0\nPUT /v1/values/shop.a 0\n",
                          "Authorization: Bearer " + token),
                 {"far", {}});
  CHECK(s.asked<wire::get_kv>().key == "shop.a");
  s.answer<wire::follow_tokens>(wire::token_list{});
  s.pass(0s);
  CHECK(c.got.starts_with("HTTP/1.1 200"));
  CHECK((c.has("\n0 403 ") && c.has("\n1 401 ") && c.has(role == machine::role::read ? "\n2 403 " : "\n2 504 ")));
}

TEST_CASE("batch: streams, waits and renewals are refused singly") {
  stage s;
  const std::string item =
      GENERATE("GET /v1/values/a?watch=true", "POST /v1/locks/a", "POST /v1/session/renew", "POST /v1/leases/caches/a",
               "POST /v1/questions/a", "POST /v1/batch", "HEAD /v1/values/a", "GET /v1/entry/a?id=1&wait_ms=1000");
  const player c(s, batch_of(item + " 0\nGET /v1/values/a 0\n"));
  s.pass(0s);
  CHECK((c.has("\n0 400 ") && c.has("send this request alone")));
  CHECK(s.calls.size() == 1);
}

TEST_CASE("batch: no item starts if one is malformed") {
  stage s;
  const std::string bad =
      GENERATE("GET /v1/values/a\n", "GET v1/values/a 0\n", "PUT /v1/values/a 9\nshort", "GET /v1/\x01 0\n",
               "GET /v1/values/a 0\tIf-Match\n", "GET /v1/values/a 0\tIf-Match: 1\tif-match: 2\n",
               "GET /v1/values/a 0\tAuthorization: Bearer x\n", "PUT /v1/values/a 99999999999999999999999\n");
  const player c(s, batch_of("PUT /v1/values/a 1\nx\r\n" + bad));
  CHECK((c.got.starts_with("HTTP/1.1 400") && c.has("item 1 of the batch is invalid")));
  CHECK(s.calls.empty());
}

TEST_CASE("batch: an item with an overlong name fails alone") {
  stage s;
  const player c(s, batch_of("GET /v1/values/" + std::string(20'000, 'a') + " 0\nGET /v1/values/a 0\n"));
  s.pass(0s);
  CHECK((c.has("\n0 431 ") && s.calls.size() == 1));
}

TEST_CASE("batch: it has at most 256 items") {
  stage s;
  const player c(s, batch_of(repeated("GET /v1/values/a 0\n", 257)));
  CHECK((c.got.starts_with("HTTP/1.1 413") && s.calls.empty()));
}

TEST_CASE("batch: large reads wait for the caller's share of the memory budget") {
  stage s({.budget = std::make_shared<memory_budget>(16u << 20)});
  player c(s, batch_of(repeated("GET /v1/values/a 0\n", 256)));
  CHECK(s.asked<wire::get_kv>().max_bytes == 4'096);
  for (const auto& [number, request] : std::map(s.calls))
    s.hub->on_answer(number, limit_failure(limit_kind::response_too_large, ""), true);
  s.pass(1s);
  CHECK(s.calls.size() < 256 + 4);
  CHECK(s.hub->options.budget->waiting > 250);
  c.talk.reset();
  CHECK(s.hub->exchanges.empty());
  CHECK(s.hub->options.budget->used == 0);
}

TEST_CASE("batch: responses beyond the caller's share of the memory budget are refused") {
  stage s({.budget = std::make_shared<memory_budget>(2u << 20)});
  const player c(s, batch_of(repeated("GET /v1/openapi.json 0\n", 256)));
  CHECK(s.hub->options.budget->used < 2u << 20);
  s.pass(0s);
  CHECK(c.has("\r\n0 200 "));
  CHECK(c.has("255 429 "));
}

TEST_CASE("batch: a write outlives its client, so that the audit log has its outcome") {
  stage s({.audit = true});
  player c(s, batch_of("PUT /v1/values/a 0\nGET /v1/values/a 0\n"));
  c.talk.reset();
  CHECK(s.hub->exchanges.size() == 1);
  s.answer<wire::set_kv>(wire::kv_set{1, true}, true);
  CHECK(s.last_logged == "api: uid 0 PUT /v1/values/a: 200");
  CHECK(s.hub->exchanges.empty());
}
