// Streams that send the same document share the work of building it.
#include <algorithm>
#include <deque>

#include <fmt/format.h>

#include "catch.hpp"
#include "gateway/shared_lines.hpp"
#include "secure/tokens.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;
using test::player;
using test::stage;

namespace {

std::string get_request(std::string_view target, std::string_view header = "Host: localhost") {
  return fmt::format("GET /v1/{} HTTP/1.1\r\n{}\r\n\r\n", target, header);
}

wire::client_list list_with(std::string name, std::vector<std::string> locks = {}) {
  wire::client_list list;
  list.clients.emplace_back().instance = {"shop", std::move(name)};
  list.clients.back().locks = std::move(locks);
  return list;
}

struct instance_watchers : stage {
  using stage::stage;
  std::deque<player> players;
  std::vector<std::uint64_t> watches;
  std::uint64_t answered = 0;

  /// Adds a watcher that has received its first list.
  void add(std::string_view header = "Host: localhost", gateway::door by = {"uid 0", machine::role::operate}) {
    players.emplace_back(*this, get_request("instances?application=shop&watch=true", header), std::move(by));
    watches.push_back(last<wire::watch_clients>());
    hub->on_answer(watches.back(), wire::done{}, false);
    REQUIRE(answer_reads(list_with("first")) == 1);
    REQUIRE(players.back().has("first"));
  }
  void notify_all() {
    for (const auto watch : watches) hub->on_answer(watch, wire::done{}, false);
  }
  /// Responds to the reads of the list, up to `max` of them, and returns their number.
  std::size_t answer_reads(const wire::response& r, std::size_t max = 1'000) {
    std::size_t count = 0;
    for (auto it = calls.upper_bound(answered); it != calls.end() && count < max; ++it) {
      if (!holds_alternative<wire::list_clients>(it->second)) continue;
      hub->on_answer(answered = it->first, r, true);
      ++count;
    }
    return count;
  }
  auto count_with(std::string_view text) const {
    return std::ranges::count_if(players, [&](const player& p) { return p.has(text); });
  }
};

}  // namespace

TEST_CASE("shared streams: the watchers of instances share their reads") {
  instance_watchers s;
  for (int i = 0; i < 50; ++i) s.add();
  s.notify_all();

  SECTION("a read that began before a notification does not answer it") {
    s.answer_reads(list_with("older"), 1);
    CHECK(s.count_with("older") == 1);
    CHECK(s.answer_reads(list_with("newer")) == 1);
    CHECK(s.count_with("newer") == 49);
  }
  SECTION("a change during a read causes another read") {
    s.answer_reads(list_with("older"), 1);
    s.notify_all();
    s.answer_reads(list_with("older"), 1);
    CHECK(s.answer_reads(list_with("newer")) == 1);
    CHECK(s.count_with("newer") == 50);
  }
  SECTION("another watcher reads if the reader disconnects") {
    s.players.at(0).talk.reset();
    s.players.at(7).talk.reset();
    CHECK(s.answer_reads(list_with("newer")) == 2);
    CHECK(s.count_with("newer") == 48);
  }
  SECTION("a slow watcher skips lists, and delays nobody") {
    s.answer_reads(list_with("older"));
    s.players.front().behind = 2u << 20;
    s.notify_all();
    CHECK(s.answer_reads(list_with("skipped")) == 2);
    CHECK(s.count_with("skipped") == 49);
    s.players.front().behind = 0;
    s.players.front().talk->on_drained();
    CHECK(s.answer_reads(list_with("newer")) == 1);
    CHECK(s.players.front().has("newer"));
  }
  SECTION("a failure ends every stream that waited for the read") {
    CHECK(s.answer_reads(failure{errc::timeout, "too late"}) == 2);
    CHECK(s.count_with("too late") == 50);
  }
  SECTION("so does a list that is too long") {
    CHECK(s.answer_reads(wire::client_list{.clients = {}, .has_more = true}) == 2);
    CHECK(s.count_with("at most 1000 instances") == 50);
  }
  SECTION("one read sends a limited number of bytes") {
    CHECK(s.answer_reads(list_with("large", {std::string(500'000, 'x')})) == 3);
    CHECK(s.count_with("large") == 50);
  }
  CHECK(s.hub->instance_feeds.empty());
  CHECK(s.hub->options.budget->used == 0);
  CHECK(s.errors.empty());
}

TEST_CASE("shared streams: a large list waits while its caller is over its share of memory") {
  instance_watchers s({.budget = std::make_shared<memory_budget>(64u << 20)});
  for (int i = 0; i < 4; ++i) s.add();
  s.notify_all();
  s.answer_reads(list_with("older"), 1);
  auto& hog = s.players.front();
  hog.behind = 60u << 20;
  hog.talk->on_drained();
  const auto large = list_with("large", {std::string(100'000, 'x')});
  CHECK(s.answer_reads(large) == 1);
  CHECK(s.count_with("large") == 1);
  hog.behind = 0;
  hog.talk->on_drained();
  s.pass(0s);
  CHECK(s.answer_reads(large) == 1);
  CHECK(s.count_with("large") == 3);
}

TEST_CASE("shared streams: a list of instances has only the names that the watcher's token covers") {
  instance_watchers s({.has_port = true});
  const auto token = secure::new_token("app");
  const auto add_two = [&](std::vector<std::string> prefixes) {
    s.answer<wire::follow_tokens>(
        wire::token_list{{{"app", secure::hash_of_token(token), machine::role::read, std::move(prefixes), {}}}});
    for (int i = 0; i < 2; ++i) s.add("Authorization: Bearer " + token, {"far", {}});
  };
  add_two({"shop"});
  add_two({"shop", "bank"});  // Widening a token does not end its streams.
  s.notify_all();
  s.answer_reads(list_with("newer", {"shop-lock", "bank-lock"}));
  CHECK(s.count_with("shop-lock") == 4);
  CHECK(s.count_with("bank-lock") == 2);
  CHECK(s.players.back().has("bank-lock"));
}

TEST_CASE("shared streams: an event is kept from its second recipient on, and only for a moment") {
  using event = std::pair<std::string, wire::response>;
  const auto [target, response] =
      GENERATE(event{"values/k?watch=true&after=1", wire::kv_out{"k", "payload", 2}},
               event{"messages/c", wire::message_out{"c", "payload", "a", 1, 1}},
               event{"journals/j?watch=true", wire::entries{.list = {{2, 1, {}, "t", "payload"}}, .next = 2}});
  stage s;
  const auto& used = s.hub->options.budget->used;
  std::deque<player> players;
  for (int i = 0; i < 3; ++i) {
    const auto& p = players.emplace_back(s, get_request(target));
    s.hub->on_answer(s.calls.rbegin()->first, response, holds_alternative<wire::entries>(response));
    CHECK(p.has("payload"));
    CHECK(p.got == players.front().got);
    players.back().talk.reset();
    CHECK((used == 0) == (i == 0));
  }
  s.pass(gateway::shared_lines::lifetime);
  CHECK(used == 0);
}

TEST_CASE("shared streams: a line is built twice for any number of streams, within a part of the memory budget") {
  stage s({.budget = std::make_shared<memory_budget>(16u << 20)});
  auto& lines = *s.hub->lines;
  auto& budget = *s.hub->options.budget;
  const auto builds_for = [&](std::string_view payload, std::uint64_t number) {
    int builds = 0;
    for (int i = 0; i < 100; ++i) {
      if (const auto* kept = lines.find({{"put", payload}, {number}})) {
        REQUIRE(*kept == payload);
      } else {
        lines.offer({{"put", payload}, {number}}, std::string(payload));
        ++builds;
      }
    }
    return builds;
  };
  const std::string payload(100'000, 'x');
  for (std::uint64_t number = 1; number <= 20; ++number) {
    CHECK(builds_for(payload, number) == 2);
    CHECK(budget.used <= budget.limit / 16);
  }
  CHECK(lines.find({{"put", payload + 'y'}, {20}}) == nullptr);  // It has the same hash.
  CHECK(builds_for(std::string(1u << 20, 'x'), 21) == 100);
  budget.used += budget.limit;
  CHECK(builds_for(payload, 22) == 100);
  CHECK(budget.used == budget.limit);
}
