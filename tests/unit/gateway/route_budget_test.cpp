// Every route of the table stays within the memory budget (docs/services/overload.md).
#include <algorithm>
#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "catch.hpp"
#include "gateway/routes.hpp"
#include "gateway/shapes.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"
#include "wire/cluster_requests.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

constexpr std::size_t full_batch = 256, exhausted = 1u << 30;

std::string post_batch(std::string_view item) {
  std::string items;
  for (std::size_t i = 0; i < full_batch; ++i) items += item;
  return fmt::format("POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{}", items.size(), items);
}

std::string get_alone(std::string_view path) {
  return fmt::format("GET /v1/{} HTTP/1.1\r\nHost: localhost\r\n\r\n", path);
}

/// Returns a valid request for a route that only reads.
std::string item_for(const gateway::route& r) {
  std::string target = fmt::format("/v1/{}{}", r.path, !r.has_name() ? "" : r.path == "instances/" ? "a/b" : "limit");
  std::string_view body;
  for (const auto required : gateway::parts_of(r.required, ' '))
    if (required == "body")
      body = R"({"every_ms":1000,"from":"2030-01-01T00:00:00Z"})";
    else
      target += fmt::format("?{}={}", required, required == "instance" ? "a/b" : "1");
  const auto session = r.session == gateway::session_use::none ? "" : "\tCoterie-Session: 1." + std::string(32, 'a');
  return fmt::format("{} {} {}{}\n{}", r.method, target, body.size(), session, body);
}

/// Returns true if the node's response to this call has at most 4 KiB.
bool is_small(const wire::request& r) {
  if (const auto* read = get_if<wire::get_kv>(&r)) return read->max_bytes > 0 && read->max_bytes <= 4'096;
  if (const auto* read = get_if<wire::read_journal>(&r)) return read->max_bytes > 0 && read->max_bytes <= 4'096;
  return holds_alternative<wire::wait_visible>(r) || holds_alternative<wire::close_pages>(r) ||
         holds_alternative<wire::get_instance_state>(r) || holds_alternative<wire::get_instance_cursor>(r) ||
         holds_alternative<wire::client_get_cursor>(r) || holds_alternative<wire::count_journal>(r);
}

wire::token_list many_tokens() {
  wire::token_list all;
  all.tokens.resize(200, {std::string(200, 't'), {}, machine::role::read, {}});
  return all;
}

}  // namespace

TEST_CASE("budget: no route lets a batch exceed an exhausted budget") {
  for (const auto& r : gateway::routes()) {
    if (!r.may_be_item || (r.method != "GET" && r.needs > machine::role::read)) continue;
    INFO(r.method << " " << r.path);
    stage s;
    auto& budget = *s.hub->options.budget;
    budget.used += exhausted;
    player c(s, post_batch(item_for(r)));
    for (const auto& [number, request] : std::map(s.calls))
      if (holds_alternative<wire::wait_visible>(request)) s.hub->on_answer(number, wire::done{}, true);
    s.pass(0s);
    CHECK((!c.has(R"("code":"bad_)") || c.has("send this request alone") || r.path == "errors/"));
    CHECK(std::ranges::count_if(s.calls, [](const auto& call) { return !is_small(call.second); }) <= 1);
    CHECK(c.got.size() < 1u << 20);
    c.talk.reset();
    CHECK(budget.waiting == 0);
  }
}

TEST_CASE("budget: reads of unknown size take turns once their caller's share is reserved") {
  stage s({.budget = std::make_shared<memory_budget>(16u << 20)});
  const auto& budget = *s.hub->options.budget;
  std::list<player> crowd;
  while (crowd.size() < 10) crowd.emplace_back(s, get_alone("tokens"));
  const auto admitted = s.calls.size();
  CHECK(admitted == 4);

  SECTION("each is served when an earlier one has ended") {
    crowd.pop_front();
    crowd.pop_back();
    for (gateway::call_number n = 1; n <= s.calls.size(); ++n) {
      s.hub->on_answer(n, wire::token_list{}, true);
      s.pass(0s);
    }
    CHECK(std::ranges::all_of(crowd, [](const player& c) { return c.has("200 OK"); }));
    CHECK(budget.used == 0);
  }
  SECTION("a wait ends after five seconds") {
    s.pass(5s);
    CHECK((crowd.back().has("HTTP/1.1 429") && crowd.back().has("Retry-After")));
    CHECK(s.calls.size() == admitted);
  }
  SECTION("neither another route nor another caller waits") {
    const player status(s, get_alone("status")), other(s, get_alone("tokens"), {"uid 5", machine::role::operate});
    CHECK(s.calls.size() == admitted + 2);
  }
}

TEST_CASE("budget: a large response is refused only while its caller leaves earlier ones unread") {
  stage s;
  s.hub->options.budget->used += exhausted;
  player first(s, get_alone("tokens"));
  first.behind = 50'000;
  s.answer<wire::list_tokens>(many_tokens(), true);
  CHECK(first.has("200 OK"));

  const player large(s, get_alone("tokens"));
  s.answer<wire::list_tokens>(many_tokens(), true);
  CHECK((large.has("HTTP/1.1 429") && large.has("Retry-After")));
  const player small(s, get_alone("tokens"));
  s.answer<wire::list_tokens>(wire::token_list{}, true);
  CHECK(small.has("200 OK"));
}

TEST_CASE("budget: a request that has changed something is never refused") {
  stage s;
  s.hub->options.budget->used += exhausted;
  const std::string body = R"({"tags":{"a":"b"}})";
  const player c(s, post_batch(fmt::format("PATCH /v1/node {}\n{}", body.size(), body)));
  for (const auto& [number, request] : std::map(s.calls)) s.hub->on_answer(number, wire::done{}, true);
  s.pass(1min);
  CHECK(s.calls.size() == full_batch + 1);
  for (std::size_t i = 0; i < full_batch; ++i) {
    s.answer<wire::get_status>(wire::status_info{}, true);
    s.pass(0s);
  }
  CHECK((c.has("255 200 ") && !c.has("Retry-After")));
}
