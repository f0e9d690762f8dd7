// How the HTTP API admits work when memory or a shared table is scarce (docs/services/overload.md).
#include <list>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "catch.hpp"
#include "secure/tokens.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

const gateway::door at_port{"far", {}}, other_user{"uid 5", machine::role::write};
const auto too_large = limit_failure(limit_kind::response_too_large, "");

std::string head(std::string_view line, std::string_view header = "Host: localhost") {
  return fmt::format("{} HTTP/1.1\r\n{}\r\n\r\n", line, header);
}

gateway::hub_options small_node() { return {.budget = std::make_shared<memory_budget>(64u << 20)}; }

/// Adds a token to those that the node knows, and returns its header.
std::string add_token(stage& s, wire::token_list& all, const std::string& id, wall_time ends = {}) {
  const auto token = secure::new_token(id);
  all.tokens.push_back({id, secure::hash_of_token(token), machine::role::write, {}, ends});
  s.answer<wire::follow_tokens>(all);
  return "Authorization: Bearer " + token;
}

}  // namespace

TEST_CASE("overload: a large read waits for its caller's share before the node reads it") {
  stage s(small_node());
  const auto& budget = *s.hub->options.budget;
  const player first(s, head("GET /v1/values"));
  s.answer<wire::get_kv>(too_large, true);
  CHECK(s.asked<wire::get_kv>().max_bytes == 0);
  const auto admitted = s.last<wire::get_kv>();
  player second(s, head("GET /v1/journals/j"));
  s.answer<wire::read_journal>(too_large, true);
  s.pass(1s);
  CHECK(s.asked<wire::read_journal>().max_bytes != 0);
  CHECK(budget.waiting == 1);

  SECTION("it runs when the memory is returned") {
    s.hub->on_answer(admitted, wire::kv_list{}, true);
    s.pass(0s);
    CHECK(s.asked<wire::read_journal>().max_bytes == 0);
    s.answer<wire::read_journal>(wire::entries{}, true);
    CHECK(second.has("200 OK"));
    CHECK(budget.used == 0);
  }
  SECTION("it is refused after five seconds") {
    s.pass(4s);
    CHECK((second.has("HTTP/1.1 429") && second.has("Retry-After")));
    CHECK(budget.refused == 1);
  }
  SECTION("it stops waiting when its client is gone") {
    second.talk.reset();
    CHECK(budget.waiting == 0);
  }
  SECTION("another caller does not wait") {
    const player other(s, head("GET /v1/values"), other_user);
    s.answer<wire::get_kv>(too_large, true);
    CHECK(s.asked<wire::get_kv>().max_bytes == 0);
  }
}

TEST_CASE("overload: small requests pass an exhausted budget, and a large body is not read") {
  stage s(small_node());
  s.hub->options.budget->used += 100u << 20;
  const player lock(s, head("POST /v1/locks/a")), list(s, head("GET /v1/values"));
  CHECK(s.last<wire::acquire_lock>() != 0);
  s.answer<wire::get_kv>(wire::kv_list{}, true);
  CHECK(list.has("200 OK"));

  const bool is_chunked = GENERATE(false, true);
  const std::string half(0x10000, 'x');
  player large(s, is_chunked ? head("PUT /v1/values/a", "Transfer-Encoding: chunked") + "20000\r\n" + half
                             : head("PUT /v1/values/a", "Content-Length: 131072") + half);
  large.talk->on_bytes(half + (is_chunked ? "\r\n0\r\n\r\n" : ""));
  s.pass(1s);
  CHECK(large.paused);
  CHECK(s.last<wire::set_kv>() == 0);
  s.hub->options.budget->used -= 100u << 20;
  s.pass(1s);
  CHECK(!large.paused);
  CHECK(s.asked<wire::set_kv>().change.value.value_or("").size() == 131'072);
}

TEST_CASE("overload: a large change waits at the node until its watcher has room") {
  stage s(small_node());
  const player c(s, head("GET /v1/values?watch=true&after=4"));
  s.answer<wire::watch_kv>(wire::kv_list{{}, 4});
  s.hub->options.budget->used += 100u << 20;
  const wire::kv_out change{"a", std::string(40'000, 'x'), 7};
  s.answer<wire::watch_kv>(change);
  s.pass(1min);
  CHECK(!(c.has("xxx") || c.has(R"("end")")));
  s.hub->options.budget->used -= 100u << 20;
  s.pass(1s);
  CHECK(s.asked<wire::watch_kv>().after == 6);
  s.answer<wire::watch_kv>(change);
  CHECK(c.has("xxx"));
}

TEST_CASE("overload: a token leaves a fifth of a shared table to others") {
  const auto connections = GENERATE(10u, 20'000u);
  stage s({.has_port = true, .max_connections = connections});
  wire::token_list all;
  const auto greedy = add_token(s, all, "greedy"), modest = add_token(s, all, "modest");
  const auto* watch = "GET /v1/values?watch=true&after=4";
  std::list<player> crowd;
  while (crowd.size() < 1'000 && crowd.emplace_back(s, head(watch, greedy), at_port).got.empty()) continue;
  CHECK(crowd.size() == (connections == 10 ? 9 : 801));
  CHECK(crowd.back().has("Retry-After"));
  CHECK(player(s, head(watch, modest), at_port).got.empty());
  crowd.pop_front();
  CHECK(player(s, head(watch, greedy), at_port).got.empty());
}

TEST_CASE("overload: a watch waits while all views are in use") {
  stage s;
  const player c(s, head("GET /v1/values?watch=true"));
  s.answer<wire::get_kv>(wire::kv_list{.values = {}, .more = true}, true);
  s.answer<wire::page_kv>(failure{errc::limit, "32 lists"}, true);
  s.pass(1s);
  s.answer<wire::page_kv>(wire::kv_list{}, true);
  CHECK(c.has("listed"));
}

TEST_CASE("api: a change is logged although its client was reset before the response") {
  stage s({.audit = true});
  player c(s, head("PUT /v1/values/a\xc2\x9b"));
  c.talk.reset();
  s.answer<wire::set_kv>(wire::kv_set{1, true}, true);
  CHECK(s.last_logged == "api: uid 0 PUT /v1/values/a%C2%9B: 200");
  CHECK(s.hub->exchanges.empty());
}

TEST_CASE("api: a wait for a lock ends when its token expires") {
  stage s({.has_port = true});
  wire::token_list all;
  const player c(s, head("POST /v1/locks/a", add_token(s, all, "brief", wall_time(9s))), at_port);
  s.pass(8999ms);
  CHECK(player(s, head("GET /v1/nothing")).has("Date: Thu, 01 Jan 1970 00:00:08 GMT"));
  CHECK(c.got.empty());
  s.pass(1ms);
  CHECK(c.has("no_token"));
  CHECK(c.has("Date: Thu, 01 Jan 1970 00:00:09 GMT"));
  CHECK(s.cancelled == std::vector{s.last<wire::acquire_lock>()});
}

TEST_CASE("overload: a caller with a standing backlog of changes is refused before its bodies are parsed") {
  stage s;
  const auto put = [](std::size_t size) {
    return head("PUT /v1/values/k", fmt::format("Content-Length: {}", size)) + std::string(size, 'x');
  };
  std::list<player> backlog;
  for (int i = 0; i < 65; ++i) CHECK(backlog.emplace_back(s, put(2'000)).got.empty());
  const auto last = s.calls.rbegin()->first;
  s.pass(2s);
  CHECK(player(s, put(2'000)).has("Retry-After"));
  CHECK(s.calls.rbegin()->first == last);
  CHECK(player(s, put(100)).got.empty());
  CHECK(player(s, put(2'000), other_user).got.empty());
  for (const auto call : {last - 1, last}) s.hub->on_answer(call, failure{errc::timeout, ""}, true);
  CHECK(player(s, put(2'000)).got.empty());
}
